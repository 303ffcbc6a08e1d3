/** The running cluster as a picture: its nodes as they are now, and what has just happened in slow motion. */

import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import type { LogTailEntry, NodeStatus, Status } from "../../../../runtime/api/cluster/status.js";
import { CLIENT } from "../../../diagram/causality.js";
import { type PresentCaption, presentCaption } from "../../../diagram/shows/present.js";
import type { Replay } from "../../../diagram/shows/replay.js";
import { writtenKeyOf } from "../../../diagram/shows/values.js";
import { stageFor } from "../../../diagram/stage.js";
import { recordLabel } from "../../../diagram/terms.js";
import type { Refusal } from "../../live/ask.js";
import { followClosely, reachable } from "../../live/cluster.js";
import { samples } from "../../live/samples.js";
import { may } from "../../live/session.js";
import { conditionOf, delayText } from "../../live/states.js";
import { countText } from "../../parts/amounts.js";
import { Alert, visible } from "../../parts/text.js";
import { useWidth } from "../../parts/width.js";
import { Card, Locks, Value } from "../../player/card.js";
import { type Choice, type Interaction, useMenu } from "../../player/menu.js";
import { Messages, motionBetween, Ways } from "../../player/messages.js";
import { actOnNode } from "../node-actions.js";
import { isCompact, type NodeCard, presentCards, replayedCards, SUPERVISOR, seatingFor } from "./cards.js";
import { SPEEDS } from "./pace.js";
import { type Clip, Reel } from "./reel.js";
import { useStored } from "./stored.js";
import { busyWays, type Traffic, trafficOf } from "./traffic.js";

const RECORDS_SHOWN = 2;
/** The end of a generated id is its random part. */
const ID_SHOWN = { usual: 8, compact: 4 };
const ABOUT: Readonly<Record<string, string>> = {
  [CLIENT]: "The process that sends your writes to the nodes.",
  [SUPERVISOR]: "Restarts a node that crashes, which then replays its log.",
};

/** An action on a node that has failed. `node` is the node's status before the action. */
type Failure = { node: NodeStatus; text: string };

export function LivingCluster({ status }: { status: Status }) {
  const box = useRef<HTMLDivElement>(null);
  const width = useWidth(box);
  const reel = useMemo(() => new Reel(), []);
  const [failure, setFailure] = useState<Failure | undefined>(undefined);
  const recent = useMemo(() => trafficOf(samples.value), [samples.value]);
  const mayReplay = status.traced === true && may("trace") && !recent?.isBusy;
  useEffect(() => reel.observe(status, mayReplay), [status]);
  useEffect(() => () => reel.showPresent(), []);
  useEffect(followClosely, []);
  const [clip, latest, traffic] = [reel.clip.value, reel.latest.value, mayReplay ? undefined : recent];
  const [shown, isReading] = [{ status, clip, latest, traffic }, reel.pace.isReading.value];
  // On a phone, the caption lies below the first screen.
  useEffect(() => {
    if (isReading) box.current?.parentElement?.scrollIntoView({ block: "nearest" });
  }, [isReading]);
  // A frame is a new clip in every repaint, but keeps its caption.
  const caption = useMemo(
    () => captionFor(shown, isReading),
    [status, latest, traffic, isReading, clip?.replay, clip?.number],
  );
  return (
    <section
      class="player living"
      aria-label="The cluster"
      data-showing={clip ? "frame" : traffic ? "rates" : "present"}
    >
      <Controls reel={reel} isReplaying={clip !== undefined} />
      <Label reel={reel} replay={clip?.replay} delay={delayText(status.nodes)} />
      <div class="on-stage" ref={box}>
        {width > 0 && (
          <Picture
            {...shown}
            width={width}
            interaction={status.chaos ? interactionOf(status, setFailure) : undefined}
          />
        )}
      </div>
      <div class="captions">
        <p class={caption.isRecovery ? "caption is-recovery" : "caption"} role="status">
          <span>{headOf(caption)}</span>
          <span class="faint">{visible(caption.means)}</span>
        </p>
      </div>
      <Alert>{failure && !hasRestarted(failure.node, status) ? failure.text : undefined}</Alert>
    </section>
  );
}

