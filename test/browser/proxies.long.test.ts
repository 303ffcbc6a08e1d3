/** A user signs in and out behind each proxy of the manual, where the dashboard is read-only. */

import { join } from "node:path";
import { Shell } from "../cli/shell.js";
import { PROXIES } from "../http/proxies.js";
import { temporaryFolder } from "../storage/folder.js";
import { t } from "../tap.js";
import { browserFor } from "./browser.js";

const WRITE = `fetch("v1/keys/a", { method: "DELETE", headers: { "x-ayes": "page" } }).then(({ status }) => status)`;
const READ = 'fetch("v1/scan").then(({ status }) => status)';

const browser = await browserFor(t);
if (browser) {
  const folder = temporaryFolder(t);
  const shell = new Shell(t, folder);
  const { out } = await shell.run(["token", "add", "ann", "--role", "admin", "--data", join(folder, "served")]);
  await shell.run(["cert", "server=127.0.0.1"]);
  const url = await shell.up("--replicas", "1", "--chaos");

  for (const [name, scheme] of [
    ["HAProxy", "http"],
    ["nginx", "https"],
  ] as const) {
    t.test(`${name} with ${scheme}`, { skip: PROXIES[name].skip }, async (t) => {
      const proxy = await PROXIES[name].start(url, join(folder, "certs", "server"));
      t.teardown(() => proxy.stop());
      const page = await browser.newPage({ ignoreHTTPSErrors: true });
      await page.goto(`${proxy.url.replace("http", scheme)}/#/cluster`);
      await page.getByLabel("Token").fill(out.toString().trim());
      const [answer] = await Promise.all([
        page.waitForResponse((one) => one.request().method() === "POST"),
        page.getByLabel("Token").press("Enter"),
      ]);
      if (!t.equal(answer.status(), 200)) return;
      t.match(await page.context().cookies(), [{ httpOnly: true, sameSite: "Strict", secure: scheme === "https" }]);

      await page.reload();
      await page.locator('[data-node="n1"] [data-state="up"]').waitFor();
      t.equal(await page.getByRole("button", { name: "Kill" }).count(), 0, "the page offers no change");
      t.same([await page.evaluate(READ), await page.evaluate(WRITE)], [200, 403]);

      await page.getByRole("button", { name: "Sign out" }).click();
      await page.locator("h1", { hasText: "Sign in" }).waitFor();
      t.same(await page.context().cookies(), []);
      t.equal(await page.evaluate(READ), 401);
      await page.close();
    });
  }

  t.test("a page of another site can neither sign in nor sign out", async (t) => {
    const page = { origin: "https://other.example", "x-ayes": "session", "content-type": "application/json" };
    const body = JSON.stringify({ token: out.toString().trim() });
    for (const site of [undefined, "cross-site", "same-site", "none"]) {
      const headers = { ...page, ...(site && { "sec-fetch-site": site }) };
      for (const method of ["POST", "DELETE"])
        t.equal((await fetch(`${url}/v1/session`, { method, headers, body })).status, 403, `${method} from ${site}`);
    }
  });
}
