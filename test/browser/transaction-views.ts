/** The list of transactions, and the picture of one. */

import { join } from "node:path";
import type { Browser } from "playwright-core";
import { diagramOf } from "../../cli/diagram/diagram.js";
import { inTextbookTerms } from "../../cli/diagram/terms.js";
import { until } from "../../cli/terminal/polling.js";
import type { Trace, TraceSummary } from "../../runtime/api/cluster/tracing.js";
import { withoutBatches } from "../../runtime/transactions/public-store.js";
import { open, serve } from "../fixture.js";
import type { Test } from "../tap.js";
import { Visit } from "./browser.js";
import { PAGES } from "./pages.js";
import type { Stage } from "./stage.js";

/** Exactly the messages and records of the journal, each with its ends, and what it says when it is pointed at. */
export async function pictureHoldsTheJournal(t: Test, visit: Visit, stage: Stage): Promise<void> {
  const operations = [
    { op: "put", key: "seen", value: "first" },
    { op: "add", key: "counted", delta: 2 },
  ];
  const { txn } = (await stage.tell("v1/transactions", { operations }, "")) as { txn: string };
  await until("it has ended everywhere", async () => {
    return (await stage.ask<Trace>(`v1/traces/${txn}`)).steps.some(({ records }) =>
      records.some(({ record }) => record.kind === "ended"),
    );
  });
  const { arrows, marks, costs } = inTextbookTerms(diagramOf(await stage.ask<Trace>(`v1/traces/${txn}`)));
  await visit.open(`transactions/${txn}`);
  await visit.see(".picture [data-record=ended]");
  const labels = async (selector: string) => {
    const all = visit.page.locator(selector);
    return (await all.evaluateAll((found) => found.map((one) => one.getAttribute("aria-label")))).sort();
  };
  const messages = arrows.map(({ note, source, target }) => `${note}, from ${source} to ${target}`);
  t.same(await labels(".picture [data-kind]"), messages.sort());
  const records = marks.map(({ lane, note, forced }) => `${lane} ${forced ? "flushed" : "wrote"} ${note}`);
  t.same(await labels(".picture [data-record]"), records.sort());
  t.same(await visit.texts(".card dd b"), [costs.messages, costs.forcedWrites, costs.rounds.toAnswer].map(String));
  await visit.see(".card dt", "Flushed writes");
  await visit.see(".card p", "In theory, it takes 12 messages (4n)");
  await visit.see("[data-outcome=committed]", "n1, n2 and n3 voted yes");
}

/** Texts that touch each other or a lane, as the browser has set them; \`on-blocked\` stands on a bar on purpose. */
const CROSSING = `(() => {
  const boxOf = (one) => one.getBoundingClientRect();
  const texts = [...document.querySelectorAll(".picture .moving text:not(.on-blocked, .fold)")];
  const lanes = [...document.querySelectorAll(".picture .lane, .picture .away")];
  const touch = (one, other) => one.left < other.right && other.left < one.right && one.top < other.bottom - 1 && other.top < one.bottom - 1;
  const crossing = texts.flatMap((text, index) => {
    const others = [...texts.slice(index + 1), ...lanes].filter((other) => touch(boxOf(text), boxOf(other)));
    return others.map((other) => text.textContent + " touches " + (other.textContent || "a lane"));
  });
  return { texts: texts.length > 20, crossing };
})()`;

const DETAIL_IN_SIGHT = `(() => {
  const { top, bottom } = document.querySelector(".detail").getBoundingClientRect();
  return top >= 0 && bottom <= innerHeight;
})()`;

/** At any width: lanes that do not fit are moved. */
export async function labelsNeverCross(t: Test, { page }: Visit): Promise<void> {
  for (const width of [1280, 390, 700]) {
    await page.setViewportSize({ width, height: 800 });
    await page.locator(".picture .item").first().waitFor();
    t.same(await page.evaluate(CROSSING), { texts: true, crossing: [] }, `at ${width} pixels`);
  }
  await page.setViewportSize({ width: 390, height: 800 });
  // In a lane that can be seen, or the browser would move the lanes.
  await page.locator(".picture [data-record=decided]").click();
  await page.locator(".detail", { hasText: "This is the commit point" }).waitFor();
  t.equal(await page.evaluate(DETAIL_IN_SIGHT), true, "a tap shows its meaning without scrolling");
  await page.getByRole("button", { name: "Move to the right" }).click();
  await page.getByRole("button", { name: "Move to the left" }).waitFor();
  await page.setViewportSize({ width: 1280, height: 800 });
}

const HEIGHT = "document.documentElement.scrollHeight";

