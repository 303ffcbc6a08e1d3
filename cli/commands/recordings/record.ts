/** `ayes record`: records everything that a running cluster does, until Ctrl-C. */

import type { IncomingMessage } from "node:http";
import { json } from "node:stream/consumers";
import type { ErrorCode } from "../../../runtime/api/error-codes.js";
import { AyesError } from "../../../runtime/api/errors.js";
import { redactUrls } from "../../../runtime/support/redaction.js";
import { jsonLine } from "../../statements/json.js";
import { bytesText, counted } from "../../terminal/amounts.js";
import type { Command } from "../../terminal/command.js";
import { credentialsFor } from "../../terminal/credentials.js";
import { EXIT } from "../../terminal/exit.js";
import { positive, type RemoteFlags, remote } from "../../terminal/options.js";
import { placeOf } from "../../terminal/place.js";
import { onStopSignal } from "../../terminal/signals.js";
import { RecordingFile } from "./recording-file.js";

type RecordFlags = RemoteFlags & { seconds?: number };

type Refused = { error?: { code?: ErrorCode; message?: string } };

export function addRecord(program: Command): void {
  remote(program.command("record"))
    .summary("record a running cluster's activity to a file")
    .description(
      "Records the starting state and every turn (processing step) of every node until you press Ctrl-C. Use the " +
        "file with `ayes replay` and `ayes debug`. It contains all keys and values. " +
        "To record from startup, use `ayes up --record FILE`.",
    )
    .argument("<file>", "the file to create, which must not exist")
    .argument("[url]", "URL of the cluster")
    .option("--seconds <s>", "stop after this many seconds", positive)
    .examples("ayes record run.ayes", "ayes record run.ayes --seconds 10 && ayes replay run.ayes")
    .runs(record);
}

/** Ends at Ctrl-C, after the seconds asked for, or with the cluster. 1 if the cluster gave it up. */
async function record(path: string, url: string | undefined, flags: RecordFlags): Promise<number> {
  const place = placeOf(url ?? flags.url);
  const ending = new AbortController();
  const forget = onStopSignal(() => ending.abort());
  try {
    const lines = await recordingOf(place, ending.signal);
    const file = new RecordingFile(path);
    const timer = flags.seconds && setTimeout(() => ending.abort(), flags.seconds * 1000);
    if (!flags.quiet && !flags.json) process.stderr.write(`recording ${redactUrls(place)}. Press Ctrl-C to stop\n`);
    const givenUp = await pour(lines, file);
    clearTimeout(timer || undefined);
    file.close();
    const facts = { file: path, turns: file.turns, bytes: file.bytes, ...(givenUp !== undefined && { givenUp }) };
    const said = `recorded ${counted(file.turns, "turn")} in ${path} (${bytesText(file.bytes)})`;
    process.stdout.write(`${flags.json ? jsonLine(facts) : said}\n`);
    if (givenUp !== undefined && !flags.json) process.stderr.write(`the cluster stopped the recording: ${givenUp}\n`);
    return givenUp === undefined ? EXIT.done : EXIT.refused;
  } finally {
    forget();
  }
}

/** Writes whole lines to the file. Returns why the cluster gave the recording up, if it did. */
async function pour(pieces: AsyncIterable<Uint8Array>, file: RecordingFile): Promise<string | undefined> {
  const decoder = new TextDecoder();
  let rest = "";
  let last = "";
  try {
    for await (const piece of pieces) {
      const lines = (rest + decoder.decode(piece, { stream: true })).split("\n");
      rest = lines.pop() ?? "";
      for (const line of lines) {
        if (line === "") continue;
        file.take(`${line}\n`);
        last = line;
      }
    }
  } catch {
    // Errors mean that the user ended it, or that the cluster is gone. The whole lines are good.
  }
  return last.startsWith('{"kind":"given-up"') ? (JSON.parse(last) as { reason: string }).reason : undefined;
}

async function recordingOf(place: string, signal: AbortSignal): Promise<AsyncIterable<Uint8Array>> {
  const response = await ask(place, signal);
  if (response.statusCode === 200) return response;
  const { error } = (await json(response).catch(() => ({}))) as Refused;
  throw new AyesError(
    error?.code ?? "no-cluster",
    error?.message ?? `${place} responded with HTTP ${response.statusCode}`,
  );
}

async function ask(place: string, signal: AbortSignal): Promise<IncomingMessage> {
  const { parseUrl, requestTo, unreachable } = await import("../../../runtime/engines/remote/dial.js");
  const headers = { "content-type": "application/json", "x-ayes": "record" };
  return new Promise((resolve, reject) => {
    requestTo(place, "/v1/recording", credentialsFor(place), { method: "POST", headers, signal })
      .on("response", resolve)
      .on("error", (error) => reject(unreachable(parseUrl(place), error)))
      .end("{}");
  });
}
