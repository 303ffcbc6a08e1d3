/** Clients on three machines whose links are cut and slow, and whose programs are killed: all that they saw fits together. */

import { gateSample } from "../sample.js";
import { temporaryFolder } from "../storage/folder.js";
import { t } from "../tap.js";
import { NO_MACHINES } from "./laboratory.js";
import { Service } from "./service.js";

t.test("under load, with cuts and deaths", { skip: NO_MACHINES }, async (t) => {
  const service = new Service(t, temporaryFolder(t));
  const { laboratory } = service;
  await service.begin();
  await service.works("at first");
  const oneWay = [
    ["A", "B"],
    ["C", "A"],
  ] as const;
  for (const [source, target] of gateSample(oneWay)) {
    laboratory.cut(source, target);
    await service.fails(`while ${target} does not hear ${source}`);
    laboratory.heal();
    await service.works(`when ${target} hears ${source} again`);
  }
  laboratory.cut("B", "C");
  laboratory.cut("C", "B");
  await service.works("while participants do not hear each other");
  laboratory.slow("A", "C", 256);
  await service.works("over a slow link");
  laboratory.heal();
  for (const name of gateSample(["B", "A"])) {
    await service.kill(name);
    await service.fails(`without ${name}`);
    await service.start(name);
    await service.works(`again with ${name}`);
  }
  t.same(await service.end(), []);
});
