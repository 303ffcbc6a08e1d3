/** Options of `open`, and the parts of which a cluster is made. */

import type { Settings } from "../../actors/timeouts.js";
import type { Millis, NodeId, ProtocolName } from "../../actors/transaction.js";
import type { Membership, Shape } from "../api/config.js";
import type { JournalLine } from "../api/journal.js";
import type { Log } from "../api/log.js";
import type { MachineAddress } from "../api/machines.js";
import type { OptionRules } from "../api/option-rules.js";
import type { Stores } from "../api/participant-api.js";
import type { RecordingEntry } from "../api/recording.js";
import type { Distance } from "../node/hosts/distance.js";

export type OpenOptions = {
  /** The data folder (default `./ayes-data`). It is made when missing. */
  data?: string | undefined;
  /**
   * Only opens a cluster that is in the data folder, and never begins one (default false). For a service: the disk may not be
   * mounted.
   */
  mustExist?: boolean | undefined;
  /** A data folder of its own in the system's temporary folder, removed at `close`. */
  temporary?: boolean | undefined;
  /** How many replicas vote on transactions and hold all data (default 3). Fixed when the folder is made. */
  replicas?: number | undefined;
  /** How many coordinators share the transactions (default 1). Fixed when the folder is made. */
  coordinators?: number | undefined;
  /**
   * Where nodes run: in threads of this process (default), so that reads look at the stores directly, or each in a process
   * of its own.
   */
  hosts?: "threads" | "processes" | undefined;
  /**
   * Replicas on machines of their own, each kept by `ayes participant`: where each listens, by its name. The coordinator
   * runs here. Addresses may change later, names may not.
   */
  participants?: Readonly<Record<NodeId, MachineAddress>> | undefined;
  /** With `participants`: the name of the coordinator (default: that in its certificate, or `c1`). */
  id?: NodeId | undefined;
  /** With `participants`: the folder with the certificate of this machine, as `ayes cert` makes it. */
  cert?: string | undefined;
  /** With `participants`: how long to wait between the phases, in milliseconds, so that a person can pull a plug. */
  delayMs?: Millis | undefined;
  /** With `participants`: how long a decision is on disk before they are told, in milliseconds. */
  tellDelayMs?: Millis | undefined;
  /** With `participants`: allow three-phase commit, though replicas can decide differently when a link is cut. */
  acceptUnsafe3pc?: boolean | undefined;
  /**
   * A register that keeps the decisions of two-phase commit, so that participants finish without their coordinator:
   * `etcd://HOST:PORT,HOST:PORT/NAME`. A cluster has it from its beginning on, or never.
   */
  register?: string | undefined;
  /** With `register` at `etcds://`: certificates of the authorities to trust, as PEM (default: those of Node). */
  registerCa?: string | undefined;
  /** Whether `crash` is allowed (default false). */
  chaos?: boolean | undefined;
  /** Only with `chaos` and processes, for tests: dial links at sockets `SOURCE-TARGET` in this folder. */
  detour?: string | undefined;
  /**
   * Handling of a transaction that did not commit, or may not have: return a result with its `outcome` (default), or
   * with `throw` throw an `AyesError`. The cluster is a `ThrowingCluster` then.
   */
  aborts?: "return" | undefined;
  /**
   * Databases and other stores that take part in transactions, by name: `{ orders: postgres(pool) }`. Functions join them
   * by `t.join("orders")`.
   */
  stores?: Stores | undefined;
  /** The protocol of transactions that name none (default: that of the folder, `2pc` or, for an up-set, `3pc`). */
  protocol?: ProtocolName | undefined;
  /**
   * Replicas that vote: `all` (default), so that a dead one makes writes abort; or the `up-set`, those that are up to
   * date, which others join once they have caught up. Fixed when the folder is made.
   */
  membership?: Membership | undefined;
  /** Time-outs of nodes, and how much they remember. */
  settings?: Partial<Settings> | undefined;
  /** Whether to trace transactions without being asked, as long as there are few (default false). See `Tracing`. */
  trace?: boolean | undefined;
  /** Receives the operator's log. */
  log?: Log | undefined;
  /** Receives every turn of every node. It costs time. */
  journal?: ((line: JournalLine) => void) | undefined;
  /** Receives all that is needed to run every node again, from the beginning. It costs time. See `Tracing`. */
  record?: ((entry: RecordingEntry) => void) | undefined;
};

const SETTING_RULES: OptionRules<Settings> = {
  resendAfterMs: "number",
  inquireAfterMs: "number",
  retainedOutcomes: "number",
  retainedChanges: "number",
};

export const OPEN_RULES: OptionRules<OpenOptions> = {
  data: "path",
  mustExist: "flag",
  temporary: "flag",
  replicas: "checked",
  coordinators: "checked",
  hosts: ["threads", "processes"],
  participants: "checked",
  id: "text",
  cert: "text",
  delayMs: "number",
  tellDelayMs: "number",
  acceptUnsafe3pc: "flag",
  register: "text",
  registerCa: "text",
  chaos: "flag",
  detour: "text",
  aborts: "checked",
  stores: "checked",
  protocol: "checked",
  membership: "checked",
  settings: SETTING_RULES,
  trace: "flag",
  log: "function",
  journal: "function",
  record: "function",
};

/** Inputs from which a cluster is made once its folder is locked. */
export type Parts = {
  folder: string;
  shape: Shape;
  sockets: string;
  /** For replicas on other machines. */
  distance?: Distance | undefined;
  options: OpenOptions;
  cleanUp: (() => void)[];
};
