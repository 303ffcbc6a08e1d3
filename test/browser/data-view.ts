/** What the views of data, of doubt and of load show. */

import type { Test } from "../tap.js";
import type { Visit } from "./browser.js";
import type { Stage } from "./stage.js";

/** Everything in them must be seen, and nothing of it may be done. */
export const HOSTILE = [
  `<img src=x onerror="alert('key')">`,
  "<script>alert(1)</script>",
  `"quotes" 'and' &amp; \\ slashes`,
  "\u202ertl\u202c \u0007bell \u200bzero",
  "{{7*7}} javascript:alert(1) %00 %2e%2e",
];

export async function hostileTextIsText(t: Test, visit: Visit, stage: Stage): Promise<void> {
  const operations = HOSTILE.map((text, index) => ({ op: "put", key: `h${index}${text}`, value: text }));
  const files = HOSTILE.map((text) => ({ op: "writeFile", path: `f/${text.replaceAll(/[\\/]/g, "")}`, content: text }));
  const id = `<b onclick="alert('id')">שלום`;
  t.match(await stage.tell("v1/transactions", { id, operations: [...operations, ...files] }, ""), {
    outcome: "committed",
  });
  await visit.open("data");
  await visit.see(".compared th", "h0<img src=x onerror=");
  const cells = await visit.texts(".compared td");
  t.ok(cells.includes(JSON.stringify("<script>alert(1)</script>")));
  await visit.see(".compared", "\\u202ertl\\u202c \\u0007bell \\u200bzero");
  await visit.open("files");
  await visit.see(".compared th", "f/<img src=x onerror=");
  await visit.open("transactions");
  await visit.see(".row", "<b onclick=\"alert('id')\">שלום");
  await visit.page.locator(".row", { hasText: "<b onclick" }).click();
  await visit.see("main h1", "put h0<img src=x");
  await visit.see("main .head", "<b onclick");
  await visit.see(".picture [data-kind=begin]");
  await visit.page.locator(".picture [data-kind=begin]").first().focus();
  await visit.see(".detail pre", "<script>alert(1)</script>");
  for (const element of ["main img", "main script", "main b[onclick]"]) {
    t.equal(await visit.page.locator(element).count(), 0, `no ${element} was made`);
  }
}

/** A replica that was told a decision which the others wait for holds another value. */
export async function differencesAreMarked(t: Test, visit: Visit, stage: Stage): Promise<void> {
  await stage.run("put same 1; put other 1");
  await visit.open("data");
  await visit.see(".under", "the same on n1, n2, n3");
  const cut = (between: string[], on: boolean) => stage.tell("v1/links", { between, cut: on });
  await cut(["n1", "n2"], true);
  await cut(["n1", "n3"], true);
  await stage.crashDuring([{ op: "put", key: "other", value: 2 }], { at: "partial-decision", targets: ["n1"] });
  await visit.see("tr.differs th", "other");
  t.same(await visit.texts("tr.differs td[data-name]"), ["2", "1", "1"]);
  await visit.open("doubt");
  await visit.see(".card", "Waits for");
  await stage.becomes("c1", "held");
  await cut(["n1", "n2"], false);
  await cut(["n1", "n3"], false);
  await stage.tell("v1/nodes/c1/restart", {});
  await visit.see(".empty", "Every transaction that began has ended");
}

/** Whoever presses the button sees it resolved. */
export async function doubtIsExplained(t: Test, visit: Visit, stage: Stage): Promise<void> {
  await visit.open("doubt");
  await stage.crashDuring([{ op: "put", key: "doubtful", value: 1 }], { at: "after-decision" });
  await visit.see(".card p", /n1, n2, n3 have voted yes, and deciding alone could contradict c1.*down/);
  await visit.see(".card dd", /c1 is down\. Its log shows .* committed/);
  const [card = ""] = await visit.texts(".card");
  t.match(card, /n1 prepared[\s\S]*n3 prepared[\s\S]*c1 is down[\s\S]*doubtful/);
  await visit.open("cluster");
  await visit.see('tr[data-node="n1"] [data-state="blocked"]');
  await visit.open("transactions");
  await visit.see(".row .mark", "in doubt");
  t.match((await visit.texts(".row:has(.mark.warn) .cost")).join(" "), /^\d+ 4$/, "each count has a column");
  await visit.open("doubt");
  await visit.press("Restart c1");
  await visit.press("Restart", "dialog");
  await visit.see(".empty", "Every transaction that began has ended");
  t.match(await stage.run("get doubtful"), /1/);
}

