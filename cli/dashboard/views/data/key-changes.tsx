/** The dialogs that create, edit and delete a key. No change replaces a value that the operator has not seen. */

import { useState } from "preact/hooks";
import { LIMITS } from "../../../../runtime/api/limits.js";
import type { Key } from "../../../../runtime/api/operations.js";
import { shortened } from "../../../../runtime/support/text.js";
import { Refusal, tell } from "../../live/ask.js";
import { textbook } from "../../live/cluster.js";
import { confirm } from "../../parts/confirm.js";
import { keyText, type Shown, valueText } from "../../parts/key.js";
import { visible } from "../../parts/text.js";
import { typedKey, typedValue } from "../../parts/typed.js";
import type { Entry } from "../replicas.js";

type Change = (operation: Shown & { op: "put" | "del"; key: Key }) => Promise<void>;

/** After a conflict, the error shows the newer value, and the next confirmation replaces exactly that value. */
function changeOf(seen: Entry | undefined): Change {
  const versions = new Map<string, string | undefined>(seen && [[keyText(seen.key), seen.version]]);
  return async (operation) => {
    const [key, name] = [operation.key, keyText(operation.key)];
    const version = versions.get(name);
    const checks = [{ key, is: version === undefined ? "absent" : "version", version }];
    try {
      await tell("v1/transactions", "keys", { ...textbook(), operations: [operation], checks });
    } catch (error) {
      if ((error as Refusal).code !== "check-failed") throw error;
      const [now] = (await tell<{ entries: Partial<Entry>[] }>("v1/snapshot", "keys", { keys: [key] })).entries;
      versions.set(name, now?.version);
      const state = now?.version ? `now has the value ${shortened(valueText(now), 200)}` : "has been deleted";
      throw new Refusal(
        "check-failed",
        `${shortened(name, 80)} ${state}, so nothing was written`,
        "confirm again to go ahead",
      );
    }
  };
}

export function askToPut(seen: Entry | undefined, again: () => void): void {
  const change = changeOf(seen);
  const save = async (form: FormData): Promise<void> => {
    const [file, text, expiry] = [
      form.get("file") as File,
      String(form.get("value") ?? ""),
      String(form.get("expiry")),
    ];
    const kept = text === "" && seen?.bytes !== undefined ? { bytes: seen.bytes } : undefined;
    const content = file.name ? { bytes: await base64Of(file) } : (kept ?? { value: typedValue(text) });
    // The field has no milliseconds, and its hour is ambiguous when the clocks go back.
    const expiresAt = expiry === localTime(seen?.expiresAt) ? seen?.expiresAt : expiry && new Date(expiry).getTime();
    await change({
      op: "put",
      key: seen?.key ?? typedKey(String(form.get("key"))),
      ...content,
      ...(expiresAt && { expiresAt }),
    });
  };
  const title = seen ? `Edit ${visible(keyText(seen.key))}` : "New key";
  confirm({ title, body: <Fields seen={seen} />, yes: "Save", act: (form) => save(form).finally(again) });
}

function Fields({ seen }: { seen: Entry | undefined }) {
  const [hasFile, setHasFile] = useState(false);
  const hasBytes = seen?.bytes !== undefined;
  return (
    <div class="dialog-fields">
      {!seen && <input name="key" class="mono" aria-label="Key" placeholder="key" required />}
      <textarea
        name="value"
        class="mono"
        aria-label="Value"
        placeholder={hasBytes ? "leave this empty to keep the bytes" : "value, as JSON"}
        rows={8}
        required={!hasBytes}
        disabled={hasFile}
        defaultValue={JSON.stringify(seen?.value, undefined, 2) ?? ""}
      />
      <label>
        Or the bytes of a file
        <input name="file" type="file" onChange={({ currentTarget }) => setHasFile(currentTarget.value !== "")} />
      </label>
      <label>
        Expires (never, if empty)
        <input name="expiry" type="datetime-local" step={1} defaultValue={localTime(seen?.expiresAt)} />
      </label>
    </div>
  );
}

/** As a field for a date and a time writes it, which leaves out zero seconds. */
function localTime(at: number | undefined): string {
  if (at === undefined) return "";
  return new Date(at - new Date(at).getTimezoneOffset() * 60_000).toISOString().slice(0, 19).replace(/:00$/, "");
}

async function base64Of(file: File): Promise<string> {
  if (file.size > LIMITS.valueBytes)
    throw new Refusal(
      "too-large",
      `${file.name} is larger than 1 MiB, so nothing was written`,
      "upload it under Files",
    );
  return btoa(Array.from(new Uint8Array(await file.arrayBuffer()), (byte) => String.fromCharCode(byte)).join(""));
}

export function askToDelete(seen: Entry, again: () => void): void {
  const change = changeOf(seen);
  confirm({
    title: `Delete ${visible(keyText(seen.key))}?`,
    body: <p>This cannot be undone.</p>,
    yes: "Delete",
    act: () => change({ op: "del", key: seen.key }).finally(again),
  });
}
