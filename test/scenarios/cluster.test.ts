/** The rows on actors, the key-value store and the file service, on the cluster that the page starts. */

import { once } from "node:events";
import { createRequire } from "node:module";
import { join } from "node:path";
import { PATIENCE_MS, poll, until } from "../../cli/terminal/polling.js";
import { runAyes } from "../cli/ayes.js";
import { Shell } from "../cli/shell.js";
import { ROOT } from "../documents/pages.js";
import { answeredStatus, settled } from "../fixture.js";
import { skipOnWindows } from "../requirements.js";
import { afflict, compileFaultyDisk } from "../runtime/nodes/faulty-disk.js";
import { FaultProxy } from "../servers/fault-proxy.js";
import { killProcesses } from "../servers/kill-processes.js";
import { temporaryFolder } from "../storage/folder.js";
import { contains, t } from "../tap.js";
import { type Answer, answersIn, REPLICAS, type Served, served, wordsOf } from "./served.js";
import { requirement } from "./table.js";

const COMMITTED = { outcome: "committed" };
const folder = temporaryFolder(t);
const disk = compileFaultyDisk(folder);
const UP = ["up", "--port", "0", "--chaos", "--data"];
const PRELOAD = typeof disk === "string" ? {} : { LD_PRELOAD: disk.library };
const startProcesses = () =>
  served(t, folder, [...UP, "processes", "--hosts", "processes", "--log-level", "info"], PRELOAD);
const [threads, first] = await Promise.all([served(t, folder, [...UP, "threads"]), startProcesses()]);
let processes = first;
// A node opens a link with its first message, and a crash right after that message would lose it.
await Promise.all([threads, first].map(({ cluster }) => cluster.put("first", 1, { protocol: "2pc" })));

async function nodeOf({ cluster }: Served, id: string) {
  return (await cluster.status()).nodes.find((node) => node.id === id);
}

/** Runs the action, and waits until the supervisor has restarted the node that crashes during it. */
async function restarted<T>(on: Served, id: string, action: () => Promise<T>): Promise<T> {
  const epoch = (await nodeOf(on, id))?.epoch ?? 0;
  const result = await action();
  const isBack = (node: Answer | undefined) => node?.state === "up" && node.epoch === epoch + 1;
  await poll(() => nodeOf(on, id), isBack);
  await settled(on.cluster);
  return result;
}

async function untilPrepared({ cluster }: Served, count: number): Promise<void> {
  const prepared = async () => (await cluster.log("n1")).filter((record) => (record as Answer).kind === "prepared");
  await until(`n1 has prepared ${count}`, async () => (await prepared()).length === count);
}

const withPauses = { skip: skipOnWindows("signal that pauses a process") };

/** Pauses n3 until n1 has prepared so many transactions, which are then all undecided at once. */
async function heldUntil<T>(on: Served, prepared: number, action: () => Promise<T>): Promise<T> {
  await settled(on.cluster);
  await on.cluster.pause("n3");
  const running = action();
  await untilPrepared(on, prepared).finally(() => on.cluster.resume("n3"));
  return running;
}

requirement(
  "Each node runs",
  async (t, next) => {
    const command = next();
    const [[inThreads], [inProcesses]] = await Promise.all([threads.type(command), processes.type(command)]);
    t.match(inThreads?.nodes, Array(4).fill({ host: "thread", state: "up" }));
    t.match(inProcesses?.nodes, Array(4).fill({ host: "process", state: "up" }));
    const pids = inProcesses?.nodes.map(({ pid }: Answer) => pid);
    t.equal(new Set([...pids, processes.server.pid]).size, 5);
    const put = (key: string) => processes.cluster.put(key, 1, { protocol: "2pc", retry: false });
    // The second request waits for the first one, so that they reach n3 in two envelopes.
    const second = () => untilPrepared(processes, 1).then(() => put("parcel"));
    const results = await heldUntil(processes, 2, () => Promise.all([put("letter"), second()]));
    t.match(results, [COMMITTED, COMMITTED], "the other nodes run while one is paused, and both messages wait for it");
  },
  withPauses,
);

