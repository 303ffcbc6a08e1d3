/** The calls that add, remove and replace replicas: their arguments, their checks of disks and files, and their results. */

import { dirname, join } from "node:path";
import { add, type Changed, remove, replace } from "../../../actors/changes/changes.js";
import type { Work } from "../../../actors/changes/work.js";
import type { NodeId } from "../../../actors/transaction.js";
import {
  type Added,
  type AddOptions,
  type Nodes,
  REPLACE_RULES,
  type Removed,
  type ReplaceOptions,
} from "../../api/cluster/nodes.js";
import type { Task } from "../../api/cluster/repair.js";
import type { MachineAddress } from "../../api/cluster/shape.js";
import { AyesError, asAyesError } from "../../api/errors.js";
import { poll } from "../../async/polling.js";
import type { StepControl } from "../../nodes/supervisor/step-control.js";
import { compact } from "../../support/defined-properties.js";
import { requireOptions } from "../../validation/options.js";
import { requireDisk } from "../data-folder/own-disk.js";
import { requireBytes } from "../data-folder/room-for-copy.js";
import { waitUntilAdmitted } from "../status/serving-replicas.js";
import type { Tasks } from "../tasks.js";
import type { Validators } from "../validators/validators.js";
import { cancelCopy, requireVacant } from "./machine-changes.js";
import { checkMember, checkNewcomer } from "./members.js";
import { draftOf } from "./placement.js";
import type { RepairService } from "./repair-service.js";
import { Site, type SiteParts } from "./site.js";
import { bytesToCopy } from "./store-copy.js";
import { requireContents, requireFollowers } from "./survivors.js";

export type NodeServiceOptions = SiteParts & {
  repairs: Pick<RepairService, "requireAgreement">;
  tasks: Tasks;
  stepping: StepControl;
  validators: Validators;
  /** Throws when the cluster is closed. */
  checkOpen(): void;
};

const CANCELLED_WITHIN_MS = 10_000;
/** After this time, the change resolves while the status still shows the replica as `catching-up`. */
const JOINED_WITHIN_MS = 60_000;

export class NodeService implements Nodes {
  readonly #options: NodeServiceOptions;
  #last: Promise<unknown> = Promise.resolve();

  constructor(options: NodeServiceOptions) {
    this.#options = options;
  }

  async add(asked?: string, options: AddOptions = {}): Promise<Added> {
    const { parts, validators, supervisor } = this.#options;
    const at = this.#addressIn("nodes.add", options);
    const node = checkNewcomer(asked, parts.shape);
    if (parts.distance && (asked === undefined || at === undefined)) {
      throw new AyesError("invalid", "a new replica of a cluster on several machines needs a name and an address", {
        next: "start `ayes participant --id NODE` with an empty data folder, then run `ayes node add NODE --at HOST:PORT`",
      });
    }
    const check = async (sources: readonly NodeId[]): Promise<void> => {
      await this.#checkCopy(node, at, sources);
      if (parts.distance) await requireFollowers(sources, supervisor);
      validators.forget(node);
    };
    return this.#alone({ kind: "add", node }, async (task) => {
      const site = new Site(this.#options, { task, at, check });
      const added = await site
        .run((layout) => add(node, layout))
        .catch((error: unknown) => {
          const { code, message } = asAyesError(error);
          throw site.hasDialled ? new AyesError(code, `${node} was not added: ${message}`, { node }) : error;
        });
      return this.#filled(node, added, site);
    }).then((added) => this.#joined(added));
  }

