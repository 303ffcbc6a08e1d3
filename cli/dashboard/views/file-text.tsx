/** A file of the cluster: its name opens its text, and it can be downloaded. */

import { useState } from "preact/hooks";
import { Lines, Text } from "../parts/text.js";

/** More is not read in a page. */
const BYTES_MOST = 256 * 1024;

export function FileText({ path }: { path: string }) {
  const address = `v1/files/${path.split("/").map(encodeURIComponent).join("/")}`;
  const [text, setText] = useState<string | undefined>(undefined);
  const read = (isOpen: boolean) => {
    if (isOpen) void textAt(address).then(setText, () => setText("The server does not answer."));
  };
  return (
    <details class="file" onToggle={({ currentTarget }) => read(currentTarget.open)}>
      <summary>
        <Text most={200}>{path}</Text>
      </summary>
      <a href={address} download={path.split("/").at(-1)}>
        Download
      </a>
      {text !== undefined && <Lines>{text}</Lines>}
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
