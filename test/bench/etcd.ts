/** Files in three etcd members that flush: concurrent uploads, and the pause of writes when one member is killed or frozen. */

import { randomBytes } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { connect, type EtcdUrl, type Store } from "../../runtime/client.js";
import { EtcdServer } from "../servers/etcd-server.js";
import { atMost, type Row } from "./applications.js";
import { median } from "./median.js";

const UPLOADS = 20;
const LONG = { deadlineMs: 60_000 };
const PAUSE_MOST_MS = 5500;

export async function etcdRows(rounds: number): Promise<Row[]> {
  return [...(await withEtcd((server) => uploadRows(server, rounds))), ...(await withEtcd(pauseRows))];
}

async function withEtcd(measure: (server: EtcdServer) => Promise<Row[]>): Promise<Row[]> {
  const server = await EtcdServer.start(3, { flushes: true });
  return measure(server).finally(() => server.stop());
}

function connectTo(url: string): Promise<Store> {
  return connect(url as EtcdUrl, { aborts: "throw", log: () => undefined });
}

async function uploadRows(server: EtcdServer, rounds: number): Promise<Row[]> {
  const app = await connectTo(server.url());
  const photo = randomBytes(4_000_000);
  const paths = Array.from({ length: UPLOADS }, (_, index) => `photos/${index}.jpg`);
  const upload = (path: string): Promise<unknown> => app.files.write(path, photo, LONG);
  const kinds = {
    together: () => Promise.all(paths.map(upload)),
    async inRow() {
      for (const path of paths) await upload(path);
    },
  };
  const times = { together: [] as number[], inRow: [] as number[] };
  let [reads, failed] = [0, 0];
  const reader = setInterval(() => {
    reads += 1;
    app.get("stock/tea").catch(() => (failed += 1));
  }, 200);
  await upload("warm-up");
  for (let round = 0; round < rounds; round += 1) {
    for (const kind of round % 2 ? (["together", "inRow"] as const) : (["inRow", "together"] as const)) {
      const start = performance.now();
      await kinds[kind]();
      times[kind].push(performance.now() - start);
    }
  }
  clearInterval(reader);
  // The last reads have the default deadline of five seconds.
  await sleep(5000);
  const row = { name: "reads of a key that failed meanwhile", value: failed, bound: "= 0", holds: failed === 0 };
  await app.close();
  const ratio = atMost("20 uploads of 4 MB at once / in a row", median(times.together), median(times.inRow), 1.55);
  return [ratio, { ...row, of: `of ${reads} reads` }];
}

/** Each fault is repeated with the writer at each of the three members. */
async function pauseRows(server: EtcdServer): Promise<Row[]> {
  const rows: Row[] = [];
  for (const fault of ["killed", "frozen"] as const) {
    for (const role of ["leader", "follower"] as const) {
      const pauses: number[] = [];
      for (let first = 0; first < 3; first += 1) pauses.push(await pauseOf(server, fault, role, first));
      const value = Math.max(...pauses);
      const of = pauses.map((ms) => `${Math.round(ms)} ms`).join(", ");
      const name = `pause of 2 MB writes, ${role} ${fault} (ms)`;
      rows.push({ name, value, bound: `< ${PAUSE_MOST_MS}`, holds: value < PAUSE_MOST_MS, of });
    }
  }
  return rows;
}

/** The longest time between two commits of one writer. The writer starts at the member `first` places after the one that fails. */
async function pauseOf(server: EtcdServer, fault: string, role: string, first: number): Promise<number> {
  const place = ((await server.leader()) + (role === "leader" ? 0 : 1)) % 3;
  const app = await connectAt(server, (place + first) % 3);
  const [content, member] = [randomBytes(2_000_000), server.members[place]];
  const write = (): Promise<unknown> => app.files.write("report.pdf", content, LONG);
  await write();
  let failedAt = Number.POSITIVE_INFINITY;
  const failing = sleep(Math.random() * 500).then(async () => {
    await (fault === "killed" ? member?.kill() : member?.pause());
    failedAt = performance.now();
  });
  let longest = 0;
  // The last write begins after the fault.
  for (let start = 0; start < failedAt + 500;) {
    start = performance.now();
    await write();
    longest = Math.max(longest, performance.now() - start);
  }
  await failing;
  await (fault === "killed" ? member?.restart() : member?.resume());
  await app.close();
  // The member catches up, and may call an election.
  await sleep(3000);
  return longest;
}

/** A client picks its first member at random, before its first request. */
function connectAt(server: EtcdServer, place: number): Promise<Store> {
  const { random } = Math;
  Math.random = () => (place + random()) / 3;
  return connectTo(server.url()).finally(() => Object.assign(Math, { random }));
}
