/** What Tab offers in each shell that is installed: commands, their parts, options, and the values of options. */

import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { completionScript } from "../../../cli/commands/completion.js";
import { createProgram } from "../../../cli/program.js";
import { skipWithout } from "../../requirements.js";
import { temporaryFolder } from "../../storage/folder.js";
import { t } from "../../tap.js";

const folder = temporaryFolder(t);
const program = createProgram(() => undefined);

/** What is typed, and what must and must not be among the offers. */
const CASES: [typed: string, offered: string[], not: string[]][] = [
  ["ayes ", ["up", "folder", "doctor", "put"], ["attach", "threads"]],
  ["ayes st", ["status", "stat", "step"], ["up"]],
  ["ayes up --ho", ["--hosts"], ["--url"]],
  ["ayes up --hosts ", ["threads", "processes"], ["up"]],
  ["ayes folder ", ["attach", "list", "undo", "detach"], ["up"]],
  ["ayes constraint ", ["add", "remove"], ["up"]],
  ["ayes get a --rea", ["--read"], ["--hosts"]],
  ["ayes get a --read ", ["committed", "linearizable"], ["up"]],
  ["ayes jobs ", ["list", "send", "result", "unschedule"], ["up"]],
  ["ayes jobs send mails --", ["--priority", "--url"], ["--state"]],
  ["ayes jobs list mails --state ", ["failed", "done", "all"], ["send"]],
  ["ayes lab --", ["--hosts"], ["--data"]],
  ["ayes token ", ["add", "list", "remove"], ["up"]],
  ["ayes token add x --role ", ["reader", "client", "admin"], ["add"]],
  ["ayes token remove --", ["--data"], ["--role"]],
];

/** How each shell is made to say what it would offer. */
const ASK: Record<string, (script: string, typed: string) => string> = {
  bash: (script, typed) => {
    const words = typed.split(" ").map((word) => `'${word}'`);
    const place = `COMP_WORDS=(${words.join(" ")}); COMP_CWORD=${words.length - 1}`;
    return `source ${script}; ${place}; _ayes; printf '%s\\n' "\${COMPREPLY[@]}"`;
  },
  // Its completion runs in its editor only; these are the editor's commands, which say what they are told to offer.
  zsh: (script, typed) => `
    compdef() {}
    compadd() { print -rl -- "\${(@M)@:#$PREFIX*}" }
    _describe() { compadd "\${(@)\${(@P)2}%%:*}" }
    _files() { print files }
    source ${script}
    words=(${typed
      .split(" ")
      .map((word) => `'${word}'`)
      .join(" ")})
    CURRENT=$#words; PREFIX=$words[-1]; _ayes`,
  fish: (script, typed) => `source ${script}; complete -C '${typed}'`,
};

for (const [shell, ask] of Object.entries(ASK)) {
  const isThere = spawnSync(shell, ["-c", "true"]).status === 0;
  t.test(shell, { skip: skipWithout(shell, isThere) }, async (t) => {
    const script = join(folder, `ayes.${shell}`);
    writeFileSync(script, completionScript(program, shell));
    for (const [typed, offered, not] of CASES) {
      const { stdout } = spawnSync(shell, ["-c", ask(script, typed)], { encoding: "utf8", cwd: folder });
      const words = stdout.split(/\s+/);
      t.same(
        offered.filter((word) => !words.includes(word)),
        [],
        `${typed}: all are offered`,
      );
      t.same(
        not.filter((word) => words.includes(word)),
        [],
        `${typed}: no more`,
      );
    }
  });
}

t.test("bash completes file names itself, so that it can quote a name with a space", async (t) => {
  writeFileSync(join(folder, "my backup.ayes"), "");
  const script = join(folder, "files.bash");
  writeFileSync(script, completionScript(program, "bash"));
  for (const typed of ["ayes restore my", "ayes up --config my"]) {
    const { stdout } = spawnSync("bash", ["-c", `${ASK.bash?.(script, typed)}; complete -p ayes`], {
      encoding: "utf8",
      cwd: folder,
    });
    t.equal(stdout.trim(), "complete -o default -F _ayes ayes", typed);
  }
});
