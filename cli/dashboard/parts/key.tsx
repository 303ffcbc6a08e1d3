/** Writes keys and values: text as it is, everything else as JSON. */

import type { Key } from "../../../runtime/api/operations.js";
import { Text } from "./text.js";

/** A value as it comes over HTTP. */
export type Shown = { value?: unknown; bytes?: string };

export function KeyText({ of }: { of: Key }) {
  return <Text most={200}>{keyText(of)}</Text>;
}

/** Names keys and files side by side, as many of each as fit. */
export function Chips({ keys, files, most }: { keys: readonly Key[]; files: readonly string[]; most: number }) {
  return (
    <>
      {keys.slice(0, most).map((key) => (
        <span key={keyText(key)} class="chip">
          <KeyText of={key} />
        </span>
      ))}
      {files.slice(0, most).map((path) => (
        <span key={path} class="chip">
          <span class="faint">file</span> <Text>{path}</Text>
        </span>
      ))}
    </>
  );
}

/** A string that could be mistaken for JSON is quoted, so different keys never look alike. */
export function keyText(key: Key): string {
  return typeof key === "string" && !/^["[]/.test(key) ? key : JSON.stringify(key);
}

/** The files among the locked paths: a file locks its folder, too. */
export function filesAmong(paths: readonly string[] = []): string[] {
  return paths.filter((path) => !paths.some((other) => other.startsWith(`${path}/`)));
}

export function valueText({ value, bytes }: Shown): string {
  return bytes === undefined ? JSON.stringify(value) : `${atob(bytes).length} bytes, base64 ${bytes}`;
}
