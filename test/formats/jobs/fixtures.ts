/** Which releases have left unfinished jobs, and where. A release is listed if it has changed what is stored. */

import { join } from "node:path";
import { FORMATS } from "../golden.js";

/** In `postgres-keys`, the role could not create the job tables, so the release has stored its jobs as keys. */
export type Medium = "cluster" | "sqlite" | "postgres" | "postgres-keys";
export type Feature = "sagas" | "uploads" | "strict";
export type Fixture = { version: string; commit: string; medium: Medium; features: readonly Feature[]; file: string };

const ALL: readonly Feature[] = ["sagas", "uploads", "strict"];

function fixtures(version: string, commit: string, media: Medium[], features: readonly Feature[]): Fixture[] {
  return media.map((medium) => {
    const name = `jobs-${medium}${version === "0.1.0" ? `-${commit}` : ""}`;
    const file = join(FORMATS, version, `${name}.${medium.startsWith("postgres") ? "sql" : "json"}.gz`);
    return { version, commit, medium, file, features: medium === "postgres-keys" ? ["sagas", "strict"] : features };
  });
}

export const FIXTURES: readonly Fixture[] = [
  // Jobs are keys in every engine, and have no index entries.
  ...fixtures("0.1.0", "e813e223", ["cluster", "sqlite", "postgres"], []),
  // The job table lacks the columns `worker`, `traceparent` and `max_attempts`.
  ...fixtures("0.1.0", "c7ee2b4e", ["sqlite", "postgres"], []),
  // The internal job `cancel` stops the children of a saga.
  ...fixtures("0.2.0", "6009fcd2", ["cluster", "sqlite"], ["sagas"]),
  // A teardown stops them.
  ...fixtures("0.3.0", "a497c103", ["cluster", "sqlite"], ["sagas"]),
  // A deletion does not name its storage, and the head of a saga has no `strict`.
  ...fixtures("0.4.0", "47ff66fc", ["cluster", "sqlite"], ["sagas", "uploads"]),
  // A queue of deletions has only the basic fingerprint of its database.
  ...fixtures("0.5.0", "bf009ca4", ["cluster", "sqlite"], ALL),
  ...fixtures("0.11.0", "c8c230e0", ["cluster", "sqlite", "postgres-keys"], ALL),
];
