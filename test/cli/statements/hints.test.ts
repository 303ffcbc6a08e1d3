/** The prompt explains the answers that would otherwise mislead a person. A pipe gets none of these hints. */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { firstCrash } from "../../../cli/commands/repl.js";
import { wildcardHint } from "../../../cli/statements/families/wildcards.js";
import { poll } from "../../../cli/terminal/polling.js";
import { readSettings } from "../../../cli/terminal/settings-file.js";
import { open } from "../../fixture.js";
import { temporaryFolder } from "../../storage/folder.js";
import { contains, t } from "../../tap.js";
import { PIPE, promptOn } from "./terminal.js";

const cluster = await open({ temporary: true, replicas: 2, chaos: true, trace: true, aborts: "return" });
t.teardown(() => cluster.close());
const run = promptOn(cluster);

/** The prompt waits only briefly for the earlier outcome, and a repetition changes nothing. */
function repeated(line: string): Promise<string> {
  return poll(
    () => run(line),
    (answer) => answer.includes("already"),
  );
}

t.test("an id that has run before", async (t) => {
  const [sale, refused] = ["tx --id sale --deadline 60000 add stock -1", "tx --id no --deadline 60000 check x exists"];
  t.match(await run(sale), /^committed {2}sale$/m);
  t.notMatch(await run(refused), /already/);
  t.match(await repeated(sale), /^committed {2}sale\n {2}this id had already committed, so nothing ran now[^\n]*$/m);
  t.match(await repeated(refused), /this id had already aborted/);
  const opened = await repeated("begin --id sale --deadline 60000; add stock -1; commit");
  t.match(opened, /this id had already committed/);
  t.notMatch(opened, /added/);
  t.notMatch(await run("tx --id no --deadline 60000 check y exists"), /had already/, "other operations");
  t.equal(await promptOn(cluster, PIPE)(sale), "committed sale");
  await run("crash c1 at after-decision stay");
  t.match(await repeated(sale), /c1 is still set to crash. To cancel, run: restart c1/);
  await run("restart c1");
  t.match(await run("tx --deadline 60000 add stock -1"), /^committed/m);
  t.equal((await cluster.get("stock")).value, -2);
});

t.test("the banner of a client suggests a first crash only with --chaos", async (t) => {
  const status = await cluster.status();
  t.match(firstCrash(status), [/`crash c1 at after-decision stay`.*`restart c1`/]);
  t.same(firstCrash({ ...status, chaos: false }), []);
});

t.test("a race without a loser", async (t) => {
  t.match(await run("help race"), /Additions do not conflict/);
  for (const [line, why] of [
    ["race add hits 1, add hits 1", /no conflict: the order of additions/],
    ["race add left 1, put right 1", /no conflict: the transactions wrote different keys/],
  ] as const) {
    // On a busy machine, a transaction can miss its deadline.
    const answer = await poll(
      () => run(line),
      (text) => text.match(/^committed/gm)?.length === 2,
    );
    t.match(answer, why);
  }
  t.notMatch(await run("race put left 2, check nothing exists"), /no conflict/);
});

t.test("the explanation of a race's loser stands under the loser", async (t) => {
  const answer = await run("race check nothing exists, put right 2");
  t.match(answer, /^aborted .*\n( {2}.*\n)+(committed|aborted|unknown) /);
});

t.test("a star is no wildcard", async (t) => {
  await cluster.transact(["user/1", "a*b"].map((key) => ({ op: "put", key, value: 1 })));
  for (const [line, instead] of [
    ["keys *", "keys"],
    ["keys user/*", "keys user/"],
    ["scan 'my key*'", 'scan "my key"'],
    ["get user/*", "scan user/"],
    ["ls *.txt", "ls"],
    ["del user/*", "del --prefix user/"],
    ["del x *", "del --all"],
    ["del user/* --prefix --yes", "del --prefix user/"],
  ] as const) {
    t.match(
      await run(line),
      contains(`* is an ordinary character here. To match by a prefix, type: ${instead})`),
      line,
    );
  }
  t.match(wildcardHint({ kind: "follow", prefix: "u*", since: undefined }, undefined, "ayes "), /type: ayes watch u\)/);
  t.match(await run("del --prefix user/ --yes"), /deleted 1 key/, "the hint works");
  for (const line of ["keys a*", "get a*b", "keys none"]) t.notMatch(await run(line), /ordinary/, line);
  t.equal(await promptOn(cluster, PIPE)("keys *"), 'no key starts with "*"');
  t.match(await run("scan *"), /^no key starts with "\*"\n/);
  t.equal(await run("scan --start zzz"), "no keys in this range");
});

t.test("an empty transaction commits, and is no longer open", async (t) => {
  t.match(await run("START TRANSACTION; COMMIT;"), /\ncommitted {2}-\n {2}the transaction was empty$/);
  t.match(await run("rollback"), /no transaction is open/);
});

t.test("options of a transaction, and commands of other prompts", async (t) => {
  t.match(await run("put a 1 --protocol 3pc"), contains("`tx --protocol VALUE put ...`, or `start ID 2pc|3pc put"));
  t.match(await run("del a --id x"), contains("`tx --id VALUE del ...`"));
  t.match(await run("rm a --deadline 5"), contains("`tx --deadline VALUE rm ...`"));
  t.match(await run("clear"), /Ctrl-L clears the screen. `del PREFIX --prefix` deletes a range/);
  t.match(await run("reset"), /to start afresh, stop the cluster .* delete its data folder/);
  t.match(await run("FLUSHALL"), /`del --all` deletes all keys/);
  t.match(await run("exists a"), /`check KEY exists`/);
  t.match(await run("get user/ --prefix"), /`scan PREFIX` reads the keys/);
});

t.test("a setting in the spelling of a variable or a flag", async (t) => {
  const file = join(temporaryFolder(t), "ayes.conf");
  for (const [line, message] of [
    ["DATA = data", /:1: a name is in lower case.*Did you mean data\?$/],
    ["export AYES_TLS_CERT=c.pem", /Did you mean tls-cert\?$/],
    ["--port=1", /Did you mean port\?$/],
    ["SecretWithPadding==", /:1: expected a line of the form `name = value`, for example `port = 7411`$/],
  ] as const) {
    writeFileSync(file, line);
    t.throws(() => readSettings(file), { message }, line);
  }
});
