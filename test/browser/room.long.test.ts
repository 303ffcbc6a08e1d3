/** The room on phones: people log in, decide together, lose their coordinator, and read what happened. */

import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { until } from "../../cli/terminal/polling.js";
import { sample } from "../sample.js";
import { type Test, t } from "../tap.js";
import { browserFor, type Look, Visit } from "./browser.js";
import { HOSTILE } from "./data-view.js";
import { PICTURES } from "./pictures.js";
import { Stage } from "./stage.js";

const PHONE = 390;
const LOOKS = sample<Look>([
  { width: 390, scheme: "light" },
  { width: 390, scheme: "dark" },
  { width: 1280, scheme: "dark" },
  { width: 1280, scheme: "light" },
]);

const browser = await browserFor(t);
if (browser) {
  const stage = await Stage.begin(t);
  const come = () => Visit.beginAt(browser, stage.url, PHONE);
  const [hostile = ""] = HOSTILE;
  const visits = await Promise.all([come(), come(), come()]);
  const [cara, ann, bob] = visits as [Visit, Visit, Visit];

  const enter = async (visit: Visit, name: string, part = "Participant", hash = "") => {
    await visit.page.goto(`${stage.url}room${hash}`);
    await visit.page.getByLabel("Your name").fill(name);
    await visit.page.getByRole("radio", { name: new RegExp(`^${part}`) }).check();
    await visit.press("Log in");
  };
  const propose = async (text: string, visit = cara) => {
    await visit.page.getByLabel("Text to vote on").fill(text);
    await visit.page.getByLabel("Time").selectOption("300 s");
    await visit.press("Ask for votes");
  };
  const picture = async (t: Test, { page }: Visit, name: string) => {
    mkdirSync(PICTURES, { recursive: true });
    for (const { width, scheme } of LOOKS) {
      await page.setViewportSize({ width, height: 800 });
      await page.emulateMedia({ colorScheme: scheme });
      await page.screenshot({ path: join(PICTURES, `room-${name}-${width}-${scheme}.png`) });
      const overflow = "document.documentElement.scrollWidth > document.documentElement.clientWidth";
      t.equal(await page.evaluate(overflow), false, `${name} fits into ${width} pixels`);
    }
    await page.setViewportSize({ width: PHONE, height: 800 });
  };
  const see = (name: string, work: (t: Test) => Promise<void>) =>
    t.test(name, async (t) => {
      await work(t);
      for (const visit of visits) t.same(visit.wrongs.splice(0), [], "nothing went wrong on the page");
    });

  see("people log in under their own names", async (t) => {
    await cara.page.goto(`${stage.url}room`);
    await picture(t, cara, "login");
    await enter(cara, "cara", "Coordinator", "#http://127.0.0.1:7412/#key");
    await cara.see(".me", "cara");
    await cara.see(".invitation .code path[d^=M]");
    await picture(t, cara, "invitation");
    await enter(ann, "ann");
    await enter(bob, "cara");
    await bob.see("[role=alert]", "the name cara is already taken");
    await enter(bob, hostile);
    for (const visit of visits) await visit.see(".came", `Client (${hostile}) connected`);
  });

  see("a message reaches all, and is an HTTP request", async (t) => {
    await ann.page.getByLabel("Message to all").fill(hostile);
    await ann.page.getByRole("button", { name: "Send" }).dblclick();
    await bob.see(".said", /^\[ann\] \d\d:\d\d:\d\d: /);
    await bob.page.locator(".said summary").click();
    await bob.see(".request", /^POST \/v1\/room\/messages HTTP\/1\.1\nhost: .*\nuser-agent: .*/);
    await picture(t, bob, "message");
    t.equal(await bob.page.locator(".said").count(), 1, "a double click sends it once");
    t.equal(await bob.page.locator("main img, main script, main b:not(.part b)").count(), 0, "a text stays a text");
  });

  see("all commit a sentence", async (t) => {
    await propose(hostile);
    await ann.see("[role=timer]", /^\d+ s$/);
    await picture(t, ann, "vote");
    await ann.press("Commit");
    await ann.see(".chosen", "You voted commit");
    await cara.see(".votes li", /ann.*commit/s);
    await picture(t, cara, "coordinator");
    await bob.press("Commit");
    for (const visit of visits) {
      await visit.see(".outcome", "Global commit");
      await visit.see(".file pre", hostile);
    }
    await picture(t, ann, "committed");
  });

  see("the coordinator's node dies", async (t) => {
    await propose("a garden");
    await ann.press("Commit");
    await until("n1 has voted yes", async () => {
      const { locks } = await stage.ask<{ locks: { node: string }[] }>("v1/locks");
      return locks.some(({ node }) => node === "n1");
    });
    await cara.page.getByText("Kill your node").click();
    await cara.press("now");
    await ann.see(".outcome", /Global abort: c1 went down/);
    await ann.see(".learned li", /told n1 \(ann\) that .* had not voted/);
    await picture(t, ann, "lost");
    await picture(t, cara, "lost-coordinator");
    await stage.becomes("c1", "up");
  });

  see("the coordinator's window closes, and the same name comes again", async (t) => {
    await cara.press("Leave");
    await ann.see(".went", "Client (cara) disconnected");
    await ann.see(".vacant", "Nobody coordinates yet");
    const window = await come();
    await enter(window, "cara", "Coordinator");
    await window.see(".file pre", hostile);
    await propose("a boat", window);
    await bob.press("Commit");
    await bob.see(".chosen");
    await window.page.close();
    await ann.see(".outcome", "Global abort: cara left before the vote of ann arrived.");
    await ann.see(".learned li", "You had not voted, so n1 votes no.");
    await picture(t, bob, "left");
  });

  see("the server restarts: all come back by themselves, with what was committed", async (t) => {
    await stage.leave();
    await ann.see(".notice", "The server does not answer");
    await stage.comeBack();
    for (const visit of [ann, bob]) {
      await visit.miss(".notice");
      await visit.see(".file pre", hostile);
      t.notMatch((await visit.texts(".file pre")).join("\n"), /a boat|a garden/);
    }
    await ann.press("Become the coordinator");
    await ann.see(".me", "coordinator");
    await bob.miss(".vacant");
    await propose("a tent", ann);
    await bob.see(".vote", "a tent");
  });
}
