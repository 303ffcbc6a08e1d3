/** The room: people vote, and a transaction of the cluster does what they say. */

import { until } from "../../../../cli/terminal/polling.js";
import { startsWith, t } from "../../../tap.js";
import { HttpSession } from "../http/http-session.js";
import { Guest } from "./room-guest.js";

const http = await HttpSession.start();
const { cluster, serving } = http;
const { url } = serving;
const ann = await Guest.enter(url, "ann");
const bob = await Guest.enter(url, "bob");
const cara = await Guest.enter(url, "cara", "coordinator");

const fileOf = async (name: string) => (await cluster.files.read(`room/${name}.txt`)).text();

/** Asks for votes, and resolves when the participants are asked. */
async function propose(text: string): Promise<string> {
  const { status, body } = await cara.post("proposals", { text, seconds: 60 });
  if (status !== 200) throw new Error(JSON.stringify(body));
  await Promise.all([ann.sees("voting", text), bob.sees("voting", text)]);
  return String(body.txn);
}

t.test("everybody sees who has come, and hears the others", async (t) => {
  await ann.hears("Client (cara) connected");
  t.same(
    ann.scene?.people.map(({ name, part, node }) => `${name} ${part} ${node}`),
    ["ann participant n1", "bob participant n2", "cara coordinator c1"],
  );
  t.equal((await ann.post("messages", { text: "hi <b>" })).status, 200);
  const line = await bob.hears("hi <b>");
  t.match(line, { name: "ann", at: Number, sinceMs: Number });
  const head = [
    /^POST \/v1\/room\/messages HTTP\/1\.1$/,
    /^host: 127\.0\.0\.1:\d+$/,
    /^user-agent: ./,
    /^content-type: application\/json$/,
    /^content-length: 17$/,
    /^date: .* GMT$/,
  ];
  t.match(line.request?.split("\n"), [...head, "", '{"text":"hi <b>"}']);
});

t.test("all commit, and each has the text in a file", async (t) => {
  const txn = await propose("tea at five");
  t.equal((await cluster.put("other", 1)).outcome, "committed", "other transactions ask nobody");
  t.equal((await cara.post("proposals", { text: "another" })).status, 503, "one vote at a time");
  await ann.post("votes", { vote: "commit", txn });
  t.equal((await ann.post("votes", { vote: "abort", txn })).status, 409, "the first vote counts");
  await until("cara sees a vote", () => cara.scene?.round?.votes?.[0]?.choice === "commit");
  t.notOk(bob.scene?.round?.votes, "participants do not see the votes of others");
  t.notOk(bob.lines.some(({ kind }) => kind === "voted"));
  await bob.post("votes", { vote: "commit", txn });
  for (const one of [ann, bob, cara]) {
    t.match(await one.sees("committed"), { sentence: "Global commit: all voted commit.", learned: [] });
    await until(`${one.name} has the text`, () => one.scene?.file === "tea at five\n");
    t.equal(await fileOf(one.name), "tea at five\n");
  }
  t.match(await cluster.outcome(txn), { outcome: "committed" }, "it is a transaction of the cluster");
  await until("n1 votes by its own rule again", async () => (await cluster.validator("n1")).rule === "always");
});

t.test("one no aborts, and so does a missing vote", async (t) => {
  await propose("a pool");
  await bob.post("votes", { vote: "abort" });
  t.match(await ann.sees("aborted", "a pool"), { sentence: "Global abort: bob voted abort." });
  await cara.post("proposals", { text: "a garden", seconds: 1 });
  const { sentence } = await ann.sees("aborted", "a garden");
  t.equal(sentence, "Global abort: the votes of ann and bob did not arrive in time.");
  t.equal(await fileOf("ann"), "tea at five\n");
});

t.test("the coordinator's node dies before all have voted", async (t) => {
  const txn = await propose("a boat");
  await ann.post("votes", { vote: "commit" });
  await until("n1 has promised", async () =>
    (await cluster.log("n1")).some((entry) => JSON.stringify(entry).includes(txn)),
  );
  t.equal((await ann.post("crash", { at: "now" })).status, 403);
  await cluster.crash("c1", { restart: false });
  t.match(await bob.sees("aborted"), { sentence: "Global abort: c1 went down before the vote of bob arrived." });
  // From n2 itself, or from n3, which may have asked it first.
  const told =
    /^(n2 \(bob\) told n1 \(ann\) that it|n3 told n1 \(ann\) that the transaction is aborted, because n2 \(bob\)) had not voted/;
  await until("ann reads what her node has learned", () => {
    return ann.scene?.round?.learned.some((one) => told.test(one)) === true;
  });
  await until("bob reads what his node did", () => {
    return (
      bob.scene?.round?.learned[1] ===
      "n2 (bob) had not voted yet, so it votes no. The transaction cannot commit without its yes."
    );
  });
  await cluster.restart("c1");
  t.match(await cluster.outcome(txn), { outcome: "aborted" });
});

