/** Generates handlers from steps, combinators, loops and `try`/`catch`, and runs them on plain promises to find out what is right. */

import { setImmediate } from "node:timers/promises";
import type { Random } from "../../../../../cli/prove/simulation/random.js";

const KINDS = ["step", "call", "call", "event", "event", "sleep", "timeout", "child"] as const;
const FORMS = ["race", "race", "any", "any", "all", "allSettled", "sequence", "loop", "try"] as const;

/** A `final` failure has the option `retry`, and would succeed if it ran again. A `repeated` failure happens in every run. */
export type Leaf = { kind: (typeof KINDS)[number]; failure: "final" | "repeated" | undefined };
export type Program = Leaf | { form: (typeof FORMS)[number]; parts: Program[] };
/** Resolves with the name, or rejects with an error whose message contains the name. */
export type Perform = (name: string, leaf: Leaf) => Promise<unknown>;
/** `settled` is the order in which the leaves end before the handler returns. */
export type Script = { settled: [string, Leaf][]; reached: string[]; result: string };

export function programOf(random: Random, depth = 3): Program {
  if (depth === 0 || (depth < 3 && random.chance(0.45))) {
    const kind = random.pick(KINDS);
    const fails = ["step", "call", "child"].includes(kind) && random.chance(0.4);
    return { kind, failure: fails ? random.pick(["final", "repeated"] as const) : undefined };
  }
  return {
    form: random.pick(FORMS),
    parts: Array.from({ length: random.whole(2, 3) }, () => programOf(random, depth - 1)),
  };
}

export function resultOf(program: Program, perform: Perform): Promise<string> {
  return evaluate(program, "s", perform).then(String, (error) => `threw ${nameIn(error)}`);
}

function nameIn(error: Error): string {
  return /\bs\d+/.exec(error.message)?.[0] ?? error.message;
}

async function evaluate(program: Program, name: string, perform: Perform): Promise<unknown> {
  if ("kind" in program) return perform(name, program);
  const { form, parts } = program;
  const run = (part: number, label = part) => evaluate(parts[part] as Program, `${name}${label}`, perform);
  const runAll = () => parts.map((_, part) => run(part));
  switch (form) {
    case "all":
      return Promise.all(runAll());
    case "allSettled":
      return (await Promise.allSettled(runAll())).map((end) => ("value" in end ? end.value : `!${nameIn(end.reason)}`));
    case "try":
      try {
        return await run(0);
      } catch (error) {
        return [`!${nameIn(error as Error)}`, await run(1)];
      }
    case "race":
    case "any": {
      const numbered = runAll().map((part, index) => part.then((value) => [index, value]));
      const [winner, value] = await (form === "race" ? Promise.race(numbered) : Promise.any(numbered));
      return [value, await perform(`${name}-book-${winner}`, { kind: "step", failure: undefined })];
    }
    default: {
      const values: unknown[] = [];
      for (const round of parts.keys()) values.push(await run(form === "loop" ? 0 : round, round));
      return values;
    }
  }
}

/** Ends one open leaf after the other, in a random order. */
export async function scriptOf(program: Program, random: Random): Promise<Script> {
  const script: Script = { settled: [], reached: [], result: "" };
  const open = new Set<() => void>();
  const perform: Perform = (name, leaf) =>
    new Promise((resolve, reject) => {
      script.reached.push(name);
      open.add(() => {
        script.settled.push([name, leaf]);
        if (leaf.failure) reject(new Error(name));
        else resolve(name);
      });
    });
  void resultOf(program, perform).then((result) => Object.assign(script, { result }));
  while (script.result === "") {
    const settle = random.pick([...open]);
    open.delete(settle);
    settle();
    await setImmediate();
  }
  return script;
}
