/** The picture of the running cluster on the dashboard's first page. */

import { mkdirSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import type { Browser } from "playwright-core";
import { poll, until } from "../../cli/terminal/polling.js";
import { GENEROUS } from "../fixture.js";
import { type Test, t } from "../tap.js";
import { browserFor, Visit } from "./browser.js";
import { keep, LOOKS, PICTURES } from "./pictures.js";
import { CUT_OFF } from "./playground-view.js";
import {
  fitsLaptop,
  hangInterrupts,
  hiddenTabCatchesUp,
  holdReplay,
  LAPTOP,
  readmeIsTyped,
  replayIsBrief,
} from "./present.js";
import { Stage } from "./stage.js";

const PHONE = { width: 390, scheme: "dark" } as const;
/** Limits the load to 60 puts a second. Above 200 a second, the cluster would not trace the write that follows the load. */
const LOAD_PAUSE_MS = 50;

const card = (node: string) => `.living [data-member=${node}]`;
const showing = (what: string) => `.living[data-showing=${what}]`;

/** The page replays a transaction only if it has seen the log of a node before that transaction. */
function seeLog(visit: Visit, node: string): Promise<void> {
  return visit.see(`${card(node)} .log-end`);
}

async function writeTravels(t: Test, visit: Visit, stage: Stage): Promise<void> {
  await visit.see(card("n1"), /replica.*process \d+.*mailbox 0.*unlocked.*write-ahead log/);
  await stage.run("put stock 8");
  await visit.see(`${showing("present")} .caption`, "Last transaction: put stock = 8");
  for (const words of [/sends PREPARE/, /vote.? YES/, /sends COMMIT/]) await stepTo(visit, words);
  await visit.see(`${showing("frame")} [data-member=n1] .stored`, /^stock\s*$/);
  await visit.press("Now", ".living");
  await visit.see(`${showing("present")} [data-member=n1] .log-end`, /prepare.*commit/);
  t.same(await visit.page.evaluate(CUT_OFF), []);
}

async function hurried(browser: Browser, stage: Stage): Promise<Visit> {
  const visit = await Visit.begin(browser, stage.url);
  await visit.page.getByRole("combobox", { name: "Speed" }).selectOption("8");
  return visit;
}

/** Steps through the newest write until its caption matches. After its last frame or an interruption, it starts again. */
function stepTo(visit: Visit, words: RegExp): Promise<void> {
  return until(`a caption matches ${words}`, async () => {
    const [caption] = await visit.texts(`${showing("frame")} .caption`);
    if (caption !== undefined && words.test(caption)) return true;
    await holdReplay(visit);
    await until("the caption changes", async () => (await visit.texts(".living .caption"))[0] !== caption);
    return false;
  });
}

async function applicationWriteIsStepped(t: Test, visit: Visit, stage: Stage): Promise<void> {
  await seeLog(visit, "n1");
  await stage.tell("v1/transactions", { operations: [{ op: "put", key: "counted", value: 1 }], ...GENEROUS });
  await visit.see(`${showing("present")} .caption`, "Last transaction: put counted = 1");
  await stepTo(visit, /PREPARE/);
  await visit.see(".living .subject", "put counted = 1. Two-phase commit in which the client counts the votes.");
  await stepTo(visit, /This is the commit point\. Every replica/);
  for (const node of ["n1", "n2", "n3"]) await visit.see(`${card(node)} .holds`, "counted");
  await visit.see(card("c1"), "takes no part");
  await stepTo(visit, /sends COMMIT/);
  await visit.press("One step back", ".living");
  await visit.miss(".living .caption :text('sends COMMIT')");
  await visit.press("Play", ".living");
  await visit.see(`${showing("present")} .caption`, "Last transaction: put counted = 1");
  t.same(await visit.page.evaluate(CUT_OFF), []);
}

async function keyboardKillsNode(_t: Test, visit: Visit): Promise<void> {
  const { page } = visit;
  await page.locator(card("n2")).getByRole("button").focus();
  await page.keyboard.press("Enter");
  await visit.see(".choices button:focus", "Kill");
  await page.keyboard.press("Enter");
  await visit.see('[data-life="n2 up"]', "epoch 2");
  await visit.see(`${card("n2")}[data-state=up]`);
}

async function menuFollowsNode(t: Test, visit: Visit, stage: Stage): Promise<void> {
  await visit.press("replica n1", ".living");
  await visit.see(".choices button:focus", "Kill");
  await stage.run("crash n1 stay");
  await visit.miss(".choices");
  await visit.see(`${card("n1")} button:focus`);
  await visit.page.keyboard.press("Enter");
  await visit.see(".choices button:focus", "Restart");
  await visit.page.keyboard.press("Enter");
  await stage.becomes("n1", "up");
  // The page reports a slow restart as a timeout, until its next poll shows that the node is up.
  const alerts = await poll(
    () => visit.texts(".living [role=alert]"),
    (texts) => texts.length === 0,
  );
  t.same(alerts, []);
}

async function tabClosesMenu(_t: Test, visit: Visit): Promise<void> {
  await visit.press("coordinator c1", ".living");
  await visit.see(".choices button:focus", "Kill");
  await visit.page.keyboard.press("Tab");
  await visit.see(".choices button:focus", "Kill and leave down");
  await visit.page.keyboard.press("Tab");
  await visit.miss(".choices");
}

async function clickResumesNode(_t: Test, visit: Visit, stage: Stage): Promise<void> {
  await stage.run("pause n3");
  await visit.see(`${card("n3")} .says`, "paused");
  await visit.press("replica n3", ".living");
  await visit.press("Resume", ".choices");
  await stage.becomes("n3", "up");
}

async function failureEndsWithRestart(_t: Test, visit: Visit, stage: Stage): Promise<void> {
  await visit.page.route("**/v1/nodes/c1/crash", (route) => route.abort());
  await visit.press("coordinator c1", ".living");
  await visit.press("Kill", ".choices");
  await visit.see(".living [role=alert]");
  await visit.page.unroute("**/v1/nodes/c1/crash");
  await stage.run("crash c1");
  await visit.miss(".living [role=alert]");
}

async function cutLinkIsReported(t: Test, visit: Visit, stage: Stage): Promise<void> {
  await stage.run("cut c1 n1");
  await visit.see(".state.is-outage", "The link between c1 and n1 is cut.");
  await visit.press("Mend the link", ".state");
  await stage.run("delay c1 n1 7ms");
  await visit.press("Mend", "dialog");
  await visit.miss("dialog");
  t.match(await stage.ask("v1/status"), { links: [{ cut: false, delayMs: 7 }] }, "a newer delay is kept");
  await stage.run("mend c1 n1");
  await visit.see("[data-tone=good] h1", "All is well");
}

async function otherClusterStartsAfresh(t: Test, visit: Visit, stage: Stage): Promise<void> {
  await seeLog(visit, "n2");
  await stage.run("put stock 8");
  await visit.see(`${showing("present")} .caption`, "Last transaction");
  const other = await Stage.begin(t, ["--replicas", "1"]);
  await visit.page.route("**/v1/status?*", async (route) => route.fulfill({ json: await other.ask("v1/status") }));
  await visit.miss(card("n2"));
  await visit.see(".living .caption", "Each node is an actor");
  await visit.page.unrouteAll({ behavior: "wait" });
}

async function loadShowsRates(_t: Test, visit: Visit, stage: Stage): Promise<void> {
  let isLoaded = true;
  const load = (async () => {
    while (isLoaded) {
      await stage.run("put a 1; put b 2; put c 3");
      await sleep(LOAD_PAUSE_MS);
    }
  })();
  await visit.see(`${showing("rates")} [data-member=n1]`, /msg\/s.*flushes\/s/);
  await visit.see(`${showing("rates")} [data-member=client]`, "commits/s");
  isLoaded = false;
  await load;
  await stage.run("put last 1");
  await visit.see(`${showing("present")} .caption`, "Last transaction: put last = 1");
}

async function nineReplicasFit(t: Test, visit: Visit, stage: Stage): Promise<void> {
  await visit.page.emulateMedia({ reducedMotion: "reduce" });
  await seeLog(visit, "n9");
  await stage.block();
  await visit.see(`${showing("present")} .caption`, /^Blocked.*Transaction: /);
  await visit.page.setViewportSize(LAPTOP);
  await visit.see("[data-tone=blocked]");
  await fitsLaptop(t, visit);
  for (const look of LOOKS.some(({ width }) => width === PHONE.width) ? LOOKS : [...LOOKS, PHONE]) {
    await visit.wear(look);
    await visit.see(look.width < 640 ? ".stage.is-narrow" : ".stage:not(.is-narrow)");
    // A node that answers one poll late is not shown as blocked until the next poll.
    const blocked = await poll(
      () => visit.page.locator(".living .member.is-blocked").count(),
      (count) => count === 9,
    );
    t.equal(blocked, 9);
    t.same(await visit.page.evaluate(CUT_OFF), [], `all text is whole at ${look.width} pixels`);
    await keep(t, visit, "nine-replicas", look);
  }
}

const browser = await browserFor(t);
if (browser) {
  mkdirSync(PICTURES, { recursive: true });
  await t.test("three replicas", async (t) => {
    const stage = await Stage.begin(t);
    const visit = await hurried(browser, stage);
    await t.test("a person steps through an application's write", (t) => applicationWriteIsStepped(t, visit, stage));
    await t.test("a write from the prompt travels through the nodes", (t) => writeTravels(t, visit, stage));
    await t.test("a node is killed with the keyboard, and restarts", (t) => keyboardKillsNode(t, visit));
    await t.test("the README's crash is typed", (t) => readmeIsTyped(t, visit, stage));
    await t.test("a replica that hangs ends a replay, and the headline has advice", (t) =>
      hangInterrupts(t, visit, stage),
    );
    await t.test("a cut link is a headline", (t) => cutLinkIsReported(t, visit, stage));
    await t.test("Tab closes a menu that it leaves", (t) => tabClosesMenu(t, visit));
    await t.test("the error of a click disappears after a restart", (t) => failureEndsWithRestart(t, visit, stage));
    await t.test("a menu closes when its node goes down", (t) => menuFollowsNode(t, visit, stage));
    await t.test("a click resumes a paused node", (t) => clickResumesNode(t, visit, stage));
    await t.test("under load, rates replace the messages", (t) => loadShowsRates(t, visit, stage));
    t.same(visit.wrongs, []);
    await visit.page.close();
  });
  await t.test("two replicas", async (t) => {
    const stage = await Stage.begin(t, ["--replicas", "2"]);
    await t.test("only the newest write is replayed, within five seconds", () => replayIsBrief(browser, stage));
    await t.test("a page catches up after a hidden tab and after broken responses", (t) =>
      hiddenTabCatchesUp(t, browser, stage),
    );
    const visit = await hurried(browser, stage);
    await t.test("another cluster inherits no replay", (t) => otherClusterStartsAfresh(t, visit, stage));
    // The headline shortens a long key.
    await stage.block("k".repeat(1000));
    await visit.see("[data-tone=blocked] h1", /^Blocked: the write to "k{40}…" waits for c1, which is down\.$/);
    await visit.page.close();
  });
  await t.test("nine replicas fit, also on a phone", async (t) => {
    const stage = await Stage.begin(t, ["--replicas", "9"]);
    const visit = await hurried(browser, stage);
    await nineReplicasFit(t, visit, stage);
    t.same(visit.wrongs, []);
  });
}
