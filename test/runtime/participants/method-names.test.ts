/** Participants with `prepare` and `prepared`, with their deprecated names, and with both. That this file compiles is part of the test. */

import { PGlite } from "@electric-sql/pglite";
import { until } from "../../../cli/terminal/polling.js";
import {
  type AnyParticipant,
  type Branch,
  type BranchId,
  type BranchOptions,
  type CustomBranch,
  type CustomParticipant,
  type Ending,
  type Participant,
  type PreparedBranch,
  type PromisedBranch,
  participantContract,
  pglite,
} from "../../../runtime/client.js";
import { newId } from "../../../runtime/encoding/ids.js";
import { join, open } from "../../fixture.js";
import { newPglite } from "../../servers/pglite-folder.js";
import { t } from "../../tap.js";
import { FaultyStore } from "./faulty-store.js";
import { DecidingStore, PlainStore } from "./memory-participant.js";

/** Its members `prepared` and `prepare` have another meaning, as they may have in code that is older than these names. */
class OldNames<Handle> implements Participant<Handle> {
  readonly prepared = new Set<string>();
  readonly #inner: Participant<Handle>;

  constructor(inner: Participant<Handle>) {
    this.#inner = inner;
  }

  async begin(id: BranchId, options: BranchOptions): Promise<Branch<Handle> & { prepare(sql: string): never }> {
    const branch = await this.#inner.begin(id, options);
    return { handle: branch.handle, promise: () => branch.promise(), end: (how) => branch.end(how), prepare: never };
  }

  promised = (scope?: string): Promise<PromisedBranch[]> => this.#inner.promised(scope);
  end = (id: BranchId, ending: Ending) => this.#inner.end(id, ending);
  check = () => this.#inner.check();
}

class NewNames<Handle> implements CustomParticipant<Handle> {
  readonly #inner: Participant<Handle>;

  constructor(inner: Participant<Handle>) {
    this.#inner = inner;
  }

  async begin(id: BranchId, options: BranchOptions): Promise<CustomBranch<Handle>> {
    const branch = await this.#inner.begin(id, options);
    const prepare = async () => ((await branch.promise()) === "promised" ? "prepared" : "unchanged");
    return { handle: branch.handle, prepare, end: (how) => branch.end(how) };
  }

  prepared = (scope?: string): Promise<PreparedBranch[]> => this.#inner.promised(scope);
  end = (id: BranchId, ending: Ending) => this.#inner.end(id, ending);
  check = () => this.#inner.check();
}

function never(): never {
  throw new Error("the deprecated name must win");
}

type Wrap = <Handle>(inner: Participant<Handle>) => AnyParticipant<Handle>;

const KINDS: Record<string, Wrap> = {
  "only the deprecated names": (inner) => new OldNames(inner),
  "only the new names": (inner) => new NewNames(inner),
  "both names": (inner) => Object.assign(new OldNames(inner), { prepared: never }),
};

for (const [kind, wrap] of Object.entries(KINDS)) {
  t.test(`a participant with ${kind} commits, and is recovered`, async (t) => {
    const [orders, stock] = [new DecidingStore(), new PlainStore()];
    await using shop = await join({ orders, stock: wrap(stock) }, { aborts: "throw" });
    await shop.transaction(async (t) => void (await t.join("stock")).set("tea", 1));
    await shop.transaction(async (t) => (await t.join("stock")).get("tea"));
    t.same([...stock.committed], [["tea", 1]]);
    t.same(stock.ends, ["committed"], "a branch that only read is not ended");

    const leave = async (key: string, scope: string) => {
      const txn = newId();
      const branch = await stock.begin({ scope, txn, store: "stock" });
      branch.handle.set(key, 1);
      if (key === "decided") orders.rows.set(txn, { txn, outcome: "committed", stores: ["stock"] });
      await branch.promise();
      await branch.end("unknown");
      return txn;
    };
    for (const key of ["decided", "undecided"]) await leave(key, await orders.scope());
    await until("recovery has resolved both", async () => stock.promises.size === 0);
    await shop.doubt.resolve(await leave("forced", "lost"), "commit", { reason: "its cluster is lost" });
    t.same([...stock.committed.keys()], ["tea", "decided", "forced"]);
  });

  t.test(`participantContract accepts a participant with ${kind}`, async (t) => {
    const store = new FaultyStore();
    const tests: (() => Promise<void>)[] = [];
    participantContract((_, work) => tests.push(work), {
      ...store.setup,
      open: async () => {
        const opened = store.open();
        return { ...opened, participant: wrap(opened.participant) };
      },
    });
    for (const work of tests) await t.resolves(work());
  });
}

