/** Which test files `--changed` selects in a small repository, and in which order. */

import { execFileSync, spawnSync } from "node:child_process";
import { existsSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { skipWithout } from "../requirements.js";
import { temporaryFolder } from "../storage/folder.js";
import { type Test, t } from "../tap.js";
import { affectedTests, BUILD_FILES } from "./changes.js";

const withGit = { skip: skipWithout("git", spawnSync("git", ["--version"]).status === 0) };
const imports = (...paths: string[]): string => paths.map((path) => `import '${path}';`).join("\n");
const locates = (path: string): string => `new URL(${JSON.stringify(path)}, import.meta.url);`;
const FILES: Record<string, string> = {
  "runtime/client.ts": imports("./queue.js"),
  "runtime/queue.ts": "",
  "test/a.test.ts": imports("../runtime/client.js"),
  "test/b.long.test.ts": imports("../runtime/client.js", "./scene.js"),
  "test/scene.ts": "const heartbeatMs = 1;",
  "test/direct.test.ts": imports("../runtime/queue.js"),
  "test/reads.test.ts": locates("../../docs/"),
  "test/starts.test.ts": locates("./child.js"),
  "test/child.ts": "",
  "docs/page.md": "",
};
const TESTS = Object.keys(FILES).filter((path) => path.endsWith(".test.ts"));

/** A change without a text deletes its file. With a revision, the changes are committed. */
function selected(t: Test, changes: Record<string, string | undefined>, revision?: string): string[] {
  const root = temporaryFolder(t);
  const settings = ["user.name=test", "user.email=test@example.com", "commit.gpgsign=false"].flatMap((one) => [
    "-c",
    one,
  ]);
  const commit = (): void => {
    for (const words of [["init"], ["add", "."], ["commit", "-m", "Change"]])
      execFileSync("git", [...settings, ...words], { cwd: root, stdio: "pipe" });
  };
  const write = (files: typeof changes): void => {
    for (const [path, text] of Object.entries(files)) {
      mkdirSync(dirname(join(root, path)), { recursive: true });
      if (text === undefined) rmSync(join(root, path));
      else writeFileSync(join(root, path), text);
    }
  };
  write(FILES);
  commit();
  write(changes);
  if (revision) commit();
  return affectedTests(root, revision ?? "HEAD", TESTS).map(({ file }) => file.replace(/^test\/|\..*/g, ""));
}

t.test("a test is selected if it imports, starts or reads a changed file", withGit, async (t) => {
  t.same(selected(t, {}), []);
  t.same(selected(t, { "test/scene.ts": "" }), ["b"]);
  t.same(selected(t, { "test/child.ts": undefined }), ["starts"], "a deleted file");
  t.same(selected(t, { "docs/new.md": "" }), ["reads"], "an untracked file");
  t.same(selected(t, { "docs/page.md": "text" }, "HEAD~"), ["reads"], "a committed change");
  t.equal(selected(t, { "package-lock.json": "{}" }).length, TESTS.length);
});

t.test("a change to the bundler selects every test, and each file of the build exists", withGit, async (t) => {
  t.equal(selected(t, { "cli/build/bundle.ts": "" }).length, TESTS.length);
  t.same(
    BUILD_FILES.filter((path) => !existsSync(new URL(`../../../${path}`, import.meta.url))),
    [],
  );
});

t.test("the most closely related tests come first", withGit, async (t) => {
  t.same(selected(t, { "runtime/queue.ts": "1;" }), ["direct", "a", "b"]);
  t.same(selected(t, { "runtime/queue.ts": "sendHeartbeats();" }), ["direct", "b", "a"], "by the words of its imports");
  t.same(selected(t, { "runtime/queue.ts": "1;", "test/starts.test.ts": "" }).slice(0, 2), ["starts", "direct"]);
});
