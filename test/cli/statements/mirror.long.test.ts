/** `cp -r --delete` leaves the files that `rsync -r --delete` leaves, except where the reference lists a difference. */

import { execFileSync, spawnSync } from "node:child_process";
import { mkdirSync, readdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { Random } from "../../../cli/prove/simulation/random.js";
import { downloadFolder } from "../../../cli/statements/families/files/download.js";
import { Transfer } from "../../../cli/statements/families/files/transfer.js";
import { type UploadOptions, uploadFolder } from "../../../cli/statements/families/files/upload.js";
import { open } from "../../fixture.js";
import { skipWithout } from "../../requirements.js";
import { rounds, seeds } from "../../sample.js";
import { temporaryFolder } from "../../storage/folder.js";
import { t } from "../../tap.js";
import { type Contents, contentsIn, contentsOf, make } from "../folders.js";

const NO_RSYNC = skipWithout("rsync", spawnSync("rsync", ["--version"]).status === 0);
const folder = temporaryFolder(t);
const cluster = await open({ temporary: true, replicas: 1 });
t.teardown(() => cluster.close());

/** Few names make the trees collide. "a" is a prefix of "ab", but not its folder. */
const NAMES = ["a", "ab", "b c", "é"];
const OUTSIDE = { a: "outside", ab: "outside" };
const outside = make(join(folder, "outside"), OUTSIDE);
const TREES = rounds(25, 200);

type Tree = { files: Record<string, string>; links: string[]; folders: string[] };

function generateTree(
  random: Random,
  linkShare: number,
  prefix = "",
  tree: Tree = { files: {}, links: [], folders: [] },
): Tree {
  for (const path of random.some(NAMES, 0.6).map((name) => prefix + name)) {
    if (random.chance(linkShare)) tree.links.push(path);
    else if (path.split("/").length > 2 || random.chance(0.5)) tree.files[path] = random.pick(["one", "two", ""]);
    else {
      tree.folders.push(path);
      generateTree(random, linkShare, `${path}/`, tree);
    }
  }
  return tree;
}

function plant(name: string, { files, links, folders }: Tree): string {
  const root = join(folder, name);
  rmSync(root, { recursive: true, force: true });
  make(root, files);
  for (const path of folders) mkdirSync(join(root, path), { recursive: true });
  for (const [index, path] of links.entries())
    symlinkSync([outside, join(outside, "a"), "missing"][index % 3] ?? "", join(root, path));
  return root;
}

/** Lists a folder with `find`, which follows no link. */
function listing(root: string, type: "f" | "l"): string[] {
  const found = execFileSync("find", [".", "-type", type], { cwd: root, encoding: "utf8" });
  return found
    .split("\n")
    .filter(Boolean)
    .map((path) => path.slice(2))
    .sort();
}

function filesIn(root: string): Contents {
  const paths = listing(root, "f");
  return Object.fromEntries(Object.entries(contentsOf(root)).filter(([path]) => paths.includes(path)));
}

/** rsync keeps an excluded path and everything below it, which is what `cp` does for a skipped link. */
function afterRsync(source: string, target: Tree, excluded: readonly string[] = []): Contents {
  const root = plant("rsync", target);
  execFileSync("rsync", [
    "-r",
    "--delete",
    "--ignore-times",
    ...excluded.map((path) => `--exclude=/${path}`),
    `${source}/`,
    root,
  ]);
  return filesIn(root);
}

const mirror = (more: Partial<UploadOptions> = {}): UploadOptions => ({
  mirror: true,
  transfer: new Transfer(),
  ...more,
});
const isWithin = (path: string, parent: string): boolean => `${path}/`.startsWith(`${parent}/`);

t.test("an upload, in one transaction or in parts", { skip: NO_RSYNC }, async (t) => {
  const differing: object[] = [];
  let kept = 0;
  for (const seed of seeds(TREES)) {
    const random = new Random(seed);
    const [source, target] = [generateTree(random, 0.2), generateTree(random, 0)];
    const root = plant("source", source);
    const expected = afterRsync(root, target, source.links);
    kept += Object.keys(expected).length - Object.keys(source.files).length;
    for (const filesInPart of [undefined, 2]) {
      await uploadFolder(cluster, plant("target", target), "up/", mirror());
      const { skipped } = await uploadFolder(cluster, root, "up/", mirror({ filesInPart }));
      const found = [await contentsIn(cluster, "up/"), skipped.map(({ path }) => path).sort()];
      if (!isDeepStrictEqual(found, [expected, listing(root, "l")]))
        differing.push({ seed, filesInPart, found, expected });
    }
  }
  t.same(differing.slice(0, 3), []);
  t.ok(kept > 0, `${kept} files behind links`);
});

t.test("a download, and its retry after the links in its way are removed", { skip: NO_RSYNC }, async (t) => {
  const differing: object[] = [];
  let [refused, replaced] = [0, 0];
  for (const seed of seeds(TREES)) {
    const random = new Random(seed, "download");
    const [source, target] = [generateTree(random, 0), generateTree(random, 0.12)];
    source.files.index = "a source without files is an error";
    const paths = Object.keys(source.files);
    const [from, root] = [plant("source", source), plant("target", target)];
    await uploadFolder(cluster, from, "down/", mirror());
    const download = () => downloadFolder(cluster, "down/", root, mirror());
    const obstacles = target.links.filter((link) => paths.some((path) => isWithin(path, link) || isWithin(link, path)));
    if (obstacles.length > 0) {
      refused += 1;
      await t.rejects(download(), { message: /^no local file was changed.*(symbolic link|never deletes)/s });
      t.same(filesIn(root), target.files, `seed ${seed}: nothing has changed`);
      for (const link of obstacles) rmSync(join(root, link));
    }
    replaced += paths.filter((path) => target.folders.includes(path)).length;
    const { deleted } = await download();
    const found = [filesIn(root), listing(root, "l"), deleted];
    const extra = Object.keys(target.files).filter((path) => !paths.includes(path));
    const expected = [
      afterRsync(from, target),
      target.links.filter((link) => !obstacles.includes(link)).sort(),
      extra.length,
    ];
    if (!isDeepStrictEqual(found, expected)) differing.push({ seed, found, expected });
  }
  t.same(differing.slice(0, 3), []);
  t.same(contentsOf(outside), OUTSIDE, "nothing behind a link has changed");
  t.ok(refused > 0 && replaced > 0, `${refused} refusals, ${replaced} replaced folders`);
});

t.test(
  "an upload keeps the counterparts of a pipe, of a link with a decomposed name and of an incomplete copy",
  async (t) => {
    const kept = { "pipe/a": "a", "\u00e9/a": "a", ".ayes-copy-1/a": "a" };
    for (const [path, text] of Object.entries({ ...kept, extra: "x" })) await cluster.files.write(`odd/${path}`, text);
    const root = make(join(folder, "odd"), { ".ayes-copy-1/b": "b" });
    execFileSync("mkfifo", [join(root, "pipe")]);
    symlinkSync(outside, join(root, "e\u0301"));
    t.match(await uploadFolder(cluster, root, "odd/", mirror()), { written: 0, deleted: 1 });
    t.same(await contentsIn(cluster, "odd/"), kept);
  },
);

t.test("a download does not replace a folder that holds what it has not read", async (t) => {
  await cluster.files.write("own/a", "new");
  const root = make(join(folder, "own"), { "a/.ayes/draft": "draft" });
  const download = () => downloadFolder(cluster, "own/", root, mirror());
  await t.rejects(download(), { message: /It contains "\.ayes"/ });
  rmSync(join(root, "a/.ayes"), { recursive: true });
  writeFileSync(Buffer.concat([Buffer.from(`${root}/a/`), Buffer.from([0xff])]), "x");
  await t.rejects(download(), { message: /never deletes/ });
  t.equal(readdirSync(join(root, "a")).length, 1);
});
