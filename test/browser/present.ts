/** The first page shows the present, or says that it does not. */

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { Browser } from "playwright-core";
import { poll, until } from "../../cli/terminal/polling.js";
import type { Status } from "../../runtime/api/cluster/status.js";
import type { Test } from "../tap.js";
import { Visit } from "./browser.js";
import { PICTURES } from "./pictures.js";
import { CUT_OFF } from "./playground-view.js";
import type { Stage } from "./stage.js";

export const LAPTOP = { width: 1366, height: 768 };
const PHONE = { width: 390, height: 750 };
const RECOVERED =
  /^Recovered: c1 crashed after it flushed a commit record.* so it sent COMMIT\. n1, n2 and n3 committed, and their locks opened\./;
const KEYSTROKE_MS = 60;
const REPLAY = ".living[data-showing=frame]";
const PRESENT = ".living[data-showing=present]";

/** Takes a sample after every change of the page, so that no contradiction is too brief to be seen. */
const SAMPLE = `window.contradictions = new Set();
  new MutationObserver(() => {
    const text = (selector) => document.querySelector(selector)?.textContent ?? "";
    const { top, bottom, height } = document.querySelector(".living .tense").getBoundingClientRect();
    if (/^Replay.*Now/.test(text(".living .tense")) && height > 0 && top >= 0 && bottom <= innerHeight) return;
    const [headline, isDown] = [text("main h1"), text("[data-member=c1] .says") === "down"];
    const isWrong =
      document.querySelector(".living .parcel") ||
      isDown !== (text("[data-node=c1] .mark") === "down") ||
      (isDown ? /All is well/ : /c1(, which)? is down/).test(headline) ||
      (headline.startsWith("Blocked") && !text(".living .is-blocked .holds").includes("stock"));
    if (/All is well/.test(headline) && /is down|Blocked/.test(text(".living .caption"))) contradictions.add(text("main"));
    if (isWrong) contradictions.add(headline + " " + text(".living"));
  }).observe(document.querySelector("main"), { subtree: true, childList: true, characterData: true })`;

export async function fitsLaptop(t: Test, { page }: Visit): Promise<number> {
  const measure = (): Promise<number> =>
    page.evaluate('document.querySelector(".living").getBoundingClientRect().bottom + scrollY');
  // A node that stalls adds a headline for a moment.
  const bottom = await poll(measure, (pixels) => pixels <= LAPTOP.height);
  t.ok(bottom <= LAPTOP.height, `the picture, its caption and its controls end at ${bottom} pixels`);
  return bottom;
}

/** A paused replay never ends by itself, so only an interruption can bring the present back. */
export async function holdReplay(visit: Visit): Promise<void> {
  await until("a replay is paused", async () => {
    await visit.press("One step forward", ".living");
    return visit.page.locator(REPLAY).isVisible();
  });
}

export async function readmeIsTyped(t: Test, visit: Visit, stage: Stage): Promise<void> {
  const { page } = visit;
  const readme = readFileSync(new URL("../../../README.md", import.meta.url), "utf8");
  const [crash = ""] = readme.match(/```console.*?```/s) ?? [];
  await page.setViewportSize(LAPTOP);
  await page.getByRole("combobox", { name: "Speed" }).selectOption("1");
  await visit.see(".living [data-member=n1] .log-end");
  await page.evaluate(SAMPLE);
  const { committed } = (await stage.ask<Status>("v1/status")).traffic;
  for (const [line] of crash.matchAll(/(?<=^ayes> ).*/gm)) {
    await sleep(line.length * KEYSTROKE_MS);
    if (/^(tx|restart) /.test(line)) await holdReplay(visit);
    await stage.run(line);
    if (!line.startsWith("tx ")) continue;
    await visit.see(`${PRESENT} [data-member=c1].is-down .log-end`, /end.*commit sale/);
    await visit.see(`${PRESENT} .caption`, /^Blocked/);
    await visit.see("[data-tone=blocked]");
    await seeStock(visit, 10);
    await page.locator("main h1").click();
    const clip = { x: 0, y: 0, width: LAPTOP.width, height: (await fitsLaptop(t, visit)) + 10 };
    await page.screenshot({ path: join(PICTURES, "first-page.png"), clip });
    await replicasFitPhone(t, visit, "crash");
  }
  await visit.see(`${PRESENT} [data-member=c1][data-state=up]`);
  await visit.see(`${PRESENT} [data-member=n3] .holds`, "unlocked");
  await visit.see(`${PRESENT} .caption`, RECOVERED);
  await seeStock(visit, 9);
  await visit.see(`${PRESENT} [data-member=client]`, `${committed + 2} commits so far`);
  await page.screenshot({ path: join(PICTURES, "recovery.png") });
  await replicasFitPhone(t, visit, "recovery");
  t.same(await page.evaluate("[...contradictions]"), []);
  await stage.run("crash n2 stay");
  await visit.see(`${PRESENT} .caption`, /^n2 crashed after it had finished its part/);
  await stage.run("restart n2");
  await visit.see(`${PRESENT} .caption`, /^n2 restarted and replayed its log/);
  await visit.miss(".living button:text('Pause replay')");
  await stage.run("put tea 1");
  await visit.see(`${PRESENT} .caption`, /^Committed.*Last transaction: put tea = 1/);
}

async function seeStock(visit: Visit, value: number): Promise<void> {
  for (const node of ["n1", "n2", "n3"])
    await visit.see(`${PRESENT} [data-member=${node}] .stored`, new RegExp(`^stock ${value}$`));
}

