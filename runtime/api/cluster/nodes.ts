/** Replicas that are added, removed and replaced while the cluster runs. */

import type { Validator } from "../../../actors/data/validator.js";
import type { OptionRules } from "../option-rules.js";

/** Changes the replicas of a running cluster. */
export interface Nodes {
  /**
   * Adds a replica by copying one that is up, and resolves when the new replica votes. The default name is generated.
   * Transactions pause briefly at the end.
   *
   * Rejects with `invalid` for a name that is taken or malformed, with `unavailable` if there is no replica to copy
   * from, or with `disk-full`, `in-doubt` or `changing`. The cluster is then unchanged, unless the message says that the replica
   * has become a member and only the copy of file contents has failed.
   *
   * In a multi-machine cluster, first start `ayes participant` on an empty folder, and pass its name and `options.at`.
   * Transactions then pause for the whole copy.
   */
  add(node?: string, options?: AddOptions): Promise<Added>;
  /**
   * Removes a replica, whether it is up, down or hung, and keeps its folder. Rejects with `invalid` for a coordinator and for
   * the last replica that is up, and otherwise like `add()`.
   */
  remove(node: string): Promise<Removed>;
  /**
   * Replaces the storage of a replica, for example after a disk failure, with a copy from a replica that is up. What
   * remains of the old folder is moved aside. A running replica keeps serving during the copy. Rejects like `add()`.
   *
   * In a multi-machine cluster, first start `ayes participant` on an empty folder, on the same machine or on the one in
   * `options.at`. The old replica must be down, and can never rejoin.
   */
  replace(node: string, options?: ReplaceOptions): Promise<Added>;
}

/** Options of `nodes.add()`. */
export type AddOptions = {
  /** The address of the new machine, as `HOST:PORT`. Required in a multi-machine cluster, and refused in any other. */
  at?: string | undefined;
};

/** Options of `nodes.replace()`. */
export type ReplaceOptions = {
  /** The address of the new machine, as `HOST:PORT`. Default: the replica's current address. */
  at?: string | undefined;
};

export const REPLACE_RULES: OptionRules<ReplaceOptions> = { at: "checked" };

/** The result of `nodes.add()` and `nodes.replace()`. */
export type Added = {
  /** The name of the new replica. */
  node: string;
  /** The replica that the data was copied from. */
  source: string;
  /** The number of keys that were copied. */
  keys: number;
  /** The number of file contents that were copied. */
  contents: number;
  /** Up to 20 files of which no replica has an intact copy. */
  lost?: string[];
  /** Where an earlier folder of the same name was moved to. */
  kept?: string;
  /** How long transactions were paused, in milliseconds. */
  waitedMs: number;
};

/** The result of `nodes.remove()`. */
export type Removed = {
  /** The name of the removed replica. */
  node: string;
  /** The replica's folder, which you can now delete. Absent if it is on another machine. */
  kept?: string;
  /** Up to 20 files whose content no running replica has. Keep the removed replica's folder then, because it may have them. */
  lost?: string[];
  /** The validator of the removed replica, which no longer applies. Set it on another replica to keep it. */
  validator?: Validator;
  /** How long transactions were paused, in milliseconds. */
  waitedMs: number;
};