export async function statementsRun(t: Test, visit: Visit): Promise<void> {
  const { page } = visit;
  await visit.open("data");
  const line = page.getByRole("textbox", { name: "Statements" });
  await line.fill("put typed <i>1</i>; get typed");
  await line.press("Enter");
  await visit.see(".answer pre", '"<i>1</i>"');
  await visit.see(".compared th", "typed");
  await line.fill("get nothing-here");
  await line.press("Enter");
  await visit.see(".answer pre.bad", "not found");
  await line.press("ArrowUp");
  t.equal(await line.inputValue(), "get nothing-here");
  await line.press("ArrowDown");
  await line.fill("a draft");
  for (const key of ["ArrowUp", "ArrowDown"]) await line.press(key);
  t.equal(await line.inputValue(), "a draft");
  const run = async (text: string): Promise<void> => {
    await line.fill(text);
    await visit.press("Run");
  };
  const puts = Array.from({ length: 15 }, (_, index) => `put typed/${index} 1`);
  await run(["begin", ...puts, "check typed absent", "commit"].join("\n"));
  await visit.see(".answer pre.bad", "check-failed");
  const hidden =
    "document.querySelector('.answer').getBoundingClientRect().bottom - document.querySelector('.ran').getBoundingClientRect().bottom";
  t.ok((await page.evaluate<number>(hidden)) < 2, "the end of the answer is in view");
  await run("begn\nput typed/lost 1\ncommit");
  await run("put typed/a 1; put typed/b 1");
  await run("del typed/ --prefix");
  await visit.see("dialog", 'Delete 2 keys with the prefix "typed/"?');
  await page.request.put(new URL("v1/keys/typed%2Fc", page.url()).href, { data: { late: true } });
  await visit.press("Delete", "dialog");
  await visit.see("dialog", 'Delete 3 keys with the prefix "typed/"?');
  await visit.press("Delete", "dialog");
  await visit.see(".answer pre", "deleted 3 keys");
  await page.getByRole("searchbox").fill("typ");
  await visit.see(".under", /^.*1 key, the same on n1, n2, n3/);
}

export async function editsLoseNothing(t: Test, visit: Visit, stage: Stage): Promise<void> {
  // This text is a string key, although it looks like a composite key.
  const [key, expiresAt] = ['["account",7]', Date.now() + 3_600_000];
  const put = (value: object) => stage.tell("v1/transactions", { operations: [{ op: "put", key, value, expiresAt }] });
  const stored = () => stage.tell("v1/snapshot", { keys: [key], expiries: true });
  const save = async (meanwhile?: () => Promise<unknown>): Promise<void> => {
    await visit.press(`Edit ${JSON.stringify(key)}`);
    const field = visit.page.getByRole("textbox", { name: "Value" });
    await field.fill((await field.inputValue()).replace("free", "team"));
    await meanwhile?.();
    await visit.press("Save");
  };
  await put({ plan: "free", credit: 10 });
  await visit.open("data?prefix=[");
  await save(() => put({ plan: "free", credit: 60 }));
  await visit.see("dialog [role=alert]");
  t.match(await stored(), { entries: [{ value: { plan: "free", credit: 60 } }] });
  await visit.press("Cancel");
  await visit.see(".compared td", '"credit":60');
  await save();
  await visit.see(".compared td", "team");
  t.match(await stored(), { entries: [{ value: { plan: "team", credit: 60 } }], expiries: [expiresAt] });
}

export async function pastedLinesAreKept(t: Test, visit: Visit, stage: Stage): Promise<void> {
  const { page } = visit;
  const paste = async (name: string, text: string): Promise<void> => {
    await page.getByRole("textbox", { name }).clear();
    await page.keyboard.insertText(text);
    await page.keyboard.press("Enter");
  };
  await visit.open("data");
  const lines = "put pasted/a 'one\ntwo'\nputt pasted/b 1\n# A comment.\nput pasted/c 3";
  await paste("Statements", lines);
  await visit.see(".answer pre.bad", "Did you mean put");
  const field = page.getByRole("textbox", { name: "Statements" });
  for (const key of ["ArrowUp", "ArrowUp"]) await field.press(key);
  t.equal(await field.inputValue(), lines, "the second arrow moves within the recalled lines");
  await field.clear();
  await visit.open("cluster");
  await page.getByRole("textbox", { name: "Key" }).fill("pasted/d");
  await paste("Value", "three\nfour");
  await visit.see("[role=status]", "Committed at all replicas");
  t.match(await stage.ask("v1/scan?prefix=pasted/"), {
    entries: [{ value: "one\ntwo" }, { key: "pasted/c" }, { value: "three\nfour" }],
  });
}

/** From a key to the transaction that wrote it, and from a file to its text. */
export async function writersAreNamed(_t: Test, visit: Visit, stage: Stage): Promise<void> {
  const { page } = visit;
  await stage.run('put authored/key "by somebody"; write authored/note.txt "read me"');
  await visit.open("data?prefix=authored/");
  await page.locator(".writer a").click();
  await visit.see(".chip", "authored/key");
  await visit.see("[data-outcome=committed]");
  await visit.open("files?prefix=authored/");
  await page.locator(".file summary").click();
  await visit.see(".file pre", "read me");
}

export async function loadIsPlotted(t: Test, visit: Visit, stage: Stage): Promise<void> {
  await visit.open("load");
  const putting = Array.from({ length: 30 }, (_, index) => stage.run(`put load/${index} 1`));
  await Promise.all(putting);
  const plots = visit.page.locator(".plot canvas");
  await plots.nth(4).waitFor();
  t.equal(await plots.count(), 5);
  // Counted, not read: the figures in a legend change with each sample.
  t.equal(await visit.page.locator(".plot figcaption > .legend:first-child").count(), 5);
  await visit.press("A day");
  await visit.see("[aria-pressed=true]", "A day");
}