/** On a phone, the steps of a recovery form a numbered list. */
function headOf({ says, steps }: PresentCaption) {
  const items = steps?.map((step) => <span key={step} class="stride">{` ${visible(step)}`}</span>);
  return items ? ["Recovered:", items] : says.split("\n").map(visible).join("\n");
}

/** Says whether the picture shows the present or the past. A slow node does not end a replay that a person is reading. */
function Label({ reel, replay, delay }: { reel: Reel; replay: Replay | undefined; delay: string | undefined }) {
  const subject = useMemo(() => replay && visible(`of ${replay.title}. ${replay.variant}.`), [replay]);
  return (
    <div class="tense">
      <strong>{replay ? "Replay" : reachable.value ? "Live" : "Last known state"}</strong>{" "}
      <span class="subject clip" title={subject}>
        {subject}
      </span>
      {replay && (
        <button type="button" class="strong" onClick={() => reel.showPresent()}>
          Now
        </button>
      )}
      {replay && delay && <strong class="delay clip">{delay}</strong>}
    </div>
  );
}

/** The buttons stay enabled, because a disabled one would drop the focus. */
function Controls({ reel, isReplaying }: { reel: Reel; isReplaying: boolean }) {
  const { pace, latest } = reel;
  return (
    <div class="controls">
      <button
        type="button"
        class="play"
        onClick={() => (isReplaying ? pace.toggle() : reel.replayLatest())}
        aria-disabled={!latest.value}
      >
        {isReplaying ? (pace.isPaused.value ? "Play" : "Pause replay") : "Replay slowly"}
      </button>
      <button type="button" onClick={() => reel.step(-1)} aria-disabled={!isReplaying} aria-label="One step back">
        ‹
      </button>
      <button type="button" onClick={() => reel.step(1)} aria-disabled={!latest.value} aria-label="One step forward">
        ›
      </button>
      <select
        aria-label="Speed"
        value={pace.speed.value}
        onChange={({ currentTarget }) => pace.setSpeed(Number(currentTarget.value))}
      >
        {SPEEDS.map((speed) => (
          <option key={speed} value={speed}>
            {speed}×
          </option>
        ))}
      </select>
    </div>
  );
}

function hasRestarted(before: NodeStatus, { nodes }: Status): boolean {
  return nodes.some(({ id, state, epoch }) => id === before.id && state === "up" && epoch !== before.epoch);
}

type Shown = { status: Status; clip: Clip | undefined; latest: Replay | undefined; traffic: Traffic | undefined };
type PictureProps = Shown & { width: number; interaction: Interaction | undefined };

function Picture({ status, clip: frame, latest, traffic, width, interaction }: PictureProps) {
  const isCounted = frame?.replay.films.every(({ diagram }) => diagram.costs.way === "counted") === true;
  const stage = useMemo(() => stageFor(seatingFor(status, width, isCounted), width), [status, width, isCounted]);
  const [clicks, menu] = useMenu(interaction, stage);
  const scenes = useMemo(
    () => frame && ([frame.replay.sceneAt(frame.number - 1), frame.replay.sceneAt(frame.number)] as const),
    [frame?.replay, frame?.number],
  );
  const present = useMemo(() => presentCards(status, traffic, latest), [status, traffic, latest]);
  const key = useMemo(() => (latest && !traffic ? writtenKeyOf(latest.films) : undefined), [latest, !traffic]);
  const values = useStored(status, key);
  const motion = frame && scenes && motionBetween(...scenes, frame.share);
  const cards = frame && motion ? replayedCards(status, frame.replay, motion.shown) : present;
  const hasRoom = stage.boxes.get(CLIENT)?.height === stage.boxes.get(status.nodes[0]?.id ?? "")?.height;
  const cuts = (status.links ?? []).filter(({ cut }) => cut).map(({ between }) => between);
  const idLength = ID_SHOWN[isCompact(status, width) ? "compact" : "usual"];
  const looks = ["stage", stage.isNarrow && "is-narrow", isCompact(status, width) && "is-compact"];
  return (
    <div class={looks.filter(Boolean).join(" ")} style={{ height: `${stage.height}px` }}>
      <Ways stage={stage} cuts={cuts} busy={traffic ? busyWays(status, traffic) : []} />
      {cards.map((card) => (
        <Card
          key={card.lane}
          face={card}
          stage={stage}
          isWriting={motion?.isWriting === true && card.isFresh === true}
          clicks={clicks}
          subtitle={<Host card={card} />}
        >
          <Value stored={frame ? card.stored : card.state === "down" ? undefined : values.get(card.lane)} />
          {card.locks !== undefined && <Locks text={card.locks} />}
          {card.log && (
            <LogEnd log={card.log} empty={card.emptyLog ?? (card.isLogPartial ? "…" : "–")} idLength={idLength} />
          )}
          {hasRoom && ABOUT[card.lane] && <span class="purpose">{ABOUT[card.lane]}</span>}
        </Card>
      ))}
      {motion && <Messages motion={motion} stage={stage} clicks={undefined} />}
      {menu}
    </div>
  );
}

