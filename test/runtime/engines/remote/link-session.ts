/** A cluster that serves links for one test file, with connections that can be cut and links that say what no client would. */

import { request } from "node:http";
import type { Socket } from "node:net";
import { until } from "../../../../cli/terminal/polling.js";
import type { ReturningCluster } from "../../../../runtime/api/cluster/cluster.js";
import type { AyesError } from "../../../../runtime/api/errors.js";
import { connectLink } from "../../../../runtime/connect-link.js";
import { FrameReader } from "../../../../runtime/network/frames.js";
import type { Serving } from "../../../../runtime/server/http/server.js";
import { defaultDeadlines, serve } from "../../../fixture.js";
import { FaultProxy } from "../../../servers/fault-proxy.js";
import { type Test, t } from "../../../tap.js";

/** One real cluster, served. */
export type LinkSession = { cluster: ReturningCluster; serving: Serving };

/** Opens and serves a cluster until the test file ends. */
export async function startLinks(): Promise<LinkSession> {
  const cluster = await defaultDeadlines.open({ temporary: true, replicas: 3, chaos: true });
  const serving = await serve(cluster, { port: 0, chaos: true });
  t.teardown(async () => {
    await serving.close();
    await cluster.close();
  });
  return { cluster, serving };
}

/** Some time. */
export function passing(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

/** A link that ends with its test. */
export async function linked(t: Test, url: string): Promise<ReturningCluster> {
  const link = await connectLink(url);
  t.teardown(() => link.close());
  return link;
}

/** Resolves when a link knows that it has no connection, and why: a call that does not leave then says so. */
export async function hasNoticed(link: ReturningCluster, why = /./): Promise<void> {
  const isRefused = async () => {
    const { code, message } = await link.get("a", { deadlineMs: 50 }).then(
      () => ({ code: "", message: "" }),
      (error: AyesError) => error,
    );
    return code === "no-cluster" && why.test(message);
  };
  await until("the link knows that it is cut", isRefused);
}

/** A link through a proxy. Both end with the test. */
export async function linkedThroughProxy(
  t: Test,
  port: number,
): Promise<{ link: ReturningCluster; proxy: FaultProxy }> {
  const proxy = await FaultProxy.to(port);
  t.teardown(() => proxy.close());
  return { link: await linked(t, proxy.url), proxy };
}

/** A link by hand, to send what our own client never would. */
export async function rawLink(t: Test, port: number): Promise<{ socket: Socket; next: () => Promise<unknown> }> {
  const socket = await new Promise<Socket>((resolve) => {
    const attempt = request({ port, host: "127.0.0.1", path: "/v1/link", agent: false });
    attempt.setHeader("connection", "Upgrade").setHeader("upgrade", "ayes");
    attempt.once("upgrade", (_, upgraded, head) => {
      upgraded.unshift(head);
      resolve(upgraded);
    });
    attempt.end();
  });
  t.teardown(() => socket.destroy());
  const reader = new FrameReader();
  const frames = (async function* () {
    for await (const chunk of socket) yield* reader.push(chunk as Buffer);
  })();
  return { socket, next: async () => (await frames.next()).value };
}
