/** Types the README, the tutorials and other pages into an interactive shell in an empty folder, and compares the screen with the page. */

import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, realpathSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Pool } from "pg";
import { PATIENCE_MS, poll, until } from "../../cli/terminal/polling.js";
import { skipWithout } from "../requirements.js";
import { NO_POSTGRES, PostgresServer } from "../servers/postgres-server.js";
import { temporaryFolder } from "../storage/folder.js";
import { type Test, t } from "../tap.js";
import { isAsSaid, onTerminal, shownOf, userIn } from "./console.js";
import { ROOT, textOf } from "./pages.js";

const PROMPT = /^(\$|ayes(?:\(.*\))?>)(?: (.*))?$/;
const NO_TERMINAL = skipWithout("script", spawnSync("script", ["--version"]).status === 0);

type Step = { prompt: string; command: string; printed: string[]; terminal: "first" | "second" };

function stepsIn(page: string): Step[] {
  const steps: Step[] = [];
  for (const [, second, block = ""] of page.matchAll(/(second terminal:\s+)?^```console\n(.*?)^```/gms)) {
    for (const line of block.trimEnd().split("\n")) {
      const [, prompt, command] = PROMPT.exec(line) ?? [];
      if (prompt && command) steps.push({ prompt, command, printed: [], terminal: second ? "second" : "first" });
      else steps.at(-1)?.printed.push(line);
    }
  }
  return steps;
}

/** Links stand in for `npm install`, which needs a registry. */
function projectFor(t: Test, page: string): string {
  const folder = realpathSync(temporaryFolder(t));
  mkdirSync(join(folder, "node_modules", ".bin"), { recursive: true });
  // The real start script runs, but without the build that precedes it.
  const { start } = JSON.parse(textOf("package.json")).scripts;
  writeFileSync(join(folder, "package.json"), JSON.stringify({ scripts: { start } }));
  for (const name of ["dist", "cli"]) symlinkSync(join(ROOT, name), join(folder, name));
  symlinkSync(ROOT, join(folder, "node_modules", "ayes"));
  symlinkSync(join(ROOT, "node_modules", "pg"), join(folder, "node_modules", "pg"));
  symlinkSync(join(folder, ".programs", "ayes"), join(folder, "node_modules", ".bin", "ayes"));
  for (const [, name = "", code = ""] of page.matchAll(/Save this file as `(.+?)`:\s+```js\n(.*?)^```/gms)) {
    writeFileSync(join(folder, name), code);
  }
  return folder;
}

/** Types a step, and returns what it prints. */
type Terminal = (step: Step) => Promise<string[]>;

async function openTerminal(t: Test, cwd: string, variables: NodeJS.ProcessEnv): Promise<Terminal> {
  // The shell outlives its terminal for a moment, and would save its history into the folder while that is being removed.
  writeFileSync(join(cwd, "shell"), "stty cols 200; HISTFILE= PS1='$ ' exec bash --norc --noediting\n");
  const npm = { npm_config_progress: "false", npm_config_offline: "true", npm_config_update_notifier: "false" };
  const [program = "", ...words] = onTerminal("shell");
  const shell = spawn(program, words, { cwd, env: { ...userIn(cwd), ...npm, ...variables } });
  t.teardown(() => (shell.kill() ? once(shell, "exit") : undefined));
  let screen = "";
  shell.stdout.on("data", (chunk) => {
    // After Ctrl-C, the shell prints its next prompt on the same line.
    screen = `${screen}${chunk}`.replace("^C$", () => "^C\r\n$");
  });
  const waitingPrompt = () => {
    const [, prompt, typed] = PROMPT.exec(shownOf(screen).at(-1) ?? "") ?? [];
    return typed ? undefined : prompt;
  };
  await until("the shell starts", () => waitingPrompt() !== undefined);
  return async ({ prompt, command, printed }) => {
    if (waitingPrompt() !== prompt) throw new Error(`expected the prompt ${prompt} before ${command}:\n${screen}`);
    screen = "";
    shell.stdin.write(`${command}\r`);
    if (printed[0] === "(waits)") return printed;
    if (printed.at(-1) === "^C") {
      await until(`${command} prints its output`, () => shownOf(screen).length >= printed.length);
      shell.stdin.write("\u0003");
    }
    await until(`${command} ends`, () => shownOf(screen).length > 1 && waitingPrompt() !== undefined);
    return shownOf(screen).slice(1, -1);
  };
}

async function follow(t: Test, page: string, variables: NodeJS.ProcessEnv): Promise<void> {
  const cwd = projectFor(t, page);
  const terminals = new Map<string, Terminal>();
  const env = { ...variables };
  const steps = stepsIn(page);
  t.ok(steps.length >= 5);
  for (const step of steps) {
    const { command, printed, terminal } = step;
    const type = terminals.get(terminal) ?? (await openTerminal(t, cwd, env));
    terminals.set(terminal, type);
    // The first terminal may not have finished what the second one asks about.
    const mayLag = terminal === "second" && /^(ballots|outcome)/.test(command);
    const shown = await poll(
      () => type(step),
      (lines) => !mayLag || isAsSaid(printed, lines),
      PATIENCE_MS,
    );
    env.AYES_URL ??= /dashboard at (\S+)/.exec(shown.join(" "))?.[1];
    if (isAsSaid(printed, shown)) t.pass(command);
    else t.same(shown, printed, command);
  }
}

t.test("an order and its mail", { skip: NO_TERMINAL || NO_POSTGRES }, async (t) => {
  const postgres = await PostgresServer.start({ max_prepared_transactions: 0 });
  t.teardown(() => postgres.stop());
  // The server's own role is named like the tutorial's schema, which would put that schema first on its search path.
  const admin = new Pool(postgres.options);
  await admin.query("create role postgres login superuser").finally(() => admin.end());
  const DATABASE_URL = `postgres://postgres@localhost/postgres?host=${postgres.options.host}`;
  await follow(t, textOf("docs/start/tutorial.md"), { DATABASE_URL });
});

const PAGES = ["README.md", "docs/start/scenarios.md", "docs/reference/prompt.md"];

for (const path of PAGES) {
  t.test(path, { skip: NO_TERMINAL }, async (t) => {
    // The tests in test/machines type the laboratory.
    const [page = ""] = textOf(path).split("\n## A laboratory");
    await follow(t, page, { AYES_PORT: "0" });
  });
}
