/** Keeps the checkpoints of LangGraph: `graph.compile({ checkpointer: new Checkpoints(cluster) })`. */

import type { RunnableConfig } from "@langchain/core/runnables";
import * as langgraph from "@langchain/langgraph-checkpoint";
import type { Cluster, Key, Store } from "ayes";

/** What LangGraph's serializer has made: a type and bytes, here in base64. */
type Packed = [type: string, bytes: string];
type Saved = { checkpoint: Packed; metadata: Packed; parent?: string | undefined };
type Pending = { channel: string; value: Packed; path: string };
type Place = [thread: string, namespace: string, id: string];

export class Checkpoints extends langgraph.BaseCheckpointSaver {
  readonly #keys: Store | Cluster;

  constructor(keys: Store | Cluster) {
    super();
    this.#keys = keys;
  }

  async getTuple(config: RunnableConfig): Promise<langgraph.CheckpointTuple | undefined> {
    if (config.configurable?.thread_id === undefined) return undefined;
    const configurable = { checkpoint_ns: "", ...config.configurable };
    for await (const tuple of this.list({ configurable }, { limit: 1 })) return tuple;
    return undefined;
  }

  /** The newest first: their ids are in the order of time. */
  async *list(config: RunnableConfig, { limit = Infinity, before, filter = {} }: langgraph.CheckpointListOptions = {}) {
    const { thread_id: thread, checkpoint_ns: namespace, checkpoint_id: id } = config.configurable ?? {};
    const known = [thread, namespace];
    const place = known.slice(0, known.includes(undefined) ? known.indexOf(undefined) : known.length);
    const first = before?.configurable?.checkpoint_id;
    let left = limit;
    for await (const { key, value } of this.#keys.scanAll<Saved>({
      prefix: ["checkpoints", ...place],
      reverse: true,
    })) {
      if (left < 1) return;
      const found = key.slice(1) as Place;
      if ((id && found[2] !== id) || (namespace ?? found[1]) !== found[1] || (first && found[2] >= first)) continue;
      const tuple = await this.#tupleOf(found, value);
      const metadata = tuple.metadata as Record<string, unknown>;
      if (Object.entries(filter).some(([name, wanted]) => metadata[name] !== wanted)) continue;
      left -= 1;
      yield tuple;
    }
  }

  /** The values of channels stand beside it, by their versions: most stay the same from one checkpoint to the next. */
  async put(
    config: RunnableConfig,
    { channel_values: values, ...checkpoint }: langgraph.Checkpoint,
    metadata: langgraph.CheckpointMetadata,
    changed: langgraph.ChannelVersions,
  ): Promise<RunnableConfig> {
    const { thread_id: thread, checkpoint_ns: namespace = "", checkpoint_id: parent } = config.configurable ?? {};
    if (thread === undefined) throw new Error('the "configurable" of a checkpoint needs a thread_id');
    const saved: Saved = { checkpoint: await this.#pack(checkpoint), metadata: await this.#pack(metadata), parent };
    const rows: { key: Key; value: Saved | Packed }[] = [
      { key: ["checkpoints", thread, namespace, checkpoint.id], value: saved },
    ];
    for (const [channel, version] of Object.entries(changed)) {
      if (!(channel in values)) continue;
      rows.push({ key: ["values", thread, namespace, channel, version], value: await this.#pack(values[channel]) });
    }
    await this.#keys.transact(rows.map((row) => ({ op: "put", ...row })));
    return configOf([thread, namespace, checkpoint.id]);
  }

  /** What a task has written stays as it was first written, but for errors and interrupts, which have an index below 0. */
  async putWrites(config: RunnableConfig, writes: langgraph.PendingWrite[], task: string, path = ""): Promise<void> {
    const { thread_id: thread, checkpoint_ns: namespace = "", checkpoint_id: id } = config.configurable ?? {};
    if (thread === undefined || id === undefined) throw new Error("writes need a thread_id and a checkpoint_id");
    const packed = await Promise.all(
      writes.map(([channel, value]) => this.#pack(value).then((value) => ({ channel, value, path }))),
    );
    await this.#keys.transaction(async (t) => {
      for (const [index, pending] of packed.entries()) {
        const place = langgraph.WRITES_IDX_MAP[pending.channel] ?? index;
        const key = ["writes", thread, namespace, id, task, place];
        if (place < 0 || (await t.get(key)).value === undefined) t.put<Pending>(key, pending);
      }
    });
  }

  async deleteThread(thread: string): Promise<void> {
    for (const kind of ["writes", "values", "checkpoints"]) await this.#keys.clear({ prefix: [kind, thread] });
  }

  async #tupleOf(place: Place, { checkpoint, metadata, parent }: Saved): Promise<langgraph.CheckpointTuple> {
    const [thread, namespace] = place;
    const found: langgraph.Checkpoint = { ...(await this.#unpack(checkpoint)), channel_values: {} };
    const versions = Object.entries(found.channel_versions);
    const values = await this.#keys.read(
      versions.map(([channel, version]) => ["values", thread, namespace, channel, version]),
    );
    for (const [index, [channel]] of versions.entries()) {
      const value = values[index]?.value as Packed | undefined;
      if (value) found.channel_values[channel] = await this.#unpack(value);
    }
    if (found.v < 4 && parent !== undefined) await this.#addSends(found, [thread, namespace, parent]);
    return {
      config: configOf(place),
      checkpoint: found,
      metadata: await this.#unpack(metadata),
      pendingWrites: await this.#writesOf(place),
      ...(parent !== undefined && { parentConfig: configOf([thread, namespace, parent]) }),
    };
  }

  /** Older checkpoints have what is sent to tasks among the writes of their parent. */
  async #addSends(checkpoint: langgraph.Checkpoint, parent: Place): Promise<void> {
    const { channel_values: values, channel_versions: versions } = checkpoint;
    const writes = await this.#writesOf(parent);
    values[langgraph.TASKS] = writes.flatMap(([, channel, value]) => (channel === langgraph.TASKS ? [value] : []));
    const known = Object.values(versions);
    versions[langgraph.TASKS] =
      known.length > 0 ? langgraph.maxChannelVersion(...known) : this.getNextVersion(undefined);
  }

  async #writesOf(place: Place): Promise<langgraph.CheckpointPendingWrite[]> {
    const pending: { order: langgraph.WritesSortKey; write: langgraph.CheckpointPendingWrite }[] = [];
    for await (const { key, value } of this.#keys.scanAll<Pending>({ prefix: ["writes", ...place] })) {
      const [task, index] = key.slice(4) as [string, number];
      const order = langgraph.writesSortKey(value.path, task, index);
      pending.push({ order, write: [task, value.channel, await this.#unpack(value.value)] });
    }
    pending.sort((one, other) => langgraph.compareWritesSortKeys(one.order, other.order));
    return pending.map(({ write }) => write);
  }

  async #pack(value: unknown): Promise<Packed> {
    const [type, bytes] = await this.serde.dumpsTyped(value);
    return [type, Buffer.from(bytes).toString("base64")];
  }

  #unpack([type, bytes]: Packed) {
    return this.serde.loadsTyped(type, Buffer.from(bytes, "base64"));
  }
}

function configOf([thread_id, checkpoint_ns, checkpoint_id]: Place): RunnableConfig {
  return { configurable: { thread_id, checkpoint_ns, checkpoint_id } };
}
