/** The valid tokens. Each look-up notices a changed file, so a change needs no restart. */

import { hash } from "node:crypto";
import { existsSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import { asAyesError } from "../../api/errors.js";
import type { Log } from "../../api/log.js";
import { SHAPE_FILE } from "../../cluster/data-folder/cluster-file.js";
import { markRequired, readTokenFile, requiresTokens, type Token } from "../../cluster/data-folder/token-file.js";
import { LACK } from "../../nodes/supervisor/restart-policy.js";

export class Tokens {
  readonly #path: string | undefined;
  readonly #log: Log | undefined;
  #tokens: readonly Token[] = [];
  #byDigest: ReadonlyMap<string, Token> = new Map();
  /** Size and time of the file when it was read. */
  #stamp: string | undefined;
  /** Why the file cannot be used: then no token is valid. */
  #failure: string | undefined;
  /** Only a file that allows anonymous clients resets this, so deleting or emptying the file opens nothing. */
  #isClosed = false;
  #allowsAnonymous = false;
  #warning: string | undefined;
  /** Whether the file was checked since the last microtask checkpoint. */
  #isFresh = false;

  /** Throws when the file cannot be used. Without a `path`, there are no tokens. */
  constructor(path: string | undefined, log?: Log) {
    this.#path = path;
    this.#stamp = this.#stampNow();
    this.#load();
    this.#log = log;
  }

  get areRequired(): boolean {
    this.#refresh();
    return this.#isClosed || this.#failure !== undefined;
  }

  /** Whether an operator has allowed every user of the machine. */
  get allowsAnonymous(): boolean {
    return !this.areRequired && this.#allowsAnonymous;
  }

  /** Why every client is refused, if the reason is a missing file. */
  get loss(): { detail: string; next: string } | undefined {
    if (!this.areRequired || this.#stamp !== undefined) return undefined;
    const next =
      "put the file back, or run `ayes token add NAME --role admin` on the data folder. To require no token, run `ayes token remove --allow-anonymous`";
    return { detail: "the server's tokens.json is missing, so every client is refused", next };
  }

  /**
   * Lets the data folder remember whether tokens are required. Earlier releases have not recorded that, and a folder can be emptied while
   * its server runs. Without a token file it waits for the cluster's own files, because the folder may be in the middle of its deletion.
   */
  remember(): void {
    this.#refresh();
    if (this.#path === undefined || this.#failure !== undefined) return;
    const folder = dirname(this.#path);
    try {
      if (this.#stamp !== undefined || (this.#isClosed && existsSync(join(folder, SHAPE_FILE))))
        markRequired(folder, this.#isClosed);
    } catch (error) {
      const says = `the server would be open if it started without its token file: ${asAyesError(error).message}`;
      if (says !== this.#warning) this.#log?.({ level: "warn", event: "access", says, requires: "token" });
      this.#warning = says;
    }
  }

  /** A rebuild marks the folder while the server already listens, and `#refresh` notices only changes of the token file. */
  noticeMark(): void {
    if (this.#path !== undefined && this.#stamp === undefined) this.#isClosed ||= requiresTokens(dirname(this.#path));
  }

  /** Those that end, and when. */
  get ending(): { name: string; since: number; until: number }[] {
    this.#refresh();
    return this.#tokens.flatMap(({ name, createdAt: since, expiresAt: until }) => {
      return until === undefined ? [] : [{ name, since, until }];
    });
  }

  /** The token with this secret. The look-up goes by the digest, so its time reveals nothing about a secret. */
  find(secret: string): Token | undefined {
    this.#refresh();
    return this.#byDigest.get(hash("sha256", secret));
  }

  /** Whether a token is still there, unchanged, and has not expired. */
  holds(token: Token): boolean {
    this.#refresh();
    const { digest, expiresAt } = token;
    return this.#byDigest.get(digest) === token && (expiresAt === undefined || Date.now() < expiresAt);
  }

  /**
   * One request makes several look-ups, which share a check of the file. Node reads no socket before the microtask has run, so every
   * request is judged by a check that came after its arrival.
   */
  #refresh(): void {
    if (this.#isFresh) return;
    this.#isFresh = true;
    void Promise.resolve().then(() => {
      this.#isFresh = false;
    });
    const stamp = this.#stampNow();
    // A shortage of descriptors passes without a change of the file.
    const isRetry = stamp === this.#stamp;
    if (isRetry && !(this.#failure !== undefined && LACK.test(this.#failure))) return;
    this.#stamp = stamp;
    try {
      this.#load();
      this.#failure = undefined;
      const says = `the token file has changed and now has ${this.#tokens.length} ${this.#tokens.length === 1 ? "token" : "tokens"}`;
      this.#log?.({ level: "info", event: "tokens-changed", says, tokens: this.#tokens.length });
    } catch (error) {
      this.#keep([]);
      const known = this.#failure;
      this.#failure = asAyesError(error).message;
      if (isRetry && this.#failure === known) return;
      this.#log?.({ level: "error", event: "tokens-unusable", says: `all clients are refused: ${this.#failure}` });
    }
  }

  #load(): void {
    if (this.#path === undefined) return;
    const { tokens, anonymous } = readTokenFile(this.#path);
    this.#keep(tokens);
    this.#allowsAnonymous = anonymous === "allowed";
    if (anonymous !== undefined) this.#isClosed = anonymous === "refused";
  }

  /** Keeps the objects of unchanged tokens, which open connections refer to. */
  #keep(tokens: readonly Token[]): void {
    const known = new Map(this.#tokens.map((token) => [JSON.stringify(token), token]));
    this.#tokens = tokens.map((token) => known.get(JSON.stringify(token)) ?? token);
    this.#byDigest = new Map(this.#tokens.map((token) => [token.digest, token]));
  }

  #stampNow(): string | undefined {
    if (this.#path === undefined) return undefined;
    try {
      // Runs at each request, where an exception would cost more than all the rest.
      const found = statSync(this.#path, { throwIfNoEntry: false });
      return found && `${found.ino} ${found.size} ${found.mtimeMs} ${found.ctimeMs}`;
    } catch {
      return undefined; // What is no folder has none.
    }
  }
}
