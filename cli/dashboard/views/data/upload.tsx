/** Uploads the files that are chosen or dropped, one after the other. An upload goes on while another view is open. */

import { signal } from "@preact/signals";
import { listed } from "../../../../runtime/support/text.js";
import type { Refusal } from "../../live/ask.js";
import { bytesText, many } from "../../parts/amounts.js";
import { confirm } from "../../parts/confirm.js";
import { Alert, Text, visible } from "../../parts/text.js";
import { type Seen, see, writeFile } from "./file-changes.js";

type Chosen = Seen & { file: File };

const running = signal<{ path: string; sent: number; size: number; stop(): void } | undefined>(undefined);
const ended = signal<{ done?: string; problem?: string }>({});

export function Upload({ folder, again }: { folder: string; again(): void }) {
  const now = running.value;
  const take = (files: FileList | null | undefined): void => {
    if (!files?.length || now) return;
    ended.value = {};
    choose([...files], folder, again).catch((error: Refusal) => {
      ended.value = { problem: `Nothing was uploaded: ${error.text}` };
    });
  };
  const drop = (event: DragEvent): void => {
    event.preventDefault();
    take(event.dataTransfer?.files);
  };
  const pick = ({ currentTarget }: { currentTarget: HTMLInputElement }): void => {
    take(currentTarget.files);
    currentTarget.value = "";
  };
  return (
    <fieldset class="upload filters" onDragOver={(event) => event.preventDefault()} onDrop={drop}>
      <span>Drop files here to upload them{folder && ` to ${visible(folder)}`}.</span>
      <input type="file" aria-label="Upload files" multiple disabled={now !== undefined} onChange={pick} />
      {now && (
        <>
          <progress aria-label="Upload" value={now.sent} max={now.size} />
          <Text>{`${now.path}: ${bytesText(now.sent)} of ${bytesText(now.size)}`}</Text>
          <button type="button" onClick={now.stop}>
            Stop
          </button>
        </>
      )}
      <span role="status">{ended.value.done}</span>
      <Alert class="bad">{ended.value.problem}</Alert>
    </fieldset>
  );
}

async function choose(files: readonly File[], folder: string, again: () => void): Promise<void> {
  const chosen: Chosen[] = [];
  for (const file of files) chosen.push({ ...(await see((folder + file.name).normalize("NFC"))), file });
  const existing = chosen.flatMap(({ path, version }) => (version ? path : []));
  if (existing.length === 0) return send(chosen, again);
  confirm({
    title: `Overwrite ${many(existing.length, "file")}?`,
    body: <Text most={2000}>{listed(existing)}</Text>,
    yes: "Overwrite",
    act: async () => void send(chosen, again),
  });
}

async function send(chosen: readonly Chosen[], again: () => void): Promise<void> {
  const stopping = new AbortController();
  let count = 0;
  try {
    for (const { file, ...seen } of chosen) {
      const show = (sent: number): void => {
        running.value = { path: seen.path, sent, size: file.size, stop: () => stopping.abort() };
      };
      show(0);
      await writeFile(file, seen, stopping.signal, show);
      count += 1;
    }
    ended.value = { done: `Uploaded ${count === 1 ? chosen[0]?.path : many(count, "file")}.` };
  } catch (error) {
    ended.value = {
      problem: `Uploaded ${count} of ${many(chosen.length, "file")}. ${chosen[count]?.path}: ${(error as Refusal).text}`,
    };
  }
  running.value = undefined;
  again();
}
