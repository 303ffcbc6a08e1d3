import { serve } from "@hono/node-server";
import { Hono } from "hono";
import { close, putOrder } from "./shop.js";

const routes = new Hono();
routes.put("/orders/:id", async (c) => {
  const { status, body } = await putOrder(c.req.param("id"), await c.req.json().catch(() => undefined));
  return Response.json(body, { status });
});

const server = serve({ fetch: routes.fetch, port: Number(process.env.PORT ?? 3000) });
process.once("SIGTERM", () => server.close(close));
