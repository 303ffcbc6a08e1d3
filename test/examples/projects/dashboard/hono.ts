import { serve } from "@hono/node-server";
import { join, postgres } from "ayes";
import { Hono } from "hono";
import { Pool } from "pg";
import { isAdmin } from "./login.js";

const pool = new Pool({ connectionString: process.env.DATABASE_URL }).on("error", console.error);
const app = await join({ db: postgres(pool) });
const dashboard = app.dashboard({
  base: "/admin/ayes",
  authorize: ({ headers, url }) => isAdmin(headers.get("cookie")) || Response.redirect(new URL("/login", url)),
});

const routes = new Hono();
routes.all("/admin/ayes/*", (c) => dashboard(c.req.raw));

serve({ fetch: routes.fetch, port: Number(process.env.PORT ?? 3000) });
