/** Reads the certificate of a server from two files, and again when they are replaced. */

import { createPrivateKey, X509Certificate } from "node:crypto";
import { readFileSync, statSync } from "node:fs";
import type { Server } from "node:https";
import { isIP } from "node:net";
import { AyesError, asAyesError } from "../../api/errors.js";
import type { Log } from "../../api/log.js";
import { messageOf } from "../../support/thrown-values.js";
import type { Ending } from "./endings.js";
import type { Names } from "./protocol/guard.js";

/**
 * Paths of PEM files: the certificate with its chain, and its key. With `ca`, clients prove who they are by a certificate
 * of that authority.
 */
export type TlsFiles = {
  cert: string;
  key: string;
  ca?: string;
  /** The files are read again when one changes. A caller that allows pipes must remember their contents. */
  readFile?: (path: string) => Buffer;
};

type Pair = { cert: Buffer; key: Buffer; ca?: Buffer; shown: X509Certificate };

const LOOK_EVERY_MS = 1000;

export class Certificate implements Names {
  readonly #files: TlsFiles;
  #pair: Pair;
  #stamp: string;

  /** Throws `invalid` for files that cannot be read, or do not belong together. */
  constructor(files: TlsFiles) {
    this.#files = files;
    this.#stamp = stampOf(files);
    this.#pair = read(files);
  }

  get pair(): Omit<Pair, "shown"> {
    const { shown: _, ...pair } = this.#pair;
    return pair;
  }

  /** Whether clients have to show a certificate. */
  get isMutual(): boolean {
    return this.#files.ca !== undefined;
  }

  /** Whether the certificate is for this name, also by a wildcard. */
  isOurs(name: string): boolean {
    const { shown } = this.#pair;
    return (isIP(name) ? shown.checkIP(name) : shown.checkHost(name)) !== undefined;
  }

  get known(): string {
    return this.names.join(", ");
  }

  get names(): string[] {
    const found = (this.#pair.shown.subjectAltName ?? "").matchAll(/(?:DNS|IP Address):([^,\s]+)/g);
    return [...found].map(([, name = ""]) => name);
  }

  /** When the certificate ends, and its authority. */
  get endings(): Ending[] {
    const { shown, ca } = this.#pair;
    const authority = ca && new X509Certificate(ca);
    return [
      endingOf("certificate", shown, this.known),
      ...(authority ? [endingOf("authority", authority, authority.subject.replaceAll("\n", ", "))] : []),
    ];
  }

  /** Gives a server new files as soon as they are there. While they do not belong together, it keeps the old certificate. */
  follow(server: Server, log?: Log): void {
    const look = () => {
      const stamp = stampOf(this.#files);
      if (stamp === this.#stamp) return;
      this.#stamp = stamp;
      try {
        this.#pair = read(this.#files);
        server.setSecureContext(this.pair);
        const says = `the server now uses the new TLS certificate, which is valid until ${this.#pair.shown.validTo}`;
        log?.({ level: "info", event: "certificate-replaced", says });
      } catch (error) {
        const says = `the server keeps using the old TLS certificate: ${asAyesError(error).message}`;
        log?.({ level: "warn", event: "certificate-unusable", says });
      }
    };
    const timer = setInterval(look, LOOK_EVERY_MS).unref();
    server.once("close", () => clearInterval(timer));
  }
}

function endingOf(is: Ending["is"], { validFrom, validTo }: X509Certificate, name: string): Ending {
  return { is, name, since: Date.parse(validFrom), until: Date.parse(validTo) };
}

function read(files: TlsFiles): Pair {
  const [cert, key] = [textOf("certificate", files.cert, files), textOf("key", files.key, files)];
  let isPair = false;
  let shown: X509Certificate;
  try {
    shown = new X509Certificate(cert);
    isPair = shown.checkPrivateKey(createPrivateKey(key));
  } catch (error) {
    throw new AyesError(
      "invalid",
      `${files.cert} and ${files.key} must be a certificate and a private key in PEM format: ${messageOf(error)}`,
    );
  }
  if (!isPair)
    throw new AyesError("invalid", `the private key ${files.key} does not match the certificate ${files.cert}`);
  return { cert, key, shown, ...(files.ca !== undefined && { ca: textOf("authority", files.ca, files) }) };
}

function textOf(what: string, path: string, { readFile = readFileSync }: TlsFiles): Buffer {
  try {
    return readFile(path);
  } catch (error) {
    throw new AyesError("invalid", `cannot read the TLS ${what} file: ${messageOf(error)}`);
  }
}

function stampOf({ cert, key, ca }: TlsFiles): string {
  return [cert, key, ...(ca === undefined ? [] : [ca])]
    .map((path) => statSync(path, { throwIfNoEntry: false }))
    .map((found) => found && [found.ino, found.size, found.mtimeMs, found.ctimeMs].join(" "))
    .join(", ");
}
