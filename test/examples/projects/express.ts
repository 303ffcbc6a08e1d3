import express from "express";
import { close, putOrder } from "./shop.js";

const routes = express().use(express.json());
routes.put("/orders/:id", async (request, response) => {
  const { status, body } = await putOrder(request.params.id, request.body);
  response.status(status).json(body);
});

const server = routes.listen(Number(process.env.PORT ?? 3000));
process.once("SIGTERM", () => server.close(close));
