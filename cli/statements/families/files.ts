/** `write`, `read`, `rm`, `ls`, `stat`, `mv` and `cp`: files of the cluster. */

import { AyesError } from "../../../runtime/api/errors.js";
import type { FilePage, FileReading, FileStat, Files, ListFilesQuery } from "../../../runtime/api/files.js";
import { LIMITS } from "../../../runtime/api/limits.js";
import type { ReadOptions } from "../../../runtime/api/reads.js";
import { tryOr } from "../../../runtime/support/thrown-values.js";
import { checkPath } from "../../../runtime/validation/file-paths.js";
import { bytesText } from "../../terminal/amounts.js";
import { Problem } from "../../terminal/problem.js";
import { table } from "../../terminal/table.js";
import { harmless, paint, type Shown, type View, withoutControls } from "../../terminal/view.js";
import { base64 } from "../json.js";
import { type Arguments, integerOf, isPlainText, keyOf, quote, textOf } from "../parsing/arguments.js";
import type { Token } from "../parsing/tokens.js";
import { READ_OPTIONS, READ_USAGE, readOptions } from "../read-options.js";
import type { Session } from "../session.js";
import type { Family } from "../statement-family.js";
import { Transfer } from "./files/transfer.js";
import type { ReadStatement } from "./reads.js";
import { several } from "./transaction.js";

/** Content for a file: a text, or the bytes of a file of this computer (`-` is the standard input). */
export type Body = { text: string } | { file: string };

/** An operation of a transaction on a file. */
export type FileStep =
  | { kind: "write"; path: string; body: Body; type?: string }
  | { kind: "rm"; path: string }
  | { kind: "mv"; source: string; target: string }
  | { kind: "cp"; source: string; target: string };

export type FileStatement =
  /** Without a target the content is shown. */
  | { kind: "readFile"; path: string; target?: string; options: ReadOptions }
  | { kind: "ls"; prefix: string; limit?: number }
  | { kind: "stat"; path: string; options: ReadOptions };

export type FileReply =
  /** Without bytes when they are too many to be shown. */
  | { kind: "file"; file: FileReading; bytes: Uint8Array | undefined }
  | { kind: "files"; files: FileStat[]; more: boolean; prefix?: string }
  | { kind: "stat"; stat: FileStat };

type ReplyWith<Kind> = Extract<FileReply, { kind: Kind }>;

/** Default limit of `ls` in a terminal. */
const LISTED = 1000;
/** A file is shown as a whole up to this size. */
const SHOWN_BYTES = 1024 * 1024;

const PATH_HELP = ["PATH is a relative path in the cluster, with / as the separator. The prefix ayes: is optional."];

