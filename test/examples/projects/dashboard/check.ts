/** Uses a dashboard that a recipe has mounted at /admin/ayes, as its page does. */

import { expect } from "vitest";

export async function checkDashboard(origin: string): Promise<void> {
  const base = `${origin}/admin/ayes`;
  const cookie = "session=admin";
  const get = (url: string, accept = "*/*") => fetch(url, { headers: { cookie, accept } });
  const stranger = await fetch(`${base}/v1/session`, { redirect: "manual" });
  expect([302, 401], "the application's login comes first").toContain(stranger.status);

  for (const url of [base, `${base}/`]) {
    const page = await get(url, "text/html");
    expect(page.headers.get("content-security-policy")).toMatch(/script-src 'self' 'sha256-/);
    const [, script] = /src="\.\/(assets\/[^"]+)"/.exec(await page.text()) ?? [];
    expect(await (await get(`${base}/${script}`)).text()).toContain("v1/session");
  }

  const send = (id: string, from: string) =>
    fetch(`${base}/v1/jobs/checks`, {
      method: "POST",
      headers: { cookie, origin: from, "content-type": "application/json", "x-ayes": "jobs" },
      body: JSON.stringify({ id, data: "grüße" }),
    });
  expect((await send("foreign", "http://other.test")).status).toBe(403);
  expect((await send("own", origin)).status).toBe(200);
  const listed = await (await get(`${base}/v1/jobs/checks?state=all`)).json();
  expect(listed).toMatchObject({ jobs: [{ id: "own", data: "grüße" }] });
  expect(await (await get(`${base}/metrics`)).text()).toContain('queue="checks"');
}
