/** Checks where a server may listen. Where other computers reach it, it needs TLS and tokens. */

import { AyesError } from "../../api/errors.js";
import { readTokens } from "../../cluster/data-folder/token-file.js";
import { isLoopback } from "../../support/loopback.js";
import { mustBe } from "../../validation/expectations.js";
import { checkInteger } from "../../validation/numbers.js";
import { Certificate, type TlsSource } from "./certificate.js";
import { LOOPBACK_NAMES, type Names } from "./protocol/guard.js";

export type Place = {
  /** 0 takes a free one. */
  port: number;
  /** 127.0.0.1 unless told. Any other than a loopback address needs `tls`, and a token in the data folder. */
  host?: string | undefined;
  /** With these, only `https://` is served. */
  tls?: TlsSource | undefined;
};

export type CheckedPlace = { port: number; host: string; certificate: Certificate | undefined };

/** Throws `invalid` before anything is made. `folder`: where the cluster's data are, or will be. */
export function checkPlace(place: Place, folder: string): CheckedPlace {
  const advice = `create a token with \`ayes token add NAME --role admin --data ${folder}\``;
  return checkPlaceWith(place, () => (readTokens(folder).length > 0 ? undefined : advice));
}

/** `adviceOnTokens` says how to get a token, or returns undefined if there is one. */
export function checkPlaceWith(
  { port, host = "127.0.0.1", tls }: Place,
  adviceOnTokens: () => string | undefined,
): CheckedPlace {
  if (typeof host !== "string" || host === "") throw mustBe("host", "an address of this computer", host);
  checkInteger(port, "port", 0, 65_535);
  const certificate = tls && new Certificate(tls);
  const advice = certificate?.isMutual ? undefined : adviceOnTokens();
  if (!isLoopback(host)) requireSafe(host, certificate, advice);
  return { port, host, certificate };
}

function requireSafe(host: string, certificate: Certificate | undefined, adviceOnTokens: string | undefined): void {
  const missing = [
    ...(certificate ? [] : ["add --tls-cert FILE --tls-key FILE"]),
    ...(adviceOnTokens === undefined ? [] : [adviceOnTokens]),
  ];
  if (missing.length === 0) return;
  const detail = `${host} is reachable from other computers, so the server needs a TLS certificate and a token`;
  throw new AyesError("invalid", detail, { next: missing.join(", and ") });
}

/** A server that only this computer reaches also has the loopback names. */
export function namesOf({ host, certificate }: CheckedPlace): Names {
  if (!certificate || !isLoopback(host)) return certificate ?? LOOPBACK_NAMES;
  return {
    isOurs: (name) => LOOPBACK_NAMES.isOurs(name) || certificate.isOurs(name),
    known: `${LOOPBACK_NAMES.known}, ${certificate.known}`,
  };
}
