/** Limits are what their pages say, and each has a test. So are the packages that the page about security names. */

import { existsSync } from "node:fs";
import { join } from "node:path";
import { LIMITS } from "../../runtime/api/limits.js";
import { checkLimits } from "../../runtime/server/http/protocol/connection-limits.js";
import { grouped, inUnits } from "../../runtime/support/text.js";
import { installedPackages } from "../package/installed.js";
import { contains, t } from "../tap.js";
import { allPages, ROOT, textOf } from "./pages.js";

const LIMITS_PAGE = "docs/reference/limits.md";
/** The limits of a server, those during an outage, and those of the internal queues. */
const limits = [
  section(LIMITS_PAGE, "Server limits"),
  section("runtime/server/LIMITS.md", "Requests and connections"),
  section("runtime/cluster/LIMITS.md", "While a node hangs"),
  section("runtime/addons/databases/LIMITS.md", "During an outage"),
  section("runtime/README.md", "Internal queues"),
].join("");

function section(page: string, heading: string): string {
  return textOf(page).split(`\n## ${heading}\n`)[1]?.split("\n## ")[0] ?? "";
}

/** The test of each limit, by the name of its row. */
const TESTS: Readonly<Record<string, readonly string[]>> = {
  "test/runtime/server/http/http-limits.long.test.ts": [
    "connections",
    "connections per source",
    "unfinished request bodies per source",
    "streams",
    "request line and headers",
    "URL",
    "time for the headers",
    "compressed body",
    "a client that reads nothing",
    "response to one read",
  ],
  "test/runtime/server/pipelining.test.ts": [
    "pipelined requests that run behind another one, in all connections",
    "pipelined requests that wait",
  ],
  "test/runtime/server/http/http-input.test.ts": ["body"],
  "test/runtime/server/http/http-files-curl.test.ts": ["file as"],
  "test/runtime/server/http/costly-json.test.ts": ["JSON in a body"],
  "test/runtime/server/http/memory.test.ts": ["memory for requests and unread responses"],
  "test/runtime/server/http/large-writes.long.test.ts": [
    "requests of over 64 KiB that the server reads and answers at a time",
    "transactions of over 8 KiB among them, counted once for each replica",
  ],
  "test/runtime/engines/batches/clusters.long.test.ts": ["batches of writes in progress in one store"],
  "test/runtime/server/http/stalled-clients.long.test.ts": ["concurrent backups and exports"],
  "test/runtime/server/http/http-files-streams.test.ts": ["time for a body", "concurrent file uploads"],
  "test/runtime/server/http/slow-readers.long.test.ts": [
    "events queued for a live view",
    "lines queued for a recording",
  ],
  "test/runtime/engines/remote/link-limits.long.test.ts": [
    "a frame from a connected client",
    "time for the rest of a frame",
  ],
  "test/runtime/engines/remote/link.long.test.ts": ["concurrent calls per connected client"],
  "test/runtime/cluster/reads/many-watches.long.test.ts": ["watches"],
  "test/runtime/cluster/routing/overload.long.test.ts": [
    "concurrent transactions and reads",
    "reads and lookups of outcomes that a node has not read",
    "reads that wait for room at one node",
  ],
  "test/runtime/cluster/routing/admission.test.ts": ["transactions that the nodes work on at a time"],
  "test/runtime/server/http/read-bursts.long.test.ts": [
    "time for reads in one turn of the event loop",
    "concurrent scans, and concurrent watches that catch up",
  ],
  "test/runtime/cluster/validators/ballots.long.test.ts": ["votes that wait for people"],
  "test/runtime/server/access/access.test.ts": ["wrong tokens per source"],
  "test/runtime/cluster/routing/backlogs.long.test.ts": [
    "a node's backlog",
    "time for which a node with a full backlog has read nothing",
  ],
  "test/crash/outages/outages.long.test.ts": ["time for which the external decision log has not answered"],
  "test/cli/prove/simulation/bounds.long.test.ts": [
    "transactions that have waited for the external decision log for over 0.5 s",
    "repeated questions about transactions that a node or etcd leaves unanswered",
    "repeated pages of a copy that an in-sync replica leaves unanswered",
  ],
  "test/runtime/cluster/decisions/register-link.test.ts": [
    "concurrent requests of a node to the external decision log about overdue transactions",
  ],
  "test/actors/waiting-clients.test.ts": ["requests that wait at a node for one transaction's outcome"],
  "test/runtime/cluster/files/content-line.test.ts": [
    "time for which another machine answers no request for the bytes of files",
  ],
  "test/contract/transport.test.ts": ["bytes that wait in a socket to another process or machine"],
  "test/runtime/participants/pool-queue.test.ts": ["pending requests in a pool of PostgreSQL, MariaDB or MySQL"],
  "test/runtime/async/shared-runs.test.ts": ["reads of keys that wait for a shared statement"],
  "test/runtime/engines/files/collector.test.ts": ["failed uploads that wait to be deleted early"],
  "test/runtime/addons/etcd/etcd-silence.test.ts": [
    "time without a response from any member of etcd",
    "requests that have waited for etcd, once it responds",
  ],
};

