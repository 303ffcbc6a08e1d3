/** Transactions in doubt: the nodes that each one waits for, its locks, and the requests that wait for it. */

import type { ComponentChildren } from "preact";
import type { LockStatus, NodeStatus } from "../../../runtime/api/cluster/status.js";
import type { Doubt } from "../../../runtime/api/in-doubt.js";
import type { InDoubtStatus } from "../../../runtime/api/operations.js";
import { spanText } from "../../diagram/spans.js";
import { ask } from "../live/ask.js";
import { cluster } from "../live/cluster.js";
import { usePolled } from "../live/polled.js";
import { has, may } from "../live/session.js";
import { awayText, blockersOf, missingFor, needsRestart, votedYes, whoIs } from "../live/states.js";
import { many } from "../parts/amounts.js";
import { Chips } from "../parts/key.js";
import { hrefOf } from "../parts/route.js";
import { Alert, Text } from "../parts/text.js";
import { ForcedList, Forcing } from "./forcing.js";
import { askToRestart } from "./node-actions.js";

/** Younger ones are simply under way. */
const OLD_MS = 1000;
/** So long takes none whose nodes are all up, unless a link is cut. */
const STUCK_MS = 10_000;
const SHOWN_MOST = 100;
const LOCKS_EVERY_MS = 2000;

/** Counts the transactions that do not end by themselves. While people think about their votes nothing is wrong. */
export function stuckDoubts(): number {
  const { inDoubt = [], nodes = [] } = cluster.value ?? {};
  const isAsked = nodes.some(({ details }) => (details?.considering ?? 0) > 0);
  const isStuck = (doubt: InDoubtStatus) =>
    missingFor(doubt, nodes).length > 0 || (!isAsked && doubt.ageMs >= STUCK_MS);
  return inDoubt.filter((doubt) => doubt.ageMs >= OLD_MS && isStuck(doubt)).length;
}

export function DoubtView() {
  const status = cluster.value;
  const readLocks = async () => (has("nodes") ? ask<{ locks: LockStatus[] }>("v1/locks") : undefined);
  const { answer } = usePolled(readLocks, "locks", LOCKS_EVERY_MS);
  const {
    answer: found,
    problem,
    again,
  } = usePolled(() => ask<{ doubts: Doubt[] }>("v1/doubt"), "doubt", LOCKS_EVERY_MS);
  const doubts = found?.doubts ?? [];
  if (has("nodes") ? !status : !found && !problem) return <p class="faint">Loading…</p>;
  const { inDoubt = [], nodes = [] } = status ?? {};
  const elsewhere = doubts.filter(
    ({ txn, stores }) => (stores || !status) && !inDoubt.some((doubt) => doubt.txn === txn),
  );
  const [count, failure] = [inDoubt.length + elsewhere.length, status ? undefined : problem?.text];
  return (
    <section>
      <div class="head">
        <h1>In doubt</h1>
        <p class="faint">{many(count, "transaction")} with a participant that has not yet committed or rolled back</p>
      </div>
      <Alert>{failure}</Alert>
      {count === 0 && !failure && <p class="empty">Every transaction that began has ended: no key is locked.</p>}
      <ForcedList doubts={doubts.filter(({ forced }) => forced.length > 0)} again={again} />
      {inDoubt.slice(0, SHOWN_MOST).map((doubt) => {
        const known = doubts.find(({ txn, state }) => txn === doubt.txn && state === "undecided");
        const forcing = known && may("resolveDoubt") && <Forcing doubt={known} again={again} />;
        const shown = { doubt, nodes, locks: answer?.locks ?? [], logs: known?.logs ?? [], forcing };
        return <DoubtCard key={doubt.txn} {...shown} />;
      })}
      {elsewhere.map((doubt) => (
        <Elsewhere key={doubt.txn} doubt={doubt} />
      ))}
      {inDoubt.length > SHOWN_MOST && <p class="faint">and {inDoubt.length - SHOWN_MOST} younger ones</p>}
    </section>
  );
}

/** A transaction that no node waits for any more, but a database or another store does. */
function Elsewhere({ doubt: { txn, ageMs, state, logs, objections } }: { doubt: Doubt }) {
  return (
    <article class="card stuck" data-txn={txn}>
      <Heading txn={txn} ageMs={ageMs} isOld />
      <p>
        {state === "ending"
          ? "The decision is commit, but a database may not have applied it yet."
          : "It is prepared, and holds its locks until it is committed or rolled back."}
      </p>
      <ul>
        {logs.map(({ node, proves }) => (
          <li key={node}>
            <b>
              <Text>{node}</Text>
            </b>
            : <Text>{proves}</Text>
          </li>
        ))}
      </ul>
      {objections.commit && (
        <p class="faint">
          <Text most={1000}>{objections.commit.replace(/^./, (first) => first.toUpperCase())}</Text>.
        </p>
      )}
    </article>
  );
}

function Heading({ txn, ageMs, isOld }: { txn: string; ageMs: number; isOld: boolean }) {
  return (
    <header>
      <h2>
        {has("traces") ? (
          <a href={hrefOf("transactions", txn)}>
            <Text>{txn}</Text>
          </a>
        ) : (
          <Text>{txn}</Text>
        )}
      </h2>
      <span class={isOld ? "warn" : "faint"}>for {spanText(ageMs)}</span>
    </header>
  );
}

