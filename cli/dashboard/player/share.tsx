/** Shares a film: by the address of its moment, or as a file that needs no server. */

import { useState } from "preact/hooks";
import { savedPage } from "../../diagram/saved.js";
import type { Show } from "../../diagram/shows/show.js";

/** Where the cluster serves the page without data. */
const PAGE = "assets/saved.html";
const SAID_MS = 2000;

/** Browsers let a page copy only where its address is trusted. Elsewhere the address bar has the same link. */
export function CopyLink() {
  const [copied, setCopied] = useState(false);
  if (!navigator.clipboard) return null;
  const copy = async () => {
    await navigator.clipboard.writeText(location.href);
    setCopied(true);
    setTimeout(() => setCopied(false), SAID_MS);
  };
  return (
    <button type="button" class="copy" onClick={() => void copy()}>
      {copied ? "Copied" : "Copy link"}
    </button>
  );
}

export function Save({ show: { films } }: { show: Show }) {
  const [failed, setFailed] = useState(false);
  const save = async () => {
    const traces = films.map(({ diagram }) => diagram.trace);
    const txn = traces.map((trace) => trace.txn).join(" and ");
    const page = await fetch(PAGE, { cache: "no-cache" });
    setFailed(!page.ok);
    if (page.ok) download(`${txn}.html`, savedPage(await page.text(), { title: `Transaction ${txn}`, traces }));
  };
  return (
    <button type="button" onClick={() => void save().catch(() => setFailed(true))}>
      {failed ? "No answer; save again" : "Save as file"}
    </button>
  );
}

function download(name: string, text: string): void {
  const link = document.createElement("a");
  link.href = URL.createObjectURL(new Blob([text], { type: "text/html" }));
  link.download = name;
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), SAID_MS);
}
