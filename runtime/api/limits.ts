/** Limits on what programs send. Checks refuse by them, and the OpenAPI document, the manual's tests and tools read them here. */

const KIB = 1024;
const MIB = 1024 * KIB;
const GIB = 1024 * MIB;

export const LIMITS = {
  keyBytes: 1024,
  /** Parts of a composite key. */
  keyParts: 32,
  valueBytes: MIB,
  /** Keys and values of a transaction together. */
  transactionBytes: 16 * MIB,
  /** Operations on keys in a transaction. */
  operations: 10_000,
  /** Each operation beyond so many counts as `extraBytes` more, so that others wait no longer for many keys than for large values. */
  lightOperations: 1000,
  extraBytes: KIB,
  checks: 1000,
  /** Operations with those on files: a folder may have more files than a transaction has keys. */
  fileOperations: 20_000,
  pathBytes: 1024,
  fileBytes: 16 * GIB,
  sqlFileBytes: GIB,
  etcdFileBytes: 4 * MIB,
  /** A file up to this size stands in its row. */
  inlineBytes: 64 * KIB,
  /** A JSON Schema in a constraint. */
  schemaBytes: 64 * KIB,
  idCharacters: 128,
  /** Why a person votes no, or forces an outcome. */
  reasonCharacters: 1000,
  /** Steps, calls, sleeps and waits of one job. */
  steps: 1000,
  /** The jobs of one `sendMany`, and their data together. */
  sentJobs: 10_000,
  sentBytes: 64 * MIB,
  /** The progress of a job, as JSON. */
  progressCharacters: 4096,
  deadlineMs: 600_000,
  ttlMs: 10 * 366 * 24 * 60 * 60 * 1000,
  /** Keys, and scans, that are read at one moment. */
  readKeys: 1000,
  readScans: 100,
  /** Entries of a page: of a scan, of files, of a log. */
  pageEntries: 10_000,
  /** Transactions on a page of committed changes. */
  changes: 1000,
  /** Transactions on a page of traces. */
  traces: 5000,
};

/** How long a call waits unless its caller says. */
export const DEFAULT_DEADLINE_MS = 5000;
/** A sender cannot see its bytes move. It takes a request to have arrived when a link of 128 kbit/s would have carried it. */
export const SLOWEST_BYTES_PER_MS = 16;
/** An upload, or its staged content, is dropped when it has not been used for this long. */
export const UPLOAD_IDLE_MS: number = 10 * 60_000;
/** Entries of a page unless its caller says. */
export const DEFAULT_ENTRIES = 100;
/** By default, a job id that the application has chosen deduplicates for this long after the send, and for as long as its job is unfinished. */
export const DEDUPLICATION_MS: number = 24 * 60 * 60 * 1000;
