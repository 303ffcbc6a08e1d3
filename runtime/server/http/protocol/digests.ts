/** Compares the body of a request with the digests in its headers and trailers (RFC 9530, RFC 3230 and RFC 1864). */

import { createHash, type Hash } from "node:crypto";
import type { IncomingHttpHeaders, IncomingMessage } from "node:http";
import { AyesError } from "../../../api/errors.js";

/** Node's names of the algorithms. RFC 9530 lets a server ignore the others, such as CRC32C. */
const ALGORITHMS = new Map(Object.entries({ "sha-256": "sha256", "sha-512": "sha512", sha: "sha1", md5: "md5" }));
const FIELDS = ["content-digest", "repr-digest", "digest", "content-md5"];

type Declared = { field: string; algorithm: string; value: string };

export class Digests {
  readonly #incoming: IncomingMessage;
  readonly #hashes = new Map<string, Hash>();

  constructor(incoming: IncomingMessage) {
    this.#incoming = incoming;
    // A trailer names its algorithm only after the body.
    const isAnnounced = /digest|md5/i.test(incoming.headers.trailer ?? "");
    const named = declaredIn(incoming.headers).map(({ algorithm }) => algorithm);
    for (const algorithm of isAnnounced ? ALGORITHMS.values() : named)
      this.#hashes.set(algorithm, createHash(algorithm));
  }

  update(piece: Uint8Array): void {
    for (const hash of this.#hashes.values()) hash.update(piece);
  }

  /** Throws `invalid` if the whole body has another digest than declared. */
  verify(): void {
    if (this.#hashes.size === 0) return;
    const { headers, trailers = {} } = this.#incoming;
    for (const { field, algorithm, value } of [...declaredIn(headers), ...declaredIn(trailers)]) {
      const found = this.#hashes.get(algorithm)?.copy().digest();
      if (found === undefined || matches(value, found)) continue;
      const detail = `the body has the ${algorithm} digest ${found.toString("base64")}, but ${field} declares another one. Nothing was changed`;
      throw new AyesError("invalid", detail, { next: "compute the digest of the bytes that you send, and try again" });
    }
  }
}

/** Returns the whole body of a request, or throws as `verify`. */
export function verified(incoming: IncomingMessage, body: Buffer): Buffer {
  const digests = new Digests(incoming);
  digests.update(body);
  digests.verify();
  return body;
}

function declaredIn(headers: IncomingHttpHeaders): Declared[] {
  return FIELDS.filter((field) => headers[field] !== undefined).flatMap((field) =>
    `${headers[field]}`.split(",").flatMap((member) => {
      const entry = field === "content-md5" ? `md5=${member.trim()}` : member.trim();
      const [, name = "", value = ""] = /^([\w-]+)=:?([^:;]+)/.exec(entry) ?? [];
      const algorithm = ALGORITHMS.get(name.toLowerCase());
      return algorithm === undefined ? [] : [{ field, algorithm, value }];
    }),
  );
}

/** The standards require base64. A correct digest in hexadecimal is a common mistake, and proves just as much. */
function matches(value: string, digest: Buffer): boolean {
  return digest.equals(Buffer.from(value, "base64")) || digest.toString("hex") === value.toLowerCase();
}
