/** The types of an application that passes no options. This code never runs. */

import type { Cluster, Collection, Operation, Queue, Store } from "../../../runtime/client.js";
import { withDefaults as ayes } from "../../fixture.js";

interface User {
  name: string;
  tags: string[];
}
declare const user: User;

export async function withDefaults(): Promise<unknown[]> {
  const app: Cluster = await ayes.open();
  const store: Store = app;
  const users: Collection<User> = store.collection<User>("users");
  const mails: Queue<User> = store.queue<User>("mails");
  const outcome: "committed" = (await users.put(1, user)).outcome;
  const values: [number, User, string] = [
    await app.transaction(() => 1),
    await users.update(1, () => user),
    await mails.send(user),
  ];
  const operations: Operation[] = [{ op: "put", key: "a", value: user }];
  const { key, version } = await app.get("a");
  await app.transact(operations, {
    checks: [
      { key, is: "equals", value: user },
      { key, is: "version", version },
    ],
  });
  // @ts-expect-error: a date is no value
  await app.transact([{ op: "put", key, value: new Date() }]);
  // @ts-expect-error: neither is a date in a field
  await app.transact([{ op: "put", key, value: { at: new Date() } }]);
  // @ts-expect-error: nor a map
  await app.transact([{ op: "put", key, value: new Map() }]);
  const read: (User | undefined)[] = [
    (await app.read<User>([key]))[0]?.value,
    (await app.scan<User>()).entries[0]?.value,
    await app.transaction(
      async (t) => (await t.scan<User>()).entries[0]?.value ?? (await t.read<User>([key]))[0]?.value,
    ),
  ];
  for await (const { changes } of app.watch<User>()) read.push(changes[0]?.value);
  // @ts-expect-error: a store that returns its aborts is no store of the default
  const returning: Store = await ayes.open({ aborts: "return" });
  return [outcome, values, read, returning];
}
