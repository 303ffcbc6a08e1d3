/** `ayes verify` and `ayes repair`: what they print, and what their exit codes mean. */

import { spawn } from "node:child_process";
import { mkdtempSync, rmSync, truncateSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { silentUrl } from "../../contract/ports.js";
import { open, serve } from "../../fixture.js";
import { t } from "../../tap.js";
import { MAIN } from "../ayes.js";
import type { Answered } from "../repeated-program.js";
import { repeater } from "../repeater.js";

const folder = mkdtempSync(join(tmpdir(), "ayes-verify-"));
t.teardown(() => rmSync(folder, { recursive: true, force: true }));
const data = join(folder, "data");

const run = repeater(t, folder);

function ayes(...words: string[]): Promise<Answered> {
  return run(words);
}

t.test("a folder: whole, damaged, in use, nothing there", async (t) => {
  const cluster = await open({ data });
  await cluster.put("a", 1);
  t.match(await ayes("verify", data), { code: 2, err: /in use by process \d+\. If an application.*`app\.verify\(\)`/ });
  t.match(await ayes("backup", data, `${data}.ayes`), { code: 2, err: /If an application.*`app\.backup\(\)`/ });
  await cluster.close();
  t.match(await ayes("verify", data), {
    code: 0,
    out: /^node\trole\tverdict.*\nc1\t.*\nn1\treplica\twhole\t1\t1\t/,
    err: "",
  });
  truncateSync(join(data, "nodes", "n2", "lmdb", "data.mdb"), 0);
  const damaged = await ayes("verify", "--json", data);
  t.equal(damaged.code, 1);
  const lines = damaged.out
    .trimEnd()
    .split("\n")
    .map((line) => JSON.parse(line));
  t.match(lines, [
    { node: "c1", verdict: "whole" },
    { node: "n1", verdict: "whole", keys: 1 },
    { node: "n2", verdict: "damaged", damages: [{ code: "empty-store" }], next: /ayes repair n2/ },
    { node: "n3", verdict: "whole" },
    { verdict: "damaged", whole: false, differences: [] },
  ]);
  t.match(await ayes("verify", join(folder, "nowhere")), { code: 3, out: "", err: /there is no cluster in .*nowhere/ });
});

t.test("up warns; repair and verify over the link", async (t) => {
  const up = spawn(process.execPath, [MAIN, "up", "--port", "0", "--data", data], {
    env: { ...process.env, NODE_OPTIONS: "" },
  });
  t.teardown(() => up.kill("SIGKILL"));
  let warning = "";
  up.stderr.on("data", (chunk) => {
    warning += chunk;
  });
  const url = await new Promise<string>((resolve) => {
    up.stdout.on("data", (chunk) => resolve(/ready (\S+)/.exec(String(chunk))?.[1] ?? ""));
  });
  const events = warning.split("\n").flatMap((line) => (line ? [(JSON.parse(line) as { event: string }).event] : []));
  t.match(
    events,
    ["opening", ...events.slice(1, -3), "node-missing", "access", "serving"],
    "the log is one JSON object a line",
  );
  t.match(warning, /n2 gave-up: .*is empty, but it held data before.* `ayes repair n2`/);
  t.match(await ayes("verify", url), {
    code: 1,
    out: /n2\treplica\tdamaged.*n2: empty-store: .*n2: run `ayes repair n2`/s,
  });
  t.match(await ayes("repair", "c1", "--url", url), { code: 2, err: /the log of c1 is intact and the node is up/ });
  t.match(await ayes("repair", "n2", "--url", url), {
    code: 0,
    out: /^n2 is up: 1 key and 1 log record copied from n[13]\. Its old data folder was moved to .*n2\.damaged-/,
  });
  t.match(await ayes("repair", "n2", "--url", url), { code: 2, err: /n2 is up and its data is intact/ });
  t.match(await ayes("repair", "n2", "force", "--json", "--url", url), {
    code: 0,
    out: /^\{"node":"n2","source":"n[13]"/,
  });
  t.match(await ayes("verify", url), { code: 0 });
  t.match(await ayes("verify", await silentUrl()), { code: 3, err: /cannot connect to http/ });
  const ended = new Promise((resolve) => up.once("exit", resolve));
  up.kill("SIGTERM");
  await ended;
});

t.test("over HTTP both must be meant, and need no chaos", async (t) => {
  const cluster = await open({ temporary: true });
  const serving = await serve(cluster);
  t.teardown(async () => {
    await serving.close();
    await cluster.close();
  });
  const post = async (path: string, word: string, type = "application/json", body = "{}") => {
    const headers = { "content-type": type, "x-ayes": word };
    const response = await fetch(`${serving.url}${path}`, { method: "POST", headers, body });
    return { status: response.status, body: (await response.json()) as object };
  };
  t.match(await post("/v1/verify", "verify"), {
    status: 200,
    body: { whole: true, nodes: [{ node: "c1" }, Object, Object, Object] },
  });
  t.match(await post("/v1/verify", "chaos"), { status: 403, body: { error: { next: /x-ayes: verify/ } } });
  t.match(await post("/v1/verify", "verify", "text/plain"), { status: 415 });
  t.match(await post("/v1/verify", "verify", "application/json", '{"deep":1}'), { status: 400 });
  t.match(await post("/v1/nodes/n2/repair", "repair"), {
    status: 400,
    body: { error: { message: /its data is intact/ } },
  });
  t.match(await post("/v1/nodes/n2/repair", "", "application/json"), { status: 403 });
  t.match(await post("/v1/nodes/n2/repair", "repair", "application/json", '{"force":"yes"}'), { status: 400 });
  t.match(await post("/v1/nodes/n9/repair", "repair"), { status: 404 });
  t.match(await post("/v1/nodes/n2/repair", "repair", "application/json", '{"force":true}'), {
    status: 200,
    body: { node: "n2", source: /n[13]/, kept: /n2\.damaged-/ },
  });
});
