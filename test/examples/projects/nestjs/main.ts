import type { Server } from "node:http";
import { Body, Controller, Inject, Module, Param, Put } from "@nestjs/common";
import { NestFactory } from "@nestjs/core";
import type { Job, JobAttempt } from "ayes";
import { AyesModule, AyesService, OnWorkerEvent, Processor } from "./ayes.module.js";

type Email = { orderId: string };

@Processor("emails", { concurrency: 5 })
class EmailProcessor {
  async process(job: Job<Email>) {
    console.log(`Confirming order ${job.data.orderId}`);
    return "sent";
  }

  @OnWorkerEvent("completed")
  onCompleted(job: JobAttempt<Email>, result: string) {
    console.log(`The email for order ${job.data.orderId} was ${result}`);
  }
}

@Controller("orders")
class OrdersController {
  constructor(@Inject(AyesService) private readonly ayes: AyesService) {}

  @Put(":id")
  async place(@Param("id") orderId: string, @Body("item") item: string) {
    return this.ayes.app.transaction(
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

@Module({ imports: [AyesModule], providers: [EmailProcessor], controllers: [OrdersController] })
class AppModule {}

async function bootstrap() {
  const server = await NestFactory.create(AppModule);
  const http: Server = await server.enableShutdownHooks().listen(process.env.PORT ?? 3000);
  process.once("SIGTERM", () => {
    // A client that keeps using its connection would keep the server open.
    http.prependListener("request", (_request, response) => response.setHeader("connection", "close"));
    setTimeout(() => http.closeAllConnections(), 25_000).unref();
  });
}

void bootstrap();
