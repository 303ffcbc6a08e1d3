/** Checks what people in the room type. Names and texts may be hostile: pages show them as text, never as markup. */

import { AyesError } from "../../api/errors.js";
import { mustBe } from "../../validation/expectations.js";
import { checkInteger } from "../../validation/numbers.js";
import type { Choice, Part } from "./scene.js";

const NAME_CHARACTERS = 40;
const TEXT_CHARACTERS = 1000;
const SECONDS_MOST = 300;
/** Control characters, marks of direction and others that nobody sees. Persian needs the zero-width non-joiner between its letters. */
const UNSEEN = /(?!(?<=\p{Script=Arabic})\u200c\p{Script=Arabic})\p{C}/u;
const CONTROL = /\p{Cc}/u;

/** A name also becomes that of a file. Blanks at its ends, which phones add, are left out. */
export function checkName(given: unknown): string {
  const name = checkText(given, "the name", NAME_CHARACTERS).normalize("NFC").trim().replaceAll(/\s+/g, " ");
  if (name === "") throw new AyesError("invalid", "the name is empty");
  if (UNSEEN.test(name) || name.includes("/")) {
    throw new AyesError("invalid", 'a name cannot contain "/" or invisible characters');
  }
  return name;
}

export function checkPart(part: unknown): Part {
  if (part === "participant" || part === "coordinator") return part;
  throw mustBe("part", '"participant" or "coordinator"', part);
}

export function checkChoice(vote: unknown): Choice {
  if (vote === "commit" || vote === "abort") return vote;
  throw mustBe("vote", '"commit" or "abort"', vote);
}

export function checkMessage(text: unknown): string {
  return checkText(text, "the text", TEXT_CHARACTERS);
}

/** A text to be voted on becomes one line of each file. */
export function checkProposal(given: unknown): string {
  const text = checkMessage(given);
  if (CONTROL.test(text)) throw new AyesError("invalid", "the text must be a single line without control characters");
  return text;
}

export function checkSeconds(seconds: unknown = 30): number {
  return checkInteger(seconds, "seconds", 1, SECONDS_MOST);
}

function checkText(text: unknown, what: string, most: number): string {
  if (typeof text !== "string") throw mustBe(what, "a string", text);
  if (text.trim() === "") throw new AyesError("invalid", `${what} is empty`);
  if (text.length > most)
    throw new AyesError("too-large", `${what} has ${text.length} characters, but the limit is ${most}`);
  if (!text.isWellFormed())
    throw new AyesError("invalid", `${what} is not valid Unicode: it contains a lone surrogate`);
  return text;
}
