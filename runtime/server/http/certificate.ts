/** Reads the certificate of a server from two files, and again when they are replaced. */

import { createPrivateKey, X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import type { Server as HttpServer } from "node:http";
import type { Server } from "node:https";
import { isIP, type Socket } from "node:net";
import { createSecureContext, type TlsOptions } from "node:tls";
import { AyesError } from "../../api/errors.js";
import type { Log } from "../../api/log.js";
import { type Ending, Endings } from "../../diagnostics/endings.js";
import { type Certificates, endingOf, endingsOf, requireDate } from "../../network/certificates.js";
import { Renewal } from "../../network/renewal.js";
import { requireNoPassphrase } from "../../network/tls-options.js";
import { MUTUAL_TLS, type Peer, peerOf } from "../../network/tls-peer.js";
import { messageOf } from "../../support/thrown-values.js";
import type { Tokens } from "../access/tokens.js";
import type { Names } from "./protocol/guard.js";

/** Paths of PEM files: the certificate with its chain, and its key. */
export type TlsFiles = {
  cert: string;
  key: string;
  /** The files are read again when one changes. A caller that allows pipes must remember their contents. */
  readFile?: (path: string) => Buffer;
};

/** With the certificates of a machine, clients prove who they are by a certificate of its authority. */
export type TlsSource = TlsFiles | Renewal<Certificates>;

type Pair = { cert: string; key: string };

export class Certificate implements Names {
  readonly #renewal: Renewal<Pair> | Renewal<Certificates>;
  #shown: X509Certificate;

  /** Throws `invalid` for files that cannot be read, or do not belong together. */
  constructor(source: TlsSource) {
    this.#renewal =
      source instanceof Renewal
        ? source
        : new Renewal([source.cert, source.key], (isRenewal) => read(source, isRenewal));
    this.#shown = new X509Certificate(this.#renewal.current.cert);
  }

  /** `setSecureContext` resets what it is not given, so the options of mutual TLS belong here. */
  get pair(): TlsOptions {
    const { current } = this.#renewal;
    const { cert, key } = current;
    return { cert, key, ...("ca" in current && { ca: current.ca, ...MUTUAL_TLS }) };
  }

  /** Whether clients have to show a certificate. */
  get isMutual(): boolean {
    return "ca" in this.#renewal.current;
  }

  /** Who the client of a connection is, judged by the authorities that are loaded now. Without authorities, nobody is trusted. */
  peerOf(socket: Socket): Peer {
    const { current } = this.#renewal;
    return peerOf(socket, "ca" in current ? current.ca : "");
  }

  /** Whether the certificate is for this name, also by a wildcard. */
  isOurs(name: string): boolean {
    return (isIP(name) ? this.#shown.checkIP(name) : this.#shown.checkHost(name)) !== undefined;
  }

  get known(): string {
    return this.names.join(", ");
  }

  get names(): string[] {
    const found = (this.#shown.subjectAltName ?? "").matchAll(/(?:DNS|IP Address):([^,\s]+)/g);
    return [...found].map(([, name = ""]) => name);
  }

  /** When the certificate ends, and its authority. */
  get endings(): Ending[] {
    const { current } = this.#renewal;
    const authorities = "ca" in current ? endingsOf(current).filter(({ is }) => is === "authority") : [];
    return [endingOf("certificate", this.#shown, this.known), ...authorities];
  }

  /** Gives a server new files as soon as they are there. While they do not belong together, it keeps the old certificate. */
  follow(server: Server, log?: Log): void {
    const stop = this.#renewal.follow(log, () => {
      server.setSecureContext(this.pair);
      this.#shown = new X509Certificate(this.#renewal.current.cert);
    });
    server.once("close", stop);
  }
}

/** Watches the expiry of a server's certificates and tokens, until the server closes. */
export function followEndings(
  server: HttpServer,
  certificate: Certificate | undefined,
  tokens: Tokens,
  log: Log | undefined,
): Endings {
  const ofTokens = (): Ending[] => tokens.ending.map((ending) => ({ is: "token", ...ending }));
  const endings = new Endings(() => [...(certificate?.endings ?? []), ...ofTokens()], log);
  server.once("close", endings.follow());
  return endings;
}

function read(files: TlsFiles, isRenewal: boolean): Pair {
  const [cert, key] = [textOf("certificate", files.cert, files), textOf("key", files.key, files)];
  let isPair = false;
  let shown: X509Certificate;
  try {
    shown = new X509Certificate(cert);
    isPair = shown.checkPrivateKey(createPrivateKey(key));
    // This finds a chain that is cut off.
    if (isPair) createSecureContext({ cert, key });
  } catch (error) {
    requireNoPassphrase(key, files.key);
    throw new AyesError(
      "invalid",
      `${files.cert} and ${files.key} must be a certificate and a private key in PEM format: ${messageOf(error)}`,
    );
  }
  if (!isPair)
    throw new AyesError("invalid", `the private key ${files.key} does not match the certificate ${files.cert}`);
  if (isRenewal) requireDate(shown, files.cert, "Renew it");
  return { cert, key };
}

function textOf(what: string, path: string, { readFile = readFileSync }: TlsFiles): string {
  try {
    return readFile(path).toString();
  } catch (error) {
    throw new AyesError("invalid", `cannot read the TLS ${what} file: ${messageOf(error)}`);
  }
}
