/** Where the tables of PostgreSQL are, which version they have, and how they are created, upgraded and moved. */

import { setTimeout as sleep } from "node:timers/promises";
import { AyesError, sentences } from "../../../../api/errors.js";
import { Lazy } from "../../../../async/lazy.js";
import { warnOnce } from "../../../../diagnostics/warnings.js";
import { DECISIONS_TABLE } from "../../../../participants/decision-rows.js";
import { JOBS_TABLE, MIGRATIONS_TABLE, missingColumns } from "../../jobs/layout.js";
import { KEYS_TABLE } from "../../key-tables.js";
import {
  type Layout,
  type LayoutProblem,
  type LayoutState,
  type Migration,
  type MigrationOptions,
  migrationBetween,
  type OtherInstallation,
  SCRIPT_HEAD,
  stateOf,
} from "../../layout.js";
import { type Database, inTransaction, rowsOf, type Session } from "../connection.js";
import { literalOf } from "../dialect.js";
import { messageOf, stateOf as sqlStateOf } from "../errors.js";
import { listColumnsIn } from "../jobs/schema.js";
import { locking } from "../keys/advisory-locks.js";
import { requireSupported } from "../keys/requirements.js";
import { CREATE_MS, SEND_ALIAS, TABLES } from "../schema.js";
import { findOutdated, replacingOutdated } from "./outdated-functions.js";
import {
  outdatedWarnings,
  requireAccess,
  requireNoOther,
  requireNoOtherOfRole,
  requireNoStrays,
  requireNotMoved,
  warningsOf,
} from "./problems.js";
import { blockOf, functionsOf, LOCK, lockedBlock, type Plan } from "./script.js";
import { defaultSchemaIn, type Runner, type Survey, straySchemas, surveyOf } from "./survey.js";
import { findUnsafeInserts, problemOf, type UnsafeInsert } from "./unsafe-insert.js";

const MIGRATE_MS = 60_000;
/** While a migration waits for the lock of a table, all other users of that table wait behind it. */
const LOCK_MS = 500;
const ATTEMPTS = 15;
/** A lock was not free, a deadlock, or a process has created the same object without taking our lock. */
const RETRIED = ["55P03", "40P01", "23505", "42P07", "42710", "42723"];
const NOT_ALLOWED = "42501";

