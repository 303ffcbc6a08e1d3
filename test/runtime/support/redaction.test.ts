/** The password of a URL is in no error, no failed job, no log and no output of a command. */

import { loggerOf } from "../../../cli/terminal/logger.js";
import { viewOf } from "../../../cli/terminal/view.js";
import { redactUrls } from "../../../runtime/support/redaction.js";
import { messageOf, reportOf } from "../../../runtime/support/thrown-values.js";
import { CLOSED_URL, runAyes } from "../../cli/ayes.js";
import { connect, open } from "../../fixture.js";
import { temporaryFolder } from "../../storage/folder.js";
import { contains, t } from "../../tap.js";
import { takeWarning } from "../addons/jobs/warnings.js";

const REST = `shop:sesame@${new URL(CLOSED_URL).host}/shop`;

t.test("credentials are hidden, and the rest of the text is kept", async (t) => {
  for (const password of ["sesame", "a#1", "a/b?c", "12/ab", "1234", "a@b@c", "a:b", 'a "b', "x".repeat(2000)]) {
    for (const form of [
      '"pg+x://me@shop:%@db:1/a" for ann@x',
      "redis://:%@[::1]:1",
      "/srv/pg:/me:%@db",
      "http://a:1 or pg://b:%@c",
    ])
      t.equal(redactUrls(form.replace("%", password)), form.replace("%", "***"));
  }
  for (const form of [
    "pg://db?password=%&ssl=1",
    "pg://db:1/a?user=me@shop&password=%",
    "https://%@git/a",
    "https://a/?api_key=%",
    "host=db password=% port=1",
    '"me:%@db:1/a"',
  ])
    t.equal(redactUrls(form.replace("%", "sesame")), form.replace("%", "***"));
  t.equal(redactUrls("pg://db:1/a?password=open@sesame"), "pg://db:1/a?password=***");
  for (const text of [
    "pg://me@db:1/a",
    "http://a:1: ask ann@x",
    "http://a:1/@scope/b",
    "http://[::1]:1/a@b",
    "file:///a/@b/c.js:1:2",
    '"user:ann@x.org"',
  ])
    t.equal(redactUrls(text), text);
});

t.test("every part of a thrown value is redacted before it is shortened", async (t) => {
  const url = `smtp://shop:${"sesame".repeat(200)}@mail`;
  for (const thrown of [
    url,
    new URL(url),
    new Error(url, { cause: 1 }),
    new Error("no", { cause: url }),
    { urls: [url] },
  ]) {
    for (const text of [messageOf(thrown), reportOf(thrown)])
      t.match(text, /^(?!.*sesame).*smtp:\/\/shop:\*\*\*@mail/s);
  }
});

t.test("a failed job, its warning and a refused connect", async (t) => {
  await using app = await open({ temporary: true, replicas: 1 });
  await app.send("mails", 1, { id: "a" });
  await app.queue("mails").drain(() => void new URL("smtp://shop:sesame#1@mail"), { maxAttempts: 1 });
  t.notMatch(await takeWarning("job a of queue mails"), contains("sesame"));
  t.match((await app.queue("mails").get("a"))?.error, contains('input: "smtp://shop:***@mail"'));
  await t.rejects(connect(`pg://${REST}`), { code: "invalid", message: /shop:\*\*\*@/ });
});

t.test("the log of a server", async (t) => {
  const lines: string[] = [];
  const log = loggerOf({
    level: "info",
    format: "json",
    view: viewOf(process.stderr, {}, ""),
    write: (line) => lines.push(line),
  });
  log({ level: "info", event: "serving", says: `at pg://${REST}`, url: `pg://${REST}` });
  t.match(JSON.parse(lines.join("")), { says: contains("shop:***@"), url: contains("shop:***@") });
});

t.test("commands", async (t) => {
  const folder = temporaryFolder(t);
  const url = `postgresql+psycopg://${REST}`;
  for (const words of [
    ["migrate"],
    ["jobs", "--json"],
    ["config"],
    [url],
    ["up", `--port=${url}`],
    ["record", `http://${REST}`],
  ]) {
    const { out, err } = await runAyes(folder, words, { AYES_URL: url });
    t.match(out + err, /^(?!.*sesame).*shop:\*\*\*@/s, words.join(" "));
  }
});
