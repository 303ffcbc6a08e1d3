/** Sends requests to the cluster that serves this page, and turns refusals into errors. */

import { signal } from "@preact/signals";
import type { ErrorCode } from "../../../runtime/api/error-codes.js";

/** An error that the cluster has answered. */
export class Refusal extends Error {
  readonly code: ErrorCode | "unreachable";
  /** Advice on what to do about the error. */
  readonly next: string;
  /** The file that the error is about. */
  file?: string | undefined;

  constructor(code: ErrorCode | "unreachable", message: string, next: string) {
    super(message);
    this.code = code;
    this.next = next;
  }

  /** What is wrong, and what to do about it. */
  get text(): string {
    return this.next === "" ? this.message : `${this.message}; ${this.next}`;
  }
}

type Problem = { error?: { code: ErrorCode; message: string; next: string; file?: string } };

const PATIENCE_MS = 10_000;

/** Whether the cluster asks this page for a token. */
export const isStranger = signal(false);

/** Whether the login of the application that has mounted the dashboard refused the last request. */
export const isSignedOut = signal(false);

/** Reads. `path` begins without a slash. */
export function ask<Answer>(
  path: string,
  query: Record<string, string | undefined> = {},
  patienceMs = PATIENCE_MS,
): Promise<Answer> {
  const given = Object.entries(query).flatMap(([name, value]) => (value === undefined ? [] : [[name, value]]));
  const asked = new URLSearchParams(given as [string, string][]).toString();
  return send<Answer>(`${path}${asked && `?${asked}`}`, { method: "GET" }, patienceMs);
}

/** Changes something; `word` says that it is meant. */
export function tell<Answer>(
  path: string,
  word: string,
  body: object = {},
  method = "POST",
  patienceMs = 6 * PATIENCE_MS,
): Promise<Answer> {
  const headers = { "content-type": "application/json", "x-ayes": word };
  return send<Answer>(path, { method, headers, body: JSON.stringify(body) }, patienceMs);
}

/** Streams a file from the disk. `fetch` cannot report the progress of that. */
export async function upload<Answer>(
  path: string,
  file: File,
  signal: AbortSignal,
  sent: (bytes: number) => void,
): Promise<Answer> {
  const request = new XMLHttpRequest();
  request.open("POST", path);
  request.setRequestHeader("content-type", "application/octet-stream");
  request.setRequestHeader("x-ayes", "files");
  request.upload.onprogress = ({ loaded }) => sent(loaded);
  signal.addEventListener("abort", () => request.abort());
  if (!signal.aborted) {
    request.send(file);
    await new Promise((resolve) => request.addEventListener("loadend", resolve));
  }
  if (signal.aborted) throw new Refusal("unreachable", "the upload was stopped, so nothing was written", "");
  if (request.status === 0)
    throw new Refusal("unreachable", "the upload broke off, so nothing was written", "check the file and the network");
  // Only the login of a mounted dashboard redirects, and its page has the status 200.
  const status = request.status === 200 ? 401 : request.status;
  return answerIn(new Response(request.responseText, { status }), "POST");
}

async function send<Answer>(path: string, request: RequestInit, patienceMs = PATIENCE_MS): Promise<Answer> {
  let response: Response;
  try {
    response = await fetch(path, { ...request, signal: AbortSignal.timeout(patienceMs) });
  } catch {
    const next = request.method === "GET" ? "see whether it runs" : "see whether it runs, and whether this took effect";
    throw new Refusal("unreachable", "the server does not answer", next);
  }
  return answerIn(response, request.method);
}

async function answerIn<Answer>(response: Response, method: string | undefined): Promise<Answer> {
  const parsed: unknown = await response.json().catch(() => undefined);
  const body = (parsed ?? {}) as Answer & Problem;
  isSignedOut.value = isOfLogin(response, body);
  if (isSignedOut.value) throw new Refusal("unauthenticated", "you are not signed in", "reload the page");
  if (response.ok && parsed === undefined && method === "GET")
    throw new Refusal("unreachable", "the response was cut off or is not JSON", "check the connection");
  if (response.ok) return body;
  if (body.error?.code === "unauthenticated") isStranger.value = true;
  const { code = "assertion", message = `the server answered ${response.status}`, next = "" } = body.error ?? {};
  // People type one key into a field, and the page shows what a shell has to ask for.
  const refusal = new Refusal(
    code,
    message.replace(/^(operations|checks)\[\d+\]\./, "the "),
    next.replace(/ \([^()]*see `ayes status`\)/, ""),
  );
  throw Object.assign(refusal, { file: body.error?.file });
}

/** A redirect to a login page ends with the status 200, which must not count as the success of a change. */
function isOfLogin({ ok, status, redirected, headers }: Response, { error }: Problem): boolean {
  if (ok) return redirected && headers.get("content-type")?.includes("json") !== true;
  return (status === 401 || status === 403) && error?.next === undefined;
}

/** The path of a name, as one part of an address. */
export function part(name: string): string {
  return encodeURIComponent(name);
}
