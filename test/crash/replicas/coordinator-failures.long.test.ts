/** Each failure of the coordinator of several machines: the refusal names `--rebuild`, and that flag ends the failure. */

import { cpSync, rmSync, truncateSync } from "node:fs";
import { join } from "node:path";
import { until } from "../../../cli/terminal/polling.js";
import { runAyes, startAyes } from "../../cli/ayes.js";
import { Laboratory, NO_MACHINES as skip } from "../../machines/laboratory.js";
import { Service } from "../../machines/service.js";
import { sample } from "../../sample.js";
import { temporaryFolder } from "../../storage/folder.js";
import { t } from "../../tap.js";

function replace(data: string, by?: string): void {
  for (const name of ["nodes", "cluster.json", "epochs"]) {
    rmSync(join(data, name), { recursive: true });
    if (by) cpSync(join(by, name), join(data, name), { recursive: true });
  }
}

/** The tokens stay, as if the operator had kept them in a safe place. */
const FAILURES: Record<string, (data: string, snapshot: string) => void> = {
  "a damaged log": (data) => truncateSync(join(data, "nodes/A/lmdb/data.mdb"), 4096),
  "an older copy": replace,
  "an empty disk": (data) => replace(data),
};

t.test("under load", { skip }, async (t) => {
  const folder = temporaryFolder(t);
  const [data, snapshot] = [join(folder, "a"), join(folder, "snapshot")];
  const service = new Service(t, folder);
  await service.begin();
  await service.kill("A");
  cpSync(data, snapshot, { recursive: true });
  await service.start("A");
  for (const [name, strike] of sample(Object.entries(FAILURES), { stride: 3 })) {
    await service.works(`before ${name}`);
    // With a clean stop, no outcome is only in the lost log.
    await service.stop("A");
    strike(data, snapshot);
    await t.rejects(service.start("A"), { message: /--rebuild/ }, `${name} is refused`);
    const beganAt = performance.now();
    await service.start("A", "--rebuild");
    await service.works(`after ${name}`);
    t.comment(`${name}: ${((performance.now() - beganAt) / 1000).toFixed(1)} s from the command to a commit`);
  }
  t.same(await service.end(), []);
});

t.test("behind a partition, while another machine takes over", { skip }, async (t) => {
  const folder = temporaryFolder(t);
  const laboratory = new Laboratory(t, ["A", "B", "C", "D"]);
  const at = (name: string) => `${laboratory.machine(name).address}:8001`;
  const type = (name: string, line: string) =>
    runAyes(folder, line.split(" "), { AYES_URL: "http://127.0.0.1:8000" }, laboratory.machine(name).within);
  const start = (name: string, line: string) =>
    startAyes(folder, `${line} --data ${name}`.split(" "), {}, laboratory.machine(name).within);
  const coordinator = `coordinator --port 8000 --participants B=${at("B")},C=${at("C")} --cert certs/A`;
  await type("A", "cert A=10.0.0.1 B=10.0.0.2 C=10.0.0.3");
  await Promise.all(["B", "C"].map((id) => start(id, `participant --id ${id} --listen ${at(id)} --cert certs/${id}`)));
  const old = await start("A", coordinator);
  t.match(await type("A", "tx --deadline 60000 --id first add paid 1"), { code: 0 });
  for (const name of ["B", "C"]) {
    t.match(await type("A", `get paid --replica ${name} --deadline 60000`), { out: "1\n" });
  }
  for (const name of ["B", "C"]) {
    laboratory.cut("A", name);
    laboratory.cut(name, "A");
  }
  await start("D", `${coordinator} --rebuild`);
  for (const id of ["first", "second"])
    t.match(await type("D", `tx --deadline 60000 --id ${id} add paid 1`), { code: 0 });
  const checkOld = async () => {
    t.match(await type("A", "tx --deadline 500 --id second add paid 1"), { out: /^unknown/ });
    t.match(await type("A", "get paid --deadline 500"), { out: "" });
  };
  await checkOld();
  laboratory.heal();
  await until("the old coordinator names its successor", () => /rebuilt on another data folder/.test(old.log()));
  await checkOld();
  t.match(await type("D", "get paid --deadline 60000"), { out: "2\n" });
});
