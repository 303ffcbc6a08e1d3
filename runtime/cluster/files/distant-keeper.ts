/** A replica on another machine as a keeper of contents. Its line is dialled when it is needed, and again when it is lost. */

import type { NodeId } from "../../../actors/transaction.js";
import { AyesError } from "../../api/errors.js";
import { abortedAfter } from "../../async/abort-signals.js";
import { Lazy } from "../../async/lazy.js";
import type { Content } from "../../encoding/file-contents.js";
import { dialOrExplain } from "../../network/connection.js";
import type { Distance } from "../../nodes/hosts/distance.js";
import type { Flaw } from "../examiner/content-examination.js";
import { type ContentCalls, ContentLine } from "./content-line.js";
import type { Keeper, Place, Reading, Room, Staging } from "./keeper.js";

export type DistantKeeperOptions = {
  node: NodeId;
  cluster: string;
  distance: Distance;
  isUp(): boolean;
  /** Called when a line is lost, and with it all that was staged there. */
  onLoss(): void;
};

const DIAL_WITHIN_MS = 5000;

export class DistantKeeper implements Keeper {
  readonly node: NodeId;
  readonly #options: DistantKeeperOptions;
  readonly #closing = new AbortController();
  readonly #line = new Lazy(() => this.#dial());

  constructor(options: DistantKeeperOptions) {
    this.node = options.node;
    this.#options = options;
  }

  get canStage(): boolean {
    return this.#options.isUp();
  }

  /** What is staged goes with the line, so it cannot go on over the next one. */
  async stage(name: string): Promise<Staging> {
    const calls = await this.#calls();
    const file = await calls.stage(name);
    return {
      write: (bytes, position) => calls.write(file, position, bytes),
      seal: (digest) => calls.seal(file, digest),
      drop: () => calls.drop(file).catch(() => undefined),
    };
  }

  async holds(name: string): Promise<boolean> {
    return (await this.#calls()).holds(name);
  }

  async unstage(name: string): Promise<void> {
    const calls = await this.#calls().catch(() => undefined);
    // A machine that is away removes it by itself.
    await calls?.unstage(name).catch(() => undefined);
  }

  async open(name: string, place: Place = "kept"): Promise<Reading | undefined> {
    const calls = await this.#calls();
    const opened = await calls.open(name, place);
    if (!opened) return undefined;
    const { file, size } = opened;
    const read = async (buffer: Uint8Array, position: number) => {
      const bytes = await calls.read(file, position, buffer.length);
      buffer.set(bytes);
      return bytes.length;
    };
    return { size, read, close: () => calls.close(file).catch(() => undefined) };
  }

  async flawIn(content: Content): Promise<Flaw | undefined> {
    const { size, digest, chunks } = content;
    return (await this.#calls()).flawIn({ size, digest, ...(chunks !== undefined && { chunks }) });
  }

  async room(): Promise<Room> {
    const room = await (await this.#calls()).room();
    return { ...room, disk: `${this.node} ${room.disk}` };
  }

  close(): void {
    this.#closing.abort();
    void this.#line.current?.then((line) => line.close()).catch(() => undefined);
  }

  async #calls(): Promise<ContentCalls> {
    return (await this.#line.get()).calls;
  }

  async #dial(): Promise<ContentLine> {
    const { node, cluster, distance, isUp, onLoss } = this.#options;
    const { machines, self: source, certificates } = distance;
    const greeting = { cluster, source, target: node, contents: true };
    const lost = (reason: string) =>
      new AyesError("unavailable", `the files on node ${node} are unavailable: ${reason}`, { node });
    const notRunning = `node ${node} is not running`;
    if (!isUp()) throw lost(notRunning);
    const dialled = { at: machines[node] ?? "", greeting, certificates };
    const line = await abortedAfter(DIAL_WITHIN_MS, this.#closing.signal, (signal) =>
      dialOrExplain(dialled, signal, notRunning),
    ).catch((error: Error) => Promise.reject(lost(error.message)));
    return new ContentLine(line, (reason) => {
      this.#line.reset();
      if (!this.#closing.signal.aborted) onLoss();
      return lost(reason);
    });
  }
}