type DoubtProps = {
  doubt: InDoubtStatus;
  nodes: readonly NodeStatus[];
  locks: readonly LockStatus[];
  logs: Doubt["logs"];
  /** Buttons that decide by force, if the session has the right to. */
  forcing: ComponentChildren;
};

function DoubtCard({ doubt, nodes, locks, logs, forcing }: DoubtProps) {
  const { txn, ageMs, phases, waitingFor } = doubt;
  const missing = missingFor(doubt, nodes);
  // Only a node that waits has a phase. After a colon, a proof says why its node is down, which the first page shows.
  const others = logs.flatMap(({ node, proves }) =>
    node in phases ? [] : [[node, proves.replace(/(: |\. It went down).*/s, "")] as const],
  );
  return (
    <article class={missing.length > 0 ? "card stuck" : "card"} data-txn={txn}>
      <Heading txn={txn} ageMs={ageMs} isOld={ageMs >= OLD_MS} />
      <p>{linkText(doubt) + explain(doubt, nodes)}</p>
      <dl>
        <dt>What each log proves</dt>
        <dd class="chips">
          {[...Object.entries(phases), ...others].map(([node, phase]) => (
            <span key={node} class="chip">
              <Text>{node}</Text> <span class="faint">{phase}</span>
            </span>
          ))}
        </dd>
        <dt>Waits for</dt>
        <dd class="chips">
          <Awaited names={waitingFor} missing={missing} nodes={nodes} />
        </dd>
        <dt>Locked</dt>
        <dd class="chips">
          <Locked doubt={doubt} />
        </dd>
        <dt>Blocks</dt>
        <dd>{waitersFor(doubt, nodes, locks)}</dd>
        {forcing && <dt>By force</dt>}
        {forcing && <dd class="chips">{forcing}</dd>}
      </dl>
    </article>
  );
}

type AwaitedProps = {
  names: readonly string[];
  missing: readonly string[];
  nodes: readonly NodeStatus[];
};

function Awaited({ names, missing, nodes }: AwaitedProps) {
  if (names.length === 0) return <span class="faint">no node: it is under way</span>;
  return (
    <>
      {names.map((node) => (
        <span key={node} class="chip">
          <Text>{node}</Text>{" "}
          <span class={missing.includes(node) ? "bad" : "good"}>{awayText(node, nodes)?.replace(/^/, "is ")}</span>
        </span>
      ))}
      {may("restart") &&
        missing
          .filter((node) => needsRestart(node, nodes))
          .map((node) => (
            <button key={node} type="button" onClick={() => askToRestart(node)}>
              Restart {node}
            </button>
          ))}
    </>
  );
}

function Locked({ doubt: { keys, files = [] } }: { doubt: InDoubtStatus }) {
  if (keys.length + files.length === 0) return <span class="faint">nothing that is known here</span>;
  return <Chips keys={keys} files={files} most={SHOWN_MOST} />;
}

function linkText({ waitingFor }: InDoubtStatus): string {
  return (cluster.value?.links ?? [])
    .filter(({ between }) => between.some((id) => waitingFor.includes(id)))
    .map(
      ({ between, cut, delayMs }) =>
        `The link between ${between.join(" and ")} is ${cut ? "cut" : `slowed by ${spanText(delayMs)}`}. `,
    )
    .join("");
}

/** Explains in one sentence why it is not decided. */
function explain(doubt: InDoubtStatus, nodes: readonly NodeStatus[]): string {
  const missing = missingFor(doubt, nodes).join(" and ");
  const [blocker] = Object.keys(doubt.phases).flatMap((id) => blockersOf(id, doubt, nodes));
  if (blocker !== undefined)
    return `${votedYes(doubt, nodes)}, and deciding alone could contradict ${whoIs(blocker, nodes)}.`;
  const [timeoutMs] = Object.values(doubt.waits ?? {}).flatMap((wait) => wait.timeoutMs ?? []);
  if (timeoutMs !== undefined) return `It is under way, and times out in ${spanText(timeoutMs)}.`;
  if (missing) return `It ends when ${missing} can be asked.`;
  if (linkText(doubt)) return "It ends when their messages arrive.";
  return doubt.waitingFor.length > 0 ? "Every node that it waits for is up." : "It is under way.";
}

/** Lists the readers that wait for it. Writers are refused at once. */
function waitersFor({ txn }: InDoubtStatus, nodes: readonly NodeStatus[], locks: readonly LockStatus[]): string {
  const holders = new Set(locks.filter((lock) => lock.txn === txn).map(({ node }) => node));
  const waiting = nodes.filter(({ id, details }) => holders.has(id) && (details?.readers ?? 0) > 0);
  const readers = waiting.map(({ id, details }) => `${many(details?.readers ?? 0, "reader")} at ${id}`);
  const now = readers.length > 0 ? `${readers.join(", ")}.` : "Nobody is waiting to read it.";
  return `${now} New reads wait 5 s, then fail; writes fail at once.`;
}
