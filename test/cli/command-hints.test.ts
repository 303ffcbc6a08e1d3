/** A wrong command or option gets advice that helps, and never the suggestion of an unrelated word. */

import { withUrlOption } from "../../cli/commands/url-synonyms.js";
import { createProgram } from "../../cli/program.js";
import { commandNamed } from "../../cli/statements/parsing/grammar.js";
import { parse } from "../../cli/statements/parsing/parse.js";
import { optionHint, typoHint } from "../../cli/terminal/suggestions.js";
import { contains, t } from "../tap.js";
import { runAyes } from "./ayes.js";

const folder = t.testdir();
const program = createProgram(() => undefined);

async function errorOf(line: string): Promise<string> {
  const { code, out, err } = await runAyes(folder, line.split(" "));
  return code === 2 && out === "" ? (err.split("\n")[0] ?? "") : `exit code ${code}: ${out}${err}`;
}

function hintOf(line: string): string {
  const [name, ...words] = line.split(" ");
  const command = program.commands.find((one) => one.name() === name) ?? program;
  return optionHint(command, words[0]?.split("=")[0] ?? "", words);
}

t.test("--port leads to --url, in every kind of command that connects", async (t) => {
  const lines = ["put a 1", "tx put a 1, put b 2", "constraint add a/ min 0", "status"];
  for (const line of lines) {
    const advice = /^error: unknown option '?--port'?\. To connect .*, use --url http:\/\/127\.0\.0\.1:7500$/;
    t.match(await errorOf(`${line} --port 7500`), advice, line);
  }
});

t.test("the URL is made of the host and the port that were typed", async (t) => {
  const urls = {
    "--port=7500": "http://127.0.0.1:7500",
    "--port": "http://127.0.0.1:7411",
    "--host localhost --port 7500": "http://localhost:7500",
    "--host db.example:7500": "https://db.example:7500",
    "--host ::1": "http://[::1]:7411",
    "--host http://localhost:7500": "http://localhost:7500",
  };
  for (const [words, url] of Object.entries(urls)) {
    t.equal(hintOf(`get ${words}`), `. To connect to that cluster, use --url ${url}`, words);
  }
});

t.test("other options say where they belong", async (t) => {
  t.match(hintOf("put --data shop"), /Start the cluster with `ayes up --data shop` first$/);
  t.equal(hintOf("backup --data shop"), ". Pass the data folder as an argument instead");
  t.equal(hintOf("crash --chaos"), ". Pass --chaos to `ayes up` when you start the cluster");
  t.equal(hintOf("up --url x"), ". To say where `ayes up` listens, use --host and --port");
  t.equal(hintOf("get --csv"), ". --csv is an option of `ayes export`");
  t.equal(hintOf("status --token x"), ". Did you mean --token-file?");
  t.equal(hintOf("up --prot 1"), ". Did you mean --port?");
  t.match(await errorOf("--url x status"), /Put it after the name of the command: `ayes status --url \.\.\.`$/);
});

t.test("a mistake in a statement's own option is still reported as that", async (t) => {
  t.match(await errorOf("tx put a 1 --ttl"), /^error: --ttl needs a value/);
  t.match(await errorOf("put a 1 --josn"), /Did you mean --json\?/);
});

t.test("an option before the command is refused if the command would ignore it", async (t) => {
  const advice = {
    "--port 7500 del a": "--url http://127.0.0.1:7500",
    "--data shop put(a,2)": "`ayes up --data shop`",
    "--port 7500 del(a)": "--url http://127.0.0.1:7500",
    "--data shop jobs retry mails": "`ayes up --data shop`",
    "--protocol 3pc put a 1": "`ayes tx --protocol 3pc ...`",
    "--protocol 3pc tx put a 1": "Put it after the command",
    "--config other.conf del a": "Pass --config to `ayes up`",
  };
  for (const [line, text] of Object.entries(advice)) {
    const error = await errorOf(line);
    t.match(error, /^error: --\w+ before the command .* nothing was run/, line);
    t.match(error, contains(text));
  }
  t.match(await runAyes(folder, ["--json", "--port", "7500", "config"]), {
    code: 0,
    out: contains('"name":"port","value":7500'),
  });
});

