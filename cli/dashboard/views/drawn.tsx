/** A transaction as a film and as a drawing, with its costs beside the theory and the reason of its end. */

import type { ComponentChildren } from "preact";
import { useEffect, useMemo, useState } from "preact/hooks";
import type { Costs } from "../../diagram/account.js";
import type { PhaseName } from "../../diagram/bars.js";
import { sharedFrames } from "../../diagram/captions.js";
import type { Diagram } from "../../diagram/diagram.js";
import type { Item } from "../../diagram/drawing.js";
import { type Film, filmOf, type Moment } from "../../diagram/film.js";
import { folded, outlined } from "../../diagram/folding.js";
import { showOf } from "../../diagram/shows/show.js";
import { spanText } from "../../diagram/spans.js";
import { COURSE_NAMES, inTextbookTerms, variantText } from "../../diagram/terms.js";
import { hrefOf, refine, route } from "../parts/route.js";
import { Text } from "../parts/text.js";
import { Player } from "../player/player.js";
import { numberAt, usePlaying } from "../player/playing.js";
import { Detail } from "./detail.js";
import { Learned } from "./learned.js";
import { Picture } from "./picture.js";

type DrawnProps = {
  diagram: Diagram;
  /** Whether it is one of this cluster, and the subject of the address. */
  isOurs?: boolean;
  /** Whether this page is a file. */
  isSaved?: boolean;
  /** The same transaction in an earlier step of a tour. The player skips the frames that were shown there. */
  earlier?: Diagram | undefined;
  /** The next step of a tour. With it, the player starts at once, and the outcome is told below the player. */
  children?: ComponentChildren;
};

export function Drawn({ diagram: whole, isOurs = false, isSaved = false, earlier, children }: DrawnProps) {
  const [unfolded, unfold] = useState(false);
  const short = useMemo(() => (whole.trace.stepped ? whole : folded(whole)), [whole]);
  const film = useMemo(() => filmOf(inTextbookTerms(unfolded ? whole : short)), [whole, unfolded]);
  const outline = useMemo(() => inTextbookTerms(whole.trace.stepped ? whole : outlined(whole)), [whole]);
  const show = useMemo(() => showOf(film), [film]);
  const last = film.moments.length;
  const seen = useMemo(() => (earlier ? sharedFrames(filmOf(folded(earlier)), film) : 0), [earlier, film]);
  const playing = usePlaying(last, children ? "play" : isOurs ? addressed() : undefined, seen);
  const number = numberAt(playing.at, last);
  useEffect(() => {
    if (isOurs && !playing.isPlaying) address(number === last ? undefined : number);
  }, [number, last, playing.isPlaying]);
  const drawn = unfolded ? film.diagram : outline;
  const moment = useMemo(() => momentIn(drawn, film, number), [drawn, film, number]);
  const ending = <Ending diagram={whole} isOurs={isOurs} />;
  return (
    <>
      {!children && ending}
      <Player show={show} playing={playing} number={number} isOurs={isOurs} isSaved={isSaved}>
        {children}
      </Player>
      {children && ending}
      <Sequence diagram={drawn} moment={moment} unfold={() => unfold(true)}>
        {outline.arrows.length < whole.arrows.length && (
          <button type="button" class="quiet" onClick={() => unfold(!unfolded)}>
            {unfolded ? "Show fewer messages" : "Show all messages"}
          </button>
        )}
      </Sequence>
    </>
  );
}

/** An outline has fewer rows than the film's diagram, so the rows of a moment are found by their turns. */
function momentIn({ turns, rows }: Diagram, { moments, diagram }: Film, number: number): Moment | undefined {
  const moment = moments[number - 1];
  if (!moment || rows === diagram.rows) return moment;
  const rowsUpTo = (turn: number): number => turns.filter((one) => one.number <= turn).length;
  const numbers = moment.turns.map((turn) => turn.number);
  return { ...moment, first: rowsUpTo(Math.min(...numbers) - 1), last: rowsUpTo(Math.max(...numbers)) - 1 };
}

type SequenceProps = {
  diagram: Diagram;
  moment: Moment | undefined;
  unfold?: () => void;
  children?: ComponentChildren;
};

