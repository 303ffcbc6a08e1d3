/** The register in etcd: the first claim stands for all, and one that comes after its entry has gone writes nothing. */

import { setTimeout } from "node:timers/promises";
import type { Claim, Message } from "../../../../actors/message.js";
import { REGISTER } from "../../../../actors/two-phase/variants/register.js";
import { until } from "../../../../cli/terminal/polling.js";
import { markOf, RegisterLink } from "../../../../runtime/nodes/transport/register-link.js";
import { PortTransport } from "../../../../runtime/nodes/transport/transport.js";
import { EtcdProxy } from "../../../servers/etcd-proxy.js";
import { EtcdServer, NO_ETCD } from "../../../servers/etcd-server.js";
import { t } from "../../../tap.js";

const CLUSTER = "abc";
const ABOUT = { kind: "claim", txn: "t1", attempt: 1, coordinator: "c1" } as const;
const COMMIT: Claim = { ...ABOUT, outcome: "committed", position: 7, role: "coordinator" };
const ABORT: Claim = { ...ABOUT, outcome: "aborted", why: { code: "abandoned" } };

t.test("claims of several nodes", { skip: NO_ETCD }, async (t) => {
  const etcd = await EtcdServer.start(1);
  t.teardown(() => etcd.stop());
  const client = etcd.client("test");
  t.teardown(() => client.close());
  const entries = async () => {
    const { found } = await client.transact({
      do: [{ get: `register/${CLUSTER}/txn/`, end: `register/${CLUSTER}/txn0` }],
    });
    return found[0]?.entries.length;
  };

  function linked(self: string) {
    const heard: Message[] = [];
    const options = { place: { url: etcd.url("test") }, cluster: CLUSTER, self, coordinates: self === "c1" };
    const hear = ({ bodies }: { bodies: Message[] }) => void heard.push(...bodies);
    const link = new RegisterLink({ ...options, log: () => undefined }, new PortTransport(hear), hear);
    t.teardown(() => link.close());
    const send = (body: Message) => link.send({ source: self, target: REGISTER, epoch: 1, seq: 1, bodies: [body] });
    const ask = async (claim: Claim) => {
      heard.length = 0;
      await until(`${self} has an answer`, () => {
        if (heard.length === 0) send(claim);
        return heard.length > 0;
      });
      return heard[0];
    };
    return { ask, send };
  }

  await client.claim(markOf(CLUSTER), CLUSTER);
  const [c1, n1, n2] = [linked("c1"), linked("n1"), linked("n2")];
  t.match(await c1.ask(COMMIT), { kind: "decide", outcome: "committed", position: 7, role: "coordinator" });
  t.match(await n1.ask(ABORT), { kind: "decide", outcome: "committed", position: 7 }, "it is told what stands");
  c1.send({ kind: "ack", txn: "t1" });
  await until("the entry has gone", async () => (await entries()) === 0);
  t.match(await n1.ask(ABORT), { kind: "undecided" }, "it was in doubt before the entry went, as far as etcd can know");
  t.match(await n2.ask(ABORT), { kind: "undecided" });
  t.equal(await entries(), 0);
  const fresh: Claim = { ...ABORT, txn: "t2" };
  t.match(await n1.ask(fresh), { kind: "decide", outcome: "aborted" }, "it knows the new mark");
  t.match(await c1.ask({ ...COMMIT, txn: "t2" }), { outcome: "aborted", why: { code: "abandoned" } });
  t.equal(await entries(), 1);
});

t.test("overdue claims reach etcd 16 at a time, and new ones do not wait", { skip: NO_ETCD }, async (t) => {
  const etcd = await EtcdServer.start(1);
  t.teardown(() => etcd.stop());
  const client = etcd.client("test");
  t.teardown(() => client.close());
  await client.claim(markOf(CLUSTER), CLUSTER);
  const { proxy, url } = await EtcdProxy.before(etcd.url("test"));
  t.teardown(() => proxy.close());
  let [held, most, refused, isRefusing] = [0, 0, 0, false];
  proxy.fault = async ({ steps }) => {
    if (!steps.some((step) => step.startsWith("put"))) return undefined;
    if (isRefusing) {
      refused += 1;
      return { trouble: "denied", isLate: false };
    }
    held += 1;
    most = Math.max(most, held);
    await setTimeout(200);
    held -= 1;
    return undefined;
  };

  /** Resolves with the most claims that were under way at a time. */
  async function concurrencyOf(self: string, claim: Claim, isRepeated = false) {
    const answered = new Set<string>();
    const hear = ({ bodies }: { bodies: Message[] }) => {
      for (const body of bodies) if ("txn" in body) answered.add(body.txn);
    };
    const options = { place: { url }, cluster: CLUSTER, self, coordinates: false, log: () => undefined };
    const link = new RegisterLink(options, new PortTransport(hear), hear);
    t.teardown(() => link.close());
    const claims = Array.from({ length: 48 }, (_, n) => ({ ...claim, txn: `${self}-${n}` }));
    const send = () => {
      const bodies = claims.filter(({ txn }) => !answered.has(txn));
      link.send({ source: self, target: REGISTER, epoch: 1, seq: 1, bodies });
      return bodies.length === 0;
    };
    [most, refused, isRefusing] = [0, 0, isRepeated];
    send();
    if (isRepeated) await until("etcd has refused every claim", () => refused >= claims.length);
    isRefusing = false;
    await until("every claim has an answer", send);
    return most;
  }

  t.ok((await concurrencyOf("n1", ABORT)) <= 16, "a replica");
  t.ok((await concurrencyOf("c1", COMMIT, true)) <= 16, "a coordinator after an outage");
  t.ok((await concurrencyOf("c2", COMMIT)) > 16, "a coordinator with new transactions");
});
