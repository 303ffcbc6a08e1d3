import Fastify from "fastify";
import { close, putOrder } from "./shop.js";

const server = Fastify();
server.put<{ Params: { id: string } }>("/orders/:id", async (request, reply) => {
  const { status, body } = await putOrder(request.params.id, request.body);
  return reply.status(status).send(body);
});
// A keep-alive connection whose request finishes during the shutdown would delay it for 72 seconds.
server.addHook("onSend", async (_request, reply) => {
  if (!server.server.listening) reply.header("connection", "close");
});
server.addHook("onClose", close);

await server.listen({ port: Number(process.env.PORT ?? 3000) });
process.once("SIGTERM", () => {
  setTimeout(() => server.server.closeAllConnections(), 15_000).unref();
  void server.close();
});
