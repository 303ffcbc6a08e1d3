/** The scripts of an operator: statements, mirrors, a health check and backups. */

import { spawnSync } from "node:child_process";
import { mkdirSync, readdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { takesAll } from "../../sample.js";
import { AYES, command, factsIn, runAyes, SMALL, withServer } from "../commands.js";
import { type Program, QUIET, type Scene, type Untyped } from "../program.js";

const SCRIPT = `# Marks that are no comments.
put #general open
put sign #
put colour #fff; put dashes "--"; put link http://example.com/a//b
put note {"text": "a # b -- c"}
write(thanks, see you -- Ann)
read(thanks)
tx put ann 100
put bob 0
tx add ann -30, add bob 30; get ann bob
scan #
del #general
begin
put draft 1
rollback
begin
put final 1
commit
scan
quit
put never 1
`;

function mirror({ see }: Scene, url: string): void {
  for (const folder of ["site/old", "copy/stale"]) mkdirSync(folder, { recursive: true });
  for (const file of ["site/index.html", "site/old/page.html", "copy/stale/page.html"]) writeFileSync(file, file);
  symlinkSync("index.html", "site/home.html");
  symlinkSync("copy", "current");
  see("an upload", command(`cp -r site ayes:site/ --url ${url}`));
  rmSync("site/old", { recursive: true });
  see("a mirror with a link", command(`cp -r --delete site ayes:site/ --url ${url}`));
  see("a mirror into a link", [command(`cp -r --delete ayes:site/ current --url ${url}`), readdirSync("copy")]);
}

/** Reads the first piece of each backup before it reads the rest of any. */
async function backUpTogether({ ayes, see }: Scene, url: string, count: number): Promise<void> {
  const backups: AsyncIterator<Uint8Array>[] = [];
  while (backups.length < count) {
    const app: Untyped = await ayes.connect(url, QUIET);
    backups.push(app.backup()[Symbol.asyncIterator]());
    await backups.at(-1)?.next();
  }
  for (const backup of backups) while (!(await backup.next()).done);
  see("backups that are read together", backups.length);
}

async function backUpAtOnce({ see }: Scene, url: string, count: number): Promise<void> {
  const download = async (): Promise<number> => {
    const headers = { "x-ayes": "backup", "content-type": "application/json" };
    const response = await fetch(`${url}/v1/backup`, { method: "POST", headers, body: "{}" });
    await response.arrayBuffer();
    return response.status;
  };
  // A busy machine can time out some of the requests.
  const statuses = await Promise.all(Array.from({ length: count }, download));
  see("concurrent backups are served or refused", [statuses.includes(200), statuses.includes(503)]);
}

export const OPERATOR_PROGRAMS = {
  "a script stores names with apostrophes": {
    async run({ see }) {
      const names = "put name/1 O'Brien\nput name/2 Smith\nput name/3 O'Neil\nkeys\n";
      const [status, results] = command("--data data --replicas 1 --port 0 --continue", names);
      see("the exit code and the keys", [status, (results as Untyped[]).flatMap(({ key }) => key ?? [])]);
    },
  },

  "a script has quotes over several lines, and deletes keys that look like options": {
    async run({ see }) {
      const script = `put -p 1; put #keep 1; put a 'one\nget a\n'\nput b it's'; put c x'one\ntwo'\ndel old -p #keep\nscan\n`;
      see("the script, without its warning", command("--data data --replicas 1 --port 0", script).slice(0, 2));
    },
  },

  "a shell script at a terminal deletes keys that begin with a hash sign": {
    run({ see }) {
      return withServer(async (url) => {
        for (const key of ["#general", "#random", "kept"]) runAyes(`put ${key} 1 --url ${url}`);
        writeFileSync("reset.sh", `"${process.execPath}" ${AYES} del "#general" "#random" --url ${url}\n`);
        // `script` provides the terminal. A question would get a no.
        const { status, error } = spawnSync("script", ["-qec", "sh reset.sh", "/dev/null"], { input: "n\n" });
        if (error) throw error;
        see("the exit code and the keys", [status, command(`keys --url ${url}`)]);
      });
    },
  },

  "an operator runs a script, a mirror, a health check and backups": {
    isCostly: true,
    run(scene) {
      const { see } = scene;
      const flags = "--record monday.jsonl";
      const operate = async (url: string): Promise<void> => {
        writeFileSync("script.txt", SCRIPT);
        see("a script", command(`run script.txt --url ${url}`));
        writeFileSync("halves.txt", "tx add ann 1; add bob -1\nget ann bob\n");
        see("a semicolon after tx, without its warning", command(`run halves.txt --url ${url}`).slice(0, 2));
        mirror(scene, url);
        const checks = factsIn(runAyes(`doctor --data data --port 0 --json ${flags}`).stdout) as Untyped[];
        see(
          "the doctor, with the flags of the server",
          checks.filter(({ check }) => check === "stores"),
        );
        for (const file of ["monday", "monday", "missing/monday"])
          see(`a backup to ${file}`, runAyes(`backup ${url} ${file}`).status);
        see(
          "the files",
          readdirSync(".").filter((name) => /monday|part/.test(name)),
        );
        await backUpAtOnce(scene, url, takesAll ? 70 : 5);
        // The fifth backup starts after a minute.
        if (takesAll) await backUpTogether(scene, url, 5);
      };
      return withServer(operate, flags, SMALL);
    },
  },
} satisfies Record<string, Program>;
