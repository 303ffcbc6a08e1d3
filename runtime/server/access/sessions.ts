/** Sessions of the dashboard: each has a random name of its own, and ends with this program. */

import type { Token } from "../../cluster/data-folder/token-file.js";
import { digestOf, newSecret } from "./secret.js";

type Session = { token: Token; endsAt: number; isProxied: boolean };

export const SESSION_MS = 12 * 3_600_000;
const SESSIONS_MOST = 10_000;

export class Sessions {
  /** By digests of their names: a memory dump opens no session, and the time of a look-up reveals nothing. */
  readonly #sessions = new Map<string, Session>();

  /** Begins a session, and returns the name for its cookie. */
  begin(token: Token, now = Date.now(), isProxied = false): string {
    const [oldest] = this.#sessions.size >= SESSIONS_MOST ? this.#sessions.keys() : [];
    if (oldest !== undefined) this.#sessions.delete(oldest);
    const name = newSecret();
    this.#sessions.set(nameOf(name), { token, endsAt: now + SESSION_MS, isProxied });
    return name;
  }

  /** The token that it began with, which may have been removed since. */
  tokenOf(name: string, now = Date.now()): Token | undefined {
    const session = this.#sessions.get(nameOf(name));
    if (session === undefined || now < session.endsAt) return session?.token;
    this.#sessions.delete(nameOf(name));
    return undefined;
  }

  /** Whether the session began on a page behind a proxy, whose changes the server refuses. */
  isProxied(name: string): boolean {
    return this.#sessions.get(nameOf(name))?.isProxied === true;
  }

  end(name: string): void {
    this.#sessions.delete(nameOf(name));
  }
}

function nameOf(name: string): string {
  return digestOf(name).toString("hex");
}
