/** Pictures of all views, light and dark, wide and narrow, for people to look at. */

import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import type { Browser } from "playwright-core";
import { until } from "../../cli/terminal/polling.js";
import type { TraceSummary } from "../../runtime/api/cluster/tracing.js";
import { gateSample, rounds, sample } from "../sample.js";
import type { Test } from "../tap.js";
import { type Look, Visit } from "./browser.js";
import type { Stage } from "./stage.js";

const ROOT = fileURLToPath(new URL("../../../", import.meta.url));
export const PICTURES = join(ROOT, "dist", "pictures");
/** `npm run update:pictures` takes all. */
const ALL: readonly Look[] = [
  { width: 1280, scheme: "light" },
  { width: 1280, scheme: "dark" },
  { width: 390, scheme: "dark" },
  { width: 390, scheme: "light" },
];
export const LOOKS = gateSample(sample(ALL), { outerStride: 2 });
/** For each view what is there when all of it is. */
const VIEWS: readonly [name: string, ready: string][] = [
  ["cluster", "[data-tone=blocked]"],
  ["transactions", ".row"],
  ["doubt", ".card button:text('Force commit')"],
  ["data", ".compared td"],
  ["jobs", "[data-queue]"],
];

/** Something to see in each view: a dead coordinator, a transaction in doubt, one that was told to some only. */
async function prepare(stage: Stage): Promise<{ told: string; blocked: string }> {
  await stage.tell("v1/jobs/mails", { data: { to: "ann@example.org", order: 7 } }, "jobs");
  await stage.run('put a 1; put ["accounts",5] {"owner":"Ann","balance":120}; write docs/hello.txt "hello"');
  await stage.crashDuring([{ op: "put", key: "told", value: "to some only" }], {
    at: "partial-decision",
    targets: ["n1"],
  });
  await stage.becomes("c1", "held");
  await until("n1 has told the others", async () => (await stage.run("get told")).includes("some only"));
  await stage.tell("v1/nodes/c1/restart", {});
  // The next crash must not strike while it is starting, or still finishing that one.
  await stage.becomes("c1", "up");
  await until("it has finished", async () => {
    const { traces } = await stage.ask<{ traces: TraceSummary[] }>("v1/traces?key=told&outcome=committed&limit=1");
    return traces.length > 0;
  });
  await stage.inDoubt(0);
  await stage.crashDuring([{ op: "put", key: "doubtful", value: 1 }], { at: "after-decision" });
  await stage.inDoubt(1);
  return { told: await latest(stage, "key=told"), blocked: await latest(stage, "key=doubtful&outcome=undecided") };
}

/** The moment of it at which replicas tell each other what their coordinator has decided. */
const TELLING = 6;

/** The page learns of a transaction a moment after its nodes. */
async function latest(stage: Stage, query: string): Promise<string> {
  let txn = "";
  await until(`there is a trace with ${query}`, async () => {
    const { traces } = await stage.ask<{ traces: TraceSummary[] }>(`v1/traces?${query}&limit=1`);
    txn = traces[0]?.txn ?? "";
    return txn !== "";
  });
  return txn;
}

/** In `dist/pictures`. */
export async function takePictures(t: Test, browser: Browser, stage: Stage): Promise<void> {
  mkdirSync(PICTURES, { recursive: true });
  // One page wears all looks: a page of its own takes a browser seconds.
  const visit = await Visit.begin(browser, stage.url);
  await takeLoad(t, visit, stage);
  const { told, blocked } = await prepare(stage);
  const views = [
    ...VIEWS.map(([name, ready]) => [name, name, ready]),
    ["transaction", `transactions/${told}?moment=${TELLING}`, ".picture .item"],
    ["blocked", `transactions/${blocked}`, ".ending.is-blocked"],
  ];
  for (const look of LOOKS) {
    await visit.wear(look);
    for (const [name = "", view = "", ready = ""] of views) {
      await visit.open(view);
      await visit.see(ready);
      await keep(t, visit, name, look);
    }
  }
  t.same(visit.wrongs, []);
  await visit.page.close();
  await stage.tell("v1/nodes/c1/restart", {});
}

/** A view as it is at this moment, in every look. What it shows, when it is ready, may not change meanwhile. */
export async function takePicture(t: Test, browser: Browser, url: string, view: View): Promise<void> {
  mkdirSync(PICTURES, { recursive: true });
  const visit = await Visit.begin(browser, url);
  await visit.open(view.address);
  for (const look of LOOKS) {
    await visit.wear(look);
    await visit.page.reload();
    await visit.see(view.ready);
    await keep(t, visit, view.name, look);
  }
  t.same(visit.wrongs, []);
  await visit.page.close();
}

/** `ready` is there when all of it is. */
export type View = { name: string; address: string; ready: string };

const LOAD_MS = rounds(2000, 5000);
const PAUSE_MS = 50;

/** Plots need some seconds in which something happens. */
async function takeLoad(t: Test, visit: Visit, stage: Stage): Promise<void> {
  const until = Date.now() + LOAD_MS;
  for (let number = 0; Date.now() < until; number += 1) {
    await Promise.all([1, 2, 3].map((key) => stage.run(`put load/${key} ${number}; tx check load/0 absent, put x 1`)));
    await sleep(PAUSE_MS);
  }
  for (const look of LOOKS) {
    await visit.wear(look);
    await visit.open("cluster");
    await visit.open("load");
    await visit.see(".plots canvas");
    await keep(t, visit, "load", look);
  }
}

/** Nothing of it may lie beyond the edge. */
export async function keep(t: Test, { page }: Visit, name: string, { width, scheme }: Look): Promise<void> {
  // Where this test has its data is no business of a picture.
  await page.locator("footer").evaluate((footer) => footer.setAttribute("hidden", ""));
  await page.screenshot({ path: join(PICTURES, `${name}-${width}-${scheme}.png`), fullPage: true });
  const overflow = "document.documentElement.scrollWidth > document.documentElement.clientWidth";
  t.equal(await page.evaluate(overflow), false, `${name} fits into ${width} pixels`);
}
