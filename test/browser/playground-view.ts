/** The playground in a browser: a live transaction is paused, disturbed inside the picture, and continued. */

import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { deferred } from "../../runtime/async/deferred.js";
import { timeLimit } from "../limits.js";
import type { Test } from "../tap.js";
import type { Visit } from "./browser.js";
import { keep, LOOKS, PICTURES } from "./pictures.js";
import type { Stage } from "./stage.js";

/** The texts of cards and captions that do not fit into their boxes. */
export const CUT_OFF = `[...document.querySelectorAll(".member, .member .identity, .member .holds, .caption")]
  .filter((box) => box.scrollHeight > box.clientHeight + 1 || box.scrollWidth > box.clientWidth + 1)
  .map((box) => box.textContent)`;

const REST_MS = 500;

async function choose(visit: Visit, item: string, choice: string): Promise<void> {
  await visit.see(".playground[aria-busy=false]");
  await visit.press(item, ".stage");
  await visit.press(choice, ".choices");
}

async function step(visit: Visit, caption: string): Promise<void> {
  await visit.see(".playground[aria-busy=false]");
  await visit.press("One step forward");
  await visit.see(".caption", caption);
}

/** Waits until the player has come to rest, and returns its position. */
async function restingFrame({ page }: Visit): Promise<number> {
  const slider = page.getByRole("slider", { name: "Moment" });
  const inTime = timeLimit("the player rests");
  for (let before = ""; ; await sleep(REST_MS)) {
    inTime();
    await page.locator(".playground[aria-busy=false]").waitFor();
    const now = await slider.inputValue();
    if (now === before) return Number(now);
    before = now;
  }
}

/** The names of the parts that are wholly on the screen, and that nothing covers. */
const IN_SIGHT = `[".segments", ".stage", ".caption", ".play"].filter((name) => {
  const part = document.querySelector(name);
  const { left, top, bottom } = part.getBoundingClientRect();
  return [top + 1, bottom - 1].every((y) => part.contains(document.elementFromPoint(left + 10, y)));
})`;

export async function controlsAreInSight(t: Test, visit: Visit): Promise<void> {
  const { page } = visit;
  await page.setViewportSize({ width: 1366, height: 650 });
  await visit.open("playground");
  await visit.see(".caption", "sends PREPARE to n1, n2 and n3");
  await restingFrame(visit);
  t.same(await page.evaluate(IN_SIGHT), [".segments", ".stage", ".caption", ".play"], "on a small laptop");
  await page.setViewportSize({ width: 390, height: 800 });
  await visit.see(".stage.is-narrow");
  t.match(await page.evaluate(IN_SIGHT), { 0: ".segments", 1: ".play" }, "on a phone");
  const topOf = async (part: string) => (await page.locator(part).boundingBox())?.y ?? Number.NaN;
  t.ok((await topOf(".play")) > (await topOf(".stage")), "Play is not above the picture");
  await visit.wear({ width: 1280, scheme: "light" });
}

/** The cluster's second step adds two frames: the commit point, and the reply to the client. */
export async function eachClickIsOneFrame(t: Test, visit: Visit): Promise<void> {
  await visit.open("playground");
  await visit.see(".caption", "sends PREPARE to n1, n2 and n3");
  await step(visit, "vote YES");
  await step(visit, "This is the commit point");
  t.equal(await restingFrame(visit), 3, "the commit point stays");
  await visit.page.getByRole("button", { name: "One step forward" }).dblclick();
  await visit.see(".caption", "receive COMMIT from c1");
  t.equal(await restingFrame(visit), 5, "a click counts while the picture moves");
  await visit.press("Play");
  await visit.see(".hint", "The transaction is over");
  await visit.see(".player .play", "Play");
  await visit.press("Start over");
  await visit.see(".caption", "sends PREPARE to n1, n2 and n3");
}

export async function commitIsDisturbed(t: Test, visit: Visit, stage: Stage): Promise<void> {
  const { page } = visit;
  await page.emulateMedia({ reducedMotion: "reduce" });
  await visit.open("cluster");
  await page.getByRole("link", { name: "Open the playground" }).click();
  await visit.see(".caption", "sends PREPARE to n1, n2 and n3");
  await visit.press("Play");
  await visit.see(".caption", "vote YES");
  await visit.press("Pause");
  await page.reload();
  await visit.see("[data-member=n1]", "prepared: in doubt");
  // On a slow machine the next step may have begun before the pause.
  if ((await page.locator("[data-message=COMMIT]").count()) === 0) await step(visit, "flushes a commit record");
  await choose(visit, "COMMIT from c1 to n3", "Drop");
  await visit.see(".caption", "The network loses COMMIT from c1 to n3.");
  await visit.see(".stage:focus-within");
  await choose(visit, "COMMIT from c1 to n2", "Delay");
  await visit.see("[data-badge=delayed]");
  await choose(visit, "COMMIT from c1 to n1", "Deliver now");
  await visit.see("[data-member=n1] .says", "committed");
  await choose(visit, "coordinator c1", "Kill");
  await visit.see("[data-member=c1] .says", "down");
  await visit.see(".caption", "OUTCOME?");
  await step(visit, "COMMIT to n2 and n3");
  await takePictures(t, visit);
  await visit.press("Play");
  await visit.see("[data-member=n3] .says", "committed");
  await choose(visit, "coordinator c1", "Restart");
  await visit.see("[data-member=c1] .says", "committed");
  await visit.press("Three-phase");
  await visit.see(".card h2", "Three-phase commit");
  t.notMatch(await stage.run("get stock"), /8/, "the served cluster is untouched");
  await page.emulateMedia({ reducedMotion: "no-preference" });
}