/** Plays, steps by keyboard and without movement, is led to by a link, and is saved as a file that needs no server. */
export async function transactionPlays(t: Test, visit: Visit): Promise<void> {
  const { page } = visit;
  const height = await page.evaluate(HEIGHT);
  await visit.see("[data-member=n1]", "committed");
  await page.emulateMedia({ reducedMotion: "reduce" });
  const slider = page.getByRole("slider", { name: "Moment" });
  await slider.press("Home");
  await visit.see(".caption", "The client sends the transaction to c1");
  await slider.press("ArrowRight");
  await slider.press("ArrowRight");
  // How many are prepared by then depends on who was fast.
  await visit.see(".member.prepared", "prepared: in doubt");
  await visit.see("[data-message]", "YES");
  t.match(await page.evaluate("location.hash"), /[?&]moment=2$/, "the address leads to this moment");
  await page.reload();
  await visit.see(".member.prepared", "prepared: in doubt");
  const saving = page.waitForEvent("download");
  await visit.press("Save as file");
  const file = join(t.testdir({}), "saved.html");
  await (await saving).saveAs(file);
  await page.emulateMedia({ reducedMotion: "no-preference" });
  await visit.press("Play");
  await visit.see("[data-member=c1]", "committed");
  await slider.press("Home");
  await visit.see(".caption", "The client sends the transaction to c1");
  await visit.press("Play");
  await visit.see("[data-member=n1]", "committed");
  await visit.see(".player button", "Play");
  t.equal(await page.evaluate(HEIGHT), height, "nothing has moved the page");
  const alone = await Visit.beginAt(page.context().browser() as Browser, "file://", 390);
  await alone.page.goto(`file://${file}`);
  await alone.see("[data-member=n1]", "committed");
  await alone.press("One step back");
  await alone.see("[data-member=n1]", "committed");
  t.same(alone.wrongs, [], "it asks nobody for anything");
  await alone.page.close();
}

/** Pointed at or tabbed to, and as JSON or as a request. */
export async function messagesCanBeRead(t: Test, visit: Visit): Promise<void> {
  const { page } = visit;
  await page.locator(".picture [data-kind=prepare]").first().focus();
  await visit.see(".detail pre", '"kind": "prepare"');
  await page.locator(".picture [data-record=decided]").hover();
  await visit.see(".detail pre", '"kind": "decided"');
  await page.locator(".picture [data-kind=vote]").first().focus();
  await visit.see(".detail pre", '"kind": "vote"');
  // The browser sends this event when an item scrolls under a resting pointer.
  await page.locator(".picture [data-record=decided]").dispatchEvent("pointerenter");
  await page.evaluate("new Promise(requestAnimationFrame)");
  t.match((await visit.texts(".detail pre"))[0], /"kind": "vote"/, "the item with the focus stays chosen");
  await visit.press("HTTP request", ".detail");
  const [request = ""] = await visit.texts(".detail pre");
  const [head = "", body = ""] = request.split("\n\n");
  t.match(
    head,
    /^POST \/vote HTTP\/1.1\nHost: c1\nUser-Agent: ayes n\d \(epoch \d+\)\nContent-Type: application\/json/,
  );
  t.match(head, new RegExp(`Content-Length: ${Buffer.byteLength(body)}\\nDate: \\w{3}, \\d+ .* GMT$`));
  t.match(JSON.parse(body), { kind: "vote", vote: "yes" });
  await visit.press("JSON", ".detail");
}

export async function listIsFiltered(t: Test, visit: Visit, stage: Stage): Promise<void> {
  await stage.run("put needle 1; tx check needle absent, put needle 2");
  await visit.open("transactions");
  await visit.page.getByRole("searchbox", { name: "key or file" }).fill("needle");
  await visit.see(".head", "2 transactions");
  await visit.page.getByRole("combobox", { name: "Outcome" }).selectOption("aborted");
  await visit.see(".head", "1 transaction");
  await visit.see(".row", "the key already exists");
  t.match(await visit.page.evaluate("location.hash"), /key=needle&outcome=aborted|outcome=aborted&key=needle/);
  await visit.page.reload();
  await visit.see(".head", "1 transaction");
  await visit.page.locator(".row").click();
  await visit.see("[data-outcome=aborted]", "the key already exists");
}

/** The 8 MiB for traces hold about 1,900 puts on one replica. */
const MANY = 1500;
const LANES = 50;

/** Only what can be seen is there, and what is typed is answered while more come. */
export async function manyStayResponsive(t: Test, browser: Browser): Promise<void> {
  const cluster = await open({ temporary: true, replicas: 1, trace: true, journal: () => undefined });
  const serving = await serve(cluster, { port: 0, chaos: false, pages: PAGES });
  t.teardown(async () => {
    await serving.close();
    await cluster.close();
  });
  withoutBatches(cluster);
  const fill = async (lane: number) => {
    for (let number = lane; number < MANY; number += LANES) await cluster.put(`many/${number}`, number);
  };
  await Promise.all(Array.from({ length: LANES }, (_, lane) => fill(lane)));
  const list = async () => (await cluster.tracing.traces({ limit: MANY })) as TraceSummary[];
  await until("all are kept", async () => (await list()).length === MANY);
  const visit = await Visit.begin(browser, `${serving.url}/`);
  await visit.open("transactions");
  await visit.see(".head", "1,500 transactions");
  const rows = await visit.page.locator(".row").count();
  t.ok(rows > 10 && rows < 100, `${rows} rows are there`);
  const began = performance.now();
  await visit.page.locator(".windowed").evaluate((list) => list.scrollTo(0, list.scrollHeight));
  const oldest = (await list()).at(-1)?.txn ?? "";
  await visit.see(`.row[data-txn="${oldest}"]`);
  const scrolled = performance.now();
  await visit.page.getByRole("searchbox", { name: "key or file" }).fill("many/1321");
  await visit.see(".head", "1 transaction");
  const filtered = performance.now();
  t.comment(`to the end in ${Math.round(scrolled - began)} ms, filtered in ${Math.round(filtered - scrolled)} ms`);
  t.same(visit.wrongs, []);
}
