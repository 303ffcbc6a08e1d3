/**
 * A participant on a machine of its own: one node with its folder, its lines to the other machines, and what it knows for
 * `ayes status`, also while its coordinator is gone.
 */

import { join, resolve as resolvePath } from "node:path";
import type { Cluster } from "./api/api.js";
import { makeFolder } from "./api/config.js";
import type { Log } from "./api/log.js";
import { endpointOf, type MachineAddress, requireProof } from "./api/machines.js";
import { checkNodeId } from "./api/names.js";
import type { Life } from "./api/tracing-api.js";
import { readEnrolment } from "./cluster/enrolment.js";
import { warnOf } from "./cluster/folder-warnings.js";
import { recordsOf } from "./cluster/inspection.js";
import { lockFolder } from "./cluster/lock-file.js";
import { OperatorLog } from "./cluster/operator-log.js";
import { Post } from "./cluster/post.js";
import { TraceBook } from "./cluster/trace-book.js";
import { ContentPost } from "./files/content-post.js";
import type { Enrolment } from "./node/hosts/machine.js";
import { type Certificates, readCertificates } from "./node/transport/certificates.js";
import type { Line } from "./node/transport/line.js";
import { viewOf } from "./participant-view.js";
import { listenFirst } from "./server/http/server.js";
import { fetchCopy, offerCopy } from "./upkeep/copy-transfer.js";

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

/** Listens, and starts the node if it belongs to a cluster already. Rejects with `invalid`, `in-use` and `port-taken`. */
export async function startParticipant(options: ParticipantOptions): Promise<RunningParticipant> {
  const { listen, cert, log } = options;
  const id = checkNodeId(options.id);
  requireProof(listen, cert !== undefined);
  const certificates = cert === undefined ? undefined : readCertificates(cert, id);
  const folder = resolvePath(options.data);
  makeFolder(folder);
  const unlock = lockFolder(folder);
  try {
    readEnrolment(folder, id);
    warnOf(folder, log);
    const { url, close } = await serve({ ...options, folder, certificates });
    return { url, close: () => close().finally(unlock) };
  } catch (error) {
    unlock();
    throw error;
  }
}

type Checked = ParticipantOptions & { folder: string; certificates: Certificates | undefined };

async function serve(options: Checked): Promise<RunningParticipant> {
  const { id, listen, cert, folder, certificates, chaos = false, log } = options;
  let view: Cluster | undefined;
  let spec: Enrolment["spec"] | undefined;
  // Lines that are lost have events of their own.
  const operator = log && new OperatorLog(log, async () => ({ ...(await (view as Cluster).status()), nodes: [] }));
  const lives: Life[] = [];
  const traces = new TraceBook({
    folder,
    nodes: () => [...(spec?.coordinators ?? []), ...(spec?.replicas ?? [])],
    records: async (node, txn) => (node === id ? recordsOf(post.supervisor, id, txn) : []),
  });
  const contents = new ContentPost(id, join(folder, "nodes", id));
  const post: Post = new Post({
    ...{ id, folder, certificates, log, traces, offerCopy, fetchCopy },
    serveContents: (line) => contents.accept(line),
    enrolled: (enrolment) => {
      spec = enrolment.spec;
      view = viewOf(post, enrolment, { folder, lives, traces, chaos, log });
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
  const tls = cert === undefined ? {} : { tls: filesIn(cert) };
  const reason = () => `participant ${id} is waiting for its coordinator to connect`;
  const place = { ...endpointOf(listen), ...tls, chaos, ...(log && { log }) };
  const onLine = (line: Line, bearer: string | undefined) => post.accept(line, bearer);
  const entrance = await listenFirst({ ...place, onLine }, folder, reason);
  post.begin();
  const close = async () => {
    operator?.close();
    await post.close();
    traces.close();
    await entrance.close();
  };
  return { url: entrance.url, close };
}

function filesIn(folder: string) {
  return { cert: join(folder, "cert.pem"), key: join(folder, "key.pem"), ca: join(folder, "ca.pem") };
}
