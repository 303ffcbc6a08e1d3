/** What a node of the same cluster might say if it were mad: its link refuses it, or the core can stand it. */

import { mkdtempSync, rmSync } from "node:fs";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as fc from "fast-check";
import type { Envelope, Message } from "../../actors/message.js";
import { encodeFrame } from "../../runtime/network/frames.js";
import { encodeHello, SocketTransport } from "../../runtime/nodes/transport/socket.js";
import { Stage } from "../runtime/nodes/stage.js";
import { demand } from "./campaign.js";
import { MESSAGES } from "./messages.js";
import { mutated } from "./mutation.js";

export type Speech = { kind: "speech"; bodies: unknown[]; envelope: unknown };

const HELLO = { cluster: "abc", source: "c1", epoch: 1 };
const AROUND: Omit<Envelope, "bodies"> = { source: "c1", target: "n1", epoch: 1, seq: 1 };
/** Everything that a node would do later comes to pass within it. */
const LATER_MS = 60_000;
/** What a node may end with when it is lied to: it says that the protocol was broken, and begins anew. */
const HONEST_END = "fail assertion";

export const anySpeech: fc.Arbitrary<Speech> = fc.record({
  kind: fc.constant("speech"),
  bodies: fc.array(fc.constantFrom<Message[]>(...Object.values(MESSAGES)).chain(mutated), {
    minLength: 1,
    maxLength: 5,
  }),
  envelope: fc.oneof({ arbitrary: fc.constant(AROUND), weight: 9 }, { arbitrary: mutated(AROUND), weight: 1 }),
});

export class Listener {
  readonly #folder = mkdtempSync(join(tmpdir(), "ayes-fuzz-"));
  readonly #heard: Envelope[] = [];
  readonly #transport: SocketTransport;

  constructor() {
    const place = { folder: this.#folder, cluster: "abc", self: "n1", epoch: 1 };
    this.#transport = new SocketTransport(place, (envelope) => this.#heard.push(envelope));
  }

  listen(): Promise<void> {
    return this.#transport.listen();
  }

  close(): void {
    this.#transport.close();
    rmSync(this.#folder, { recursive: true, force: true });
  }

  async judge({ bodies, envelope }: Speech): Promise<void> {
    this.#heard.splice(0);
    const frame = typeof envelope === "object" && envelope !== null ? { ...envelope, bodies } : envelope;
    await this.#send(Buffer.concat([encodeHello(HELLO), encodeFrame(frame)]));
    for (const { source, target, epoch, bodies } of this.#heard) {
      demand(source === "c1" && target === "n1" && epoch === 1, `an envelope of ${source} for ${target} is heard`);
      for (const self of ["n1", "c1"]) withstand(self, self === "n1" ? "c1" : "n1", bodies);
    }
  }

  /** Resolves when the other end has read it all, or has hung up. */
  #send(bytes: Buffer): Promise<void> {
    return new Promise((resolve) => {
      const socket = connect(join(this.#folder, "n1"), () => socket.end(bytes));
      socket.resume();
      socket.on("error", () => undefined);
      socket.on("close", () => resolve());
    });
  }
}

/** A node with real core and loop hears it, and lives on for a while. */
function withstand(self: string, source: string, bodies: Message[]): void {
  const stage = new Stage(self);
  const story = stage.hear(source, ...bodies);
  stage.clock.advance(LATER_MS);
  const failure = [...story, ...stage.story()].find((deed) => deed.startsWith("fail") && deed !== HONEST_END);
  demand(failure === undefined, `${self} ends: ${failure}`);
}
