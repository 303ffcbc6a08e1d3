/** Programs around the end of a transaction function. */

import { EventEmitter } from "node:events";
import { setImmediate as nextTurn } from "node:timers/promises";
import { onPostgres, onSqlite, outcomeOf, type Program, QUIET, SLOW, type Untyped } from "../program.js";

const DEFERRALS: Record<string, (listener: () => void) => unknown> = {
  immediate: (listener) => setImmediate(listener),
  tick: (listener) => process.nextTick(listener),
  timer: (listener) => setTimeout(listener, 0),
};

export const FUNCTION_PROGRAMS = {
  "a deferred listener begins a transaction": {
    needs: ["postgres"],
    async run(scene) {
      const apps: Record<string, Untyped> = {
        PostgreSQL: (await onPostgres(scene, "select 1")).app,
        SQLite: (await onSqlite(scene)).app,
        cluster: await scene.ayes.open({ ...QUIET, temporary: true, replicas: 1 }),
      };
      for (const [engine, app] of Object.entries(apps)) {
        for (const [how, defer] of Object.entries(DEFERRALS)) {
          const audit = () => outcomeOf(app.transaction((t: Untyped) => t.put(`audit/${how}`, true), SLOW));
          let audited: Promise<string> | undefined;
          await app.transaction(async (t: Untyped) => {
            t.put("orders", ((await t.get("orders")).value ?? 0) + 1);
            audited = new Promise((resolve) => defer(() => resolve(audit())));
          }, SLOW);
          scene.see(`${engine}, ${how}`, [await audited, (await app.get(`audit/${how}`, SLOW)).value]);
        }
        await app.close();
      }
    },
  },

  "calls serve as callbacks in an application that treats warnings as errors": {
    async run(scene) {
      process.on("warning", (warning) => {
        if (warning.name === "AyesWarning") throw warning;
      });
      const app: Untyped = (await onSqlite(scene)).app;
      const prints = app.queue("prints");
      const id = await prints.send("invoice");
      scene.see("map", (await Promise.all([id].map(prints.get))).length);
      scene.see("then", await prints.send("label").then(prints.isPaused));
      const print = (job: Untyped) => new EventEmitter().on("page", job.progress).emit("page", 1, 10);
      scene.see("a listener", await prints.drain(print));
      await nextTurn();
    },
  },

  "requests write to SQLite next to a short function": {
    async run(scene) {
      const { app, own } = await onSqlite(scene, "create table orders (id int); create table visits (id int)");
      const order = () =>
        app.transaction(
          async (t) => void ((await t.join("db")) as Untyped).exec("insert into orders values (1)"),
          SLOW,
        );
      // The first transactions create the tables of Ayes.
      for (let count = 0; count < 3; count += 1) await order();
      for (let count = 0; count < 5; count += 1) {
        const requests = [order, () => own.exec("insert into visits values (1)")];
        scene.see("requests", await Promise.all(requests.map((handle) => outcomeOf(nextTurn().then(handle)))));
      }
      scene.see("visits", own.prepare("select * from visits").all().length);
    },
  },

  "what runs between the end of a function and its commit": {
    async run(scene) {
      const { app, own } = await onSqlite(scene, "create table orders (id int)");
      const count = () => own.prepare("select * from orders").all().length;
      for (const _ of [1, 2, 3]) await app.transaction((t) => t.join("db").then(() => undefined), SLOW);
      for (const [how, defer] of Object.entries(DEFERRALS)) {
        let counted: Promise<number> | undefined;
        const before = count();
        await app.transaction(async (t) => {
          ((await t.join("db")) as Untyped).exec("insert into orders values (1)");
          counted = new Promise((resolve) => defer(() => resolve(count())));
        }, SLOW);
        scene.see(how, (await counted) === before ? "before the commit" : "after the commit");
      }
    },
  },
} satisfies Record<string, Program>;
