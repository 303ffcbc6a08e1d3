/** Lists an error of a database with those that it wraps: libraries put the driver's error into one of their own. */

import { messageOf, propertyOf } from "../support/thrown-values.js";

/** Where libraries keep the error of the driver: Drizzle and most others, Sequelize, TypeORM, Prisma. */
const WRAPPED = ["cause", "original", "parent", "driverError", "meta", "driverAdapterError"] as const;
/** A getter can make a new cause each time. */
const CAUSES_MOST = 100;
/** The properties by which the errors of drivers are told apart. */
const READ = [
  "code",
  "errcode",
  "errno",
  "hint",
  "kind",
  "message",
  "originalCode",
  "originalMessage",
  "severity",
] as const;

export type Failure = { [name in (typeof READ)[number]]?: string | number };

/** The error itself first, then what it wraps. */
export function causesOf(error: unknown): readonly object[] {
  const found = new Set<object>();
  const look = (value: unknown) => {
    if (typeof value !== "object" || value === null || found.has(value) || found.size === CAUSES_MOST) return;
    found.add(value);
    for (const key of WRAPPED) look(propertyOf(value, key));
  };
  look(error);
  return [...found];
}

/** The same as plain data. A transaction function can throw anything, also an object whose getters throw. */
export function failuresIn(error: unknown): readonly Failure[] {
  return causesOf(error).map((cause) => {
    const entries = READ.map((name) => [name, propertyOf(cause, name)] as const);
    return Object.fromEntries(entries.filter(([, value]) => typeof value === "string" || typeof value === "number"));
  });
}

/** Says in one line why something has failed, with the hint that PostgreSQL gives. */
export function reasonIn(error: unknown): string {
  const failures = failuresIn(error);
  const said = failures.findLast(({ message }) => typeof message === "string" && message !== "")?.message;
  const hint = failures.find((failure) => typeof failure.hint === "string")?.hint;
  const code = failures.find((failure) => typeof failure.code === "string")?.code;
  return [said ?? code ?? messageOf(error), hint].filter(Boolean).join(": ").replace(/\.$/, "");
}
