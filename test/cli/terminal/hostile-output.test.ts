/** Keys, values and reasons of others cannot move a terminal's cursor, add lines to a list, or end one in a log. */

import { Writable } from "node:stream";
import { jsonLine } from "../../../cli/statements/json.js";
import { Printer } from "../../../cli/statements/printer.js";
import type { Reply } from "../../../cli/statements/reply.js";
import { AyesError } from "../../../runtime/api/errors.js";
import type { Doubt } from "../../../runtime/api/in-doubt.js";
import { contains, t } from "../../tap.js";

const BAD = "a\u001b]0;title\u0007\u001b[2J\u009b1A\u007f\r\nb\u2028c";
const READING = { replica: "n1", read: "linearizable", waited: false, position: "x.1" } as const;
const WHY = { code: "vetoed", node: "n1", key: BAD, detail: BAD } as const;

const REPLIES: Reply[] = [
  { kind: "keys", keys: [BAD, [BAD, 1]], more: false },
  { kind: "read", read: { key: BAD, value: BAD, version: "1", ...READING } },
  { kind: "reads", reads: [{ key: BAD, value: { [BAD]: BAD }, version: "1", ...READING }] },
  { kind: "locks", locks: [{ node: "n1", txn: BAD, writes: [BAD], reads: [[BAD]], ranges: [] }] },
  { kind: "outcome", answer: { outcome: "aborted", txn: BAD, why: WHY } },
  { kind: "log", records: [{ kind: "prepared", txn: BAD, key: BAD }] },
  { kind: "change", event: { position: "x.1", txn: BAD, changes: [{ key: BAD, value: BAD }] } },
  { kind: "failed", error: new AyesError("vetoed", BAD, { key: BAD }) },
];

function shown(reply: Reply, terminal: boolean, json = false): string {
  let text = "";
  const sheet = new Writable({
    write(chunk, _encoding, done) {
      text += chunk;
      done();
    },
  });
  new Printer({ json, quiet: false, terminal, colour: terminal, prefix: "" }, sheet, sheet).show(reply);
  return text;
}

t.test("at a terminal", async (t) => {
  for (const reply of REPLIES) {
    const text = shown(reply, true);
    t.match(text, /a.*title/, reply.kind);
    // biome-ignore lint/suspicious/noControlCharactersInRegex: they are what must not be there
    t.notMatch(text, /\u001b(?!\[\d{1,2}m)|[\u0000-\u0008\u000b-\u001a\u007f-\u009f]/, "nothing but colours of ours");
  }
});

t.test("our own colours are no text", async (t) => {
  const held = { id: 1, node: "n1", txn: "t", says: "prepare", at: 0, kind: "message", source: "c1" } as const;
  const waits = { protocol: "2pc", state: "undecided", ageMs: 0, keys: ["a"], waitingFor: [] } as const;
  const doubt = { txn: "t", ...waits, logs: [], forced: [], readers: {}, objections: {} } as unknown as Doubt;
  const replies: Reply[] = [
    { kind: "held", list: { held: [{ ...held, body: { kind: "prepare" } }], more: 0 }, answers: [] },
    { kind: "doubts", doubts: [doubt] },
    { kind: "constraints", constraints: [{ prefix: "a", min: 0 }] },
    { kind: "locks", locks: [{ node: "n1", txn: "t", writes: ["a"], reads: [], ranges: [] }] },
  ];
  const before = process.env.FORCE_COLOR;
  process.env.FORCE_COLOR = "1";
  const texts = replies.map((reply) => shown(reply, true));
  if (before === undefined) delete process.env.FORCE_COLOR;
  else process.env.FORCE_COLOR = before;
  for (const text of texts) {
    t.match(text, contains("\u001b["), "it is coloured");
    t.notMatch(text, contains("\\u001b"));
  }
});

t.test("on a pipe and as JSON a key is one line", async (t) => {
  t.equal(shown({ kind: "keys", keys: [BAD, "b"], more: false }, false).split("\n").length, 3);
  for (const reply of REPLIES) {
    const text = shown(reply, false, true);
    t.equal(text.trimEnd().split(/[\n\r\u0085\u2028\u2029]/).length, reply.kind === "keys" ? 2 : 1, reply.kind);
  }
  t.equal(JSON.parse(jsonLine({ BAD })).BAD, BAD, "and is read back as it was");
});