export async function writesCollide(t: Test, visit: Visit): Promise<void> {
  const { page } = visit;
  await page.emulateMedia({ reducedMotion: "reduce" });
  await visit.open("cluster");
  await page.getByRole("link", { name: "Race two writes" }).click();
  await choose(visit, "replica n1", "Deliver Alice's request");
  await visit.see("[data-member=n1] .holds", "seat: Alice");
  await choose(visit, "replica n2", "Deliver Bob's request");
  await visit.see("[data-member=n2] .holds", "seat: Bob");
  await choose(visit, "replica n1", "Deliver Bob's request");
  await visit.see("[data-member=n1]", "Bob: voted no");
  for (const look of LOOKS) {
    await visit.wear(look);
    await visit.see(look.width < 640 ? ".stage.is-narrow" : ".stage:not(.is-narrow)");
    t.same(await page.evaluate(CUT_OFF), [], `all text is whole at ${look.width} pixels`);
    await keep(t, visit, "race", look);
  }
  await visit.wear({ width: 1280, scheme: "light" });
  await visit.press("Play");
  for (const client of ["Alice", "Bob"]) await visit.see(`[data-member=${client}] .says`, "aborted");
  await page.emulateMedia({ reducedMotion: "no-preference" });
}

export async function cutLinkBlocks(_t: Test, visit: Visit): Promise<void> {
  await visit.page.emulateMedia({ reducedMotion: "reduce" });
  // The page is still waiting for the server when it gets the second click.
  const clicked = deferred();
  await visit.page.route("**/v1/playgrounds", (route) => clicked.promise.then(() => route.continue()), { times: 1 });
  await visit.press("Start over");
  await visit.see(".playground[aria-busy=true]");
  await visit.press("One client");
  clicked.resolve();
  await visit.see("[data-member=client]");
  await step(visit, "vote YES");
  await step(visit, "flushes a commit record");
  for (const other of ["c1 and n3", "n1 and n3", "n2 and n3"]) {
    await visit.see(".playground[aria-busy=false]");
    await visit.press(`Cut the link between ${other}`);
    await visit.see(".caption", `The link between ${other} is cut.`);
  }
  await visit.press("Play");
  await visit.see(".hint[data-settled]", /n3/);
  await visit.see("[data-member=n1] .says", "committed");
  await visit.see("[data-member=n3] .holds", "stock");
  await visit.press("Mend the link between n1 and n3");
  await visit.see(".caption", "n1 and n3");
  await visit.press("Play");
  await visit.see("[data-member=n3] .says", "committed");
  await visit.page.emulateMedia({ reducedMotion: "no-preference" });
}

export async function lessonsAreOffered(_t: Test, visit: Visit): Promise<void> {
  await visit.page.emulateMedia({ reducedMotion: "reduce" });
  await visit.press("The client counts the votes");
  await choose(visit, "PREPARE from client to n1", "Deliver now");
  await visit.see("[data-member=n1] .holds", "stock");
  await choose(visit, "client client", "Kill");
  await visit.see(".caption", "The client crashes.");
  await visit.press("Three-phase");
  await visit.page.getByLabel("A timeout means dead").click();
  await visit.see(".hint", "cut all three links");
  await step(visit, "vote YES");
  await step(visit, "sends PRE-COMMIT");
  for (const node of ["c1", "n1", "n2"]) {
    await visit.press(`Cut the link between ${node} and n3`);
    await visit.see(".caption", `The link between ${node} and n3 is cut.`);
  }
  await visit.page.getByRole("button", { name: "One step forward" }).click({ clickCount: 10 });
  await visit.see(".hint", /Atomicity is broken: c1.* committed, but n3 aborted/);
  await visit.page.emulateMedia({ reducedMotion: "no-preference" });
}

async function takePictures(t: Test, visit: Visit): Promise<void> {
  const { page } = visit;
  await visit.see(".playground[aria-busy=false]");
  for (const look of LOOKS) {
    await visit.wear(look);
    await visit.see(look.width < 640 ? ".stage.is-narrow" : ".stage:not(.is-narrow)");
    if (look.width === 1280 && look.scheme === "light") {
      await page.locator(".player").screenshot({ path: join(PICTURES, "player.png") });
    }
    await visit.press("coordinator c1", ".stage");
    await visit.see(".choices button", "Restart");
    t.same(await page.evaluate(CUT_OFF), [], `all text is whole at ${look.width} pixels`);
    await keep(t, visit, "playground", look);
    await page.keyboard.press("Escape");
  }
  await visit.wear({ width: 1280, scheme: "light" });
}
