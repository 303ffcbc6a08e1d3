/** The links between nodes, and which of them are cut or slow. */

import { useState } from "preact/hooks";
import type { LinkStatus } from "../../../runtime/api/cluster/fault-injection.js";
import type { Status } from "../../../runtime/api/cluster/status.js";
import { spanText } from "../../diagram/spans.js";
import { tell } from "../live/ask.js";
import { hurry } from "../live/cluster.js";
import { awayText } from "../live/states.js";
import { confirm } from "../parts/confirm.js";
import { Text } from "../parts/text.js";

export function Links({ status: { nodes, links = [], chaos } }: { status: Status }) {
  const ids = nodes.map(({ id }) => id);
  if (ids.length < 2) return null;
  return (
    <section>
      <h2>Links</h2>
      <div class="wide narrow">
        <table class="matrix">
          <thead>
            <tr>
              <td />
              {ids.slice(1).map((id) => (
                <th key={id} scope="col">
                  <Text>{id}</Text>
                </th>
              ))}
            </tr>
          </thead>
          <tbody>
            {ids.slice(0, -1).map((one, row) => (
              <tr key={one}>
                <th scope="row">
                  <Text>{one}</Text>
                </th>
                {ids.slice(1).map((other, column) => (
                  <td key={other}>
                    {column >= row && <Link link={linkBetween(one, other, links)} nodes={nodes} chaos={chaos} />}
                  </td>
                ))}
              </tr>
            ))}
          </tbody>
        </table>
      </div>
    </section>
  );
}

function Link({ link, nodes, chaos }: { link: LinkStatus } & Pick<Status, "nodes" | "chaos">) {
  const [word, tone] = wordsFor(link, nodes);
  if (!chaos) return <span class={tone}>{word}</span>;
  const [one, other] = link.between;
  return (
    <button type="button" class={tone} aria-label={`${one} to ${other}: ${word}`} onClick={() => askForDamage(link)}>
      {word}
    </button>
  );
}

export function MendButton({ cuts }: { cuts: readonly LinkStatus[] }) {
  const label = cuts.length === 1 ? "Mend the link" : "Mend all links";
  const body = <p>New messages arrive again, and the nodes resolve their in-doubt transactions.</p>;
  const act = (): Promise<unknown> =>
    Promise.all(cuts.map(({ between }) => tell("v1/links", "chaos", { between, cut: false }))).finally(hurry);
  return (
    <button type="button" onClick={() => confirm({ title: `${label}?`, body, yes: "Mend", act })}>
      {label}
    </button>
  );
}

function wordsFor({ between, cut, delayMs }: LinkStatus, nodes: Status["nodes"]): [string, string] {
  if (cut) return ["cut", "bad"];
  const absent = nodes.find(({ id, state }) => between.includes(id) && state !== "up" && state !== "catching-up");
  if (absent) return [`${absent.id} ${awayText(absent.id, nodes)}`, "quiet"];
  return delayMs > 0 ? [`+${spanText(delayMs)}`, "warn"] : ["connected", "quiet"];
}

function linkBetween(one: string, other: string, links: readonly LinkStatus[]): LinkStatus {
  const found = links.find(({ between }) => between.includes(one) && between.includes(other));
  return found ?? { between: [one, other], cut: false, delayMs: 0 };
}

function askForDamage(link: LinkStatus): void {
  const [one, other] = link.between;
  let chosen = link;
  const choose = (damage: Partial<LinkStatus>) => {
    chosen = { ...chosen, ...damage };
  };
  confirm({
    title: `The link between ${one} and ${other}`,
    body: <Damage link={link} choose={choose} />,
    yes: "Apply",
    act: async () => {
      await tell("v1/links", "chaos", chosen);
      hurry();
    },
  });
}

const SUGGESTED_MS = 200;

function Damage({ link, choose }: { link: LinkStatus; choose(damage: Partial<LinkStatus>): void }) {
  const [kind, setKind] = useState(link.cut ? "cut" : link.delayMs > 0 ? "slow" : "connected");
  const [delayMs, setDelayMs] = useState(link.delayMs || SUGGESTED_MS);
  choose({ cut: kind === "cut", delayMs: kind === "slow" ? delayMs : 0 });
  const option = (name: string, says: string) => (
    <label key={name}>
      <input type="radio" name="damage" checked={kind === name} onChange={() => setKind(name)} />
      <span>
        {name} <span class="faint">{says}</span>
      </span>
    </label>
  );
  return (
    <div class="menu">
      {option("connected", "everything arrives")}
      {option("cut", "nothing gets through, and no node notices")}
      {option("slow", "everything arrives later, in order")}
      {kind === "slow" && (
        <label>
          by
          <input
            type="number"
            min={1}
            max={60_000}
            required
            value={delayMs}
            onInput={({ currentTarget }) => setDelayMs(currentTarget.valueAsNumber)}
          />
          milliseconds
        </label>
      )}
    </div>
  );
}
