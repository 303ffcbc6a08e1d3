import type { Server } from "node:http";
import { Body, Controller, Injectable, Module, Param, Put } from "@nestjs/common";
import { NestFactory } from "@nestjs/core";
import { type JobWorker, join, postgres } from "ayes";
import { Pool } from "pg";

@Injectable()
class AyesService {
  private readonly pool = new Pool({ connectionString: process.env.DATABASE_URL }).on("error", console.error);
  readonly ready = join({ db: postgres(this.pool, { schema: "ayes" }) }, { aborts: "throw" });
  private worker?: JobWorker;

  async onApplicationBootstrap() {
    const app = await this.ready;
    this.worker = app.work<{ orderId: string }>("emails", async (job) => {
      console.log(`Confirming order ${job.data.orderId}`);
    });
  }

  async onModuleDestroy() {
    await this.worker?.close({ deadlineMs: 20_000 });
  }

  async onApplicationShutdown() {
    const app = await this.ready;
    await app.close();
    await this.pool.end();
  }
}

@Controller("orders")
class OrdersController {
  constructor(private readonly ayes: AyesService) {}

  @Put(":id")
  async place(@Param("id") orderId: string, @Body("item") item: string) {
    const app = await this.ayes.ready;
    return app.transaction(
      async (t) => {
        const db = await t.join("db");
        await db.query("insert into orders values ($1, $2)", [orderId, item]);
        t.send("emails", { orderId });
        return { orderId };
      },
      { id: `order-${orderId}` },
    );
  }
}

@Module({ providers: [AyesService], controllers: [OrdersController] })
class AppModule {}

const server = await NestFactory.create(AppModule);
const http: Server = await server.enableShutdownHooks().listen(process.env.PORT ?? 3000);
process.once("SIGTERM", () => {
  // A client that keeps using its connection would keep the server open.
  http.prependListener("request", (_request, response) => response.setHeader("connection", "close"));
  setTimeout(() => http.closeAllConnections(), 25_000).unref();
});
