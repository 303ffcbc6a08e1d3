/** Wraps the chunks of a source in the streams of other libraries. */

import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import busboy from "busboy";
import { Minipass } from "minipass";
import { Header, Parser, type ReadEntry } from "tar-7";
import type { FileSource } from "../../runtime/client.js";

type Chunks = AsyncIterable<Buffer>;
type Sink = { write(chunk: Buffer): boolean; once(event: "drain", listener: () => void): unknown };

const BLOCK_BYTES = 512;
const FORM_START = '--part\r\ncontent-disposition: form-data; name="file"; filename="file"\r\n\r\n';
const FORM_END = "\r\n--part--\r\n";

export function minipassOf(chunks: Chunks): FileSource {
  const stream = new Minipass();
  pump(chunks, stream).then(
    () => stream.end(),
    (error) => stream.destroy(error),
  );
  return stream;
}

/** The only entry of an archive that is still arriving. */
export function tarEntryOf(chunks: Chunks, size: number): ReadEntry {
  const entries: ReadEntry[] = [];
  const parser = new Parser({ onReadEntry: (entry) => entries.push(entry) });
  const header = Buffer.alloc(BLOCK_BYTES);
  new Header({ path: "file", type: "File", size }).encode(header);
  parser.write(header);
  const entry = entries[0] as ReadEntry;
  const padding = (BLOCK_BYTES - (size % BLOCK_BYTES)) % BLOCK_BYTES;
  pump(chunks, parser).then(
    () => parser.end(Buffer.alloc(padding + 2 * BLOCK_BYTES)),
    (error) => entry.destroy(error),
  );
  return entry;
}

/** The only file of a form that is still arriving. Busboy announces a file with its first byte, or else with the end of the form. */
export function busboyFileOf(first: Buffer, rest: Chunks): FileSource {
  const files: FileSource[] = [];
  const form = busboy({ headers: { "content-type": "multipart/form-data; boundary=part" } });
  form.on("file", (_, file) => files.push(file)).on("error", () => undefined);
  form.write(first.length > 0 ? FORM_START + first : FORM_START + FORM_END);
  pump(rest, form).then(
    () => form.end(first.length > 0 ? FORM_END : ""),
    (error) => form.destroy(error),
  );
  return files[0] as FileSource;
}

/** Fetches the chunks from a server on loopback that answers only this request. */
export async function responseOf(chunks: Chunks): Promise<Response> {
  const server = createServer(async (_, outgoing) => {
    outgoing.writeHead(200, { connection: "close" }).flushHeaders();
    await pump(chunks, outgoing);
    outgoing.end();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  server.once("request", (incoming) => incoming.once("close", () => server.close()));
  return fetch(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
}

async function pump(chunks: Chunks, sink: Sink): Promise<void> {
  for await (const chunk of chunks) {
    if (!sink.write(chunk)) await new Promise<void>((resolve) => sink.once("drain", resolve));
  }
}