t.test("it dies when all have voted: who has merely voted knows nothing", async (t) => {
  const txn = await propose("a roof");
  await cluster.crash("c1", { at: "after-decision", txn, restart: false });
  for (const one of [ann, bob]) await one.post("votes", { vote: "commit" });
  const merely = /n2 \(bob\).* told n1 \(ann\) that .* also voted yes, which does not reveal the outcome/;
  await until("ann reads that nobody knows", () => {
    const { state, learned = [] } = ann.scene?.round ?? {};
    return (
      state === "waiting" &&
      merely.test(learned.join(" ")) &&
      /all participants wait for c1 \(cara\)/.test(learned.at(-1) ?? "")
    );
  });
  // Otherwise n2 could learn the outcome first and report it to n1, which replaces its earlier answer.
  await cluster.cut("n1", "n2");
  await cluster.restart("c1");
  t.match(await ann.sees("committed"), {
    sentence: "Global commit: all voted commit.",
    learned: startsWith([/c1/, /n1/, merely]),
  });
  await cluster.cut("n1", "n2", false);
  t.match(await cluster.outcome(txn), { outcome: "committed" });
});

t.test("the coordinator's page closes, and another one comes", async (t) => {
  await propose("a tree");
  await ann.post("votes", { vote: "commit" });
  cara.close();
  t.match(await ann.sees("aborted", "a tree"), {
    sentence: "Global abort: cara left before the vote of bob arrived.",
    learned: [/cara/, /You had voted commit/, "bob had not voted, so n2 votes no.", /No node can have committed/],
  });
  await bob.hears("Client (cara) disconnected");
  const dan = await Guest.enter(url, "dan", "coordinator");
  t.equal(dan.scene?.me.node, "c1");
  await until("dan's file was read", () => dan.scene?.file === "");
  t.match((await ann.post("people", { name: "eve", part: "coordinator" })).body, {
    error: { message: /dan is already the/ },
  });
  dan.close();
  await ann.hears("Client (dan) disconnected");
  const again = await Guest.enter(url, "cara");
  await until("what was committed is there again", () => again.scene?.file === "tea at five\na roof\n");
});

t.test("a Persian name may have a zero-width non-joiner", async (t) => {
  const guest = await Guest.enter(url, "علی\u200cرضا");
  t.equal(guest.scene?.me.name, guest.name);
  guest.close();
  await ann.hears(`Client (${guest.name}) disconnected`);
});

t.test("what nobody should send is refused", async (t) => {
  const refusals: [string, object, number][] = [
    ["people", { name: "ann", part: "participant" }, 400],
    ["people", { name: "eve", part: "king" }, 400],
    ["people", { name: "../../ann", part: "participant" }, 400],
    ["people", { name: "a\u202eb", part: "participant" }, 400],
    ["people", { name: "a\u200cb", part: "participant" }, 400],
    ["people", { name: " ", part: "participant" }, 400],
    ["people", { name: "x".repeat(41), part: "participant" }, 413],
    ["people", { name: 7, part: "participant" }, 400],
    ["messages", { text: "" }, 400],
    ["messages", { text: "x".repeat(1001) }, 413],
    ["messages", { words: "hi" }, 400],
    ["proposals", { text: "not by me" }, 403],
    ["proposals", { text: "two\nlines" }, 400],
    ["proposals", { text: "x", seconds: 0 }, 400],
    ["votes", { vote: "perhaps" }, 400],
    ["votes", { vote: "commit" }, 409],
  ];
  for (const [what, body, status] of refusals) {
    const answer = await ann.post(what, body);
    t.equal(answer.status, status, `${what} ${JSON.stringify(body).slice(0, 60)}: ${JSON.stringify(answer.body)}`);
  }
  const stranger = new Guest(url, "eve");
  t.equal((await stranger.post("messages", { text: "hi" })).status, 404, "without a seat");
  t.equal((await http.send("/v1/room/events")).status, 404);
  t.equal((await http.post("/v1/room/messages", { text: "hi" })).status, 403, "without the word");
});

t.test("a node that votes by a rule of its own keeps it", async (t) => {
  await cluster.validate("n2", { rule: "max-value-bytes", bytes: 100 });
  const eve = await Guest.enter(url, "eve", "coordinator");
  const { status, body } = await eve.post("proposals", { text: "x" });
  t.match({ status, body }, { status: 400, body: { error: { message: /n2 has the validator max-value-bytes/ } } });
  t.match(await cluster.validator("n2"), { rule: "max-value-bytes" });
  t.match((await ann.post("lead", {})).body, { error: { message: /eve is already the coordinator/ } });
  eve.close();
  await ann.hears("Client (eve) disconnected");
});

t.test("a participant becomes the coordinator when there is none", async (t) => {
  t.equal((await ann.post("lead", {})).status, 200);
  await until("ann coordinates", () => ann.scene?.me.part === "coordinator" && ann.scene.me.node === "c1");
  t.match((await bob.post("lead", {})).body, { error: { message: /ann is already the coordinator/ } });
});