function Host({ card: { host, mailbox, state } }: { card: NodeCard }) {
  if (host === undefined) return null;
  return (
    <span class="host">
      <span>{host}</span>
      {mailbox !== undefined && state !== "down" && <span title="unread messages">mailbox {countText(mailbox)}</span>}
    </span>
  );
}

/** A filled square is a record that the protocol has flushed. */
function LogEnd({ log, empty, idLength }: { log: readonly LogTailEntry[]; empty: string; idLength: number }) {
  return (
    <span class="log log-end">
      <span class="role">write-ahead log</span>
      {log.length === 0 && <span class="records">{empty}</span>}
      {log.slice(-RECORDS_SHOWN).map(({ txn = "", forced, ...record }, index) => (
        <span key={`${index}`} class="records" title={visible(txn)}>
          <i class={forced ? "on-disk" : "in-memory"} />
          <b>{recordLabel(record)}</b>{" "}
          <span class="txn">{visible(txn.length > idLength ? `…${txn.slice(1 - idLength)}` : txn)}</span>
        </span>
      ))}
    </span>
  );
}

function captionFor({ status, clip, latest, traffic }: Shown, isReading: boolean): PresentCaption {
  if (clip && isReading) return clip.replay.captionAt(clip.number);
  if (clip)
    return { says: "This is the last write in slow motion.", means: "Pause or step to read what each message means." };
  const hint = status.chaos ? "Click a node to kill or restart it." : "";
  if (traffic) {
    const why = traffic.isBusy
      ? "Under load, the picture shows rates instead of single messages."
      : "Single messages are shown only for traced transactions.";
    return { says: "These are the rates of the last few seconds.", means: `${why} ${hint}` };
  }
  const present = presentCaption(status, latest);
  if (present) return { ...present, means: `${present.means} ${hint}` };
  const invitation = status.traced && may("trace") ? "Write a key below or at the prompt, and watch it travel." : "";
  return {
    says: "Each node is an actor with its own mailbox, locks and write-ahead log.",
    means: `${invitation} ${hint}`,
  };
}

function interactionOf(status: Status, fail: (failure: Failure | undefined) => void): Interaction {
  return {
    nodeChoices(id) {
      const node = status.nodes.find((one) => one.id === id);
      if (!node) return [];
      const choice = (label: string, what: string, body = {}): Choice => ({
        label,
        run: () =>
          void actOnNode(id, what, body).then(
            () => fail(undefined),
            (error: Refusal) => fail({ node, text: error.text }),
          ),
      });
      const { state } = node;
      if (state !== "up" && state !== "silent" && state !== "catching-up") return [choice("Restart", "restart")];
      const resume = conditionOf(node, status).word === "paused" ? [choice("Resume", "resume")] : [];
      return [...resume, choice("Kill", "crash"), choice("Kill and leave down", "crash", { restart: false })];
    },
    messageChoices: () => [],
    badge: () => undefined,
    pause: () => undefined,
  };
}
