/** Jobs over HTTP, for programs in any language. */

import { request } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";
import { type RunningRow, runningKey, signKey } from "../../../../runtime/addons/jobs/keys/layout.js";
import { addToken } from "../../../../runtime/server/access/token-desk.js";
import { connect, open, serve } from "../../../fixture.js";
import { temporaryFolder } from "../../../storage/folder.js";
import { t } from "../../../tap.js";

type Body = Record<string, unknown> & { jobs: { ticket: string; id: string; attempt: number; data: unknown }[] };

t.test("send, take, finish and fail", async (t) => {
  const data = temporaryFolder(t);
  const secretOf = async (name: string, about: object) =>
    (await addToken(data, { name, role: "client", ...about })).secret;
  const [client, reader, scoped] = [
    await secretOf("client", {}),
    await secretOf("reader", { role: "reader" }),
    await secretOf("scoped", { prefixes: ["shop/"] }),
  ];
  const cluster = await open({ data, replicas: 1 });
  const serving = await serve(cluster);
  const program = await connect(serving.url, { token: client });
  t.teardown(async () => {
    await program.close();
    await serving.close();
    await cluster.close();
  });
  const ask = async (method: string, path: string, body?: object, token = client) => {
    const headers = { authorization: `Bearer ${token}`, "content-type": "application/json" };
    const answer = await fetch(`${serving.url}/v1/${path}`, {
      method,
      headers,
      ...(body && { body: JSON.stringify(body) }),
    });
    return { status: answer.status, ...((await answer.json()) as Body) };
  };
  const take = async (how = {}) => (await ask("POST", "tickets", { queue: "mails", ...how })).jobs;

  t.same(await take(), []);
  const waiting = take({ waitMs: 60_000, deadlineMs: 1 });
  t.match(await ask("POST", "jobs/mails", { data: { to: "ann" }, id: "a" }), { status: 200, id: "a" });
  const [late] = await waiting;
  t.match(late, { id: "a", attempt: 1, data: { to: "ann" } }, "who waits hears at once");
  const again = await take({ waitMs: 60_000 });
  t.match(again, [{ id: "a", attempt: 2 }]);
  t.match(await ask("DELETE", `tickets/${late?.ticket}`), { status: 404 }, "the first one is too late");
  t.match(await ask("PUT", `tickets/${again[0]?.ticket}`, { error: "no such address" }), { status: 200 });
  t.match(await ask("GET", "jobs/mails"), {
    jobs: [{ id: "a", state: "waiting", attempt: 2, error: "no such address" }],
  });
  const [last] = await take({ waitMs: 60_000 });
  t.match(last, { attempt: 3 });
  t.match(await ask("DELETE", `tickets/${last?.ticket}`), { status: 200 });
  t.match(await ask("GET", "jobs"), { queues: [] });

  await program.send("mails", new Uint8Array([1]), { id: "b/../c~d ?#%é" });
  await take({ deadlineMs: 1000 });
  const [bytes] = await take({ waitMs: 30_000 });
  t.match(bytes, { id: "b/../c~d ?#%é", bytes: "AQ==", attempt: 2 }, "who waits gets a job whose time ends meanwhile");
  t.match(await ask("DELETE", `tickets/${bytes?.ticket}`), { status: 200 }, "a ticket fits into a path");

  const leaving = request(`${serving.url}/v1/tickets`, {
    method: "POST",
    headers: { authorization: `Bearer ${client}` },
  });
  leaving.on("error", () => undefined).end(JSON.stringify({ queue: "mails", waitMs: 60_000 }));
  await sleep(300);
  leaving.destroy();
  await sleep(300);
  await program.send("mails", 1);
  await sleep(300);
  const [kept] = await take();
  t.match(kept, { attempt: 1 }, "who has left while it waited takes nothing");
  await ask("DELETE", `tickets/${kept?.ticket}`);

  const left = (name: string): RunningRow => ({ attempt: 1, sentAt: 0, since: 0, program: name, data: name });
  await cluster.put(signKey("alive"), 1);
  for (const name of ["alive", "dead"]) await cluster.put(runningKey("left", name), left(name));
  const rescued = await take({ queue: "left", limit: 2 });
  t.same(
    rescued.map(({ id }) => id),
    ["dead"],
    "the job of a program whose last sign has expired",
  );

  await program.send("mails", { to: "bob" }, { id: "b/c", delayMs: 1e9 });
  t.match(await ask("GET", "jobs/mails?id=b/c"), { jobs: [{ id: "b/c", state: "waiting", data: { to: "bob" } }] });
  t.match(await ask("POST", "retries", { queue: "mails" }), { status: 200, retried: 0 }, "none has failed");
  t.match(await ask("POST", "retries", { queue: "mails", id: "b/c" }), { status: 404 });
  t.match(await ask("DELETE", "jobs/mails?id=b/c", undefined, reader), { status: 403 });
  t.match(await ask("DELETE", "jobs/mails?id=b/c"), { status: 200, removed: "b/c" });
  t.match(await ask("GET", "jobs/mails?id=b/c"), { status: 404 });
  t.match(await ask("DELETE", "jobs/mails"), { status: 400 });

  t.match(await ask("POST", "tickets", { queue: "a b" }), { status: 400 });
  t.match(await ask("POST", "tickets", { queue: "mails", limit: 0 }), { status: 400 });
  t.match(await ask("GET", "jobs/mails?limit=0"), { status: 400, error: { message: /^limit must be/ } });
  t.match(await ask("POST", "jobs/mails", { at: 9e15 }), { status: 400 }, "a time that no date can show");
  t.match(await ask("DELETE", "tickets/nothing"), { status: 400 });
  t.match(await ask("GET", "jobs", undefined, reader), { status: 200 });
  t.match(await ask("POST", "jobs/mails", { data: 1 }, reader), { status: 403 });
  const refused = { status: 403, error: { message: /a token without prefixes/ } };
  t.match(await ask("POST", "jobs/mails", { data: 1 }, scoped), refused);
  t.match(await ask("POST", "tickets", { queue: "mails" }, scoped), refused);
});

t.test("a result that is cut inside an emoji completes its job", async (t) => {
  const cluster = await open({ temporary: true, replicas: 1 });
  const serving = await serve(cluster);
  t.teardown(() => serving.close().then(() => cluster.close()));
  const headers = { "content-type": "application/json" };
  const post = (path: string, body: object) =>
    fetch(`${serving.url}/v1/${path}`, { method: "POST", headers, body: JSON.stringify(body) });
  await post("jobs/orders", { id: "cake", data: "Ann 🎂" });
  const { jobs } = (await (await post("tickets", { queue: "orders", waitMs: 60_000 })).json()) as Body;
  t.equal((await post(`tickets/${jobs[0]?.ticket}`, { result: "Ann 🎂".slice(0, -1) })).status, 200);
  t.match(await cluster.queue("orders").get("cake"), { state: "done", result: "Ann \ufffd" });
});
