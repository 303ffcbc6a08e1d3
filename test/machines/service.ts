/** A cluster on three machines, with clients on each that write down what they see. */

import { spawn } from "node:child_process";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { mergeHistories } from "../../cli/prove/bench/tape.js";
import { checkHistory } from "../../cli/prove/history/check.js";
import { readHistory } from "../../cli/prove/history/read.js";
import { readStores, storeViolations } from "../../cli/prove/torture/stores.js";
import { until } from "../../cli/terminal/polling.js";
import type { Status } from "../../runtime/api/cluster/status.js";
import { type Certificates, readCertificates } from "../../runtime/network/certificates.js";
import { runAyes, startAyes } from "../cli/ayes.js";
import type { Test } from "../tap.js";
import { Laboratory, type Machine } from "./laboratory.js";
import type { ClientsAt, Seen } from "./load-client.js";

const PROGRAM = fileURLToPath(new URL("./load-client.js", import.meta.url));
const PLACES: Readonly<Record<string, string>> = { B: "10.0.0.2:8001", C: "10.0.0.3:8001" };
const COORDINATOR = "--host 10.0.0.1 --port 8000 --tls-cert certs/A/cert.pem --tls-key certs/A/key.pem".split(" ");

const ETCD = "10.0.0.4";
const LOOK_MS = 300;

type Server = Awaited<ReturnType<typeof startAyes>>;
type Clients = { file: string; ready: string; end(): Promise<Seen> };

export class Service {
  readonly laboratory: Laboratory;
  readonly #folder: string;
  readonly #settings: Record<string, string> = { AYES_URL: "https://10.0.0.1:8000", AYES_CA: "certs/A/ca.pem" };
  readonly #servers = new Map<string, Server>();
  #clients: Clients[] = [];

  readonly #hasRegister: boolean;

  /** With a register there is a fourth machine, D, with etcd. */
  constructor(t: Pick<Test, "teardown">, folder: string, hasRegister = false) {
    this.laboratory = new Laboratory(t, ["A", "B", "C", ...(hasRegister ? ["D"] : [])]);
    this.#folder = folder;
    this.#hasRegister = hasRegister;
  }

  async begin(): Promise<void> {
    await this.#run("cert A=10.0.0.1 B=10.0.0.2 C=10.0.0.3");
    const token = await this.#run("token add load --role admin --data a --quiet");
    this.#settings.AYES_TOKEN = token.out.trim();
    if (this.#hasRegister) this.#startEtcd();
    const own = this.laboratory.machines.filter(({ name }) => name !== "D");
    await Promise.all(own.map(({ name }) => this.start(name)));
    const origin = String(process.hrtime.bigint());
    this.#clients = own.map((machine, first) => this.#clientsAt(machine, origin, first));
    await until("all clients have committed", () => this.#clients.every(({ ready }) => existsSync(ready)));
  }

  /** Resolves when it is ready. */
  async start(name: string, ...flags: string[]): Promise<void> {
    const participants = Object.entries(PLACES).map((place) => place.join("="));
    const own =
      name === "A"
        ? ["coordinator", "--participants", participants.join(","), ...COORDINATOR, ...this.#register]
        : ["participant", "--id", name, "--listen", PLACES[name] ?? ""];
    const words = [...own, "--data", name.toLowerCase(), "--cert", `certs/${name}`, ...flags];
    const { within } = this.laboratory.machine(name);
    this.#servers.set(name, await startAyes(this.#folder, words, this.#settings, within));
  }

  async kill(name: string): Promise<void> {
    await this.#servers.get(name)?.kill();
  }

  async stop(name: string): Promise<void> {
    await this.#servers.get(name)?.stop();
  }

  /** Waits until a transaction commits. */
  works(when: string): Promise<void> {
    return until(`it works ${when}`, () => this.#comesTo(true));
  }

  /** Waits until a transaction does not commit. */
  fails(when: string): Promise<void> {
    return until(`it fails ${when}`, () => this.#comesTo(false));
  }

  /** Ends clients and servers, and returns what does not fit together: an empty list. */
  async end(): Promise<unknown[]> {
    const seen = await Promise.all(this.#clients.map(({ end }) => end()));
    const idle = seen.filter(({ hasRecovered }) => !hasRecovered).map(() => "a client no longer commits");
    await until("nothing is left", async () => {
      const { nodes, inDoubt } = JSON.parse((await this.#run("status --json")).out) as Status;
      return inDoubt.length === 0 && nodes.every(({ state }) => state === "up");
    });
    const codes = await Promise.all([...this.#servers.values()].map(({ stop }) => stop()));
    const history = join(this.#folder, "history");
    await mergeHistories(
      this.#clients.map(({ file }) => file),
      history,
    );
    const { anomalies } = checkHistory(await readHistory(history));
    const stores = readStores(join(this.#folder, "a"), (node) => join(this.#folder, node.toLowerCase()));
    return [...idle, ...codes.filter((code) => code !== 0), ...anomalies, ...storeViolations(stores)];
  }

  get #register(): string[] {
    return this.#hasRegister ? ["--register", `etcd://${ETCD}:2379/lab`] : [];
  }

  /** It does not flush: no test cuts the power. */
  #startEtcd(): void {
    const [client, peer] = [`http://${ETCD}:2379`, `http://${ETCD}:2380`];
    const words = [
      ...["--data-dir", join(this.#folder, "d"), "--unsafe-no-fsync", "--name", "d", "--initial-cluster", `d=${peer}`],
      ...["--listen-client-urls", client, "--advertise-client-urls", client],
      ...["--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer],
    ];
    const [program = "", ...rest] = [...this.laboratory.machine("D").within, "etcd", ...words];
    spawn(program, rest, { stdio: "ignore" });
  }

  /** Each look is a program of its own, which takes more than what it looks for: so there is a pause after it. */
  async #comesTo(wanted: boolean): Promise<boolean> {
    const isWritten = (await this.#run("tx --deadline 2000 put probe 1")).code === 0;
    if (isWritten !== wanted) await sleep(LOOK_MS);
    return isWritten === wanted;
  }

  /** Types a command on A. */
  async #run(line: string): Promise<{ code: number | null; out: string }> {
    const { within } = this.laboratory.machine("A");
    const { code, out, err } = await runAyes(this.#folder, line.split(" "), this.#settings, within);
    if (code === 2) throw new Error(`${line}: ${err}`);
    return { code, out };
  }

  #clientsAt({ name, within }: Machine, origin: string, first: number): Clients {
    const file = join(this.#folder, `history-${name}`);
    const ready = `${file}.ready`;
    const asked: ClientsAt = { url: this.#settings.AYES_URL ?? "", ready, history: { file, origin, first, step: 3 } };
    const [program = "", ...words] = [...within, process.execPath, PROGRAM, JSON.stringify(asked)];
    const env = { ...process.env, ...this.#settings };
    const { stdin, stdout } = spawn(program, words, { cwd: this.#folder, env, stdio: ["pipe", "pipe", "inherit"] });
    const end = (): Promise<Seen> => {
      stdin.end();
      return json(stdout) as Promise<Seen>;
    };
    return { file, ready, end };
  }
}

/** The certificates of a machine, for a program that connects. */
export function credentialsIn(folder: string): Pick<Certificates, "ca" | "cert" | "key"> {
  const { ca, cert, key } = readCertificates(folder);
  return { ca, cert, key };
}
