/** Prints the version of Node, and the version that a test's PostgreSQL server reports. `.ci/run` checks this line. */

import { Client } from "pg";
import { PostgresServer } from "./postgres-server.js";

const server = await PostgresServer.start();
const client = new Client(server.options);
await client.connect();
const { rows } = await client.query("show server_version");
await client.end();
await server.stop();
console.log(`Node ${process.versions.node}, PostgreSQL ${rows[0].server_version}`);
