import type { Server } from "node:http";
import { serve } from "@hono/node-server";
import { Hono } from "hono";
import { close, putOrder } from "./shop.js";

const routes = new Hono();
routes.put("/orders/:id", async (c) => {
  const { status, body } = await putOrder(c.req.param("id"), await c.req.json().catch(() => undefined));
  return Response.json(body, { status });
});

const server = serve({ fetch: routes.fetch, port: Number(process.env.PORT ?? 3000) }) as Server;
process.once("SIGTERM", () => {
  // A client that keeps using its connection would keep the server open.
  server.prependListener("request", (_request, response) => response.setHeader("connection", "close"));
  setTimeout(() => server.closeAllConnections(), 15_000).unref();
  server.close(close);
});
