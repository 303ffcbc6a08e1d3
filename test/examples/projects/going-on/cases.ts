/** What functions do that go on after the end, end it themselves, or lose their connection. */

import { setTimeout as sleep } from "node:timers/promises";
import { expect } from "vitest";

/** How late is long after the end. */
export const LATE_MS = 100;

/** What a function of a case works with. */
export type Hand = {
  /** Writes a row with a new id. */
  write(): Promise<unknown>;
  run(text: string): Promise<unknown>;
  ends: readonly (() => unknown)[];
  /** Cuts the connections of the library, in the first run of the function. */
  cut(): Promise<void>;
  cutAfter(ms: number): void;
  others(): Promise<unknown>;
  isPostgres: boolean;
};
type Work = (hand: Hand) => Promise<unknown>;
type Case = { work: Work /** Where it can only end in one way. */; outcome?: "committed" | "aborted" };

const quietly = (work: PromiseLike<unknown>) => work.then(undefined, () => undefined);

/** Statements that would end the transaction, as people write them. */
const ENDINGS = ["commit", "ROLLBACK", "/* that's it */ Commit", "-- done\nrollback work"];
const ENDINGS_OF_POSTGRES = ["end", "abort", "prepare transaction 'mine'", "select 1; commit"];

/** How long after the return of the function a connection is cut: in each step of the commit, on most machines. */
const CUT_MS = [0, 2, 4, 8, 16];

export const CASES: Readonly<Record<string, Case>> = {
  "one of several side by side fails": {
    outcome: "aborted",
    work: async ({ write }) => {
      const line = async (isWrong: boolean) => {
        await write();
        if (isWrong) throw new Error("there is no pot");
        await write();
        await write();
      };
      await Promise.all([line(true), line(false), line(false)]);
    },
  },
  "a forgotten await": {
    work: async ({ write }) => {
      const rest = async () => {
        for (let i = 0; i < 5; i++) await write();
      };
      await write();
      quietly(rest());
    },
  },
  "a statement long after the end": {
    outcome: "committed",
    work: async ({ write }) => {
      await write();
      quietly(sleep(LATE_MS).then(write));
    },
  },
  "its own end": {
    outcome: "committed",
    work: async ({ write, run, ends, isPostgres }) => {
      await write();
      for (const text of [...ENDINGS, ...(isPostgres ? ENDINGS_OF_POSTGRES : [])]) {
        await expect(run(text), text).rejects.toThrow();
      }
      for (const end of ends) await expect((async () => end())()).rejects.toThrow();
      await write();
    },
  },
  "its own end, not caught": {
    outcome: "aborted",
    work: async ({ write, run }) => {
      await write();
      await run("commit");
    },
  },
  "its own end, too late": {
    work: async ({ write, run }) => {
      await write();
      quietly(run("rollback"));
      quietly(Promise.resolve().then(() => run("commit")));
      quietly(sleep(0).then(() => run("rollback")));
    },
  },
  "a transaction of its own": {
    outcome: "committed",
    work: async ({ write, run }) => {
      await run("begin");
      await write();
      await run("commit");
      await write();
    },
  },
  "an error inside of an error": {
    work: async ({ write, run }) => {
      await write();
      try {
        await run("select nothing");
      } catch {
        await quietly(run("select nothing more"));
        await quietly(write());
      }
    },
  },
  "a connection that is lost in the function": {
    outcome: "committed",
    work: async ({ write, cut }) => {
      await write();
      await cut();
      await write();
    },
  },
  "a connection that others have again": {
    outcome: "aborted",
    work: async ({ write, cut, others }) => {
      await write();
      await cut();
      await others();
      await quietly(write());
      throw new Error("there is no pot");
    },
  },
  ...Object.fromEntries(
    CUT_MS.map((ms) => {
      const work: Work = async ({ write, cutAfter }) => {
        await write();
        cutAfter(ms);
      };
      return [`a connection that is lost ${ms} ms after its end`, { work }];
    }),
  ),
};
