/** What people do on the page: vote, each on a page of their own. */

import type { Test } from "../tap.js";
import type { Visit } from "./browser.js";
import { HOSTILE } from "./data-view.js";
import type { View } from "./pictures.js";
import type { Stage } from "./stage.js";

/** Four pages: one that proposes, and one for each person. */
export type Company = { proposer: Visit; people: Visit[] };

type Picture = (view: View) => Promise<void>;

const NODES = ["n1", "n2", "n3"];
const PROPOSER = "ann <b>";

/** Everybody opens the page of their node, and lets themselves be asked. */
export async function peopleTakeTheirSeats(t: Test, { proposer, people }: Company): Promise<void> {
  for (const [index, visit] of people.entries()) {
    await visit.page.goto(`${visit.url}vote/${NODES[index]}`);
    await visit.see(".notice", `${NODES[index]} gets no ballots, because it votes automatically.`);
    await visit.press("Ask a person");
    await visit.miss(".notice");
    await visit.see(".empty", "No ballot is waiting.");
  }
  await proposer.open("vote");
  for (const node of NODES) await proposer.see("tr", new RegExp(`${node}\\s*asks a person`));
  t.pass("all are asked from now on");
}

async function propose({ page }: Visit, text: string, name: string): Promise<void> {
  await page.getByRole("textbox", { name: "Proposal" }).fill(text);
  await page.getByRole("textbox", { name: "Key" }).fill(name);
  await page.getByRole("textbox", { name: "Proposer" }).fill(PROPOSER);
  await page.getByRole("combobox", { name: "Timeout" }).selectOption("5 min");
  await page.getByRole("button", { name: "Propose", exact: true }).click();
}

export async function allCommit(t: Test, { proposer, people }: Company, picture: Picture): Promise<void> {
  const [text = ""] = HOSTILE;
  const name = "roof <i>";
  await propose(proposer, text, name);
  for (const visit of people) {
    await visit.see(".ballot h2", text);
    await visit.see(".ballot .origin", `Proposed by ${PROPOSER} at`);
    await visit.see(".ballot [role=timer]", /^Timeout in (299|2[5-9]\d|300) s/);
  }
  await proposer.see(".card", /Waiting for n1.* to vote/);
  await picture({ name: "vote", address: "vote/n2", ready: ".ballot .proposal" });
  for (const visit of people) {
    await visit.press("Commit");
    await visit.see(".question [data-vote$=yes]", "(you)");
  }
  for (const visit of [proposer, ...people]) {
    await visit.see(".card[data-outcome=committed]");
    await visit.see(".adopted th", name);
    await visit.see(".adopted td", text);
    t.equal(await visit.page.locator("main img, main i, main .origin b").count(), 0, "a text stays a text");
  }
}

export async function oneAborts(t: Test, { proposer, people: [first, second] }: Company): Promise<void> {
  await propose(proposer, "a pool", "pool");
  await second?.see(".ballot .proposal", "a pool");
  await second?.page.getByRole("textbox", { name: "Reason for an abort" }).fill("too <b>expensive</b>");
  await second?.press("Abort");
  await proposer.see(".question[data-outcome=aborted] [data-vote='n2 no']", "too <b>expensive</b>");
  await first?.see(".empty", "No ballot is waiting.");
  t.notOk((await proposer.texts(".adopted th")).includes("pool"));
}

export async function nobodyAnswers(t: Test, { people: [first] }: Company, stage: Stage): Promise<void> {
  const operations = [{ op: "put", key: "a", value: { list: [1, "<i>"] } }];
  const checks = [{ key: "nothing", is: "absent" }];
  const ended = stage.tell("v1/transactions", { operations, checks, deadlineMs: 4000 });
  await first?.see(".ballot li", 'put a {"list":[1,"<i>"]}');
  await first?.see(".ballot li", "only if nothing absent");
  await first?.see(".ballot [role=timer].bad", /^Timeout in [1-4] s, which counts as Abort/);
  t.match(await ended, { outcome: "aborted", why: { detail: /the person at n\d did not answer in time/ } });
  await first?.miss(".ballot");
  await first?.see(".question [role=status]", /^You missed this vote/);
}

/** The coordinator tells one and dies; the others learn it from that one, and the page says so. */
export async function participantsAskEachOther(t: Test, company: Company, stage: Stage): Promise<void> {
  const { proposer, people } = company;
  await stage.tell("v1/nodes/c1/crash", { at: "partial-decision", targets: ["n1"], restart: false });
  await propose(proposer, "a garden", "garden");
  for (const visit of people) {
    await visit.see(".ballot .proposal", "a garden");
    await visit.press("Commit");
  }
  await people[2]?.see(".question[data-outcome=committed]", /n3 learned from n1/);
  await people[2]?.see(".adopted th", "garden");
  await stage.becomes("c1", "held");
  await stage.tell("v1/nodes/c1/restart", {});
  await stage.becomes("c1", "up");
  t.pass("while nobody led");
}

/** What was committed is there again, and people are asked again. */
export async function allIsThereAgain(t: Test, { proposer, people }: Company, stage: Stage): Promise<void> {
  await stage.leave();
  await proposer.see(".notice", /does not answer/);
  await stage.comeBack();
  await proposer.miss(".notice");
  await people[0]?.open("vote/n1");
  await people[0]?.see(".adopted th", "garden");
  await proposer.open("vote");
  await propose(proposer, "again", "again");
  await people[0]?.see(".ballot .proposal", "again");
  // The Vote tab leads with the ballots of all participants.
  for (const node of NODES) await proposer.see(`.head ~ .ballot[data-node=${node}] button`, "Commit");
  await proposer.see(".ballot + p a[href=room]");
  // After a vote, the next ballot moves under the pointer, and gets the second half of a double click.
  const commit = proposer.page.locator(".ballot[data-node=n1]").getByRole("button", { name: "Commit" });
  await commit.dispatchEvent("click", { detail: 2 });
  await proposer.press("Abort", ".ballot[data-node=n1]");
  await proposer.see(".card[data-outcome=aborted]", "n1 voted Abort.");
  t.pass("the rule outlived the program");
}