async function replicasFitPhone(t: Test, visit: Visit, name: string): Promise<void> {
  const { page } = visit;
  await page.setViewportSize(PHONE);
  await visit.see(".living .is-narrow");
  const measure = (): Promise<number> =>
    page.evaluate('scrollTo(0, 0); document.querySelector("[data-member=n3] .holds").getBoundingClientRect().bottom');
  const bottom = await poll(measure, (pixels) => pixels <= PHONE.height);
  t.ok(bottom <= PHONE.height, `the values and the locks end at ${bottom} pixels`);
  t.same(await page.evaluate(CUT_OFF), []);
  await visit.see("[data-member=n1] .log-end .txn", "sale");
  const records = page.locator("[data-member=n1] .log-end .records", { hasText: "sale" });
  t.ok(await records.evaluateAll((all) => all.every((one) => one.scrollWidth <= one.clientWidth)), "the ids fit");
  const steps = await page
    .locator(".living .caption .stride")
    .evaluateAll((all) => all.map((one) => one.clientHeight > 0));
  t.same(steps, name === "recovery" ? [true, true, true] : [], "only a recovery has steps, each on lines of its own");
  await page.screenshot({ path: join(PICTURES, `${name}-phone.png`) });
  await page.setViewportSize(LAPTOP);
  await visit.see(".living .stage:not(.is-narrow)");
}

export async function hangInterrupts(t: Test, visit: Visit, stage: Stage): Promise<void> {
  const pid = (await stage.ask<Status>("v1/status")).nodes.find(({ id }) => id === "n2")?.pid as number;
  try {
    // A machine that stalls can miss the time before the node's timeout, so the hang is repeated.
    await until("the label of a paused replay names the late node", async () => {
      process.kill(pid, "SIGCONT");
      await visit.see("[data-tone=good]");
      await holdReplay(visit);
      process.kill(pid, "SIGSTOP");
      await visit.see(`.living .delay, ${PRESENT}`);
      return /n2 has not answered for \d\.\d s/.test(`${await visit.texts(".living .delay")}`);
    });
    await visit.see(`${PRESENT} [data-member=n2].is-silent`);
    await visit.see(".state.is-outage code", "ayes restart n2");
    await visit.see(".state.is-outage", /has not answered for at least ([3-9]|\d\d+) s/);
    await visit.see(".state.is-outage button", "Remove n2");
    await visit.page.screenshot({ path: join(PICTURES, "outage.png") });
    await visit.see("[data-node=n2] code", "ayes restart n2");
    await fitsLaptop(t, visit);
  } finally {
    process.kill(pid, "SIGCONT");
  }
  await visit.see("[data-tone=good]");
}

/** The page's long timers never fire, so only the return to the tab can make it load. */
export async function hiddenTabCatchesUp(t: Test, browser: Browser, stage: Stage): Promise<void> {
  const visit = await Visit.beginAt(browser, stage.url, LAPTOP.width);
  const { page } = visit;
  const setHidden = (isHidden: boolean): Promise<unknown> =>
    page.evaluate(`document.hidden = ${isHidden}; document.dispatchEvent(new Event("visibilitychange"))`);
  await page.addInitScript(`Object.defineProperty(document, "hidden", { value: true, writable: true });
    const later = setTimeout;
    window.setTimeout = (work, ms) => (ms >= 5000 ? 0 : later(work, ms))`);
  await page.goto(`${stage.url}#/tours`);
  await visit.see("main", "Loading the tours");
  // Effects run after the next paint.
  for (const _ of [1, 2, 3]) await page.evaluate("new Promise(requestAnimationFrame)");
  await setHidden(false);
  await visit.see(".tour");
  await visit.open("cluster");
  await visit.see(".living .log-end");
  await page.route("**/v1/status?*", (route) => route.fulfill({ body: '{"cluster":' }));
  await visit.see(".living .tense", "Last known state");
  await stage.run("put unseen 1");
  await page.evaluate("const now = Date.now; Date.now = () => now() + 3600000; undefined");
  await page.unrouteAll({ behavior: "wait" });
  await visit.see(`${PRESENT} .caption`, "Last transaction: put unseen = 1");
  t.same(visit.wrongs, []);
  await page.close();
}

/** The page's clock moves only when the test moves it. */
export async function replayIsBrief(browser: Browser, stage: Stage): Promise<void> {
  const visit = await Visit.beginAt(browser, stage.url, LAPTOP.width);
  const { page } = visit;
  await page.emulateMedia({ reducedMotion: "reduce" });
  await page.clock.install({ time: 0 });
  await visit.open("cluster");
  await page.clock.pauseAt(3_600_000);
  let writes = 0;
  // A page that has missed a status does not replay what happened meanwhile, so the writes are repeated.
  await until("the newest of two writes is replayed", async () => {
    writes += 1;
    await stage.run(`put older ${writes}; put newer ${writes}`);
    for (let polls = 0; polls < 8; polls += 1) {
      await page.clock.runFor(400);
      await stage.ask("v1/status");
      if (await page.locator(REPLAY, { hasText: `put newer = ${writes}.` }).isVisible()) return true;
    }
    return false;
  });
  await visit.miss(`${REPLAY} .caption :text("Committed")`);
  await page.clock.runFor(5000);
  await visit.miss(REPLAY);
  await page.close();
}