  async remove(asked: string): Promise<Removed> {
    const { parts, supervisor, tasks } = this.#options;
    const { shape, distance } = parts;
    const node = checkMember(asked, shape, "removed");
    const isOver = (): boolean => !tasks.works.some((work) => "node" in work && work.node === node);
    if (cancelCopy(supervisor.child(node))) await poll(isOver, Boolean, CANCELLED_WITHIN_MS);
    if (!shape.replicas.includes(node)) return { node, waitedMs: 0 };
    let lost: string[] = [];
    const check = async (survivors: readonly NodeId[]): Promise<void> => {
      if (distance) await requireFollowers(survivors, supervisor);
      lost = await requireContents(node, survivors, supervisor);
    };
    return this.#alone({ kind: "remove", node }, async (task) => {
      const child = supervisor.child(node);
      const waitedMs = await new Site(this.#options, { task, check }).run((layout) => remove(node, layout));
      const kept = distance ? undefined : child.spec.folder;
      const validator = this.#options.validators.dropped(child.spec);
      return { node, ...compact({ kept }), waitedMs, ...(lost.length > 0 && { lost }), ...compact({ validator }) };
    });
  }

  async replace(asked: string, options: ReplaceOptions = {}): Promise<Added> {
    const { parts, supervisor } = this.#options;
    const given = this.#addressIn("nodes.replace", options);
    const node = checkMember(asked, parts.shape, "replaced");
    const own = parts.distance?.machines[node];
    const at = given ?? own;
    const check = (sources: readonly NodeId[]): Promise<void> => this.#checkCopy(node, at, sources);
    return this.#alone({ kind: "replace", node }, async (task) => {
      if (own !== undefined && supervisor.host(node) !== undefined) {
        throw new AyesError("invalid", `${node} is still running at ${own}`, {
          next: `stop it there permanently before you replace it, or run \`ayes node remove ${node}\` and add the new machine`,
          node,
        });
      }
      const site = new Site(this.#options, { task, at, check, replaced: node });
      return this.#filled(node, await site.run((layout) => replace(node, layout)), site);
    }).then((added) => this.#joined(added));
  }

  /** Resolves when no change is under way. To end a copy, close the examiners first. */
  async close(): Promise<void> {
    for (const child of this.#options.supervisor.children()) cancelCopy(child);
    await this.#last;
  }

  #addressIn(call: string, options: ReplaceOptions | null): MachineAddress | undefined {
    requireOptions(call, options, REPLACE_RULES);
    if (options?.at === undefined || this.#options.parts.distance) return options?.at;
    throw new AyesError("invalid", "`at` does not apply, because all replicas of this cluster are on one machine", {
      next: "leave out `at`",
    });
  }

  /** Rejects unless the sources agree, and the node's disk or machine can take a copy. */
  async #checkCopy(node: NodeId, at: MachineAddress | undefined, sources: readonly NodeId[]): Promise<void> {
    const { parts, supervisor, repairs } = this.#options;
    await repairs.requireAgreement(node);
    if (parts.distance) return void (await requireVacant(node, at ?? "", parts.shape.cluster, parts.distance));
    const folder = join(parts.folder, "nodes", node);
    await supervisor.requireEnded(node);
    requireDisk(folder);
    requireBytes(await bytesToCopy(folder, sources, supervisor), dirname(draftOf(folder)));
  }

  /** Runs one change at a time, and none during a repair, a compaction or stepping. */
  async #alone<T>(work: Work, run: (task: Task) => Promise<T>): Promise<T> {
    const { checkOpen, tasks, stepping } = this.#options;
    checkOpen();
    tasks.requireAlone(work);
    if (stepping.isOn)
      throw new AyesError("in-doubt", "the replicas cannot be changed while stepping is on", {
        next: "run `ayes step off` to release the held transactions",
      });
    const done = tasks.run(work, run);
    this.#last = done.catch(() => undefined);
    return done;
  }

  /** UP2. An in-sync replica votes only after it has joined the view. Other commands may run during this wait. */
  async #joined(added: Added): Promise<Added> {
    const { parts, supervisor } = this.#options;
    if (parts.shape.membership === "up-set") await waitUntilAdmitted(added.node, supervisor, JOINED_WITHIN_MS);
    return added;
  }

  /** Waits until a new replica has the contents of all files. */
  async #filled(node: NodeId, { source, waitedMs }: Changed, { kept }: Site): Promise<Added> {
    const { files, parts } = this.#options;
    const mayInherit = kept !== undefined || parts.distance !== undefined;
    const { contents, lost } = await files.restorer.restored(node, mayInherit).catch((error: unknown) => {
      const { code, message } = asAyesError(error);
      const next = "run `ayes status`. The copy continues whenever the replica is up";
      throw new AyesError(code, `${node} is now a member, but may lack the contents of files: ${message}`, {
        node,
        next,
      });
    });
    const report = await this.#options.supervisor.ask(node, (control) => control.inspect());
    const keys = report?.details?.keys ?? 0;
    return { node, keys, contents, ...(lost.length > 0 && { lost }), source, ...compact({ kept }), waitedMs };
  }
}
