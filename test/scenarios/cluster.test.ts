/** The rows on actors, the key-value store and the file service, on the cluster that the page starts. */

import { once } from "node:events";
import { createRequire } from "node:module";
import { join } from "node:path";
import { poll, until } from "../../cli/terminal/polling.js";
import { Shell } from "../cli/shell.js";
import { answeredStatus, settled } from "../fixture.js";
import { killProcesses } from "../servers/kill-processes.js";
import { temporaryFolder } from "../storage/folder.js";
import { contains, t } from "../tap.js";
import { type Answer, answersIn, REPLICAS, type Served, served, wordsOf } from "./served.js";
import { requirement } from "./table.js";

const COMMITTED = { outcome: "committed" };
const folder = temporaryFolder(t);
const start = (...words: string[]) => served(t, folder, ["up", "--port", "0", "--chaos", ...words]);
const startProcesses = () => start("--data", "processes", "--hosts", "processes", "--log-level", "info");
const [threads, first] = await Promise.all([start("--data", "threads"), startProcesses()]);
let processes = first;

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

/** Pauses n3 until n1 has prepared so many transactions, which are then all undecided at once. */
async function heldUntil<T>({ cluster }: Served, prepared: number, action: () => Promise<T>): Promise<T> {
  await settled(cluster);
  await cluster.pause("n3");
  const running = action();
  const isReached = async () =>
    (await cluster.log("n1")).filter((record) => (record as Answer).kind === "prepared").length === prepared;
  await until(`n1 has prepared ${prepared}`, isReached).finally(() => cluster.resume("n3"));
  return running;
}

requirement("Each node runs", async (t, next) => {
  const command = next();
  const [[inThreads], [inProcesses]] = await Promise.all([threads.type(command), processes.type(command)]);
  t.match(inThreads?.nodes, Array(4).fill({ host: "thread", state: "up" }));
  t.match(inProcesses?.nodes, Array(4).fill({ host: "process", state: "up" }));
  const pids = inProcesses?.nodes.map(({ pid }: Answer) => pid);
  t.equal(new Set([...pids, processes.server.pid]).size, 5);
  const result = await heldUntil(processes, 1, () => processes.cluster.put("mail", 1));
  t.match(result, COMMITTED, "the other nodes run while one is paused, and its message waits for it");
});

requirement("A node's data", async (t, next) => {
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
});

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
    const [put, status] = answersIn(String((await shell.run([...wordsOf(next()), "--json"], "add n 1\nstatus\n")).out));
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
  t.equal(next(), "kill -9");
  await killProcesses([...nodes.map(({ pid }) => Number(pid)), processes.server.pid]);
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
});

requirement("A replica that is chosen", async (t, next) => {
  const command = next();
  t.match(answersIn((await threads.shell(command)).out), [{ value: 1, replica: /^n[123]$/ }]);
  for (const on of [threads, processes]) {
    const read = (await on.type("get c;".repeat(150))).map(({ replica }) => replica);
    t.same([...new Set(read)].sort(), REPLICAS);
    // Random choices repeat the replica in 50 of 149 cases. Both bounds are six standard deviations away.
    const repeats = read.filter((replica, index) => replica === read[index - 1]).length;
    t.ok(repeats > 15 && repeats < 85, `${repeats} reads go to the same replica as the read before`);
  }
});

requirement("Writes to different keys", async (t, next) => {
  const together = await heldUntil(processes, 2, () => processes.type(next()));
  t.match(together, [COMMITTED, COMMITTED], "both have held their locks at once");
  const [winner, loser] = await threads.type(next());
  t.match([winner, loser], [COMMITTED, { outcome: "aborted", why: { code: "conflict", winner: winner?.txn } }]);
  t.same(await threads.copies("f"), [1, 1, 1]);
});

requirement("Several clients", async (t, next) => {
  // The delay makes the statements last much longer than the pauses between them.
  await threads.cluster.delay("c1", "n3", 100);
  const lines = answersIn((await threads.shell(`${next()} --json`)).out);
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
  for (const [id, at] of [
    ["c1", "before-decision"],
    ["n1", "before-vote"],
  ] as const) {
    await threads.cluster.crash(id, { at });
    const result = await restarted(threads, id, () => threads.cluster.put(at, 1, { protocol: "2pc", retry: false }));
    t.match(result, { outcome: "aborted" }, at);
    t.same(await threads.copies(at), [undefined, undefined, undefined]);
    t.match(await threads.cluster.put(at, 2), COMMITTED);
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
