/** Faults on purpose, to see what a cluster withstands. Only with chaos allowed. */

/** A fault that was injected into the link between two nodes. It applies in both directions. */
export type LinkStatus = {
  /** The names of the two nodes. */
  between: readonly [string, string];
  /** Whether the link is cut (a network partition). Neither node is notified, so each sees the other as slow. */
  cut: boolean;
  /** The latency that is added to each message, in milliseconds. */
  delayMs: number;
};

/** Fault injection. Requires the option `chaos`. */
export interface Disturbing {
  /**
   * Freezes a node's process with SIGSTOP, so that it neither responds nor exits. Rejects with `invalid` if the node is
   * a thread, and with `unavailable` if it is down. Requires `chaos`.
   */
  pause(node: string): Promise<void>;
  /** Continues a node that was frozen with `pause()`. Requires `chaos`. */
  resume(node: string): Promise<void>;
  /**
   * Cuts the link between two nodes, or restores it if `on` is false. The link stays cut across node restarts, until
   * the cluster is closed. Requires `chaos`.
   */
  cut(one: string, other: string, on?: boolean): Promise<void>;
  /**
   * Delays all messages between two nodes by 0 to 60,000 ms, keeping their order. 0 removes the delay. Requires
   * `chaos`.
   */
  delay(one: string, other: string, delayMs: number): Promise<void>;
}
