/** Reads what a person writes about a machine: `B=10.0.0.2`, or `B=10.0.0.2,b.example` for one with several addresses. */

import { isIP } from "node:net";
import { checkNodeId } from "../../../runtime/validation/names.js";
import { Problem } from "../../terminal/problem.js";
import type { Machine } from "./authority.js";

const DNS_NAME = /^(?=.{1,253}$)([a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?\.)*[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/;
const WITH_PORT = /^(\[.*\]|[^:]*):\d+$/;

/** Throws a `Problem` that names the word that is wrong. */
export function machinesIn(words: readonly string[]): Machine[] {
  const machines = words.map(machineIn);
  const names = machines.map(({ name }) => name.toLowerCase());
  const twice = machines.find((_, index) => names.indexOf(names[index] ?? "") !== index);
  // Some systems do not tell `certs/a` from `certs/A`.
  if (twice) throw new Problem(`two machines are named ${twice.name}. Give each machine a different id`);
  return machines;
}

function machineIn(word: string): Machine {
  const [, name = "", list = ""] = /^([^=]*)=(.*)$/.exec(word) ?? [];
  if (name === "" || list === "") {
    throw new Problem(`invalid machine ${JSON.stringify(word)}. Use ID=ADDRESS, for example B=10.0.0.2`);
  }
  return { name: checkNodeId(name), addresses: list.split(",").map((address) => checkAddress(address, word)) };
}

function checkAddress(text: string, word: string): string {
  const address = text.toLowerCase();
  const wrong = (why: string) => new Problem(`${word}: ${JSON.stringify(text)} ${why}`);
  if (/^(0\.0\.0\.0|::)$/.test(address))
    throw wrong("is a wildcard address. Use the address at which other machines reach this one");
  if (isIP(address)) return address;
  if (WITH_PORT.test(address) || address.includes("/"))
    throw wrong("is not a plain address. Remove the scheme, port and path");
  // Names do not end in a number, so this was meant as an address.
  if (/(^|\.)\d+$/.test(address) || !DNS_NAME.test(address)) throw wrong("is neither an IP address nor a DNS name");
  return address;
}