/** The sequence diagram below the player, with the costs of the transaction. */
export function Sequence({ diagram, moment, unfold, children }: SequenceProps) {
  const [chosen, choose] = useState<Item | undefined>(undefined);
  // The drawing is large, so it is not drawn again for each frame of an animation.
  const drawing = useMemo(
    () => <Picture diagram={diagram} chosen={chosen} choose={choose} unfold={unfold} moment={moment} />,
    [diagram, chosen, moment],
  );
  const costs = diagram.trace.stepped ? { ...diagram.costs, spans: [] } : diagram.costs;
  return (
    <div class="beside">
      <div class="drawing">
        {drawing}
        <Legend diagram={diagram} />
        {children}
      </div>
      <aside>
        <Detail item={chosen} diagram={diagram} close={() => choose(undefined)} />
        {diagram.source === "journal" && <Cost costs={costs} isCut={diagram.isCut} />}
      </aside>
    </div>
  );
}

/** The moment that a link leads to, or that it plays. */
function addressed(): number | "play" | undefined {
  const moment = route.value.query.get("moment") ?? "";
  const number = Number.parseInt(moment, 10);
  return moment === "play" ? moment : number >= 0 ? number : undefined;
}

function address(number: number | undefined): void {
  const { moment: _, ...query } = Object.fromEntries(route.value.query);
  refine({ ...query, ...(number !== undefined && { moment: String(number) }) });
}

/** Explains the signs that are in the picture. */
function Legend({ diagram: { marks, phases, waits, arrows } }: { diagram: Diagram }) {
  const has = (phase: PhaseName) => phases.some((span) => span.phase === phase);
  const signs: [sign: string, says: string, isThere: boolean][] = [
    ["forced", "flushed to disk", marks.some(({ forced }) => forced)],
    ["noted", "logged, not flushed", marks.some(({ forced }) => !forced)],
    ["phase prepared", "prepared, keys locked", has("prepared")],
    ["phase blocked", "blocked", waits.length > 0],
    ["phase precommitted", "pre-committed, keys locked", has("precommitted")],
    ["phase committed", "committed", has("committed")],
    ["phase aborted", "aborted", has("aborted")],
    ["lost", "lost", arrows.some(({ isLost }) => isLost)],
    ["on-its-way", "not arrived", arrows.some(({ takenAt, isLost }) => takenAt === undefined && !isLost)],
  ];
  return (
    <p class="legend signs faint">
      {signs
        .filter(([, , isThere]) => isThere)
        .map(([sign, says]) => (
          <span key={sign} class={`sign ${sign}`}>
            {says}
          </span>
        ))}
    </p>
  );
}

const TONES = { committed: "good", aborted: "bad", undecided: "warn" } as const;

export function Ending({ diagram: { end, source }, isOurs = false }: { diagram: Diagram; isOurs?: boolean }) {
  const { outcome, sentence, winner, learned, blocked, isSplit } = end;
  const tone = isSplit || end.heuristic === "mismatch" ? "bad" : TONES[outcome];
  return (
    <div class={`card ending ${blocked ? "is-blocked" : tone}`} data-outcome={outcome}>
      <p class="sentence">
        <Text>{sentence}</Text>
        {isOurs && winner !== undefined && (
          <>
            {" "}
            <a href={hrefOf("transactions", winner)}>The one that won</a>
          </>
        )}
      </p>
      <Learned sentences={learned} />
      {source === "logs" && (
        <p class="faint">
          It was not traced while it ran: this is what the logs prove. Messages and costs are not in them.
        </p>
      )}
    </div>
  );
}

type CostProps = { costs: Costs; isCut: boolean };

function Cost({ costs, isCut }: CostProps) {
  const { messages, forcedWrites, rounds, formula, disturbed, spans } = costs;
  return (
    <div class="card">
      <h2>{variantText(costs)}</h2>
      {costs.protocol === "3pc" && <p class="faint">{COURSE_NAMES}</p>}
      <dl class="costs">
        <dt>Messages</dt>
        <dd>
          {isCut && "over "}
          <b>{messages}</b>
        </dd>
        <dt>Flushed writes</dt>
        <dd>
          <b>{forcedWrites}</b>
        </dd>
        <dt>Message delays</dt>
        <dd>
          {rounds.toAnswer > 0 && (
            <>
              <b>{rounds.toAnswer}</b> to the answer,{" "}
            </>
          )}
          {rounds.inAll} in all
        </dd>
        {spans.map(({ name, ms }) => (
          <>
            <dt>{name}</dt>
            <dd>{spanText(ms)}</dd>
          </>
        ))}
      </dl>
      {formula && (
        <p class="faint">
          {`${disturbed ? "Without a crash" : "In theory"}, it takes ${formula.messages} messages (${formula.says.messages}) `}
          {`and ${formula.forcedWrites} flushed writes (${formula.says.forcedWrites}), where n is the number of participants.`}
        </p>
      )}
    </div>
  );
}
