/**
 * Tells what an error of etcd, or of the way to it, says about the request. Only what etcd itself refuses before it writes is
 * a proof that nothing was written. All else may come after the write: a balancer's page, a cut answer, a stopped server.
 */

import type { ErrorCode } from "../../api/error-codes.js";
import { AyesError } from "../../api/errors.js";

export type Failure = {
  error: AyesError;
  /** Whether the request may have taken effect, or may yet. */
  isLost: boolean;
  /** Whether other members, and later tries, would say the same. */
  isFinal: boolean;
  /** Whether a new token may help. */
  isStale?: boolean;
};

/** Begins what etcd says for itself. */
const OWN = "etcdserver: ";
/** Said by the server alone, which takes smaller requests than its gateway does. */
const OVERSIZED = "grpc: received message larger than max";

/** etcd's gateway says this in plain text, if etcd has users. */
const COMMON_NAME = "CommonName of client";
const NO_NAME = "use a certificate without a common name (CN), and put the user and password in the URL";
/**
 * A member refuses these before it writes, and the other members may accept the request. The status differs between releases. A request
 * that loses its leader after it was proposed gets another error, which speaks of a timeout.
 */
const OF_ONE_MEMBER = /not supported for learner|not capable|: no leader$/;

/** Refusals by the status codes of gRPC: etcd gives these before it writes, also when it has agreed on the request. */
const CODES: Readonly<Record<number, ErrorCode>> = {
  3: "invalid",
  5: "not-found",
  7: "forbidden",
  9: "invalid",
  11: "watch-too-old",
  16: "unauthenticated",
};
const TEXTS: readonly (readonly [RegExp, ErrorCode])[] = [
  [/user ID or password|user name is empty|invalid auth token/, "unauthenticated"],
  [/too many operations|too large/, "too-large"],
];
export const ETCD_FULL =
  "etcd has reached its storage quota. Compact and defragment it, or raise its quota. Then run `etcdctl alarm disarm`, and try again";
/** The usual advice for these codes is about the tokens and the disks of a cluster. */
const ADVICE: Partial<Record<ErrorCode, string>> = {
  unauthenticated: "put a valid user and password of etcd in the URL, as in etcds://USER:PASSWORD@HOST/NAME",
  forbidden: "give the etcd user a role that may read and write all keys under the prefix of the URL",
  "disk-full": ETCD_FULL,
};
/** A token that has ended, is older than the latest change of a user or role, or is missing since users were not asked for. */
const STALE = /invalid auth token|revision of auth store is old|user name is empty/;

/** Codes of Node for a certificate that is not trusted. */
const UNTRUSTED = /CERT|ISSUER|VERIFY/;

/** Reads an answer that is no success. */
export function failureIn(status: number | undefined, said: string): Failure {
  const { code = 0, message = "" } = partsOf(said);
  if (message.startsWith(OVERSIZED)) return refusal("too-large", message);
  if (said.startsWith(COMMON_NAME))
    return refusal("invalid", `etcd refused the client certificate: ${said.trim()}`, NO_NAME);
  if (!message.startsWith(OWN)) return foreign(status);
  if (OF_ONE_MEMBER.test(message)) return { ...refusal("unavailable", message), isFinal: false };
  if (message.endsWith("too many requests")) return { ...refusal("overloaded", message), isFinal: false };
  // The write that goes over the quota is done, and told as this, too: `EtcdCommits` looks.
  if (message.endsWith("space exceeded")) return refusal("disk-full", message);
  const known = TEXTS.find(([text]) => text.test(message))?.[1] ?? CODES[code];
  if (known) return { ...refusal(known, message), isStale: STALE.test(message) };
  return { error: new AyesError("unavailable", message), isLost: true, isFinal: false };
}

/** An answer that is not etcd's own, whatever its status. */
function foreign(status: number | undefined): Failure {
  const says = `the response (HTTP status ${status}) did not come from etcd, but from a proxy or another service at its address`;
  const hint = status === 404 ? ". If etcd listens there, start it with --enable-grpc-gateway" : "";
  return { error: new AyesError("unavailable", says + hint), isLost: true, isFinal: false };
}

/** What a broken connection says. `hasLeft`: the request may have arrived. */
export function lostAt(host: string, error: unknown, hasLeft: boolean, adviceOnCa?: string): Failure {
  const { name, message, code = "" } = error as NodeJS.ErrnoException;
  const [first] = error instanceof AggregateError ? (error.errors as Error[]) : [];
  const says = name === "AbortError" || name === "TimeoutError" ? "the request timed out" : message || first?.message;
  const isFinal = UNTRUSTED.test(code);
  const advice = isFinal && adviceOnCa !== undefined ? { next: adviceOnCa } : {};
  return { error: new AyesError("unavailable", `etcd at ${host}: ${says}`, advice), isLost: hasLeft, isFinal };
}

/** The answer of etcd in a text; undefined for what is not its own. Each answer has a header, and each part of a longer one. */
export function answerIn<Answer>(said: string): Answer | undefined {
  const answer = objectIn(said);
  const { header } = Object(answer?.result ?? answer) as { header?: unknown };
  return header === undefined ? undefined : (answer as Answer);
}

/** Whether etcd itself has given this error, which shows that the member is running. */
export function isFromEtcd(error: unknown): boolean {
  return error instanceof AyesError && error.message.startsWith(OWN);
}

function refusal(code: ErrorCode, message: string, next: string | undefined = ADVICE[code]): Failure {
  return { error: new AyesError(code, message, next === undefined ? {} : { next }), isLost: false, isFinal: true };
}

function partsOf(said: string): { code?: number; message?: string } {
  const { error, ...own } = objectIn(said) ?? {};
  // A longer answer that ends early has them one level below.
  const {
    code,
    grpc_code = code,
    message = error,
  } = (Object(error) === error ? error : own) as Record<string, unknown>;
  return { ...(typeof grpc_code === "number" && { code: grpc_code }), ...(typeof message === "string" && { message }) };
}

function objectIn(said: string): Record<string, unknown> | undefined {
  try {
    const found: unknown = JSON.parse(said);
    return Object(found) === found ? (found as Record<string, unknown>) : undefined;
  } catch {
    return undefined;
  }
}
