/** Reads the body of a request into memory, and parses JSON. */

import type { IncomingHttpHeaders } from "node:http";
import type { HttpBindings } from "@hono/node-server";
import { collectGarbageAfter } from "../../../../storage/garbage.js";
import { AyesError } from "../../../api/errors.js";
import { withinOrThrow } from "../../../async/deadline.js";
import { decode } from "../../../encoding/text/decoding.js";
import { parseJson as readJson } from "../../../encoding/text/json.js";
import { Unreadable } from "../../../encoding/text/unreadable.js";
import { GrowingBuffer } from "../../../support/growing-buffer.js";
import { inUnits } from "../../../support/text.js";
import { HttpError } from "./answers.js";
import { cutOff, invite, takeArrived, tooSlow } from "./body-stream.js";
import { patienceOf } from "./connection-limits.js";
import { heapBytesOf, requireParsable } from "./costly-json.js";
import { verified } from "./digests.js";
import { takeIntakeTurn } from "./intake.js";
import { HEAVY_BYTES, REQUEST_BYTES, Share } from "./memory.js";

const KIB = 1024;
/** How long a large body waits for its turn, well below the usual timeouts of proxies. */
const LONGEST_WAIT_MS = 10_000;

/** How long a body may be. */
export const BODY_BYTES = {
  /** A transaction of 16 MiB with its bytes in base64, or checks with as much. */
  transaction: 24 * KIB * KIB,
  /** A value of 1 MiB, each character of which may be escaped. */
  value: 7 * KIB * KIB,
  /** The same for a JSON Schema, which is the largest thing that is sent elsewhere. */
  other: 512 * KIB,
  token: 16 * KIB,
};

/** The memory of each request whose body has been read. */
const shares = new WeakMap<HttpBindings["incoming"], Share>();

/**
 * Runs the handler of a request. Its body counts until the handler has ended, because the transaction of a client that has hung up
 * is still in memory.
 */
export async function countingBody<T>({ incoming }: HttpBindings, handle: () => T | Promise<T>): Promise<T> {
  const share = new Share();
  shares.set(incoming, share);
  try {
    return await handle();
  } finally {
    share.end();
  }
}

/** Reads and parses a JSON body. Throws `overloaded` before parsing if the parsed body would not fit in memory `copies` times. */
export async function readJsonBody(bindings: HttpBindings, most: number, copies = 1): Promise<unknown> {
  const share = shareOf(bindings);
  const body = await readBody(bindings, most);
  return parseJson(body, (text) => share.hold(Math.min(body.length + copies * heapBytesOf(text), REQUEST_BYTES)));
}

/** A request that no route handles counts until its response is closed. */
function shareOf({ incoming, outgoing }: HttpBindings): Share {
  const known = shares.get(incoming);
  if (known) return known;
  const share = new Share();
  shares.set(incoming, share);
  outgoing.once("close", () => share.end());
  return share;
}

/** Reads the whole body. One that is declared too long is refused before any of it is read, another one as it arrives. */
export async function readBody(bindings: HttpBindings, most: number): Promise<Buffer> {
  const { headers } = bindings.incoming;
  const length = Number(headers["content-length"] ?? 0);
  const refusal = refusalOfForm(headers) ?? (length > most && tooLarge(most));
  if (refusal) {
    bindings.incoming.resume();
    throw refusal;
  }
  if (length > HEAVY_BYTES) await awaitTurn(bindings, length);
  invite(bindings);
  const patienceMs = patienceOf(bindings.incoming.socket);
  const arrived = takeArrived(bindings, most);
  if (arrived) shareOf(bindings).hold(arrived.length);
  const body = arrived ?? (await withinOrThrow(patienceMs, gather(bindings, most), () => tooSlow(patienceMs)));
  collectGarbageAfter(body.length);
  return verified(bindings.incoming, body);
}

async function awaitTurn({ incoming, outgoing }: HttpBindings, length: number): Promise<void> {
  const turn = takeIntakeTurn(length, LONGEST_WAIT_MS);
  outgoing.once("close", turn.end);
  await turn.begun;
  if (!incoming.destroyed) return;
  turn.end();
  throw cutOff();
}

/** Refuses a part of a body, which would replace the whole, and compressed bodies, in which a few bytes can stand for gigabytes. */
function refusalOfForm(headers: IncomingHttpHeaders): AyesError | undefined {
  const { "content-encoding": coding = "identity", "content-range": range } = headers;
  const [, last, size] = /^bytes 0-(\d+)\/(\d+)$/.exec(range ?? "") ?? [];
  if (range !== undefined && Number(last) + 1 !== Number(size)) {
    const detail = "partial writes with content-range are not supported. Nothing was changed";
    return new AyesError("invalid", detail, { next: "send the whole value" });
  }
  if (coding.trim().toLowerCase() === "identity") return undefined;
  return new HttpError(415, {
    code: "invalid",
    detail: "compressed request bodies are not supported",
    next: "send the body without content-encoding",
  });
}

function gather(bindings: HttpBindings, most: number): Promise<Buffer> {
  const { incoming } = bindings;
  const share = shareOf(bindings);
  return new Promise((resolve, reject) => {
    const gathered = new GrowingBuffer();
    incoming.on("data", (chunk: Buffer) => {
      try {
        if (gathered.length + chunk.length > most) throw tooLarge(most);
        share.hold(gathered.length + chunk.length);
        gathered.add(chunk);
      } catch (error) {
        // The rest is thrown away unread, so that a client that is still sending gets to read the answer.
        incoming.removeAllListeners("data").resume();
        reject(error);
      }
    });
    incoming.once("end", () => resolve(gathered.take()));
    incoming.once("error", (error) => reject(error instanceof HttpError ? error : cutOff()));
    // An error costs a stack trace, and every request closes.
    incoming.on("close", () => incoming.readableEnded || reject(cutOff()));
  });
}

function tooLarge(most: number): AyesError {
  return new AyesError("too-large", `the request body exceeds the limit of ${most} bytes (${inUnits(most)})`);
}

export function parseJson(body: Uint8Array, beforeParsing?: (text: string) => void): unknown {
  const bytes = ". To send binary data, use content-type: application/octet-stream";
  const text = refusing(() => decode(body, "the body"), bytes);
  requireParsable(text);
  beforeParsing?.(text);
  return parseText(text, "the body");
}

export function parseText(text: string, name: string): unknown {
  return refusing(() => readJson(text, name));
}

/** Makes `invalid` of what cannot be parsed. */
function refusing<T>(read: () => T, help = ""): T {
  try {
    return read();
  } catch (error) {
    if (!(error instanceof Unreadable)) throw error;
    throw new AyesError("invalid", `${error.message} (${error.place})${help}`);
  }
}
