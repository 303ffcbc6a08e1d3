/** Prints replies: results on stdout, all else on stderr. */

import { once } from "node:events";
import type { Writable } from "node:stream";
import type { FileReading } from "../../runtime/api/files.js";
import type { Failure } from "../terminal/exit.js";
import type { Shown } from "../terminal/view.js";
import { colouredOnly, harmless, paint, type View, viewOf } from "../terminal/view.js";
import { wrappedExceptCommands } from "../terminal/width.js";
import { failureFacts, failureText, type Typed } from "./failure.js";
import { textIn } from "./families/files.js";
import { jsonLine, portableJson } from "./json.js";
import { jsonLines, type Reply, textsOf } from "./reply.js";
import type { Ambiguous } from "./statement.js";

const LINE_END = 0x0a;

export class Printer {
  readonly view: View;
  readonly #results: Writable;
  readonly #remarks: Writable;
  /** The kind of the last result, if it had no line end. */
  #unended: "text" | "bytes" | undefined;

  constructor(view: View, results: Writable = process.stdout, remarks: Writable = process.stderr) {
    this.view = view;
    this.#results = results;
    this.#remarks = remarks;
  }

  /** Prints a reply, with the time that it took if `tookMs` is given. */
  show(reply: Reply, typed?: Typed, tookMs?: number): void {
    if (reply.kind === "failed") this.fail(reply.error, typed);
    else if (this.view.json) for (const facts of jsonLines(reply)) this.#writeLine(jsonLine(facts));
    else this.#showText(reply, tookMs);
    // These two flags drop the usual remark, but a script must not take a part of a list for all of it.
    if ((this.view.json || this.view.quiet) && isCutOff(reply)) {
      const warning = "more results exist: raise --limit or use a longer prefix";
      this.#remark(this.view.json ? jsonLine({ warning }) : `warning: ${warning}`);
    }
  }

  /** Resolves when the reader of the results has kept up, so that they do not fill the memory. */
  async drained(): Promise<void> {
    if (this.#results.writableNeedDrain) await once(this.#results, "drain");
  }

  /** Prints the bytes of a file. On a terminal and with --json, says how to get them instead. */
  async pour(file: FileReading): Promise<void> {
    if (this.view.json || this.view.terminal) {
      this.show({ kind: "file", file, bytes: undefined });
      return file.close();
    }
    this.#separate();
    for await (const piece of file) {
      this.#writeBytes(piece);
      await this.drained();
    }
  }

  fail(error: Failure, typed?: Typed): void {
    const facts = { ...failureFacts(error), ...(typed?.place !== undefined && { place: typed.place }) };
    this.#remark(this.view.json ? jsonLine(facts) : failureText(this.view, error, typed));
  }

  /** Prints a remark, unless --quiet is given. */
  say(text: string): void {
    if (!this.view.quiet) this.#remark(text);
  }

  /** Prints a warning, even with --quiet. */
  warn(text: string): void {
    this.#remark(text);
  }

  /** Warns even with --quiet, because a read may have swallowed a write. */
  warnIfAmbiguous({ ambiguity }: Ambiguous, place: string | undefined): void {
    if (ambiguity === undefined) return;
    const warning = `this runs as one statement, but ${ambiguity}`;
    const where = place === undefined ? "" : `${place}: `;
    this.#remark(this.view.json ? jsonLine({ warning, place }) : harmless(`${where}warning: ${warning}`));
  }

  #remark(text: string): void {
    if (this.#remarks === this.#results) this.#endLine();
    const portable = this.view.json && text.startsWith("{") ? portableJson(text, this.#remarks) : text;
    this.#remarks.write(`${wrappedExceptCommands(colouredOnly(portable), this.view.columns)}\n`);
  }

  #showText(reply: Reply, tookMs: number | undefined): void {
    const parts = textsOf(this.view, reply);
    const timed = parts.findLast(({ result }) => result !== undefined) ?? parts.at(-1);
    for (const part of parts) this.#showPart(reply, part, part === timed ? tookMs : undefined);
  }

  #showPart(reply: Reply, { result, remark }: Shown, tookMs: number | undefined): void {
    const local = reply.kind === "note" || reply.kind === "help";
    const took = tookMs === undefined || local ? "" : paint(this.view, "dim", `  ${duration(tookMs)}${place(reply)}`);
    if (typeof result === "string") this.#writeLine(`${this.view.terminal ? colouredOnly(result) : result}${took}`);
    else if (result) {
      this.#separate();
      this.#writeBytes(result);
    } else if (took) this.#remarks.write(`${remark ?? ""}${took}\n`);
    // A script asks for its notes only by reading results: what it did is in the exit code.
    const wanted = this.view.terminal || reply.kind !== "note";
    if (remark !== undefined && wanted && !(took && result === undefined)) this.say(remark);
  }

  #writeLine(text: string): void {
    this.#endLine();
    this.#results.write(`${text}\n`);
  }

  #writeBytes(bytes: Uint8Array): void {
    if (bytes.length === 0) return;
    this.#results.write(bytes);
    const hasEnd = bytes.at(-1) === LINE_END;
    this.#unended = hasEnd ? undefined : textIn(bytes) === undefined ? "bytes" : "text";
  }

  /** Ends the line of a text before bytes follow. Other bytes may be a part of a file that goes on. */
  #separate(): void {
    if (this.#unended === "text") this.#endLine();
  }

  /** Ends the last line: every answer begins on a line of its own. */
  #endLine(): void {
    if (this.#unended !== undefined) this.#results.write("\n");
    this.#unended = undefined;
  }
}

/** The printer of a command in a shell. */
export function shellPrinter(flags: Parameters<typeof viewOf>[1]): Printer {
  return new Printer(viewOf(process.stdout, flags, "ayes "));
}

function isCutOff(reply: Reply): boolean {
  if ("sequel" in reply) return false;
  return reply.kind === "scan" ? reply.page.next !== undefined : "more" in reply && reply.more;
}

/** The replica that answered a read. */
function place(reply: Reply): string {
  const read = reply.kind === "read" ? reply.read : reply.kind === "reads" ? reply.reads[0] : undefined;
  const { replica = "" } = (reply.kind === "scan" ? reply.page : read) ?? {};
  return replica && ` at ${replica}`;
}

function duration(ms: number): string {
  return ms < 100 ? `${ms.toFixed(1)} ms` : `${Math.round(ms)} ms`;
}