export const FILES = {
  commands: {
    write: {
      usage: 'write PATH FILE | "TEXT" | - [--text TEXT] [--file FILE] [--type TYPE]',
      says: "write a file to the cluster atomically",
      details: [
        "A wholly quoted string is the content itself, - is standard input, and any other word names a local file.",
        "A shell removes quotes, so use --text or --file there.",
        "The content type is derived from the extension of PATH unless you give --type.",
        ...PATH_HELP,
      ],
      examples: [
        "write invoices/7.pdf scans/invoice.pdf",
        'write motd.txt "two words"',
        'write motd --text "two words" --type text/plain',
      ],
      options: { "--text": "TEXT", "--file": "FILE", "--type": "TYPE" },
      aliases: ["writeFile"],
      names: "file",
      step: writeStep,
    },
    read: {
      usage: `read PATH [> FILE] ${READ_USAGE}`,
      says: "read a file from the cluster",
      details: [
        "Each chunk is verified against its digest. FILE is written only after the whole file has arrived.",
        "In a shell, the content goes to standard output, or to a file with -o FILE.",
        "With several arguments, `read` reads keys, like `get`.",
        ...PATH_HELP,
      ],
      examples: ["read motd.txt", "read invoices/7.pdf > invoice.pdf"],
      options: { "--output": "FILE", ...READ_OPTIONS },
      aliases: ["readFile"],
      names: "file",
      parse: parseRead,
    },
    rm: {
      usage: "rm PATH [PATH ...]",
      says: "delete one or more files in one transaction",
      examples: ["rm motd.txt", "rm drafts/1.txt drafts/2.txt"],
      aliases: ["deleteFile"],
      names: "file",
      parse: (input) => several(input, rmStep),
      step: rmStep,
    },
    ls: {
      usage: "ls [PREFIX] [--limit N]",
      says: "list files in the cluster (1000 by default in a terminal)",
      examples: ["ls", "ls invoices/ --limit 10"],
      options: { "--limit": "N" },
      names: "file",
      parse: parseLs,
    },
    stat: {
      usage: `stat PATH ${READ_USAGE}`,
      says: "show a file's size, type, modification time, digest and version",
      examples: ["stat invoices/7.pdf"],
      options: READ_OPTIONS,
      names: "file",
      parse: (input) => ({ kind: "stat", path: pathIn(input), options: readOptions(input) }),
    },
    mv: {
      usage: "mv PATH PATH",
      says: "rename a file in the cluster",
      details: ["An existing file at the new path is replaced. The content is not transferred again."],
      examples: ["mv draft.html index.html"],
      names: "file",
      namesSeveral: true,
      step: (input) => ({ kind: "mv", source: pathIn(input), target: pathIn(input, "the new path") }),
    },
    cp: {
      usage: "cp PATH PATH",
      says: "copy a file within the cluster",
      details: [
        "An existing file at the new path is replaced. The content is not transferred again.",
        "In a shell, `ayes cp` also copies between the cluster and this computer.",
      ],
      examples: ["cp index.html archive/index.html"],
      names: "file",
      namesSeveral: true,
      promptOnly: true,
      step: (input) => ({ kind: "cp", source: pathIn(input), target: pathIn(input, "the new path") }),
    },
  },
  handlers: {
    readFile: async ({ path, target, options }, session) => {
      const file = await (session.open
        ? session.open.files((files) => files.read(path), options)
        : (await session.cluster()).files.read(path, options));
      if (target === undefined) {
        return { kind: "file", file, bytes: file.size <= SHOWN_BYTES ? await file.bytes() : undefined };
      }
      // Every command of the shell knows all statements; what copies files loads only here.
      const { downloadFile } = await import("./files/download.js");
      await downloadFile(file, target, new Transfer());
      const { size, digest, version } = file;
      return {
        kind: "done",
        text: `wrote ${size} bytes to ${target}`,
        facts: { path: file.path, size, digest, version, target },
      };
    },
    ls: async ({ prefix, limit }, session) => {
      const range = prefix === "" ? {} : { prefix };
      if (session.listsAll && limit === undefined)
        return { kind: "files", files: await allFiles(range, session), more: false, prefix };
      const query = { ...range, limit: limit ?? LISTED };
      const { files, next } = await (session.open
        ? session.open.files((all) => all.list(query))
        : (await session.cluster()).files.list(query));
      return { kind: "files", files, more: next !== undefined, prefix };
    },
    stat: async ({ path, options }, session) => {
      const stat = await (session.open
        ? session.open.files((files) => files.stat(path), options)
        : (await session.cluster()).files.stat(path, options));
      return { kind: "stat", stat };
    },
  },
  outputs: {
    file: { text: fileText, json: (reply) => [fileFacts(reply)] },
    files: { text: filesText, json: ({ files, more }) => [...files, ...(more ? [{ more: true }] : [])] },
    stat: { text: (view, { stat }) => ({ result: statText(view, stat) }), json: ({ stat }) => [stat] },
  },
} satisfies Family<FileStatement, FileReply>;

function writeStep(input: Arguments): FileStep {
  const path = pathIn(input);
  const bodies: Body[] = [];
  const text = input.option("--text");
  const file = input.option("--file");
  if (text) bodies.push({ text: text.text });
  if (file) bodies.push({ file: file.text });
  if (bodies.length === 0) bodies.push(bodyOf(input.take("a local file or a quoted string")));
  const [body, other] = bodies;
  if (!body || other) throw new Problem("--text and --file cannot be used together", file?.start);
  return { kind: "write", path, body, ...input.optional("type", "--type", textOf) };
}

function rmStep(input: Arguments): FileStep {
  return { kind: "rm", path: pathIn(input) };
}

/** With several words, or a list, these are keys: `read` reads them as `get` does. */
function parseRead(input: Arguments): FileStatement | ReadStatement {
  const options = readOptions(input);
  const first = input.take("the path");
  const rest = input.rest();
  const output = input.option("--output");
  if (isList(first) || (rest[0] && !isArrow(rest[0]))) {
    return { kind: "read", keys: [first, ...rest].map((token) => keyOf(token, "the key")), options };
  }
  const target = output ? textOf(output, "--output") : targetIn(rest, first.end);
  return { kind: "readFile", path: pathOf(first), ...(target !== undefined && { target }), options };
}

/** A transaction reads all pages at one moment. */
async function allFiles(range: ListFilesQuery, session: Session): Promise<FileStat[]> {
  const list = async (files: Pick<Files, "list">): Promise<FileStat[]> => {
    const found: FileStat[] = [];
    for (let query: ListFilesQuery | undefined = { ...range, limit: LIMITS.pageEntries }; query;) {
      const page: FilePage = await files.list(query);
      found.push(...page.files);
      query = page.next;
    }
    return found;
  };
  if (session.open) return session.open.files(list);
  const result = await (await session.cluster()).transaction((t) => list(t.files));
  if (result.outcome !== "committed") throw AyesError.ofResult(result);
  return result.value;
}

function parseLs(input: Arguments): FileStatement {
  const prefix = input.takeAny();
  const limit = input.option("--limit");
  return {
    kind: "ls",
    prefix: prefix ? placeIn(prefix, "the prefix") : "",
    ...(limit && { limit: integerOf(limit, "--limit", 1) }),
  };
}

function pathIn(input: Arguments, what = "the path"): string {
  return pathOf(input.take(what), what);
}

