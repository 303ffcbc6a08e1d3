/** Hostile requests, several at once, against a real server: each is answered as documented, and the cluster is none the worse. */

import { Agent, request as httpRequest } from "node:http";
import { connect } from "node:net";
import * as fc from "fast-check";
import { PATIENCE_MS } from "../../cli/terminal/polling.js";
import type { ReturningCluster } from "../../runtime/api/cluster/cluster.js";
import { defaultDeadlines, serve } from "../fixture.js";
import { type Campaign, type Finding, search } from "./campaign.js";
import { standsWell, tidied } from "./health.js";
import { anyText } from "./hostile.js";
import { type Answer, Answers } from "./http-answers.js";
import { type Document, type Request, requestsOf } from "./http-requests.js";

const AT_ONCE = 10;
/** Of a stream that does not end by itself so much is read. */
const STREAM_MS = 30;
/** What others have set and kept goes after so many batches. */
const TIDY_EVERY = 50;

/** A request as bytes: a head that may be no head. */
type Head = { head: string };

export async function fuzzHttp(campaign: Campaign): Promise<Finding | undefined> {
  const cluster = await defaultDeadlines.open({ temporary: true, replicas: 2, chaos: true });
  const serving = await serve(cluster, { port: 0, chaos: true });
  const agent = new Agent({ keepAlive: true, maxSockets: AT_ONCE });
  try {
    const document = (await (await fetch(`${serving.url}/v1/openapi.json`)).json()) as Document;
    const answers = new Answers(document);
    let batches = 0;
    const check = async (batch: (Request | Head)[]) => {
      await Promise.all(
        batch.map(async (sent) => {
          if ("head" in sent) return answerToHead(serving.port, sent.head);
          answers.judge(sent, await answerTo(serving.port, agent, sent));
        }),
      );
      batches += 1;
      if (batches % TIDY_EVERY === 0) await tidied(cluster);
    };
    const one: fc.Arbitrary<Request | Head> = fc.oneof(
      { arbitrary: requestsOf(document), weight: 12 },
      { arbitrary: anyHead, weight: 1 },
    );
    const input = fc.array(one, { minLength: AT_ONCE, maxLength: AT_ONCE });
    return (await search(campaign, { input, check, size: AT_ONCE })) ?? (await unwell(cluster, campaign));
  } finally {
    agent.destroy();
    await serving.close();
    await cluster.close();
  }
}

/** After all of it. */
async function unwell(cluster: ReturningCluster, { seed }: Campaign): Promise<Finding | undefined> {
  const why = await standsWell(cluster);
  return why === undefined ? undefined : { seed, path: "", input: "all cases together", why };
}

function answerTo(port: number, agent: Agent, { path, method, headers, body }: Request): Promise<Answer> {
  return new Promise((resolve, reject) => {
    const request = httpRequest({ host: "127.0.0.1", port, agent, path, method, headers }, (response) => {
      const { statusCode: status = 0, headers } = response;
      const type = headers["content-type"] ?? "";
      const chunks: Buffer[] = [];
      const done = () => resolve({ status, type, text: Buffer.concat(chunks).toString() });
      response.on("data", (chunk: Buffer) => chunks.push(chunk));
      response.on("end", done);
      response.on("error", done);
      if (!/event-stream|jsonl|ndjson/.test(type)) return;
      setTimeout(() => {
        done();
        request.destroy();
      }, STREAM_MS);
    });
    request.setTimeout(PATIENCE_MS, () => request.destroy(new Error(`${method} ${path} is not answered`)));
    // A server that has refused may hang up before it has read everything.
    request.on("error", (error: NodeJS.ErrnoException) =>
      error.code === "ECONNRESET" || error.code === "EPIPE"
        ? resolve({ status: 400, type: "", text: '{"error":{"code":"hung-up"}}' })
        : reject(error),
    );
    request.end(body);
  });
}

const anyHead: fc.Arbitrary<Head> = fc
  .tuple(
    fc.constantFrom("GET", "PUT", "POST", "TRACE", "get", "", "CONNECT", "PRI"),
    fc.oneof(fc.constantFrom("/v1/status", "*", "http://x/v1/status", "//", "/v1/link", ""), anyText),
    fc.constantFrom("HTTP/1.1", "HTTP/1.0", "HTTP/2.0", "HTTP/1.1 x", ""),
    fc.array(
      fc.tuple(
        fc.oneof(
          fc.constantFrom("host", "content-length", "transfer-encoding", "upgrade", "expect", "connection"),
          anyText,
        ),
        fc.oneof(
          fc.constantFrom("localhost", "5", "-1", "chunked", "ayes", "upgrade", "100-continue", "gzip, chunked"),
          anyText,
        ),
      ),
      { maxLength: 8 },
    ),
  )
  .map(([method, target, version, headers]) => {
    const lines = headers.map(([name, value]) => `${name}: ${value}`);
    return { head: [`${method} ${target} ${version}`, ...lines, "", ""].join("\r\n") };
  });

/** Answered or hung up on, whatever it is: a client that then goes away leaves nothing behind. */
function answerToHead(port: number, head: string): Promise<void> {
  return new Promise((resolve, reject) => {
    const socket = connect(port, "127.0.0.1", () => socket.end(head));
    socket.setTimeout(PATIENCE_MS, () => socket.destroy(new Error("a head is neither answered nor refused")));
    socket.once("data", (answer) => {
      socket.destroy();
      const isAnswer = /^HTTP\/1\.1 [1234]\d\d /.test(answer.toString("latin1"));
      if (!isAnswer)
        reject(new Error(`a head is answered by ${JSON.stringify(answer.toString("latin1").slice(0, 300))}`));
    });
    socket.on("error", (error: NodeJS.ErrnoException) => (error.code === undefined ? reject(error) : resolve()));
    socket.on("close", () => resolve());
  });
}
