import { getRequestListener } from "@hono/node-server";
import { join, postgres } from "ayes";
import express from "express";
import { Pool } from "pg";
import { isAdmin } from "./login.js";

const pool = new Pool({ connectionString: process.env.DATABASE_URL }).on("error", console.error);
const app = await join({ db: postgres(pool) });
const dashboard = app.dashboard({
  authorize: ({ headers, url }) => isAdmin(headers.get("cookie")) || Response.redirect(new URL("/login", url)),
});

const routes = express();
routes.use("/admin/ayes", getRequestListener(dashboard, { overrideGlobalObjects: false }));
routes.use(express.json());

routes.listen(Number(process.env.PORT ?? 3000));
