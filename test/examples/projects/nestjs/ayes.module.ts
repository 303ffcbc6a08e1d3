import { Global, Inject, Injectable, Module, SetMetadata } from "@nestjs/common";
import { DiscoveryModule, DiscoveryService, MetadataScanner, Reflector } from "@nestjs/core";
import { type Job, type JobWorker, join, postgres, type WorkOptions } from "ayes";
import { Pool } from "pg";

const PROCESSOR = Symbol("processor");
const CONNECTION = Symbol("connection");
const LISTENER = Symbol("listener");

type WorkerEvent = "active" | "completed" | "failed";
type Processing = { process(job: Job<unknown>): unknown } & Record<string, (...values: unknown[]) => unknown>;

/** Runs the method `process` of a provider for each job of the queue. The provider must be a singleton. */
export const Processor = (queue: string, options?: WorkOptions) => SetMetadata(PROCESSOR, { queue, options });

/** Calls a method of a processor for an event of its worker. */
export const OnWorkerEvent = (event: WorkerEvent) => SetMetadata(LISTENER, event);

async function connect() {
  const pool = new Pool({ connectionString: process.env.DATABASE_URL }).on("error", console.error);
  return { pool, app: await join({ db: postgres(pool) }) };
}

type Connection = Awaited<ReturnType<typeof connect>>;

@Injectable()
export class AyesService {
  readonly app: Connection["app"];

  constructor(@Inject(CONNECTION) private readonly connection: Connection) {
    this.app = connection.app;
  }

  async onApplicationShutdown() {
    await this.app.close();
    await this.connection.pool.end();
  }
}

@Injectable()
class Workers {
  private readonly workers: JobWorker[] = [];

  constructor(
    @Inject(AyesService) private readonly ayes: AyesService,
    @Inject(DiscoveryService) private readonly discovery: DiscoveryService,
    @Inject(MetadataScanner) private readonly scanner: MetadataScanner,
    @Inject(Reflector) private readonly reflector: Reflector,
  ) {}

  onApplicationBootstrap() {
    // A provider can be registered under several tokens.
    for (const instance of new Set(this.discovery.getProviders().map((provider) => provider.instance))) {
      const marked = instance?.constructor && this.reflector.get(PROCESSOR, instance.constructor);
      if (marked) this.start(instance, marked.queue, marked.options);
    }
  }

  async onModuleDestroy() {
    await Promise.all(this.workers.map((worker) => worker.close({ deadlineMs: 20_000 })));
  }

  private start(processor: Processing, queue: string, options?: WorkOptions) {
    const worker = this.ayes.app.work(queue, (job) => processor.process(job), options);
    for (const name of this.scanner.getAllMethodNames(Object.getPrototypeOf(processor))) {
      const event = this.reflector.get(LISTENER, processor[name]);
      if (event) worker.on(event, processor[name].bind(processor));
    }
    this.workers.push(worker);
  }
}

@Global()
@Module({
  imports: [DiscoveryModule],
  providers: [{ provide: CONNECTION, useFactory: connect }, AyesService, Workers],
  exports: [AyesService],
})
export class AyesModule {}
