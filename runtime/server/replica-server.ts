/**
 * A participant on a machine of its own: one node with its folder, its lines to the other machines, and what it knows for
 * `ayes status`, also while its coordinator is gone.
 */

import { join, resolve as resolvePath } from "node:path";
import type { ReturningCluster } from "../api/cluster/cluster.js";
import type { MachineAddress } from "../api/cluster/shape.js";
import type { Life } from "../api/cluster/tracing.js";
import type { Log } from "../api/log.js";
import { makeFolder } from "../cluster/data-folder/cluster-file.js";
import { requireLocalDisk, warnOf } from "../cluster/data-folder/folder-warnings.js";
import { lockFolder } from "../cluster/data-folder/lock-file.js";
import { migrateFolder } from "../cluster/data-folder/migrations.js";
import { requireRoomForUpgrade } from "../cluster/data-folder/room-for-upgrade.js";
import { ContentPost } from "../cluster/files/content-post.js";
import { readEnrolment } from "../cluster/machines/enrolment.js";
import { isMember, UNCONFIRMED } from "../cluster/machines/membership-proof.js";
import { Post } from "../cluster/machines/replica-host.js";
import { Scrub } from "../cluster/maintenance/background-scrub.js";
import { fetchCopy, offerCopy } from "../cluster/maintenance/copy-transfer.js";
import { recordsOf } from "../cluster/reads/inspection.js";
import { viewOf } from "../cluster/replica-engine.js";
import { OperatorLog } from "../cluster/tracing/operator-log.js";
import { TraceBook } from "../cluster/tracing/trace-book.js";
import { type Certificates, renewableCertificates } from "../network/certificates.js";
import type { Line } from "../network/connection.js";
import type { Renewal } from "../network/renewal.js";
import type { Enrolment } from "../nodes/hosts/machine.js";
import { ClusterStore } from "../transactions/cluster-store.js";
import { endpointOf, requireProof } from "../validation/machine-addresses.js";
import { checkNodeId } from "../validation/names.js";
import { listenFirst } from "./http/server.js";

export type ParticipantOptions = {
  /** The name of its node, which its certificate has too. */
  id: string;
  listen: MachineAddress;
  data: string;
  /** The folder with `ca.pem`, `cert.pem` and `key.pem`. Without it only this computer reaches the participant. */
  cert?: string | undefined;
  /** Whether outcomes may be forced here, for when the coordinator is lost for good. */
  chaos?: boolean | undefined;
  log?: Log | undefined;
};

export type RunningParticipant = { url: string; close(): Promise<void> };

/** Lives that `status` shows. */
const LIVES_MOST = 100;

/** Listens, and starts the node if it belongs to a cluster already. Rejects with `invalid`, `in-use`, `disk-full` and `port-taken`. */
export async function startParticipant(options: ParticipantOptions): Promise<RunningParticipant> {
  const { listen, cert, log } = options;
  const id = checkNodeId(options.id);
  requireProof(listen, cert !== undefined);
  // A participant that listens with an expired certificate shows the coordinator the cause, and recovers when it is renewed.
  const tls = cert === undefined ? undefined : renewableCertificates(cert, id, "ignored");
  const folder = resolvePath(options.data);
  makeFolder(folder);
  requireLocalDisk(folder);
  const unlock = lockFolder(folder);
  try {
    readEnrolment(folder, id);
    migrateFolder(folder);
    requireRoomForUpgrade([join(folder, "nodes", id)]);
    warnOf(folder, log);
    const { url, close } = await serve({ ...options, folder, tls });
    return { url, close: () => close().finally(unlock) };
  } catch (error) {
    unlock();
    throw error;
  }
}

type Checked = ParticipantOptions & { folder: string; tls: Renewal<Certificates> | undefined };

async function serve(options: Checked): Promise<RunningParticipant> {
  const { id, listen, folder, tls, chaos = false, log } = options;
  let view: ReturningCluster | undefined;
  let spec: Enrolment["spec"] | undefined;
  // Lines that are lost have events of their own.
  const operator =
    log && new OperatorLog(log, async () => ({ ...(await (view as ReturningCluster).status()), nodes: [] }));
  const lives: Life[] = [];
  const traces: TraceBook = new TraceBook({
    folder,
    nodes: () => [...(spec?.coordinators ?? []), ...post.replicas],
    records: async (node, txn) => (node === id ? recordsOf(post.supervisor, id, txn) : []),
  });
  const contents = new ContentPost(id, join(folder, "nodes", id));
  const post: Post = new Post({
    ...{ id, folder, certificates: tls?.current, log, traces, offerCopy, fetchCopy },
    serveContents: (line) => contents.accept(line),
    scrubbedAt: () => scrub.checkedAt(id),
    enrolled: (enrolment) => {
      spec = enrolment.spec;
      view = new ClusterStore(viewOf(post, enrolment, { folder, lives, traces, chaos, log }));
      void entrance.open(view);
      operator?.begin();
    },
    life: (life) => {
      lives.push(life);
      if (lives.length > LIVES_MOST) lives.shift();
      traces.live(life);
      operator?.life(life);
    },
  });
  const scrub: Scrub = new Scrub({ folder, supervisor: post.supervisor, examiners: post.examiners, log });
  const reason = () => `participant ${id} is waiting for its coordinator to connect`;
  const place = { ...endpointOf(listen), tls, chaos, ...(log && { log }) };
  const onLine = (line: Line, bearer: string | undefined) => post.accept(line, bearer);
  const obstacle = () => obstacleAt(post, id);
  const entrance = await listenFirst({ ...place, onLine, obstacle }, folder, reason);
  post.begin();
  scrub.begin();
  const close = async () => {
    operator?.close();
    scrub.close();
    await post.close();
    traces.close();
    await entrance.close();
  };
  return { url: entrance.url, close };
}

async function obstacleAt(post: Post, id: string): Promise<string | undefined> {
  const [own] = post.supervisor.children();
  if (own?.state !== "up" || own.host?.control.isHungInFlush) return `the node of participant ${id} is not serving`;
  return (await isMember(post.witnesses))
    ? undefined
    : `participant ${id} serves no linearizable reads: ${UNCONFIRMED}`;
}
