/** An application with one queue, for the tests of the option `transaction`. */

import { join } from "ayes";
import { expect, onTestFinished } from "vitest";
import type { Library } from "./libraries.js";

export const invalid = (message: RegExp) => ({ code: "invalid", message: expect.stringMatching(message) });

export async function appOn({ adapter }: Pick<Library, "adapter">) {
  const app = await join({ db: adapter }, { log: () => undefined });
  onTestFinished(() => app.close());
  const mails = app.queue<unknown>("mails");
  const drained = async () => {
    const seen: Record<string, unknown> = {};
    await mails.drain((job) => void Object.assign(seen, { [job.id]: job.data }));
    return seen;
  };
  const send = (id: string, transaction: object, data: NonNullable<unknown> = 0) =>
    mails.send(data, { id, transaction });
  return { app, mails, drained, send };
}