t.test("every limit has a test", async (t) => {
  for (const path of Object.keys(TESTS)) t.ok(existsSync(join(ROOT, path)), path);
  const rows = limits.matchAll(/^\| (?!What)\**([\w,.' -]+)\**.*\|$/gm);
  t.same([...rows].map(([, name = ""]) => name.trim()).sort(), Object.values(TESTS).flat().sort());
});

t.test("the limits that can be changed", async (t) => {
  const { connectionsPerSource, streams } = checkLimits();
  const numberIn = (name: string) =>
    Number(new RegExp(`^\\| \\*\\*${name}\\*\\*.*?\\| ([\\d,]+)`, "m").exec(limits)?.[1]?.replaceAll(",", ""));
  t.equal(numberIn("connections per source"), connectionsPerSource);
  t.equal(numberIn("streams"), streams);
  t.ok(numberIn("connections") >= checkLimits().connections, "fewer where fewer files may be open");
});

t.test("the size limits", async (t) => {
  const page = textOf(LIMITS_PAGE);
  for (const row of [
    `a key | ${grouped(LIMITS.keyBytes)} bytes; an array key has up to ${LIMITS.keyParts} elements`,
    `a job's data or result | ${inUnits(LIMITS.valueBytes)},`,
    `idempotency key | ${LIMITS.idCharacters} characters`,
    `operations | ${grouped(LIMITS.operations)} on keys; only the transaction's size limits those on files`,
    `size | ${inUnits(LIMITS.transactionBytes)}; each operation after the first ${grouped(LIMITS.lightOperations)}`,
    `a snapshot | ${grouped(LIMITS.readKeys)} keys and ${LIMITS.readScans} scans`,
    `a file | ${inUnits(LIMITS.fileBytes)} in a cluster, 1 GiB in a SQL database, 4 MiB in etcd; up to ${inUnits(LIMITS.inlineBytes)} without [staging]`,
    `path | ${grouped(LIMITS.pathBytes)} bytes`,
  ]) {
    t.ok(page.includes(row), row);
  }
  const extraBytes = (LIMITS.fileOperations - LIMITS.lightOperations) * LIMITS.extraBytes;
  t.ok(extraBytes > LIMITS.transactionBytes, "operations on files reach the limit on the size first");
});

t.test("a limit stands on one page", async (t) => {
  const pages = allPages().filter((page) => /^(docs\/|README|CHANGELOG)/.test(page));
  const retention = [/last 50,000|50,000 (other|outcomes)/, /five million/];
  for (const limit of [...retention, /16 GiB/, /1,024 bytes/, /128 characters/]) {
    t.same(
      pages.filter((page) => limit.test(textOf(page))),
      [retention.includes(limit) ? "docs/guides/idempotency.md" : LIMITS_PAGE],
      String(limit),
    );
  }
});

t.test("the packages that run a script, and the licences", async (t) => {
  const page = textOf(".github/SECURITY.md");
  const shipped = [...installedPackages()];
  const scripts = shipped
    .filter(([, { hasInstallScript }]) => hasInstallScript)
    .map(([path]) => path.replace(/.*node_modules\//, ""));
  t.same(scripts, ["lmdb", "msgpackr-extract"]);
  for (const name of scripts) t.match(page, contains(`\`${name}\``));
  for (const [path, { license = "none" }] of shipped) {
    // Of several we may choose.
    const choices = license.replaceAll(/[()]/g, "").split(" OR ");
    t.ok(
      choices.some((choice) => page.includes(choice)),
      `${path}: ${license}`,
    );
  }
});
