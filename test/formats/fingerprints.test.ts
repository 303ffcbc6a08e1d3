/** Fingerprints are stored in logs and in idempotency records. A request that is repeated after an upgrade must still match its record. */

import { createHash } from "node:crypto";
import { fingerprint } from "../../actors/data/hash.js";
import type { Operation, Value } from "../../actors/transaction.js";
import { t } from "../tap.js";

const KEYS: string[] = ["a", "orders/7", "größe/😀", "k".repeat(500)];
const NUMBERS: number[] = [1, 7, 86_400_000, 1_800_000_000_000, Number.MAX_SAFE_INTEGER];
const VALUES: Value[] = [
  "1",
  '"1"',
  '"at"',
  '{"é":["😀",null]}',
  new Uint8Array(),
  Uint8Array.of(49),
  Uint8Array.of(0, 255),
];
const LIFETIMES: object[] = [{}, ...NUMBERS.flatMap((ms) => [{ ttlMs: ms }, { expiresAt: ms }])];

/** `digest` covers the fingerprints of all requests of the kind. Release 0.9.0 has computed these digests. */
const KINDS: Record<Operation["op"], { on(key: string): Operation[]; digest: string }> = {
  put: {
    on: (key) => VALUES.flatMap((value) => LIFETIMES.map((lifetime) => ({ op: "put", key, value, ...lifetime }))),
    digest: "87f34c9a9b77fd06",
  },
  del: { on: (key) => [{ op: "del", key }], digest: "aae19a9ff3b33b3e" },
  add: {
    on: (key) => [0, ...NUMBERS, ...NUMBERS.map((number) => -number)].map((delta) => ({ op: "add", key, delta })),
    digest: "835ffe148a3bcff5",
  },
  copy: { on: (key) => KEYS.map((source) => ({ op: "copy", key, source })), digest: "cd30bb3f727abae6" },
  expire: { on: (key) => NUMBERS.map((at) => ({ op: "expire", key, at })), digest: "fbfcbde457af05ab" },
};

for (const [kind, { on, digest }] of Object.entries(KINDS)) {
  t.test(`the fingerprints of ${kind}`, async (t) => {
    const operations = KEYS.flatMap(on);
    const alone = operations.map((operation) => fingerprint([operation], []));
    t.equal(new Set(alone).size, operations.length, "differ between requests");
    const together = fingerprint(operations, [{ key: "a", is: "equals", value: "1" }]);
    const found = createHash("sha256")
      .update([...alone, together].join())
      .digest("hex");
    t.equal(found.slice(0, 16), digest, "are those that earlier releases have stored");
  });
}

t.test("the time to live of an addition is part of its fingerprint", async (t) => {
  const add = { op: "add", key: "a", delta: 1 } as const;
  const prints = [{}, { ttlMs: 1000 }, { ttlMs: 1000, expiresAt: 5000 }].map((life) =>
    fingerprint([{ ...add, ...life }], []),
  );
  t.not(prints[0], prints[1]);
  t.equal(prints[1], prints[2], "but the instant that follows from it is not");
});

t.test("the instant that follows from a time to live is no part of the fingerprint", async (t) => {
  const put = { op: "put", key: "a", value: "1", ttlMs: 1000 } as const;
  for (const operation of [put, { ...put, expiresAt: 5000 }]) t.equal(fingerprint([operation], []), 6154630713258895);
});
