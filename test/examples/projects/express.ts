import express from "express";
import { close, putOrder } from "./shop.js";

const routes = express().use(express.json());
routes.put("/orders/:id", async (request, response) => {
  const { status, body } = await putOrder(request.params.id, request.body);
  response.status(status).json(body);
});

const server = routes.listen(Number(process.env.PORT ?? 3000));
process.once("SIGTERM", () => {
  // A client that keeps using its connection would keep the server open.
  server.prependListener("request", (_request, response) => response.setHeader("connection", "close"));
  setTimeout(() => server.closeAllConnections(), 15_000).unref();
  server.close(close);
});
