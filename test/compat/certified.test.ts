/** Processes with folders of their own, as on several machines: certificates make them one cluster, and keep others out. */

import { spawn } from "node:child_process";
import { connect } from "node:net";
import { join } from "node:path";
import { LANE_PORTS, PEER_PORTS } from "../../cli/commands/grade/playlist/cases.js";
import { until } from "../../cli/terminal/polling.js";
import { newAuthority } from "../contract/certificates.js";
import { temporaryFolder } from "../storage/folder.js";
import { type Test, t } from "../tap.js";
import { PROCESS_FOLDER } from "./cases.js";
import { freeLanes } from "./lanes.js";
import { proofsOf } from "./proofs.js";

const MASTER_PORTS = 10_000;

/** Starts one. It can be asked something, and tells what it has complained of. */
function started(t: Test, id: number, offset: number, proofs: string[]) {
  const masterPort = MASTER_PORTS + offset + id;
  const args = [String(id), "3", String(masterPort), "--peer-ports", String(PEER_PORTS + offset), ...proofs];
  const environment = { cwd: temporaryFolder(t), env: { PATH: process.env.PATH } };
  const child = spawn(join(PROCESS_FOLDER, "process"), args, environment);
  t.teardown(() => child.kill("SIGKILL"));
  let complaints = "";
  child.stderr.on("data", (chunk) => {
    complaints += chunk;
  });
  const ask = async (line: string, answer: RegExp): Promise<void> => {
    let heard = "";
    const attempt = () => {
      const socket = connect(masterPort, "127.0.0.1", () => socket.write(line));
      socket.on("data", (chunk) => {
        heard += chunk;
      });
      socket.on("error", () => setTimeout(attempt, 50));
      t.teardown(() => socket.destroy());
    };
    attempt();
    await until(`process ${id} answers ${line.trim()}`, () => answer.test(heard));
  };
  return { ask, complaints: () => complaints };
}

t.test("two with certificates share what is changed, and one of another cluster learns nothing", async (t) => {
  const authority = await newAuthority("songs");
  const offset = (await freeLanes(1)) * LANE_PORTS;
  const start = async (id: number, cluster?: string) =>
    started(t, id, offset, await proofsOf(t, `p${id}`, authority, cluster));
  const first = await start(0);
  await first.ask("add s u1\n", /ack commit/);
  const second = await start(1);
  await second.ask("get s\n", /resp u1/);
  await start(2, "others");
  const refusal = /a connection was refused: the certificate is for .*ayes:\/\/others\/p2/;
  await until("who is of another cluster is refused", () => refusal.test(first.complaints()));
  await first.ask("add s u2\n", /ack commit/);
  await second.ask("get s\n", /resp u2/);
});
