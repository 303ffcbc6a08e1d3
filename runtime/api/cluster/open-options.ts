/** Options of `open`, and the parts of which a cluster is made. */

import type { Millis, NodeId, ProtocolName } from "../../../actors/transaction.js";
import type { Settings } from "../../../actors/waits/timeouts.js";
import type { Log } from "../log.js";
import type { OptionRules } from "../option-rules.js";
import type { Stores } from "../participants.js";
import type { JournalLine } from "./journal.js";
import type { RecordingEntry } from "./recording.js";
import type { MachineAddress, Membership } from "./shape.js";

/** Options of `open()`. */
export type OpenOptions = {
  /** The data folder, which is created if it is missing. Default: `./ayes-data`. */
  data?: string | undefined;
  /**
   * Fails instead of creating a new cluster if the data folder holds none. Default: false. Set it for a service, so
   * that an unmounted disk is not mistaken for an empty cluster.
   */
  mustExist?: boolean | undefined;
  /** Uses a new folder in the system's temporary folder, and deletes it on `close()`. For tests. Default: false. */
  temporary?: boolean | undefined;
  /**
   * The number of replicas: 1 to 9. Default: 3. Each replica holds all data and votes on transactions. This applies
   * when the cluster is created. Use `nodes.add()` and `nodes.remove()` to change it later.
   */
  replicas?: number | undefined;
  /** The number of coordinators: 1 to 9. Default: 1. It is fixed when the cluster is created. */
  coordinators?: number | undefined;
  /**
   * Where the nodes run: in worker `threads` of this process, which makes reads faster, or in child `processes`.
   * Default: `threads`.
   */
  hosts?: "threads" | "processes" | undefined;
  /**
   * Replicas on other machines, each run by `ayes participant`, as a map from name to `HOST:PORT`. The coordinator runs
   * in this process. The addresses can change later, but the names cannot.
   */
  participants?: Readonly<Record<NodeId, MachineAddress>> | undefined;
  /** With `participants`: the name of the coordinator. Default: the name in its certificate, or `c1`. */
  id?: NodeId | undefined;
  /** With `participants`: the folder with this machine's certificate, as created by `ayes cert`. */
  cert?: string | undefined;
  /**
   * With `participants`: rebuilds the coordinator from the participants if its data folder is empty, damaged or outdated.
   * The participants refuse the old coordinator from then on. Default: false.
   */
  rebuild?: boolean | undefined;
  /**
   * With `participants`: a pause between the phases of a commit, in milliseconds, for demonstrating failures. Default:
   * 0.
   */
  delayMs?: Millis | undefined;
  /** With `participants`: a pause between flushing the decision and sending it, in milliseconds. Default: 0. */
  tellDelayMs?: Millis | undefined;
  /**
   * With `participants`: allows three-phase commit, although replicas can reach different outcomes during a network
   * partition. Default: false.
   */
  acceptUnsafe3pc?: boolean | undefined;
  /**
   * An external decision log (register) in etcd, as `etcd://HOST:PORT,HOST:PORT/NAME`. It lets participants finish a
   * two-phase commit while the coordinator is down. It must be set when the cluster is created, and on every later
   * start.
   */
  register?: string | undefined;
  /** The CA certificates to trust for an `etcds://` register, as PEM. Default: Node's built-in certificates. */
  registerCa?: string | undefined;
  /**
   * Ends and restarts a thread or process that has not responded for this many milliseconds: 2,000 to 86,400,000. A node that
   * computes or waits for its disk gets more time. 0 turns the watchdog off. Default: 10,000, or 0 with `chaos`.
   */
  watchdogMs?: Millis | undefined;
  /**
   * Runs `repair()` for a replica with damaged storage, if all other replicas are up and agree. A replica is repaired at most once a
   * day, and its damaged folder is kept. It does not work with `participants`. Default: true without `participants`.
   */
  autoRepair?: boolean | undefined;
  /** Allows fault injection: `crash()`, `pause()`, `cut()`, `delay()` and `step()`. Default: false. */
  chaos?: boolean | undefined;
  /**
   * For tests, with `chaos` and `hosts: "processes"`: nodes connect through sockets named `SOURCE-TARGET` in this
   * folder.
   */
  detour?: string | undefined;
  /** With `"throw"`, the default, a write that did not commit, or may not have, rejects. With `"return"`, it resolves with its `outcome`. */
  aborts?: "throw" | undefined;
  /**
   * Databases and other participants, by name: `{ orders: postgres(pool) }`. A transaction function enlists one with
   * `t.join("orders")`.
   */
  stores?: Stores | undefined;
  /**
   * The default commit protocol. Default: the protocol that the cluster was created with, which is `2pc`, or `3pc` with
   * membership `up-set`.
   */
  protocol?: ProtocolName | undefined;
  /**
   * Which replicas must vote. With `all`, writes abort while a replica is down. With `up-set`, only the in-sync
   * replicas vote, and a replica rejoins when it has caught up. Default: `all`. It is fixed when the cluster is
   * created.
   */
  membership?: Membership | undefined;
  /** The timeouts and retention limits of the nodes. */
  settings?: Partial<Settings> | undefined;
  /**
   * Records traces from the start, without waiting for a client to ask for them. Under load only a sample is recorded.
   * Default: false.
   */
  trace?: boolean | undefined;
  /** Receives the cluster's log entries. Default: none. */
  log?: Log | undefined;
  /** Receives every step of every node, for debugging. It slows the cluster down. */
  journal?: ((line: JournalLine) => void) | undefined;
  /** Receives a recording of the cluster from its start, for `ayes replay`. It slows the cluster down. */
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
  rebuild: "flag",
  delayMs: "number",
  tellDelayMs: "number",
  acceptUnsafe3pc: "flag",
  register: "text",
  registerCa: "text",
  watchdogMs: "number",
  autoRepair: "flag",
  chaos: "flag",
  detour: "text",
  aborts: ["throw", "return"],
  stores: "checked",
  protocol: "checked",
  membership: "checked",
  settings: SETTING_RULES,
  trace: "flag",
  log: "function",
  journal: "function",
  record: "function",
};
