/** Entry of a piscina worker: runs its share of the clients of a benchmark over a connection of its own. */

import { withoutBatches } from "../../../runtime/transactions/public-store.js";
import { connect } from "../../terminal/engine.js";
import { type Board, drive, type Load, type Tally } from "./load.js";
import { type TapeFile, Tapes } from "./tape.js";

/** The share of one worker. */
export type WorkerTask = { url: string; load: Load; board: Board; history?: TapeFile };

export async function share({ url, load, board, history }: WorkerTask): Promise<Tally> {
  const cluster = await connect(url);
  const tapes = history && new Tapes(history);
  try {
    return await drive(withoutBatches(cluster), load, board, tapes && (() => tapes.newTape()));
  } finally {
    tapes?.close();
    await cluster.close();
  }
}
