/** The name of a file opens its text, and a link to download it. */

import { useEffect, useState } from "preact/hooks";
import type { FileStat } from "../../../../runtime/api/files.js";
import { Lines, Text } from "../../parts/text.js";

/** More is not read in a page. */
const BYTES_MOST = 256 * 1024;

export function FileText({ file: { path, version } }: { file: FileStat }) {
  const address = `v1/files/${path.split("/").map(encodeURIComponent).join("/")}`;
  const [isOpen, setOpen] = useState(false);
  const [read, setRead] = useState<{ version: string; text: string } | undefined>(undefined);
  useEffect(() => {
    const show = (text: string): void => setRead({ version, text });
    if (isOpen) void textAt(address).then(show, () => show("The server does not answer."));
  }, [isOpen, version]);
  return (
    <details class="file" onToggle={({ currentTarget }) => setOpen(currentTarget.open)}>
      <summary>
        <Text most={200}>{path}</Text>
      </summary>
      <a href={address} download={path.split("/").at(-1)}>
        Download
      </a>
      {read?.version === version && <Lines>{read.text}</Lines>}
    </details>
  );
}

async function textAt(address: string): Promise<string> {
  const answer = await fetch(address);
  if (!answer.ok || !answer.body) return `The server answered ${answer.status}.`;
  const size = Number(answer.headers.get("content-length"));
  if (size > BYTES_MOST) {
    await answer.body.cancel();
    return "It is too long to be read here.";
  }
  try {
    return new TextDecoder("utf-8", { fatal: true }).decode(await answer.arrayBuffer());
  } catch {
    return "It is no text.";
  }
}
