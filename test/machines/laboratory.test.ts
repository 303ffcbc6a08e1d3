/** The laboratory itself: a cut is silent and one way, a slow cable is late, and nothing stays when a test has failed. */

import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { until } from "../../cli/terminal/polling.js";
import { contains, t } from "../tap.js";
import { Laboratory, type Machine, NO_MACHINES } from "./laboratory.js";

/** Prints what arrives, and sends `ADDRESS TEXT`. */
const RADIO = `
const socket = require("node:dgram").createSocket("udp4").on("message", (text) => console.log(String(text)));
socket.bind(7000, () => console.log("on"));
require("node:readline").createInterface(process.stdin).on("line", (line) => {
  const [address, text] = line.split(" ");
  socket.send(text, 7000, address);
});`;

class Radio {
  readonly heard: string[] = [];
  readonly #child: ChildProcess;

  constructor({ within }: Machine) {
    const [program = "", ...words] = [...within, process.execPath, "-e", RADIO];
    this.#child = spawn(program, words, { stdio: ["pipe", "pipe", "inherit"] });
    if (this.#child.stdout) createInterface(this.#child.stdout).on("line", (line) => this.heard.push(line));
  }

  send(target: Machine, text: string): void {
    this.#child.stdin?.write(`${target.address} ${text}\n`);
  }

  async ended(): Promise<void> {
    if (this.#child.exitCode === null && this.#child.signalCode === null) await once(this.#child, "exit");
  }
}

function spaces(): string {
  return spawnSync("ip", ["netns", "list"], { encoding: "utf8" }).stdout;
}

t.test("machines hear each other, but for what is cut", { skip: NO_MACHINES }, async (t) => {
  const ends: (() => void)[] = [];
  const laboratory = new Laboratory({ teardown: (end: () => void) => ends.push(end) }, ["A", "B", "C"]);
  const endAll = () => {
    for (const end of ends.splice(0)) end();
  };
  t.teardown(endAll);
  const [a, b] = [laboratory.machine("A"), laboratory.machine("B")];
  const [atA, atB] = [new Radio(a), new Radio(b)];
  await until("both are on", () => atA.heard.length + atB.heard.length === 2);
  const bothSay = (text: string) => {
    atA.send(b, text);
    atB.send(a, text);
  };
  bothSay("1");
  await until("both hear", () => atA.heard.includes("1") && atB.heard.includes("1"));
  laboratory.cut("A", "B");
  bothSay("2");
  await until("the way back stays", () => atA.heard.includes("2"));
  laboratory.heal();
  bothSay("3");
  await until("both hear again", () => atA.heard.includes("3") && atB.heard.includes("3"));
  t.same(atB.heard, ["on", "1", "3"], "what was cut is lost");

  laboratory.slow("A", "B", 64);
  const began = performance.now();
  for (let count = 0; count < 5; count += 1) atA.send(b, "x".repeat(1000));
  await until("all have arrived", () => atB.heard.length === 8);
  t.ok(performance.now() - began > 300, "5 kB take more than half a second at 64 kbit/s, but for the first of them");

  t.match(spaces(), contains(`ayes-test-${process.pid}-A`));
  endAll();
  await Promise.all([atA.ended(), atB.ended()]);
  t.notMatch(spaces(), contains(`ayes-test-${process.pid}`), "with the machines goes what runs there");
});
