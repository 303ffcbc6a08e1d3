/** A Hono application with its default settings that does nothing but answer: the most that our server could reach. */

import { serve } from "@hono/node-server";
import { Hono } from "hono";

const app = new Hono().get("/*", (context) => context.json({}));
serve({ fetch: app.fetch, hostname: "127.0.0.1", port: 0 }, ({ port }) =>
  console.log(`ready http://127.0.0.1:${port}`),
);
