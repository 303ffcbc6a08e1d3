/** Checks the names that users give to folders, stores and nodes, and knows the form of ids. */

import { mustBe } from "./expectations.js";

const NAME = /^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$/;
/** Commands take a word with a dot for a place. */
const NODE = /^[A-Za-z0-9][A-Za-z0-9_-]{0,63}$/;

/** The form of the ids that `newId` makes. */
export const ULID = /^[0-7][0-9A-HJKMNP-TV-Z]{25}$/;

export function checkName(name: unknown, of: "folder" | "store" | "queue" | "schedule" | "set of uploads"): string {
  if (typeof name === "string" && NAME.test(name)) return name;
  const form = '1 to 64 letters, digits, ".", "_" or "-", starting with a letter or digit';
  const noun = of === "store" ? "database or participant" : of;
  throw mustBe(`the name of a ${noun}`, form, name);
}

/** Checks the id of a node, which is also the name of a folder and stands in a certificate. */
export function checkNodeId(id: unknown): string {
  if (typeof id === "string" && NODE.test(id)) return id;
  const form = '1 to 64 letters, digits, "_" or "-", starting with a letter or digit';
  throw mustBe("the id of a node", form, id);
}