t.test("a participant with neither name is refused", async (t) => {
  const { begin, end, check } = new PlainStore();
  const refusal = { code: "invalid", message: /^participant "stock" has no prepared\(\) method\. Add one/ };
  // @ts-expect-error: the compiler refuses it, too.
  await t.rejects(join({ orders: new DecidingStore(), stock: { begin, end, check } }), refusal);
  // @ts-expect-error: the same with a cluster.
  await t.rejects(open({ temporary: true, replicas: 1, stores: { stock: { begin, end, check } } }), refusal);
});

t.test("a branch that gives no valid vote aborts the transaction", async (t) => {
  const cases = [
    [{}, 'participant "stock": the branch that begin() returned has no prepare() method'],
    [
      { prepare: async () => true },
      'participant "stock": prepare() must resolve with "prepared" or "unchanged", not true',
    ],
  ] as const;
  for (const [methods, detail] of cases) {
    const [orders, ends] = [new DecidingStore(), [] as string[]];
    const branch = { handle: new Map(), end: async (how: string) => void ends.push(how), ...methods };
    const stock = Object.assign(new NewNames(new PlainStore()), { begin: async () => branch as never });
    await using shop = await join({ orders, stock });
    const result = await shop.transaction(async (t) => {
      (await t.join("orders")).set("order", 1);
      await t.join("stock");
    });
    t.match(result, { outcome: "aborted", why: { code: "invalid", detail } });
    t.same([ends, orders.committed.size], [["aborted"], 0]);
  }
});

/** Replaces some methods, and passes on all others. */
function overriding<Target extends object>(target: Target, methods: Partial<Target>): Target {
  return new Proxy(target, {
    get(_, key) {
      const value: unknown = Reflect.get(methods, key) ?? Reflect.get(target, key);
      return typeof value === "function" ? value.bind(target) : value;
    },
  });
}

t.test("a built-in participant", async (t) => {
  const db = await newPglite({ startParams: [...PGlite.defaultStartParams, "-c", "max_prepared_transactions=10"] });
  t.teardown(() => db.close());
  await db.exec("create table stock (item text)");
  const builtIn = pglite(db);

  await t.test("has both names", async (t) => {
    for (const [method, vote] of [
      ["prepare", "prepared"],
      ["promise", "promised"],
    ] as const) {
      const id = { scope: "names", txn: newId(), store: "stock" };
      const branch = await builtIn.begin(id, { deadlineMs: 10_000 });
      await branch.handle.exec("insert into stock values ('tea')");
      t.equal(await branch[method](), vote);
      t.match([await builtIn.prepared("names"), await builtIn.promised("names")], [[id], [id]]);
      await branch.end("aborted");
    }
    await t.resolves(
      Promise.all([new OldNames(builtIn).check(), (builtIn satisfies CustomParticipant<unknown>).check()]),
    );
  });

  await t.test("can be wrapped by code that overrides only the deprecated names", async (t) => {
    const calls = new Set<string>();
    const noting = <Result>(name: string, result: Result) => calls.add(name) && result;
    const stock = overriding(builtIn, {
      promised: (scope) => noting("promised", builtIn.promised(scope)),
      begin: async (id, options) => {
        const branch = await builtIn.begin(id, options);
        return overriding(branch, { promise: () => noting("promise", branch.promise()) });
      },
    });
    await using shop = await open({ temporary: true, replicas: 1, aborts: "throw", stores: { stock } });
    await shop.transaction(async (t) => (await t.join("stock")).exec("insert into stock values ('rice')"));
    t.same((await db.query("select item from stock")).rows, [{ item: "rice" }]);
    t.same([...calls], ["promised", "promise"]);
  });
});
