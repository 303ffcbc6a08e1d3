/** A server of the real command, with a second terminal that types at it, and a client that only observes it. */

import type { ReturningCluster } from "../../runtime/client.js";
import { runAyes, startAyes } from "../cli/ayes.js";
import { ROOT } from "../documents/pages.js";
import { connect } from "../fixture.js";
import type { Test } from "../tap.js";

// biome-ignore lint/suspicious/noExplicitAny: The tests compare the fields of the answers.
export type Answer = Record<string, any>;
export type Served = Awaited<ReturnType<typeof served>>;

export const REPLICAS = ["n1", "n2", "n3"];

/** Returns the arguments of a shell command of the manual. */
export function wordsOf(command: string): string[] {
  return command
    .replace(/^(ayes|npm start( --)?) ?/, "")
    .split(" ")
    .filter(Boolean);
}

export function answersIn(text: string): Answer[] {
  return text
    .split("\n")
    .filter((line) => line.startsWith("{"))
    .map((line) => JSON.parse(line));
}

/** The server and the client end with the test. */
export async function served(t: Test, cwd: string, words: readonly string[], env: Record<string, string> = {}) {
  const server = await startAyes(cwd, words, env);
  t.teardown(() => server.kill());
  const url = /http:\S+/.exec(server.ready)?.[0] ?? "";
  const cluster = (await connect(url)) as ReturningCluster;
  t.teardown(() => cluster.close());
  const run = (words: readonly string[]) => runAyes(ROOT, words, { AYES_URL: url });
  return {
    server,
    url,
    cluster,
    /** Runs a shell command in the checkout. */
    shell: (command: string) => run(wordsOf(command)),
    /** Types statements, and resolves with their answers, followed by their errors. */
    async type(statements: string): Promise<Answer[]> {
      const { out, err } = await run(["exec", statements, "--json", "--continue"]);
      return answersIn(out + err);
    },
    /** Reads a key from each replica. */
    copies: (key: Parameters<ReturningCluster["get"]>[0], replicas = REPLICAS) =>
      Promise.all(replicas.map(async (replica) => (await cluster.get(key, { replica })).value)),
  };
}
