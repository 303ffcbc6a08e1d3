/** Explains that code of Ayes is missing from a deployment, so that nobody looks for a fault of the disk. */

import { Broken } from "../actors/protocol.js";

const ADVICE =
  "Install the dependencies of ayes on the system that runs the application. If a tool selects the files to deploy, include " +
  "node_modules/ayes, node_modules/@lmdb and the dependencies of both; in Next.js, add them to outputFileTracingIncludes";

export function missingModule(what: string, error: unknown): Broken {
  const [cause] = (error instanceof Error ? error.message : String(error)).trim().split("\n", 1);
  return new Broken("invalid", `Ayes cannot load ${what} (${cause}). ${ADVICE}`);
}