t.test("the options of a laboratory's client are other names of --url", async (t) => {
  const url = "http://127.0.0.1:8000";
  const lines = {
    [`--coord ${url} start TX1 2PC SET x 1`]: `start TX1 2PC SET x 1 --url ${url}`,
    [`--json get x --participant=${url}`]: `--json get x --url ${url}`,
    [`put --coord ${url} -- a --coord`]: `put --url ${url} -- a --coord`,
    [`jobs counts --coord ${url}`]: `jobs counts --url ${url}`,
    [`put -- --coord ${url}`]: `put -- --coord ${url}`,
    [`up --coord ${url}`]: `up --coord ${url}`,
  };
  for (const [typed, meant] of Object.entries(lines))
    t.equal(withUrlOption(program, typed.split(" ")).join(" "), meant);
  t.equal(hintOf("status --participant B"), ". --participant takes a whole URL, such as http://127.0.0.1:7411");
});

t.test("at the prompt, every command of the shell gets advice", async (t) => {
  const names = program.commands.map((command) => command.name()).filter((name) => !commandNamed(name));
  for (const name of names) t.throws(() => parse(name), /in a shell|`ayes up` starts|address of the server/, name);
  t.throws(() => parse("kill n1"), /`crash NODE`/);
});

t.test("statements of the prompt say what to use in a shell", async (t) => {
  for (const word of ["begin", "commit", "rollback"]) {
    t.match(await errorOf(word), new RegExp(`^error: \`${word}\` works only at the prompt .*\`ayes tx .*\`ayes exec `));
  }
  t.match(await errorOf("comit"), /^error: unknown command "comit"\. `commit` works only at the prompt/);
  t.match(await errorOf("exit"), /`quit` works only at the prompt/);
});

t.test("unrelated words are not suggested", async (t) => {
  const names = program.commands.map((command) => command.name());
  for (const word of ["commit", "cd", "ps", "net", "reset", "deploy"]) t.equal(typoHint(word, names), "", word);
  t.equal(typoHint("stauts", names), ". Did you mean status?");
  t.equal(typoHint("compare", names), ". Did you mean compare-protocols?");
  t.notMatch(await errorOf("put a 1 --sort"), /--cert/);
  t.match(await errorOf("stop"), /^error: unknown command "stop"\. To stop a running cluster, press Ctrl-C/);
});

t.test("the value of an option that npm has kept for itself", async (t) => {
  const env = { npm_lifecycle_event: "start", npm_config_hosts: "true", npm_config_chaos: "true" };
  t.match(await runAyes(folder, ["processes"], env), {
    code: 2,
    err: /\n {2}npm start -- --hosts processes --chaos\n/,
  });
  t.notMatch((await runAyes(folder, ["processes"], { npm_lifecycle_event: "start" })).err, /npm/);
});

t.test("`ayes lab` is `ayes tour`", async (t) => {
  const tour = await runAyes(folder, ["tour"]);
  t.match(tour, { code: 0, out: /^blocking\t/m });
  t.same(tour, await runAyes(folder, ["lab"]));
});

t.test("habits from other servers get the name of our command", async (t) => {
  const hints = {
    start: "`ayes up`",
    dashboard: "A cluster serves its own dashboard, at http://127.0.0.1:",
    "-v": "`ayes --version`",
    connect: "`ayes repl URL`",
    "--nodes 5": "--replicas",
    "delete from stock": "does not run SQL",
    "start transaction": "`begin` works only at the prompt",
  };
  for (const [line, hint] of Object.entries(hints)) t.match(await errorOf(line), contains(hint), line);
  t.match(await runAyes(folder, ["help", "inject", "faults"]), { code: 0, out: /^Inject faults:\n {2}crash / });
  t.match(await runAyes(folder, ["help", "2pc"]), { code: 0, out: /In two-phase commit/ });
});
