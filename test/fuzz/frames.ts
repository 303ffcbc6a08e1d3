/** Hostile frames on links, of nodes and of clients. */

import * as fc from "fast-check";
import { anyBatch, type Batch, CallDesk } from "./calls.js";
import { type Campaign, type Finding, search } from "./campaign.js";
import { anySpeech, Listener, type Speech } from "./speeches.js";
import { anyStream, judgeStream, type Stream } from "./streams.js";

export async function fuzzFrames(campaign: Campaign): Promise<Finding | undefined> {
  const listener = new Listener();
  const desk = await CallDesk.open();
  const check = (one: Stream | Speech | Batch) => {
    if (one.kind === "stream") return judgeStream(one);
    return one.kind === "speech" ? listener.judge(one) : desk.judge(one);
  };
  try {
    await listener.listen();
    const input: fc.Arbitrary<Stream | Speech | Batch> = fc.oneof(anyStream, anySpeech, anyBatch);
    return (await search(campaign, { input, check })) ?? (await desk.unwell(campaign));
  } finally {
    listener.close();
    await desk.close();
  }
}
