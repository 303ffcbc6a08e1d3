/** The running cluster as a picture: its nodes as they are now, and what has just happened in slow motion. */

import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import type { LogTailEntry, NodeStatus, Status } from "../../../../runtime/api/cluster/status.js";
import type { Life } from "../../../../runtime/api/cluster/tracing.js";
import { type Caption, captionOf } from "../../../diagram/captions.js";
import { CLIENT } from "../../../diagram/causality.js";
import { sceneAt } from "../../../diagram/scene.js";
import { lifeCaption } from "../../../diagram/shows/news.js";
import { stageFor } from "../../../diagram/stage.js";
import { recordLabel } from "../../../diagram/terms.js";
import type { Refusal } from "../../live/ask.js";
import { samples } from "../../live/samples.js";
import { may } from "../../live/session.js";
import { conditionOf } from "../../live/states.js";
import { countText } from "../../parts/amounts.js";
import { Alert, visible } from "../../parts/text.js";
import { useWidth } from "../../parts/width.js";
import { Card, Locks } from "../../player/card.js";
import { type Choice, type Interaction, useMenu } from "../../player/menu.js";
import { Messages, motionBetween, Ways } from "../../player/messages.js";
import { actOnNode } from "../node-actions.js";
import { isCompact, type NodeCard, presentCards, SUPERVISOR, seatingFor, withScene } from "./cards.js";
import { type Clip, Reel, type Replayed } from "./reel.js";
import { busyWays, type Traffic, trafficOf } from "./traffic.js";

const RECORDS_SHOWN = 2;
/** The end of a generated id is its random part. */
const ID_SHOWN = 8;
const ABOUT: Readonly<Record<string, string>> = {
  [CLIENT]: "Stands for the prompt, this page and your programs.",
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
  useEffect(() => () => reel.close(), []);
  const [clip, latest, traffic] = [reel.clip.value, reel.latest.value, mayReplay ? undefined : recent];
  const shown = { status, clip, latest, traffic };
  // A frame is a new clip in every repaint, but keeps its caption.
  const [subject, number] = clip?.kind === "frame" ? [clip.film, clip.number] : [clip];
  const caption = useMemo(() => captionFor(shown), [status, latest, traffic, subject, number]);
  return (
    <section
      class="player living"
      aria-label="The cluster"
      data-showing={clip?.kind ?? (traffic ? "rates" : "present")}
    >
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
        <p class="caption">
          <span>{visible(caption.says)}</span>
          <span class="faint">{visible(caption.means)}</span>
        </p>
      </div>
      <Alert>{failure && !hasRestarted(failure.node, status) ? failure.text : undefined}</Alert>
    </section>
  );
}

function hasRestarted(before: NodeStatus, { nodes }: Status): boolean {
  return nodes.some(({ id, state, epoch }) => id === before.id && state === "up" && epoch !== before.epoch);
}

type Shown = { status: Status; clip: Clip | undefined; latest: Replayed | undefined; traffic: Traffic | undefined };
type PictureProps = Shown & { width: number; interaction: Interaction | undefined };

function Picture({ status, clip, latest, traffic, width, interaction }: PictureProps) {
  const stage = useMemo(() => stageFor(seatingFor(status, width), width), [status, width]);
  const [clicks, menu] = useMenu(interaction, stage);
  const frame = clip?.kind === "frame" ? clip : undefined;
  const life = clip?.kind === "life" ? clip.life : undefined;
  const scenes = useMemo(
    () => frame && ([sceneAt(frame.film, frame.number - 1), sceneAt(frame.film, frame.number)] as const),
    [frame?.film, frame?.number],
  );
  const present = useMemo(
    () => presentCards(life ? withLife(status, life) : status, traffic, latest?.film),
    [status, life, traffic, latest],
  );
  const motion = frame && scenes && motionBetween(...scenes, frame.share);
  const cards = frame && motion ? withScene(present, motion.shown, frame.film) : present;
  const hasRoom = stage.boxes.get(CLIENT)?.height === stage.boxes.get(status.nodes[0]?.id ?? "")?.height;
  const cuts = (status.links ?? []).filter(({ cut }) => cut).map(({ between }) => between);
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
          {card.locks !== undefined && <Locks text={card.locks} />}
          {card.log && <LogEnd log={card.log} />}
          {hasRoom && ABOUT[card.lane] && <span class="about">{ABOUT[card.lane]}</span>}
        </Card>
      ))}
      {motion && <Messages motion={motion} stage={stage} clicks={undefined} />}
      {menu}
    </div>
  );
}

/** The status as it was at an earlier moment in the life of one node. */
function withLife(status: Status, { node: id, state }: Life): Status {
  const then = ({ details, ...node }: NodeStatus): NodeStatus => ({ ...node, state, pid: undefined });
  return { ...status, nodes: status.nodes.map((node) => (node.id === id && node.state !== state ? then(node) : node)) };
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
function LogEnd({ log }: { log: readonly LogTailEntry[] }) {
  return (
    <span class="log log-end">
      <span class="role">write-ahead log</span>
      {log.length === 0 && <span class="records">–</span>}
      {log.slice(-RECORDS_SHOWN).map(({ txn = "", forced, ...record }, index) => (
        <span key={`${index}`} class="records" title={visible(txn)}>
          <i class={forced ? "on-disk" : "in-memory"} />
          <b>{recordLabel(record)}</b>{" "}
          <span class="txn">{visible(txn.length > ID_SHOWN ? `…${txn.slice(1 - ID_SHOWN)}` : txn)}</span>
        </span>
      ))}
    </span>
  );
}

function captionFor({ status, clip, latest, traffic }: Shown): Caption {
  if (clip?.kind === "life") return lifeCaption(clip.life);
  if (clip) return { says: captionOf(clip.film, clip.number).says, means: `Slow-motion replay of ${clip.title}` };
  const hint = status.chaos ? "Click a node to kill or restart it." : "";
  if (traffic) {
    const why = traffic.isBusy
      ? "Under load, the picture shows rates instead of single messages."
      : "Single messages are shown only for traced transactions.";
    return { says: "These are the rates of the last few seconds.", means: `${why} ${hint}` };
  }
  const doubt = status.inDoubt.find(({ txn }) => txn === latest?.film.diagram.txn);
  // The film of an open transaction can be older than the status.
  const isCurrent =
    latest &&
    (doubt !== undefined) === (latest.film.diagram.end.outcome === "undecided" || latest.film.diagram.end.blocked);
  if (latest && isCurrent)
    return { says: latest.film.diagram.end.sentence, means: `The last replay was ${latest.title}. ${hint}` };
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
