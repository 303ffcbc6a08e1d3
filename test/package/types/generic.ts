/** Generic wrappers that applications write, and that must compile. This code never runs. */

import type {
  Cluster,
  FunctionResult,
  Job,
  JobHandler,
  JobInfo,
  Json,
  Queue,
  ReturningCluster,
  ReturningStore,
  Storable,
  Store,
  StoreFunction,
  StoreFunctionOptions,
  Value,
} from "../../../runtime/client.js";

declare const app: Store;
declare const job: Job;

export const step = <T>(work: () => Promise<T>): Promise<T> => job.step("a", work);
export const call = async <T>(work: () => T | Promise<T>): Promise<T> => await job.call("a", work);
export const callJson = <T extends Json>(work: () => Promise<T>): Promise<T> => job.call("a", work);
export const idOf = async <T extends { id: string }>(work: () => T): Promise<string> => (await job.call("a", work)).id;
export const rows = <T>(work: () => T[]): Promise<T[]> => job.call("a", work);
export const page = <T>(work: () => { rows: T[] }): Promise<{ rows: T[] }> => job.call("a", work);
export const optional = <T>(work: () => T | undefined): Promise<T | undefined> => job.call("a", work);
export const event = <T>(): Promise<T | undefined> => job.waitFor<T>("a");
export const literal: Promise<"card" | "wallet"> = job.call("a", () => "card");

export const queueOf = <T>(): Queue<T, Storable<T>> => app.queue<T>("a");
export const jsonQueueOf = <T extends Json>(): Queue<T, Storable<T>> => app.queue<T>("a");
export const consume = <T>(handle: (data: T) => void) => app.queue<T>("a").work(({ data }) => handle(data));
export const register = <T>(handler: JobHandler<T>) => [app.queue<T>("a").work(handler), app.work<T>("a", handler)];
export const inferred = <T>(handler: JobHandler<T>) => app.work("a", handler);
export const find = <T>(): Promise<JobInfo<T> | undefined> => app.queue<T>("a").get("1");
export const result = <T>(): Promise<T> => app.queue("a").result<T>("1");
export const enqueue = <T>(data: Storable<T>) => app.queue<T>("a").send(data);
export const send = <T>(data: Storable<T>) => app.send<T>("a", data);
export const sendInferred = <T>(data: Storable<T>) => app.send("a", data);
export const sendInTransaction = <T>(data: Storable<T>) => app.transaction((t) => t.send<T>("a", data));
export const notify = <T>(data: Storable<T>) => app.queue("a").notify<T>("1", "b", data);
export const schedule = <T>(data: Storable<T>) => app.schedule<T>("a", "* * * * *", { data });
export const sendValue = (data: Value) => app.send("a", data);

interface Payloads {
  mail: { to: string };
  thumbnail: { width: number; bytes: Uint8Array };
}
export const byName = <Name extends keyof Payloads>(name: Name, handle: (data: Payloads[Name]) => void) =>
  app.queue<Payloads[Name]>(name).work(({ data }) => handle(data));

interface Tree {
  id: string & { readonly brand: "id" };
  note?: string;
  extra: Record<string, unknown>;
  options: object;
  span: readonly [number, number];
  children: Tree[];
}
export const tree = (work: () => Tree): Promise<Tree> => job.call("a", work);

export const once = <T>(id: string, work: StoreFunction<T>): Promise<T> => app.transaction(work, { id });
export const explicit = (id: string): Promise<number> => app.transaction<number>(() => 1, { id });
export const forward = <T>(work: StoreFunction<T>, options?: StoreFunctionOptions): Promise<T> =>
  app.transaction(work, options);
export const onEither = <T>(store: ReturningStore | ReturningCluster, work: () => T): Promise<FunctionResult<T>> =>
  store.transaction(work, { id: "1" });
export const onEitherThrowing = (store: Store | Cluster): Promise<number> => store.transaction(() => 1);
export const mapWithOptions = (options?: StoreFunctionOptions): Promise<Map<string, number>> =>
  app.transaction(() => new Map<string, number>(), options);
export const typedJob = (handler: JobHandler<string, Store["transaction"]>) => app.work("a", handler);
export const bound = app.transaction.bind(app);
export const decorated: Pick<Store, "transaction"> = { transaction: forward };
export const fakeCall: Job["call"] = async (_name, work) => work({ key: "1", signal: job.signal });

declare const parsed: ReturnType<typeof JSON.parse>;
export const loose = async (): Promise<number> => (await job.call("a", () => parsed)).total;
export const sendLoose = () => [app.send("a", parsed), app.send("a", { parsed }), app.queue("a").send(parsed)];
export const nothing: Promise<void> = job.call("a", async () => undefined);
export const literalInTransaction: Promise<"new" | "known"> = app.transaction(() => "new");
export const pair: Promise<[number, string]> = app.transaction(async () => [1, "a"], { id: "1" });
export const neverReturns: Promise<number> = job.call("a", () => Promise.reject(new Error("declined")));
export const spread = async <T extends object>(work: () => T): Promise<T> => ({ ...(await job.call("a", work)) });
export const count = async <T>(work: () => T[]): Promise<T[]> => (await job.call("a", work)).filter((row) => row);
export const withOwnOptions = <T, Options extends StoreFunctionOptions>(work: () => T, options: Options): Promise<T> =>
  app.transaction(work, options);
export const passOn = (...given: Parameters<Store["transaction"]>) => app.transaction(...given);
export const failing = <T>(work: never): Promise<T> => app.transaction(work);

declare function fetchJson<T>(): Promise<T>;
export const fromContext: Promise<Tree>[] = [app.transaction(() => fetchJson()), job.call("a", () => fetchJson())];
export const fromGenericContext = <T>(): Promise<T> => app.transaction(() => fetchJson());
export const callFromGenericContext = <T>(): Promise<T> => job.call("a", () => fetchJson());
export const eventFromContext: Promise<Tree | undefined> = job.waitFor("a");
export const eventFromGenericContext = <T>(): Promise<T | undefined> => job.waitFor("a");
export const queueFromContext: Queue<{ to: string }> = app.queue("a");
export const withJob = () => app.work("a", ({ data }: Job<Tree>) => data.note);
export const withUnion = () => app.work("a", ({ data }: Job<Tree | number>) => data);
export const withData = () => app.work("a", ({ data }: { data: Tree }) => data.note);