export class PostgresLayout implements Layout {
  /** The option, or the default once `locate` has chosen it. Without a schema, the tables are on the search path. */
  schema: string | undefined;
  readonly hasOption: boolean;
  readonly #database: Database<unknown>;
  readonly #located = new Lazy(async () => {
    if (!this.hasOption) this.schema = await defaultSchemaIn(this.#database);
    return this.schema;
  });

  constructor(database: Database<unknown>, schema: string | undefined) {
    this.#database = database;
    this.schema = schema;
    this.hasOption = schema !== undefined;
  }

  get replacesPublic(): boolean {
    return this.schema !== undefined && !this.hasOption;
  }

  locate(): Promise<string | undefined> {
    return this.#located.get();
  }

  async check(): Promise<readonly string[]> {
    const survey = await this.#survey(this.#database);
    if (this.schema !== undefined) {
      await requireNoStrays(this.#database, this.schema, survey);
      await requireAccess(this.#database, this.schema);
    }
    // A role without privileges on the table of versions has none on the tables that came with it.
    await versionIn(this.#database, survey).catch((error: unknown) => {
      if (sqlStateOf(error) !== NOT_ALLOWED) throw error;
    });
    const outdated = survey.names.includes(JOBS_TABLE) ? await findOutdated(this.#database, survey) : [];
    const ofPlace = this.schema === undefined ? warningsOf(survey, this.#database.schemaTool) : [];
    const unsafe = (await unsafeIn(this.#database, survey)).filter(({ mayDrop }) => !mayDrop);
    return [...ofPlace, ...outdatedWarnings(outdated, this.schema), ...unsafe.map((one) => warningOf(one))];
  }

  async audit(): Promise<readonly LayoutProblem[]> {
    return (await findUnsafeInserts(this.#database)).map(problemOf);
  }

  async elsewhere(): Promise<readonly OtherInstallation[]> {
    const { tables, names } = await surveyOf(this.#database, await this.locate());
    if (names.length > 0) return [];
    // `check` refuses tables on the search path, with better advice.
    const logs = tables.filter(({ name, isVisible }) => name === DECISIONS_TABLE && !isVisible);
    const isNamed = this.hasOption || this.schema === undefined;
    return logs.map(({ schema, isExplicit }) => ({ schema, isOtherTenant: isNamed && !isExplicit }));
  }

  /** Creates what is missing, for an application with the option `schema`. */
  async install(options: Pick<MigrationOptions, "decisionsOnly"> = {}): Promise<void> {
    const block = blockOf(this.#planOf(await this.#survey(this.#database), options, false));
    await inTransaction(this.#database, "make", CREATE_MS, (session) => session.commit([block]));
  }

  /** Replaces outdated functions, and with the option `schema` adds what is missing. It takes no lock if there is nothing to do. */
  async complete(): Promise<void> {
    const survey = await surveyOf(this.#database, await this.locate());
    for (const unsafe of (await unsafeIn(this.#database, survey)).filter(({ mayDrop }) => mayDrop)) {
      await inTransaction(this.#database, "make", CREATE_MS, (session) => session.commit([unsafe.drop])).catch(
        (error) => warnOnce("AYES_SCHEMA", warningOf(unsafe, messageOf(error))),
      );
    }
    if (survey.home && (await findOutdated(this.#database, survey)).some(({ mayReplace }) => mayReplace)) {
      const block = lockedBlock(replacingOutdated(survey.home.place));
      await inTransaction(this.#database, "make", CREATE_MS, (session) => session.commit([block]));
    }
    if (this.schema === undefined) return;
    const functions = await functionsIn(this.#database, survey);
    const hasFunctions = [...functionsOf(this.#planOf(survey, {}, false)).keys()].every((name) =>
      functions.includes(name),
    );
    if (!hasFunctions || survey.names.length < TABLES.length) await this.install();
  }

  async script(options: MigrationOptions): Promise<string> {
    const survey = await this.#survey(this.#database, options);
    return `${SCRIPT_HEAD}${blockOf(this.#planOf(survey, options, true))};\n`;
  }

  async migrate(options: MigrationOptions): Promise<Migration> {
    const { rows } = await this.#database.run("select version() as product");
    // A transaction may hold the only connection.
    await this.locate();
    if (!options.decisionsOnly) requireSupported(String(rows[0]?.product));
    for (let attempt = 1; ; attempt += 1) {
      try {
        return await inTransaction(this.#database, "migrate", MIGRATE_MS, (session) => this.#migrate(session, options));
      } catch (error) {
        const state = sqlStateOf(error) ?? "";
        if (!RETRIED.includes(state)) throw error;
        if (attempt === ATTEMPTS) throw state === "55P03" ? locked() : error;
        await sleep(Math.random() * LOCK_MS);
      }
    }
  }

  async #migrate(session: Session<unknown>, options: MigrationOptions): Promise<Migration> {
    await session.ask([locking([LOCK]), `set local lock_timeout = ${LOCK_MS}`]);
    const survey = await this.#survey(session, options);
    const plan = this.#planOf(survey, options, true);
    const stray = plan.moves && this.schema && (await session.run(straySchemas(this.schema, options.from))).rows[0];
    const movedFrom = stray ? String(stray.name) : undefined;
    if (options.from !== undefined && movedFrom === undefined) requireMoved(survey, options.from);
    const source = movedFrom === undefined ? survey : await surveyOf(session, movedFrom);
    const before = await stateIn(session, source);
    const lacked = missingColumns(rowsOf(await session.run(listColumnsIn(source.home?.place ?? ""))));
    const outdated = [
      ...(options.decisionsOnly ? [] : await findOutdated(session, survey)),
      ...(await unsafeIn(session, survey)),
    ];
    await session.run(blockOf(plan));
    const after = await stateIn(session, await surveyOf(session, this.schema));
    await session.commit();
    return {
      ...migrationBetween(before, after, options.decisionsOnly ? [] : lacked),
      ...(outdated.length > 0 && { replaced: outdated.map(({ name }) => `${name}()`) }),
      ...(movedFrom !== undefined && { movedFrom }),
    };
  }

  /** With `from`, tables may move back to a schema that they have left. */
  async #survey(runner: Runner, { from }: MigrationOptions = {}): Promise<Survey> {
    const survey = await surveyOf(runner, await this.locate());
    if (from === undefined) requireNotMoved(survey, this.schema);
    return survey;
  }

  #planOf(survey: Survey, options: MigrationOptions, isMigration: boolean): Plan {
    const { home, decisions } = survey;
    const isExplicit = this.schema !== undefined;
    const [moves, replacesPublic] = [isMigration && this.hasOption, this.replacesPublic];
    if (replacesPublic) requireNoOther(survey);
    if (!isExplicit) requireNoOtherOfRole(survey);
    if (home && decisions)
      return { ...options, home, decisions, isExplicit, moves, replacesPublic, alters: isMigration };
    throw new AyesError("invalid", "the search_path names no schema that exists and that this role may use", {
      next: "pass --schema, or correct the search_path",
    });
  }
}

async function unsafeIn(runner: Runner, { home, names }: Survey): Promise<UnsafeInsert[]> {
  return home && names.includes(JOBS_TABLE) ? findUnsafeInserts(runner, home.schema) : [];
}

function warningOf(unsafe: UnsafeInsert, reason = "this role may not drop it"): string {
  const { says, fix } = problemOf(unsafe);
  return sentences(`${says}. Ayes has not dropped the function: ${reason}`, fix);
}

async function versionIn(runner: Runner, { home, names }: Survey): Promise<LayoutState> {
  if (!names.includes(MIGRATIONS_TABLE)) return stateOf(names, undefined);
  const { rows } = await runner.run(`select max(version)::text as version from ${home?.place}${MIGRATIONS_TABLE}`);
  return stateOf(names, rows[0]?.version);
}

async function stateIn(runner: Runner, survey: Survey): Promise<LayoutState> {
  const { names, version } = await versionIn(runner, survey);
  return { names: [...names, ...(await functionsIn(runner, survey)).map((name) => `${name}()`)], version };
}

async function functionsIn(runner: Runner, { home }: Survey): Promise<string[]> {
  const { rows } =
    await runner.run(`select distinct proname::text as name from pg_proc join pg_namespace n on n.oid = pronamespace
    where nspname = ${literalOf(home?.schema ?? "")} and (starts_with(proname, 'ayes_') or proname = '${SEND_ALIAS}')`);
  return rows.map(({ name }) => String(name));
}

/** A misspelt `--from` must not create empty tables, which would hide the real ones from then on. */
function requireMoved({ tables, names }: Survey, from: string): void {
  const isLeft = tables.some(({ schema, name }) => schema === from && [DECISIONS_TABLE, KEYS_TABLE].includes(name));
  if (names.length > 0 && !isLeft) return;
  const reason = isLeft ? "the target schema has tables of Ayes too" : "it has no tables of Ayes";
  throw new AyesError("invalid", `cannot move from the schema "${from}", because ${reason}. Nothing was changed`, {
    next: isLeft ? "drop the tables that you do not need, or choose another schema" : "check the value of --from",
  });
}

function locked(): AyesError {
  const detail = "other transactions kept the tables of Ayes locked during all attempts. Nothing was changed";
  const next =
    "end long transactions, resolve in-doubt transactions (see `ayes doubt`), or stop the application. Then run the command again";
  return new AyesError("conflict", detail, { next });
}
