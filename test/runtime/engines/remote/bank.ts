/** A bank on the cluster at a URL: `open` makes its accounts, `audit` sums them up, and without a word it makes transfers. */

import { setTimeout as sleep } from "node:timers/promises";
import { AyesError } from "../../../../runtime/client.js";
import { defaultDeadlines } from "../../../fixture.js";

const AMOUNT = 60;
const accounts = Array.from({ length: 10 }, (_, number) => ["accounts", number]);

const [, , url = "", work] = process.argv;
const bank = await defaultDeadlines.connect(url, { aborts: "throw" });

async function transfer(source: (string | number)[], target: (string | number)[]): Promise<string> {
  try {
    await bank.transaction(async (t) => {
      const [from, to] = await t.read([source, target]);
      t.put(source, Number(from?.value) - AMOUNT);
      t.put(target, Number(to?.value) + AMOUNT);
    });
    return "committed";
  } catch (error) {
    if (error instanceof AyesError && error.outcome) return `${error.outcome} ${error.code}`;
    throw error;
  }
}

if (work === "open") {
  await bank.constrain(["accounts"], { min: 0 });
  for (const account of accounts) await bank.put(account, 100);
  await bank.close();
} else if (work === "audit") {
  for (;;) {
    const balances = (await bank.scan({ prefix: ["accounts"] })).entries.map(({ value }) => Number(value));
    console.log(`sum ${balances.reduce((sum, balance) => sum + balance)}, least ${Math.min(...balances)}`);
    await sleep(500);
  }
} else {
  for (;;) {
    const [source = [], target = []] = [...accounts].sort(() => Math.random() - 0.5);
    console.log(`${source} to ${target}: ${await transfer(source, target)}`);
  }
}