requirement(
  "A node's data",
  async (t, next) => {
    const [put, , , ...log] = await processes.type(next());
    t.match(
      log.filter(({ txn }) => txn === put?.txn),
      [{ kind: String }],
      "the log has survived the crash",
    );
    t.same(await processes.copies("tea"), [1, 1, 1]);
    await settled(processes.cluster);
    await processes.server.stop();
    const path = join(folder, "processes/nodes/n1/lmdb");
    const lmdb = createRequire(import.meta.url)("lmdb").open({ path, readOnly: true, noSubdir: false });
    const rowsOf = (name: string) => [...lmdb.openDB({ name, encoding: "binary", keyEncoding: "binary" }).getRange()];
    t.match(String(rowsOf("data").find(({ key }) => String(key) === "tea")?.value), contains(put?.txn));
    t.match(
      rowsOf("log")
        .map(({ value }) => value)
        .join(),
      contains(put?.txn),
    );
    await lmdb.close();
    processes = await startProcesses();
  },
  { skip: skipOnWindows("signal that stops a server cleanly") },
);

requirement("A supervisor restarts", async (t, next) => {
  const before = processes.server.log().length;
  const answers = await restarted(processes, "n2", () => processes.type(next()));
  t.match(answers.at(-1), COMMITTED);
  t.match(processes.server.log().slice(before), /n2 replayed its log: \d+ records?, 1 unfinished transaction/);
  t.same(await processes.copies("milk"), [2, 2, 2]);
});

requirement("The cluster runs in one process", async (t, next) => {
  const shell = new Shell(t, temporaryFolder(t));
  for (const [index, host] of ["thread", "process"].entries()) {
    const [put, status] = answersIn(
      String((await shell.run([...wordsOf(next()), "--json", "--data", "ayes-data"], "add n 1\nstatus\n")).out),
    );
    t.match(put, COMMITTED, `run ${index + 1}`);
    t.match(status?.nodes, Array(4).fill({ host }));
  }
  const repl = shell.start(...wordsOf(next()), processes.url);
  repl.stdin?.end("begin\nput ann 70\nput bob 30\ncommit\n");
  t.same(await once(repl, "exit"), [0, null]);
  t.same([...(await processes.copies("ann")), ...(await processes.copies("bob"))], [70, 70, 70, 30, 30, 30]);
});

requirement("`put`, `get` and `del`", async (t, next) => {
  const { nodes } = await answeredStatus(processes.cluster);
  t.match(await processes.type(next()), [COMMITTED, COMMITTED, COMMITTED]);
  // The system completes the writes of a killed process, so only a flush that does not end shows who waits for it.
  await t.test("no commit is reported during its flush", { skip: typeof disk === "string" && disk }, async (t) => {
    afflict(join(folder, "processes"), "c1", PATIENCE_MS);
    const { outcome } = await processes.cluster.put("unflushed", 1, { protocol: "2pc", deadlineMs: 2500 });
    t.not(outcome, "committed");
  });
  t.equal(next(), "kill -9");
  await killProcesses([...nodes.map(({ pid }) => Number(pid)), processes.server.pid]);
  afflict(join(folder, "processes"), "c1", "none");
  processes = await startProcesses();
  t.match(await processes.type(next()), [{ value: 1 }, { found: false }]);
});

requirement("Every write reaches", async (t, next) => {
  const [put, , vetoed] = await threads.type(next());
  t.match([put, vetoed], [COMMITTED, { outcome: "aborted", why: { code: "vetoed", node: "n2" } }]);
  t.same(await threads.copies("c"), [1, 1, 1]);
  await settled(threads.cluster);
  const messagesOf = ({ steps }: Answer) =>
    steps.flatMap(({ node, messages }: Answer) =>
      messages.map(({ target, body }: Answer) => `${node} ${body.kind} ${target}`),
    );
  const wanted = REPLICAS.flatMap((node) => [`c1 prepare ${node}`, `${node} vote c1`, `c1 decide ${node}`]);
  const traced = async () => messagesOf((await threads.type(`trace ${put?.txn}`))[0] ?? {});
  await until("the trace has both phases", async () => {
    const messages = await traced();
    return wanted.every((message) => messages.includes(message));
  });
  t.notMatch((await traced()).join(), /precommit/);
  t.not((await threads.type(next())).at(-1)?.outcome, "committed", "two of three votes do not suffice");
  await settled(threads.cluster);
  await threads.type(next());
  t.same(await threads.copies("c"), [1, 1, 1]);
});

requirement("A replica that is chosen", async (t, next) => {
  const command = next();
  await threads.cluster.put("c", 1);
  t.match(answersIn((await threads.shell(command)).out), [{ value: 1, replica: /^n[123]$/ }]);
  for (const on of [threads, processes]) {
    const read = (await on.type("get c;".repeat(150))).map(({ replica }) => replica);
    t.same([...new Set(read)].sort(), REPLICAS);
    // Random choices repeat the replica in 50 of 149 cases. Both bounds are six standard deviations away.
    const repeats = read.filter((replica, index) => replica === read[index - 1]).length;
    t.ok(repeats > 15 && repeats < 85, `${repeats} reads go to the same replica as the read before`);
  }
});

