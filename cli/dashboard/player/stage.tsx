/** A scene of a show: a card for each participant, the links between them, and messages on their way. */

import { useMemo, useRef } from "preact/hooks";
import { CLIENT } from "../../diagram/causality.js";
import { isAmong } from "../../diagram/shows/links.js";
import type { Show } from "../../diagram/shows/show.js";
import { type Handle, labelBox, type Pair, type Stage, stageFor, stageOf, wayBetween } from "../../diagram/stage.js";
import { roleOf } from "../../diagram/terms.js";
import { useWidth } from "../parts/width.js";
import { Card, Holdings } from "./card.js";
import { type Clicks, type Interaction, useMenu } from "./menu.js";
import { curve, Messages, motionBetween, Ways } from "./messages.js";

type StageProps = { show: Show; at: number; width: number; interaction: Interaction | undefined };

export function StageView({ show, at, width, interaction }: StageProps) {
  const stage = useMemo(() => stageFor(show.seatingFor(width), width), [show, width]);
  const number = Math.floor(at);
  const [now, next] = useMemo(() => [show.sceneAt(number), show.sceneAt(number + 1)], [show, number]);
  const motion = motionBetween(now, next, at - number);
  const { members, cuts } = motion.shown;
  const [clicks, menu] = useMenu(interaction, stage);
  return (
    <div class={`stage ${stage.isNarrow ? "is-narrow" : ""}`} tabIndex={-1} style={{ height: `${stage.height}px` }}>
      <Ways stage={stage} />
      {stage.handles?.map((handle) => (
        <Link key={handle.between.join(" ")} handle={handle} isCut={isAmong(cuts, ...handle.between)} clicks={clicks} />
      ))}
      {members.map((member) => (
        <Card
          key={member.lane}
          face={{
            ...member,
            role: roleText(member, show.films[0].diagram.trace.nodes),
            says: clicks?.badge(member) ?? member.says,
          }}
          stage={stage}
          isWriting={motion.isWriting && member.fresh > 0}
          clicks={clicks}
        >
          <Holdings member={member} />
        </Card>
      ))}
      {!stage.handles && cuts.map((cut) => <Cut key={cut.join(" ")} cut={cut} stage={stage} />)}
      <Messages motion={motion} stage={stage} clicks={clicks} />
      {menu}
    </div>
  );
}

/** Shows the nodes before any transaction. The first node is the coordinator. */
export function IdleStage({ nodes }: { nodes: readonly string[] }) {
  const box = useRef<HTMLDivElement>(null);
  const width = useWidth(box);
  const lanes = [CLIENT, ...nodes].map((id) => ({ id, isClient: id === CLIENT, isUnseen: false }));
  const diagram = { lanes, coordinator: nodes[0] };
  const stage = stageOf(diagram, width);
  return (
    <div class="on-stage" ref={box}>
      {width > 0 && (
        <div class="stage" style={{ height: `${stage.height}px` }}>
          <Ways stage={stage} />
          {lanes.map(({ id }) => (
            <Card
              key={id}
              face={{
                lane: id,
                role: roleText({ lane: id, role: roleOf(id, diagram) }, nodes),
                state: "up",
                phase: undefined,
                says: "idle",
              }}
              stage={stage}
              isWriting={false}
              clicks={undefined}
            />
          ))}
        </div>
      )}
    </div>
  );
}

/** A participant that is a node has the same name as on the first page. A database remains a participant. */
function roleText({ lane, role }: { lane: string; role: string }, nodes: readonly string[]): string {
  return role === "participant" && nodes.includes(lane) ? "replica" : role;
}

const CUT_WIDTH = 220;

/** Draws a barrier across the link between two nodes. */
function Cut({ cut, stage }: { cut: Pair; stage: Stage }) {
  const way = wayBetween(...cut, stage);
  if (!way) return null;
  const { x, y } = labelBox(way, 0.5, CUT_WIDTH, stage);
  return (
    <span class="cut-link" style={{ left: `${x}px`, top: `${y}px`, width: `${CUT_WIDTH}px` }}>
      link cut
    </span>
  );
}

type LinkProps = { handle: Handle; isCut: boolean; clicks: Clicks | undefined };

/** A click on the line or on its button cuts or mends the link. The keyboard reaches the button. */
function Link({ handle: { between, way, box }, isCut, clicks }: LinkProps) {
  const name = `${isCut ? "Mend" : "Cut"} the link between ${between.join(" and ")}`;
  const toggle = () => {
    clicks?.pause();
    clicks?.toggleLink?.(between);
  };
  return (
    <span class={isCut ? "link is-cut" : "link"} data-link={between.join(" ")}>
      <svg aria-hidden="true" onClick={toggle}>
        <path d={curve(way)} />
        <path class="reach" d={curve(way)} />
      </svg>
      <button
        type="button"
        style={{ left: `${box.x}px`, top: `${box.y}px` }}
        aria-label={name}
        title={name}
        onClick={toggle}
      >
        <svg viewBox="0 0 14 14" aria-hidden="true">
          {isCut ? (
            <path d="M3.5 3.5l7 7m0-7l-7 7" />
          ) : (
            <path d="M5 8.6L10.5 1.5M9 8.6L3.5 1.5M5.6 10.4a1.9 1.9 0 1 0 0 .1M12.2 10.4a1.9 1.9 0 1 0 0 .1" />
          )}
        </svg>
      </button>
    </span>
  );
}
