/** Prometheus's own `promtool` evaluates the shipped rules. Each alert fires for its failure, and none fires for a healthy server. */

import { spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { skipWithoutServer } from "../requirements.js";
import { temporaryFolder } from "../storage/folder.js";
import { type Test, t } from "../tap.js";
import { ROOT } from "./pages.js";

const RULES = join(ROOT, ".grafana/alerts.yml");
const skip = skipWithoutServer("promtool", spawnSync("promtool", ["--version"]).status === 0);

/** The values of each series in promtool's notation, one for each minute. */
type Series = Record<string, string>;
type Case = { series: Series; minutes?: number; job?: string; isAlone?: true };

const MINUTES = 20;
const DAY = 86_400;
const steady = (value: number): string => `${value}+0x1600`;
const rising = (perMinute: number): string => `0+${perMinute}x1600`;
const FLUSHES = "ayes_flush_duration_seconds_bucket";

/** Each value is close to the threshold of its alert. */
const HEALTHY: Series = {
  up: steady(1),
  ayes_info: steady(1),
  ayes_scrape_success: steady(1),
  'ayes_node_state{state="up"}': steady(1),
  'ayes_node_state{state="gave-up"}': steady(0),
  ayes_node_scrub_timestamp_seconds: `${-1.5 * DAY}+60x1600`,
  ayes_node_auto_repairs_total: steady(1),
  ayes_node_auto_repair_blocked: steady(0),
  ayes_node_restarts_total: rising(0.1),
  ayes_in_doubt_oldest_seconds: steady(29),
  ayes_store_oldest_promise_seconds: steady(59),
  'ayes_expiry_timestamp_seconds{is="certificate"}': steady(16 * DAY),
  'ayes_expiry_timestamp_seconds{is="token"}': steady(5 * DAY),
  ayes_forced_outcomes: steady(0),
  ayes_jobs_failed: steady(0),
  ayes_jobs_blocked: steady(0),
  ayes_jobs_paused: steady(0),
  ayes_jobs_oldest_seconds: steady(599),
  'ayes_job_attempts_total{outcome="completed"}': rising(90),
  'ayes_job_attempts_total{outcome="retry"}': rising(10),
  ayes_job_leases_lost_total: steady(1),
  ayes_job_leases_expired_total: steady(1),
  'ayes_transactions_total{outcome="committed"}': rising(9000),
  'ayes_transactions_total{outcome="aborted",reason="conflict"}': rising(1000),
  ayes_disk_room_bytes: steady(3e9),
  [`${FLUSHES}{le="0.25"}`]: rising(10_000),
  [`${FLUSHES}{le="1"}`]: rising(10_000),
  [`${FLUSHES}{le="+Inf"}`]: rising(10_000),
};
/** Prometheus drops all series of a target that it cannot scrape. */
const DIES: Series = {
  ...Object.fromEntries(Object.keys(HEALTHY).map((name) => [name, ""])),
  ayes_info: "1+0x5 stale",
  up: "1+0x5 0+0x1600",
};

/** What differs from a healthy server, by the alerts that must fire. A healthy and busy server runs next to it. */
const CASES: Record<string, Case[]> = {
  "": [
    { series: {}, minutes: 400 },
    { series: { ...DIES, ayes_info: "" }, job: "another-product" },
    { series: { ayes_info: "1+0x5 stale _x5 1+0x20", up: "1+0x5 0+0x5 1+0x20" } },
    { series: { ayes_jobs_paused: steady(1), ayes_jobs_oldest_seconds: steady(601) } },
  ],
  AyesServerDown: [
    { series: DIES },
    { series: { ...DIES, ayes_info: "", up: steady(0) } },
    { series: DIES, job: "shop" },
    { series: DIES, job: "shop", minutes: 1500 },
  ],
  "AyesGone AyesServerDown": [{ series: DIES, isAlone: true }],
  AyesScrapeFails: [{ series: { ayes_scrape_success: steady(0) } }],
  AyesNodeDown: [{ series: { 'ayes_node_state{state="up"}': steady(0) } }],
  AyesNodeGaveUp: [{ series: { 'ayes_node_state{state="gave-up"}': steady(1) } }],
  AyesScrubOverdue: [{ series: { ayes_node_scrub_timestamp_seconds: steady(-2 * DAY) }, minutes: 400 }],
  AyesAutoRepaired: [{ series: { ayes_node_auto_repairs_total: "0+0x5 1+0x20" } }],
  AyesAutoRepairBlocked: [{ series: { ayes_node_auto_repair_blocked: steady(1) } }],
  AyesRestarts: [{ series: { ayes_node_restarts_total: rising(0.3) } }],
  AyesInDoubt: [{ series: { ayes_in_doubt_oldest_seconds: steady(31) } }],
  AyesStoreInDoubt: [{ series: { ayes_store_oldest_promise_seconds: steady(61) } }],
  AyesExpires: [
    { series: { 'ayes_expiry_timestamp_seconds{is="certificate"}': steady(13 * DAY) }, minutes: 70 },
    { series: { 'ayes_expiry_timestamp_seconds{is="token"}': steady(2 * DAY) }, minutes: 70 },
  ],
  AyesForcedOutcomes: [{ series: { ayes_forced_outcomes: steady(1) }, minutes: 70 }],
  AyesJobsFailed: [{ series: { ayes_jobs_failed: steady(1) } }],
  AyesJobsBlocked: [{ series: { ayes_jobs_blocked: steady(1) } }],
  AyesQueuePaused: [{ series: { ayes_jobs_paused: steady(1) }, minutes: 70 }],
  AyesJobsWait: [{ series: { ayes_jobs_oldest_seconds: steady(601) } }],
  AyesAttemptsFail: [{ series: { 'ayes_job_attempts_total{outcome="retry"}': rising(50) } }],
  AyesLeasesLost: [
    { series: { ayes_job_leases_lost_total: rising(1) } },
    { series: { ayes_job_leases_expired_total: rising(1) } },
  ],
  AyesAborts: [
    {
      series: {
        'ayes_transactions_total{outcome="committed"}': rising(7),
        'ayes_transactions_total{outcome="aborted",reason="conflict"}': rising(3),
      },
    },
  ],
  AyesRefuses: [{ series: { 'ayes_transactions_total{outcome="aborted",reason="disk-full"}': rising(1) } }],
  AyesUnknownOutcomes: [{ series: { 'ayes_transactions_total{outcome="unknown"}': rising(1) } }],
  AyesDiskNearlyFull: [
    { series: { ayes_disk_room_bytes: steady(1e9) } },
    { series: { ayes_disk_room_bytes: "10000000000-10000000x30" } },
  ],
  AyesSlowFlushes: [
    {
      series: {
        [`${FLUSHES}{le="0.25"}`]: steady(0),
        [`${FLUSHES}{le="1"}`]: rising(10),
        [`${FLUSHES}{le="+Inf"}`]: rising(10),
      },
    },
  ],
};

function inputOf(series: Series, job: string, instance: string): object[] {
  const target = `job="${job}",instance="${instance}"`;
  return Object.entries(series)
    .filter(([, values]) => values !== "")
    .map(([name, values]) => ({
      series: name.includes("{") ? name.replace("{", `{${target},`) : `${name}{${target}}`,
      values,
    }));
}

function check(t: Test, alerts: string, { series, minutes = MINUTES, job = "ayes", isAlone }: Case): void {
  const input = inputOf({ ...HEALTHY, ...series }, job, "production");
  const firing = {
    expr: 'count by (alertname) (ALERTS{alertstate="firing"})',
    eval_time: `${minutes}m`,
    exp_samples: (alerts.match(/\w+/g) ?? []).map((name) => ({ labels: `{alertname="${name}"}`, value: 1 })),
  };
  const test = {
    interval: "1m",
    input_series: isAlone ? input : [...input, ...inputOf(HEALTHY, "ayes", "staging")],
    promql_expr_test: [firing],
  };
  const file = join(temporaryFolder(t), "test.yml");
  writeFileSync(file, JSON.stringify({ rule_files: [RULES], evaluation_interval: "1m", tests: [test] }));
  const { status, stdout, stderr } = spawnSync("promtool", ["test", "rules", file], { encoding: "utf8" });
  t.equal(status, 0, `${alerts || "no alert"} after ${minutes} minutes`, { stdout, stderr });
}

t.test("every alert has a case", async (t) => {
  const shipped = readFileSync(RULES, "utf8").match(/(?<=- alert: )\w+/g) ?? [];
  t.same(new Set(Object.keys(CASES).join(" ").match(/\w+/g)), new Set(shipped));
});

t.test("exactly the expected alerts fire", { skip }, async (t) => {
  for (const [alerts, cases] of Object.entries(CASES)) for (const one of cases) check(t, alerts, one);
});
