/** Makes the sources that a program describes. All of them reuse their memory as early as a caller may. */

import { createHash } from "node:crypto";
import { PassThrough, Readable } from "node:stream";
import { setImmediate } from "node:timers/promises";
import { ReadEntry } from "tar-7";
import type { FileSource } from "../../runtime/client.js";
import { type Call, isStream, LARGEST_BYTES, type SourcePlan, VARIANTS } from "./file-programs.js";
import { busboyFileOf, minipassOf, responseOf, tarEntryOf } from "./library-streams.js";

/** A large file is cut into at most this many chunks, because each chunk costs a round trip. */
const MAX_CHUNKS = 24;
/** Text without a period, so that a chunk in the wrong place shows. */
const TEXT = Buffer.from(
  createHash("shake256", { outputLength: LARGEST_BYTES + VARIANTS })
    .digest()
    .toString("hex", 0, (LARGEST_BYTES + VARIANTS + 1) / 2),
);

export const SOURCE_FAILED = "source-failed";

export function contentOf({ variant, size }: SourcePlan): Buffer {
  return TEXT.subarray(variant, variant + size);
}

/** The sources of one step of a program. */
export class Sources {
  /** One buffer for each size, which every write of that size fills anew. */
  readonly #buffers = new Map<number, Buffer>();
  readonly #shared = new Map<SourcePlan, FileSource>();
  readonly #responses: Response[] = [];
  readonly #newEntries: ReadEntry[] = [];

  /** Fetches the bodies for the calls of one attempt, because `make` cannot wait. */
  async fetchFor(calls: readonly Call[]): Promise<void> {
    for (const call of calls) {
      if (call.call !== "write" || call.source.kind !== "fetch body") continue;
      if (call.source.isShared && this.#shared.has(call.source)) continue;
      const response = await responseOf(produce(call.source, () => undefined));
      this.#responses.push(response);
      this.#shared.set(call.source, response.body as FileSource);
    }
  }

  /** Closes the connections of the bodies that no write has read. */
  async close(): Promise<void> {
    for (const { body } of this.#responses) if (!body?.locked) await body?.cancel();
  }

  /** `onStall` is called when a source has stopped for good. */
  make(plan: SourcePlan, onStall: () => void): FileSource {
    if (!isStream(plan)) return this.#inMemory(plan);
    const isShared = plan.isShared || plan.kind === "piped" || plan.kind === "fetch body";
    const stream = (isShared && this.#shared.get(plan)) || streamOf(plan, onStall);
    if (stream instanceof ReadEntry && stream !== this.#shared.get(plan)) this.#newEntries.push(stream);
    this.#shared.set(plan, stream);
    return plan.kind === "piped" ? (stream as Readable).pipe(new PassThrough()) : stream;
  }

  /** Overwrites the buffers, as a caller does that reuses them, and resumes the entries, as `tar.list` does. */
  scribble(): void {
    for (const entry of this.#newEntries.splice(0)) entry.resume();
    for (const buffer of this.#buffers.values()) buffer.fill("!");
  }

  #inMemory(plan: SourcePlan): FileSource {
    if (plan.kind === "string") return contentOf(plan).toString();
    const buffer = this.#buffers.get(plan.size) ?? Buffer.alloc(plan.size);
    this.#buffers.set(plan.size, buffer);
    contentOf(plan).copy(buffer);
    return plan.kind === "array" ? [...chunksOf(buffer, plan)] : buffer;
  }
}

function streamOf(plan: SourcePlan, onStall: () => void): FileSource {
  const chunks = produce(plan, onStall);
  if (plan.kind === "generator") return overOneBuffer(chunks);
  if (plan.kind === "minipass") return minipassOf(chunks);
  // An entry that is to fail or stall must not be complete before that.
  if (plan.kind === "tar entry") return tarEntryOf(chunks, plan.defect ? plan.size + 1 : plan.size);
  if (plan.kind === "busboy file") {
    const first = plan.defect ? Buffer.from("!") : contentOf(plan).subarray(0, 1);
    const rest = { ...plan, variant: plan.variant + 1, size: Math.max(0, plan.size - 1) };
    return busboyFileOf(first, produce(rest, onStall));
  }
  if (plan.kind === "web stream") {
    return new ReadableStream({
      async pull(controller) {
        const { done, value } = await chunks.next();
        if (done) controller.close();
        else controller.enqueue(value);
      },
    });
  }
  // This is what a stream of a missing file does: it fails before anybody has read from it.
  if (plan.defect === "fails at once") return new PassThrough().destroy(failure());
  return Readable.from(chunks, { objectMode: false });
}

async function* produce(plan: SourcePlan, onStall: () => void): AsyncGenerator<Buffer> {
  if (plan.defect === "fails at once") throw failure();
  const content = contentOf(plan);
  yield* chunksOf(plan.defect ? content.subarray(0, plan.size / 2) : content, plan);
  if (plan.defect === "fails halfway") throw failure();
  if (plan.defect !== "stalls") return;
  await setImmediate();
  onStall();
  await new Promise(() => undefined);
}

async function* overOneBuffer(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  let buffer: Buffer | undefined;
  for await (const chunk of chunks) {
    buffer ??= Buffer.alloc(chunk.length);
    yield buffer.subarray(0, chunk.copy(buffer));
    buffer.fill("!");
  }
}

function* chunksOf(bytes: Buffer, { size, chunkBytes }: SourcePlan): Generator<Buffer> {
  const length = Math.max(chunkBytes, Math.ceil(size / MAX_CHUNKS));
  for (let start = 0; start < bytes.length; start += length) yield bytes.subarray(start, start + length);
}

function failure(): Error {
  return Object.assign(new Error("the source has failed"), { code: SOURCE_FAILED });
}