/** Takes `ayes:` before a path, which only `ayes cp` needs. */
function pathOf(token: Token, what = "the path"): string {
  const path = placeIn(token, what);
  try {
    return checkPath(path, what);
  } catch (error) {
    if (error instanceof AyesError) throw new Problem(error.message, token.start);
    throw error;
  }
}

function placeIn(token: Token, what: string): string {
  return textOf(token, what).replace(/^ayes:/, "");
}

/** Takes a wholly quoted word as a text, and any other word as the name of a file. A shell may have left the quotes of JSON. */
function bodyOf(token: Token): Body {
  if (token.isPartlyQuoted) return { file: token.text };
  if (!token.bare || token.kind === "json") return { text: token.text };
  if (!/^["{[]/.test(token.text)) return { file: token.text };
  try {
    const value: unknown = JSON.parse(token.text);
    return { text: typeof value === "string" ? value : token.text };
  } catch {
    return { file: token.text };
  }
}

function isList(token: Token): boolean {
  return token.kind === "json" || (token.bare && token.text.startsWith("[") && !isPlainText(token));
}

function isArrow({ bare, behindOptions, text }: Token): boolean {
  return bare && !behindOptions && text.startsWith(">");
}

/** The file behind `>`. */
function targetIn([arrow, ...rest]: readonly Token[], end: number): string | undefined {
  if (!arrow) return undefined;
  const [target, more] = arrow.text === ">" ? rest : [{ ...arrow, text: arrow.text.slice(1) }, ...rest];
  if (!target) throw new Problem("expected the name of a local file after >", end);
  if (more) throw new Problem(`unexpected ${quote(more.text)} after the file name`, more.start);
  return textOf(target, "the file");
}

/** On a pipe, the bytes as they are. */
function fileText(view: View, { file, bytes }: ReplyWith<"file">): Shown {
  if (bytes && !view.terminal) return { result: bytes };
  const text = bytes && textIn(bytes);
  if (text === undefined) {
    const what = bytes ? "binary" : "too large to show";
    const how = view.prefix === "" ? `read ${file.path} > FILE` : `${view.prefix}read ${file.path} -o FILE`;
    return { remark: paint(view, "dim", harmless(`(${bytesText(file.size)}, ${what}. Save it with: ${how})`)) };
  }
  if (text === "") return { remark: paint(view, "dim", "(empty)") };
  return { result: harmless(text.replaceAll("\r\n", "\n").replace(/\n$/, "")) };
}

/** Decodes bytes that are a text: UTF-8 without NUL. */
export function textIn(bytes: Uint8Array): string | undefined {
  if (bytes.includes(0)) return undefined;
  return tryOr(undefined, () => new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(bytes));
}

function filesText(view: View, { files, more, prefix }: ReplyWith<"files">): Shown {
  if (files.length === 0)
    return { remark: prefix ? harmless(`no path starts with ${JSON.stringify(prefix)}`) : "no files" };
  const rows = files.map(({ path, size, modifiedAt, type = "-" }) => {
    return [
      view.terminal ? bytesText(size) : String(size),
      timeText(view, modifiedAt),
      harmless(type),
      named(view, path),
    ];
  });
  const result = table(view, ["size", "modified", "type", "path"], rows);
  return { result, ...(more && { remark: "(more files exist: raise --limit or use a longer prefix)" }) };
}

function statText(view: View, { path, size, digest, version, modifiedAt, type = "-", mode }: FileStat): string {
  const facts = {
    path: named(view, path),
    size: view.terminal && size >= 1024 ? `${size} (${bytesText(size)})` : String(size),
    type: harmless(type),
    modified: timeText(view, modifiedAt),
    digest,
    version: harmless(version || "-"),
    ...(mode !== undefined && { mode: mode.toString(8).padStart(3, "0") }),
  };
  const gap = (name: string) => (view.terminal ? paint(view, "dim", name) + " ".repeat(10 - name.length) : `${name}\t`);
  return Object.entries(facts)
    .map(([name, fact]) => `${gap(name)}${fact}`)
    .join("\n");
}

/** Quotes a path that has line ends or tabs. */
function named(view: View, path: string): string {
  if (/[\t\n]/.test(path)) return JSON.stringify(path);
  return view.terminal ? harmless(path) : withoutControls(path);
}

/** Local time for a person, UTC for a program, - for a file that is not committed yet. */
function timeText(view: View, at: number): string {
  if (at === 0) return "-";
  const date = new Date(at);
  if (!view.terminal) return date.toISOString();
  const local = new Date(at - date.getTimezoneOffset() * 60_000).toISOString();
  return `${local.slice(0, 10)} ${local.slice(11, 16)}`;
}

/** With `text` or, in base64, `bytes`; with neither when the file is too large to be shown. */
function fileFacts({ file, bytes }: ReplyWith<"file">): object {
  const { path, size, digest, version, modifiedAt, type, replica } = file;
  const text = bytes && textIn(bytes);
  return {
    ...{ path, size, digest, version, modifiedAt, ...(type !== undefined && { type }), replica },
    ...(text !== undefined ? { text } : bytes && { bytes: base64(bytes) }),
  };
}
