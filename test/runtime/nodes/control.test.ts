/** The supervisor's calls to a node that hangs, resumes or exits. */

import { deferred } from "../../../runtime/async/deferred.js";
import { exposeControl, type NodeControl, RemoteControl } from "../../../runtime/nodes/control.js";
import { GENEROUS } from "../../fixture.js";
import { t } from "../../tap.js";

type Listener = (message: unknown) => void;

/** A channel whose far end reads nothing until it resumes. */
class HungChannel {
  readonly unread: unknown[] = [];
  readonly received: string[] = [];
  readonly exited = deferred<never>();
  readonly control: RemoteControl;
  #toNode: Listener | undefined;
  #toSupervisor: Listener | undefined;

  constructor() {
    const post: Listener = (message) => (this.#toNode ? this.#toNode(message) : this.unread.push(message));
    this.control = new RemoteControl(
      "n1",
      { post, listen: (listener) => (this.#toSupervisor = listener) },
      this.exited.promise,
    );
  }

  resume(): void {
    const node: Partial<NodeControl> = { locks: () => [], stop: () => void this.received.push("stop") };
    exposeControl(node as NodeControl, {
      post: (message) => this.#toSupervisor?.(message),
      listen: (listener) => (this.#toNode = listener),
    });
    for (const message of this.unread.splice(0)) this.#toNode?.(message);
  }

  async poll(times: number, deadlineMs = 1): Promise<void> {
    await Promise.allSettled(
      Array.from({ length: times }, () => this.control.call((node) => node.locks(), deadlineMs)),
    );
  }
}

t.test("queries do not pile up at a hung node, but it receives every command", async (t) => {
  const channel = new HungChannel();
  for (let round = 0; round < 20; round += 1) await channel.poll(100);
  t.ok(channel.unread.length < 120, `${channel.unread.length} of 2000 queries were sent`);
  await t.rejects(
    channel.control.call((node) => node.stop(), 1),
    { code: "unavailable", message: /n1 did not respond/ },
  );
  const held = channel.control.call((node) => node.locks(), GENEROUS.deadlineMs);
  channel.resume();
  t.same(await held, []);
  t.same(channel.received, ["stop"]);
});

t.test("a node is reached again although its connection has dropped all earlier calls", async (t) => {
  const channel = new HungChannel();
  await channel.poll(100);
  channel.unread.length = 0;
  channel.resume();
  t.same(await channel.control.call((node) => node.locks(), GENEROUS.deadlineMs), []);
});

t.test("the exit of a node rejects the calls in progress and all later calls", async (t) => {
  const { control, exited } = new HungChannel();
  const earlier = control.call((node) => node.locks(), GENEROUS.deadlineMs);
  exited.reject(new Error("n1 is down"));
  await t.rejects(earlier, { message: "n1 is down" });
  await t.rejects(
    control.call((node) => node.locks()),
    { message: "n1 is down" },
  );
});
