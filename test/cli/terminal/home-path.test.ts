/** A path that begins with `~` means the home folder, wherever it was written. */

import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { temporaryFolder } from "../../storage/folder.js";
import { contains, t } from "../../tap.js";
import { runAyes } from "../ayes.js";

const [HOME, project] = [temporaryFolder(t), temporaryFolder(t)];
const inHome = { code: 0, out: contains(`"value":${JSON.stringify(join(HOME, "shop"))}`) };
const config = (words: string[], variables = {}) =>
  runAyes(project, ["--json", ...words, "config"], { HOME, ...variables });

t.test("in an option, a variable and a settings file", async (t) => {
  t.match(await config(["--data=~/shop"]), inHome);
  t.match(await config([], { AYES_DATA: "$HOME/shop" }), inHome);
  writeFileSync(join(HOME, ".ayesrc"), "data = ~/shop\nreplicas = 1\n");
  t.match(await runAyes(project, ["--execute", "status"], { HOME, AYES_URL: "" }), { code: 0 });
  t.same([existsSync(join(HOME, "shop")), existsSync(join(project, "~"))], [true, false]);
});

t.test("the home of another user is refused", async (t) => {
  t.match(await config(["--data=~ann/shop"]), { code: 2, err: /does not expand ~ann/ });
  const alias = await runAyes(project, ["participant", "--wal=~ann/shop"], { HOME });
  t.match(alias, { code: 2, err: /does not expand ~ann/ }, "also after the other name of --data");
});

t.test(
  "a user without a home folder",
  { skip: process.getuid?.() !== 0 && "only root can become such a user" },
  async (t) => {
    // The modules are loaded first, because that user may not read the checkout.
    const program = `import { expandHome } from "${new URL("../../../cli/terminal/home-path.js", import.meta.url)}";
    import { readSettings } from "${new URL("../../../cli/terminal/settings-file.js", import.meta.url)}";
    process.setuid(54321);
    console.log(JSON.stringify(readSettings()));
    expandHome("~/shop");`;
    const run = spawnSync(process.execPath, ["--input-type=module", "-e", program], {
      cwd: project,
      env: {},
      encoding: "utf8",
    });
    t.match(run, { stdout: "[[],[]]\n", stderr: contains('"~/shop" needs a home folder, and this user has none') });
  },
);

t.test("a folder that an earlier release has created under the literal name is named in a refusal", async (t) => {
  mkdirSync(join(project, "~", "shop"), { recursive: true });
  t.match(await config([]), { code: 2, err: /~\/shop is ambiguous, because \S+\/~\/shop exists/ });
});
