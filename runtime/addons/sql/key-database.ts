/** Finds the database that holds the keys, among those that were passed to `join()`. */

import { AyesError } from "../../api/errors.js";
import { within } from "../../async/deadline.js";
import { Lazy } from "../../async/lazy.js";
import { ADAPTERS } from "../../participants/built-in-adapters.js";
import type { Coordinator } from "../../participants/coordinator.js";
import { namedError, unavailable } from "../../participants/error-labels.js";
import type { Member } from "../../participants/member.js";
import { type KeyTables, tablesOf } from "../databases/adapter.js";
import { layoutOf } from "../databases/layout.js";
import { CommitOrder } from "./commit-order.js";

/** How long the first use of keys waits for the end of the change feed. Writes do not need it. */
const START_MS = 2000;

type Able = { member: Member; tables: KeyTables };
export type KeyHome = Able & { order: CommitOrder };

export class KeyHomes {
  readonly #coordinator: Coordinator;
  /** Whether the engine serves a command, which creates nothing before its first write. */
  readonly isLazy: boolean;
  /** Whether the engine never writes, and so runs no maintenance. */
  readonly isReadOnly: boolean;
  /** Is awaited when this process has created the key tables, before they are used. It must not reject. */
  afterCreation?: (home: Able) => Promise<unknown>;
  #found: KeyHome | undefined;
  readonly #finding = new Lazy(() => this.#find());

  constructor(coordinator: Coordinator, isLazy: boolean, isReadOnly = false) {
    this.#coordinator = coordinator;
    this.isLazy = isLazy;
    this.isReadOnly = isReadOnly;
  }

  /** The database that holds the keys, once its tables are ready. */
  get found(): KeyHome | undefined {
    return this.#found;
  }

  /** The database that holds the keys, or else the one in which their tables would be created. */
  get expected(): Able {
    const [able, decider] = [this.#able, this.#coordinator.defaultDecider];
    const keeping = this.#found ?? able.find(({ member }) => member === decider) ?? able[0];
    if (keeping) return keeping;
    throw new AyesError("invalid", "none of the participants passed to join() can hold keys or jobs", {
      next: `add ${ADAPTERS.calls}`,
    });
  }

  /** Prepares the tables if they exist. An application that uses no keys needs none, unless it has given them a schema. */
  async look(): Promise<void> {
    const isEager = !this.isLazy && layoutOf(this.#coordinator.defaultDecider?.decider)?.hasOption;
    // The first use of a key reports a failure.
    await (isEager ? this.find() : this.findExisting()).catch(() => undefined);
  }

  /** Like `find`, but resolves with undefined where that would create the tables. */
  async findExisting(): Promise<KeyHome | undefined> {
    return (await this.#having()) && this.find();
  }

  /** Finds the database that has the tables, or creates them in the one that decides. */
  find(): Promise<KeyHome> {
    return this.#finding.get();
  }

  async #find(): Promise<KeyHome> {
    const existing = await this.#having();
    const { member, tables } = existing ?? this.expected;
    if (this.isReadOnly && (!existing || member.scope === undefined)) throw unreadable(member);
    await member.makeScope();
    const report = (error: unknown) => this.#coordinator.noteTask(member.name, "checking the change feed", error);
    const place = await tables.make().catch((error: unknown) => {
      throw namedError(member.label, error);
    });
    const order = new CommitOrder(tables, place, report);
    if (!this.isLazy) await Promise.all([tables.optimize?.(), within(START_MS, order.start().catch(report))]);
    const home = { member, tables, order };
    if (!existing && !this.isLazy) await this.afterCreation?.(home);
    this.#found = home;
    this.#coordinator.keyHolder = member;
    return this.#found;
  }

  /** The SQL for the key tables in this database, unless some database already has them. */
  async migrationFor(member: Member): Promise<string | undefined> {
    return (await this.#having()) ? undefined : tablesOf(member.decider)?.migration?.();
  }

  get #able(): Able[] {
    return this.#coordinator.members.flatMap((member) => {
      const tables = tablesOf(member.decider);
      return tables ? [{ member, tables }] : [];
    });
  }

  /** The database that has the tables. All are asked, so that the order of their names cannot hide any key. */
  async #having(): Promise<Able | undefined> {
    const able = this.#able;
    const are = await Promise.all(able.map((one) => isThere(one, able.length > 1)));
    const [found, another] = able.filter((_, index) => are[index]);
    if (!found || !another) return found;
    const names = [found, another].map(({ member }) => JSON.stringify(member.name)).join(" and ");
    const next =
      "drop ayes_keys and ayes_changes in the database whose keys you do not need, or do not pass that database to join()";
    throw new AyesError(
      "invalid",
      `databases ${names} both have tables for keys, and only one database can hold them`,
      { next },
    );
  }
}

function unreadable({ label }: Member): AyesError {
  return new AyesError(
    "invalid",
    `no application has used ${label} yet, or this role may not read the tables of Ayes`,
    {
      next: "start the application once, and grant this role SELECT on all tables whose names begin with ayes_",
    },
  );
}

async function isThere({ member, tables }: Able, hasOthers: boolean): Promise<boolean> {
  try {
    return (await tables.find()) !== undefined;
  } catch (error) {
    const reason = member.requireAway(error);
    const need = hasOthers ? ". Ayes must reach every database to find the one that holds the keys" : "";
    throw new AyesError("store-away", `${unavailable(member.label, reason)}${need}`);
  }
}
