import { join, postgres } from "ayes";
import { Pool } from "pg";

async function start() {
  const pool = new Pool({ connectionString: process.env.DATABASE_URL }).on("error", console.error);
  return join({ db: postgres(pool) });
}

const cache = globalThis as { ayes?: ReturnType<typeof start> };

export function getApp() {
  cache.ayes ??= start().catch((error) => {
    cache.ayes = undefined;
    throw error;
  });
  return cache.ayes;
}
