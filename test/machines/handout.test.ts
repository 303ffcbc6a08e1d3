/** The command lines of a laboratory's handout run on one computer, and for other computers the errors have the lines to type. */

import { existsSync } from "node:fs";
import { runAyes, startAyes } from "../cli/ayes.js";
import { freePorts } from "../contract/ports.js";
import { typeAll } from "../documents/console.js";
import { textOf } from "../documents/pages.js";
import { temporaryFolder } from "../storage/folder.js";
import { type Test, t } from "../tap.js";

/** The words of each line that starts with `ayes`. */
function commandsIn(text: string): string[][] {
  return [...text.matchAll(/^ *ayes (.*)$/gm)].map(([, line = ""]) => line.split(" "));
}

async function start(t: Test, folder: string, words: readonly string[]) {
  const server = await startAyes(folder, words);
  t.teardown(() => server.kill());
  return server;
}

t.test("on one computer, the nodes of the manual start without certificates", async (t) => {
  const folder = temporaryFolder(t);
  const ports = await freePorts(3);
  const [, block = ""] = textOf("docs/start/scenarios.md").split("### On one computer");
  const lines = block
    .replaceAll(/^[ABC]\$ | --tell-delay-ms \d+| 2> .*/gm, "")
    .replaceAll(/800(\d)/g, (_, index) => String(ports[Number(index)]));
  const [first = [], second = [], coordinator = []] = commandsIn(lines);
  const [a, b] = await Promise.all([coordinator, first, second].map((words) => start(t, folder, words)));
  const ayes = (...words: string[]) => runAyes(folder, words, { AYES_URL: `http://127.0.0.1:${ports[0]}` });
  t.match(await ayes("start", "TX1", "2PC", "SET", "x", "5"), { code: 0, out: /^committed/ });

  t.match(await runAyes(folder, ["--participant", `http://127.0.0.1:${ports[1]}`, "get", "x"]), {
    code: 0,
    out: "5\n",
  });

  const rows = textOf("docs/guides/files.md").matchAll(/^\| `ayes (\w+File .*?)` \| `(.*?)` \|/gm);
  const calls: string[] = [];
  for (const [, command = "", call = ""] of rows) {
    t.match(await ayes(...command.split(" ")), { code: 0, out: /^(committed|hello)/ }, command);
    calls.push(call);
  }
  t.match(
    await ayes("exec", calls.join("\n")),
    { code: 0, out: /^committed.*hello.*committed/s },
    "the file service's names",
  );

  await a?.kill();
  await t.test("at a terminal, the coordinator prints its steps", { skip: process.platform !== "linux" }, async (t) => {
    const statements = "start TX2 2PC SET y 1; start TX4 3PC SET z 1; validator B minimum y 0; start TX3 2PC SET y -1";
    const command = [
      `ayes ${coordinator.join(" ")} --accept-unsafe-3pc > ready &`,
      "until [ -s ready ] || ! kill -0 %1; do sleep 0.1; done",
      `ayes exec --url http://127.0.0.1:${ports[0]} '${statements}' > /dev/null 2>&1; kill %1; wait`,
    ].join("\n");
    const screen = typeAll(folder, [{ on: "", command, printed: [] }]).flat();
    const stepsOf = (txn: string) => screen.flatMap((line) => new RegExp(`A: ${txn} (.*?)  `).exec(line)?.[1] ?? []);
    const [asked, first, second, ...rest] = stepsOf("TX2");
    t.same(
      [asked, [first, second].sort(), rest],
      ["sent PREPARE to B, C", ["received YES from B", "received YES from C"], ["decided COMMIT"]],
    );
    // The coordinator repeats PRE-COMMIT for a participant that has not acknowledged it within 500 ms.
    const [precommit, ...later] = stepsOf("TX4").slice(3);
    const decisions = later.filter((step) => !step.startsWith("sent PRE-COMMIT"));
    t.same([precommit, decisions], ["sent PRE-COMMIT to B, C", ["decided COMMIT"]]);
    t.match(stepsOf("TX3").join("; "), /received NO \(vetoed\) from B;.* decided ABORT \(vetoed\)/);
  });

  await b?.kill();
  await start(t, folder, coordinator);
  t.match(await ayes("get", "x", "--replica", "C"), { code: 0, out: "5\n" }, "it restarts while B is down");
});

t.test("for another computer, the error has lines that work", async (t) => {
  const folder = temporaryFolder(t);
  const [port] = await freePorts(1);
  const typed = ["coordinator", "--id", "COORD", "--participants", `http://192.0.2.2:${port}`, "--port", "0"];
  const { code, err } = await runAyes(folder, typed);
  t.equal(code, 2);
  t.notOk(existsSync(`${folder}/ayes-data`), "nothing was created");
  t.same(
    commandsIn(err).map((words) => words.join(" ")),
    [
      "cert COORD=127.0.0.1 B=192.0.2.2",
      `participant --id B --listen 192.0.2.2:${port} --data b --cert certs/B`,
      `coordinator --id COORD --port 0 --participants B=192.0.2.2:${port} --cert certs/COORD`,
    ],
  );
  const [cert = [], participant = [], coordinator = []] = commandsIn(err.replaceAll("192.0.2.2", "127.0.0.1"));
  t.equal((await runAyes(folder, cert)).code, 0);
  const [b] = await Promise.all([participant, coordinator].map((words) => start(t, folder, words)));
  await b?.kill();
  const again = await start(t, folder, `participant --id B --port ${port} --wal b --cert certs/B`.split(" "));
  t.equal(again.ready, `ready https://127.0.0.1:${port}\n`, "--port takes the address of the certificate");
});

t.test("an incomplete line is completed", async (t) => {
  const folder = temporaryFolder(t);
  for (const [typed, completed] of [
    ["participant --id B --wal b", "participant --id B --wal b --port 8001"],
    ["participant --id B --port 8001", "participant --id B --port 8001 --data b"],
    [
      "participant --id B --listen 192.0.2.2:1 --data b",
      "participant --id B --listen 192.0.2.2:1 --data b --cert certs/B",
    ],
    ["coordinator --participants=127.0.0.1:1 --cert a", "coordinator --cert a --participants B=127.0.0.1:1"],
  ] as const) {
    const { code, err } = await runAyes(folder, typed.split(" "));
    t.same([code, commandsIn(err).at(-1)?.join(" ")], [2, completed], typed);
  }
});