requirement(
  "Writes to different keys",
  async (t, next) => {
    const together = await heldUntil(processes, 2, () => processes.type(next()));
    t.match(together, [COMMITTED, COMMITTED], "both have held their locks at once");
    const [winner, loser] = await threads.type(next());
    t.match([winner, loser], [COMMITTED, { outcome: "aborted", why: { code: "conflict", winner: winner?.txn } }]);
    t.same(await threads.copies("f"), [1, 1, 1]);
  },
  withPauses,
);

requirement("Several clients", async (t, next) => {
  // The delay makes the statements last much longer than the pauses between them.
  await threads.cluster.delay("c1", "n3", 100);
  const proxy = await FaultProxy.to(Number(new URL(threads.url).port));
  t.teardown(() => proxy.close());
  let connections = 0;
  proxy.rule = () => {
    connections += 1;
    return {};
  };
  const lines = answersIn((await runAyes(ROOT, [...wordsOf(next()), "--json"], { AYES_URL: proxy.url })).out);
  t.equal(connections, 2);
  await threads.cluster.delay("c1", "n3", 0);
  const { summary } = lines.pop() ?? {};
  t.match(summary, { clients: 2, statements: 13, of: 13, unknown: {}, errors: {} });
  t.ok(lines.reduce((sum, { ms }) => sum + ms, 0) > 1000 * summary.seconds, "the statements of the clients overlap");
  t.same(await threads.copies(["statements", "all"]), [2, 2, 2], "each client has counted once");
});

requirement("The coordinator or a replica", async (t, next) => {
  for (const [id, key] of [
    ["c1", "g"],
    ["n3", "h"],
  ] as const) {
    const answers = await restarted(processes, id, () => processes.type(next()));
    // On a busy machine, the restart of the coordinator can outlast the client's deadline.
    t.match(answers.at(-1), { outcome: id === "c1" ? /^(committed|unknown)$/ : "committed" });
    t.same(await processes.copies(key), [1, 1, 1], `${id} has crashed while the replicas were uncertain`);
  }
  // The restarted coordinator has no record of this id, so only their own questions bring the participants its abort.
  const forgotten = await restarted(threads, "c1", () => threads.type(next()));
  t.match(forgotten.at(-1), { outcome: /^(aborted|unknown)$/ });
  await threads.cluster.crash("n1", { at: "before-vote" });
  const unvoted = await restarted(threads, "n1", () => threads.cluster.put("k", 1, { protocol: "2pc", retry: false }));
  t.match(unvoted, { outcome: "aborted" });
  for (const key of ["i", "k"]) {
    t.same(await threads.copies(key), [undefined, undefined, undefined]);
    t.match(await threads.cluster.put(key, 2), COMMITTED);
  }
});

requirement("A file is written", async (t, next) => {
  const [write, read, remove] = [next(), next(), next()];
  const { files } = threads.cluster;
  const texts = () =>
    Promise.all(
      REPLICAS.map((replica) =>
        files.read("a.txt", { replica }).then(
          (file) => file.text(),
          ({ code }) => code,
        ),
      ),
    );
  t.match((await threads.type(`crash n2 at vote-no; ${write}`)).at(-1), { why: { code: "vetoed" } });
  t.same(await texts(), Array(3).fill("not-found"));
  t.match((await restarted(threads, "n2", () => threads.type(`crash n2 at after-vote; ${write}`))).at(-1), COMMITTED);
  t.same(await texts(), Array(3).fill("hello"));
  t.match(await threads.shell(`ayes exec ${read}`), { code: 0, out: /^hello\n?$/ });
  const options = { protocol: "2pc", retry: false } as const;
  const race = await Promise.all(["one", "two"].map((text) => files.write("a.txt", text, options)));
  t.match(
    race,
    [COMMITTED, { why: { code: "conflict" } }],
    "the options of the page give the library the textbook's conflict",
  );
  await settled(threads.cluster);
  t.match(await threads.type(remove), [COMMITTED]);
  t.same(await texts(), Array(3).fill("not-found"));
});

requirement("Reading or deleting a missing file", async (t, next) => {
  for (const statement of [next(), next()])
    t.match(
      await threads.shell(`ayes exec ${statement}`),
      { code: 1, err: /file "none.txt" does not exist/ },
      statement,
    );
});
