/** Sharing a cluster with other threads of its program. */

// biome-ignore lint/suspicious/noTsIgnore: it is a mistake only for programs that have no types of Node
/** @ts-ignore: without those types it is `any`. */
type Port = import("node:worker_threads").MessagePort;

/** The result of `share()`. Send it to one worker thread, with `port` in the transfer list. */
export type SharedCluster = { cluster: string; port: Port };

/** Sharing a cluster with worker threads. */
export interface Shareable {
  /**
   * Lets one worker thread read the cluster. Send the result to the thread with `port` in the transfer list, and call
   * `attach()` there. It works only with `open()`, and throws `invalid` over a connection.
   */
  share(): SharedCluster;
}
