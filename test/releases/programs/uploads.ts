/** Programs whose uploads meet the maintenance of a database or of a folder. */

import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { load, onSqlite, outcomeOf, type Program, QUIET, type Scene, type Untyped } from "../program.js";

const FOLDER = "avatars";

/** Ayes keeps its own files under names that begin with a dot. */
function files(): number {
  return fs.readdirSync(FOLDER).filter((name) => !name.startsWith(".")).length;
}

async function upload(uploads: Untyped): Promise<string> {
  const { key } = await uploads.write((id: string) => `${id}.png`, "pixels");
  await uploads.keep(key);
  return key;
}

/** Writes three files, and deletes one of them in an application that starts after the maintenance. */
async function deleteAfter({ ayes, see }: Scene, start: () => Untyped, maintain: () => Promise<unknown>, options = {}) {
  const before = await start();
  const first = before.uploads("avatars", ayes.disk(FOLDER), options);
  const [key] = [await upload(first), await upload(first)];
  await first.write((id: string) => `${id}.png`, "an upload that is not kept yet");
  await first.sweep();
  await before.close();
  await maintain();
  const second = (await start()).uploads("avatars", ayes.disk(FOLDER), options);
  await second.delete(key);
  await second.sweep();
  see("files", files());
}

function inMariadb(options: object): Program {
  return {
    needs: ["mariadb"],
    async run(scene) {
      const pool = load("mysql2/promise").createPool(scene.mariadb);
      const optimize = async () => {
        // The server notes the creation of a table in whole seconds.
        await pool.query("do sleep(1.1)");
        const [tables]: Untyped = await pool.query({ sql: "show tables", rowsAsArray: true });
        await pool.query(`optimize table ${tables.join(", ")}`);
      };
      await deleteAfter(scene, () => scene.ayes.join({ db: scene.ayes.mysql(pool) }, QUIET), optimize, options);
    },
  };
}

export const UPLOAD_PROGRAMS = {
  "MariaDB optimizes its tables": inMariadb({}),
  "MariaDB optimizes its tables, with detectCopies off": inMariadb({ detectCopies: false }),

  "the folder of uploads is emptied": {
    async run(scene) {
      const { app } = await onSqlite(scene);
      const uploads = app.uploads("avatars", scene.ayes.disk(FOLDER));
      await upload(uploads);
      for (const name of fs.readdirSync(FOLDER)) fs.rmSync(`${FOLDER}/${name}`, { recursive: true });
      scene.see("after emptying", [await outcomeOf(upload(uploads)), files()]);
      fs.rmSync(FOLDER, { recursive: true });
      scene.see("after removing", [await outcomeOf(upload(app.uploads("avatars", scene.ayes.disk(FOLDER)))), files()]);
    },
  },

  "the folder of uploads is a share without links": {
    async run(scene) {
      const { app } = await onSqlite(scene);
      const refusing = (code: string) => () => {
        throw Object.assign(new Error("the share does not allow this"), { code });
      };
      Object.assign(fs, { linkSync: refusing("ENOTSUP"), copyFileSync: refusing("EPERM") });
      syncBuiltinESMExports();
      scene.see("the upload", [await outcomeOf(upload(app.uploads("avatars", scene.ayes.disk(FOLDER)))), files()]);
    },
  },
} satisfies Record<string, Program>;
