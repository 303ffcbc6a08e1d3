import { Test } from "@nestjs/testing";
import type { Job } from "ayes";
import { AyesModule, AyesService, Processor } from "./ayes.module";

@Processor("greetings")
class GreetingProcessor {
  process(job: Job<string>) {
    return `Hello, ${job.data}`;
  }
}

// The module connects to DATABASE_URL.
test("a processor runs the jobs of its queue", async () => {
  const module = await Test.createTestingModule({ imports: [AyesModule], providers: [GreetingProcessor] }).compile();
  await module.init();
  try {
    const greetings = module.get(AyesService).app.queue<string>("greetings");
    await greetings.send("Ann", { id: "ann" });
    expect(await greetings.result("ann", { deadlineMs: 100_000 })).toBe("Hello, Ann");
  } finally {
    await module.close();
  }
}, 120_000);
