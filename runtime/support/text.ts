/** Formats texts and lists for messages. */

/** Cuts a text after `most` characters, and marks the cut with an ellipsis. */
export function shortened(text: string, most = 40): string {
  return text.length > most ? `${text.slice(0, most)}…` : text;
}

/** `a, b and c`. */
export function listed(parts: readonly string[]): string {
  return parts.length < 2 ? parts.join("") : `${parts.slice(0, -1).join(", ")} and ${parts.at(-1)}`;
}

/** `1 key`, `1000 keys`. */
export function plural(count: number, name: string): string {
  return `${count} ${name}${count === 1 ? "" : "s"}`;
}

/** Returns one UTF-16 code unit as JSON escapes it. */
export function unicodeEscape(unit: string): string {
  return `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`;
}

/** A limit as people write it: `1,000`. */
export function grouped(limit: number): string {
  return limit.toLocaleString("en-US");
}

/** A limit on bytes as people write it: `64 KiB`, `1 MiB`. */
export function inUnits(bytes: number): string {
  if (bytes >= 1024 ** 3) return `${bytes / 1024 ** 3} GiB`;
  return bytes >= 1024 ** 2 ? `${bytes / 1024 ** 2} MiB` : `${bytes / 1024} KiB`;
}

/** Appends advice to a reason as a second sentence. */
export function withAdvice(reason: string, next: string | undefined): string {
  return next === undefined ? reason : `${reason}. ${next.charAt(0).toUpperCase()}${next.slice(1)}`;
}
