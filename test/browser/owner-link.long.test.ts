/** On a system that cannot name the user of a connection, the printed links sign the owner's browser in. */

import { runAyes, startAyes } from "../cli/ayes.js";
import { freePorts } from "../contract/ports.js";
import { NO_MOUNTS, WITHOUT_PROC } from "../runtime/server/access/systems.js";
import { temporaryFolder } from "../storage/folder.js";
import { t } from "../tap.js";
import { browserFor, Visit } from "./browser.js";

/** Gives the program a terminal as its stdout, and passes on what it prints there. The program keeps its process id. */
const TERMINAL = `
import os, sys
ours, theirs = os.openpty()
if os.fork():
    os.dup2(theirs, 1)
    os.execvp(sys.argv[1], sys.argv[1:])
os.close(theirs)
while True: os.write(1, os.read(ours, 4096))`;
const WITHIN = ["python3", "-c", TERMINAL, ...WITHOUT_PROC];

const browser = await browserFor(t);
if (browser)
  t.test("the links of ayes up and ayes room", { skip: NO_MOUNTS }, async (t) => {
    const [folder, port] = [temporaryFolder(t), await freePorts(1)];
    const [url, env] = [`http://127.0.0.1:${port}/`, { HOME: temporaryFolder(t) }];
    const up = async () => {
      const server = await startAyes(folder, ["up", "--replicas", "1", "--port", String(port)], env, WITHIN);
      t.teardown(server.stop);
      return { stop: server.stop, link: /^dashboard (\S+)/m.exec(server.ready)?.[1] ?? "" };
    };
    const visit = await Visit.beginAt(browser, url, 1280);
    const { page } = visit;
    const sent: string[] = [];
    page.on("request", (request) => sent.push(`${request.url().split("#")[0]} ${request.headers().referer}`));

    const first = await up();
    await page.goto(url);
    await visit.see("h1", "Sign in");
    await page.goto(`${first.link}&/cluster`);
    await visit.see('[data-node="n1"] [data-state="up"]');
    t.equal(page.url(), `${url}#/cluster`);

    await first.stop();
    const second = await up();
    await visit.see("h1", "Sign in");
    await page.goto(second.link);
    await visit.see("nav a", "Transactions");

    await page.context().clearCookies();
    const { out } = await runAyes(folder, ["room", "--url", url], env, WITHIN);
    await page.goto(/^room (\S+)/.exec(out)?.[1] ?? "");
    await page.getByLabel("Your name").fill("Ann");
    await visit.press("Log in");
    await visit.miss("main.login");
    t.equal(page.url(), `${url}room`);
    t.notMatch(sent.join("\n"), /ayes_/);
    t.same(visit.wrongs, []);
  });
