/** Tells names of this computer from those of others. */

const LOOPBACK = /^(localhost|127(\.\d{1,3}){3}|::1)$/i;

/** Whether only this computer can reach the address, which has no brackets. */
export function isLoopback(host: string): boolean {
  return LOOPBACK.test(host);
}
