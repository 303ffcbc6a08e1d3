/** The card of a node or a client in the picture, with its locks and its log. */

import type { ComponentChildren } from "preact";
import { shortened } from "../../../runtime/support/text.js";
import type { Member, Stored } from "../../diagram/scene.js";
import type { Stage } from "../../diagram/stage.js";
import { recordLabel } from "../../diagram/terms.js";
import { keyText } from "../parts/key.js";
import { visible } from "../parts/text.js";
import { type Clicks, Target } from "./menu.js";

const SQUARES_MOST = 4;
const TITLE_MOST = 200;

export type Face = Pick<Member, "lane" | "state" | "phase" | "says"> & { role: string };

type CardProps = {
  face: Face;
  stage: Stage;
  isWriting: boolean;
  clicks: Clicks | undefined;
  /** Stands between the name and the state. */
  subtitle?: ComponentChildren;
  children?: ComponentChildren;
};

export function Card({
  face: { lane, role, state, phase, says },
  stage,
  isWriting,
  clicks,
  subtitle,
  children,
}: CardProps) {
  const box = stage.boxes.get(lane);
  if (!box) return null;
  const looks = ["member", state === "up" ? (phase ?? "idle") : `is-${state}`, isWriting && "is-writing"];
  const place = { left: `${box.x}px`, top: `${box.y}px`, width: `${box.width}px`, height: `${box.height}px` };
  return (
    <div class={looks.filter(Boolean).join(" ")} style={place} data-member={lane} data-state={state}>
      <span class="identity">
        <strong title={visible(lane)}>{visible(lane)}</strong> {role !== lane && <span class="role">{role}</span>}
      </span>
      {subtitle}
      <span class="says">{says.split("\n").map(visible).join("\n")}</span>
      {children}
      <Target
        name={`${role} ${lane}`}
        lane={lane}
        choices={clicks?.nodeChoices(lane) ?? []}
        box={box}
        clicks={clicks}
      />
    </div>
  );
}

/** The locks and the log of a node in one transaction. */
export function Holdings({ member }: { member: Member }) {
  const { locked, otherLocks, log } = member;
  return (
    <>
      <Value stored={member.stored} />
      {log.some(({ record }) => record.kind === "prepared") && <Locks text={locked.join(", ")} />}
      {otherLocks.length > 0 && (
        <span class="holds by-other">
          <Padlock isClosed />
          {visible(otherLocks.join(", "))}
        </span>
      )}
      <Log member={member} />
    </>
  );
}

/** A long key or value is cut, and the title has more of it. */
export function Value({ stored }: { stored: Stored | undefined }) {
  if (!stored) return null;
  const [key, text] = [keyText(stored.key), stored.text].map((part) => visible(shortened(part, TITLE_MOST)));
  return (
    <span class="stored" title={text ? `${key}: ${text}` : key}>
      <span>{key}</span> {text && <b>{text}</b>}
    </span>
  );
}

/** An empty text means that nothing is locked. */
export function Locks({ text }: { text: string }) {
  return (
    <span class="holds" title={visible(text)}>
      <Padlock isClosed={text !== ""} />
      {visible(text) || "unlocked"}
    </span>
  );
}

/** A filled square is a flushed record. Only the latest record is named. */
function Log({ member: { log, fresh } }: { member: Member }) {
  const latest = log.at(-1);
  if (!latest) return null;
  const shown = log.slice(-SQUARES_MOST);
  return (
    <span class="log" title={log.map(({ record }) => recordLabel(record)).join(", ")}>
      <span class="role">write-ahead log</span>{" "}
      <span class="records">
        {shown.map(({ forced }, index) => (
          <i
            key={`${index}`}
            class={`${forced ? "on-disk" : "in-memory"} ${index >= shown.length - fresh ? "fresh" : ""}`}
          />
        ))}
        <span>{recordLabel(latest.record)}</span>
      </span>
    </span>
  );
}

function Padlock({ isClosed }: { isClosed: boolean }) {
  return (
    <svg class={isClosed ? "padlock closed" : "padlock"} width="12" height="14" viewBox="0 0 12 14" aria-hidden="true">
      <path d={isClosed ? "M3 6V4a3 3 0 0 1 6 0v2" : "M3 6V3.5a2.6 2.6 0 0 1 5.2 0"} />
      <rect x="1" y="6" width="10" height="7" rx="1.5" />
    </svg>
  );
}
