/**
 * Limits uploads and downloads to a token's prefixes. Ids of uploads and open files can be guessed, so each works only
 * for the token that got it.
 */

import { AyesError } from "../../api/errors.js";
import type { FileTraffic } from "../../api/files.js";
import { rowKey } from "../../transactions/files/listing.js";
import type { Scope } from "./scope.js";

/** The oldest ids are forgotten first: the cluster drops unused ones after some minutes. */
const NAMES_MOST = 20_000;

export class ScopedTraffic implements FileTraffic {
  readonly #traffic: FileTraffic;
  readonly #scope: Scope;
  readonly #uploads = new Set<string>();
  readonly #files = new Set<string>();

  constructor(traffic: FileTraffic, scope: Scope) {
    this.#traffic = traffic;
    this.#scope = scope;
  }

  /** Refuses contents in a transaction that this token has not staged. */
  requireStaged(id: string): void {
    if (!this.#uploads.has(id)) throw new AyesError("no-content", "this token has no staged upload with that id");
  }

  readonly beginUpload: FileTraffic["beginUpload"] = async (options) => {
    return remember(this.#uploads, await this.#traffic.beginUpload(options));
  };

  readonly upload: FileTraffic["upload"] = async (id, bytes) => {
    requireKnown(this.#uploads, id, "upload");
    await this.#traffic.upload(id, bytes);
  };

  readonly endUpload: FileTraffic["endUpload"] = async (id, options) => {
    requireKnown(this.#uploads, id, "upload");
    return this.#traffic.endUpload(id, options);
  };

  readonly dropUpload: FileTraffic["dropUpload"] = async (id) => {
    if (this.#uploads.delete(id)) await this.#traffic.dropUpload(id);
  };

  readonly openFile: FileTraffic["openFile"] = async (path, options) => {
    this.#scope.requireKey(rowKey(path).key);
    const file = await this.#traffic.openFile(path, options);
    remember(this.#files, file.id);
    return file;
  };

  readonly readFile: FileTraffic["readFile"] = async (id, position) => {
    requireKnown(this.#files, id, "open file");
    return this.#traffic.readFile(id, position);
  };

  readonly closeFile: FileTraffic["closeFile"] = async (id) => {
    if (this.#files.delete(id)) await this.#traffic.closeFile(id);
  };
}

function remember(names: Set<string>, id: string): string {
  const [oldest] = names.size >= NAMES_MOST ? names : [];
  if (oldest !== undefined) names.delete(oldest);
  names.add(id);
  return id;
}

function requireKnown(names: ReadonlySet<string>, id: string, what: string): void {
  if (!names.has(id)) throw new AyesError("not-found", `there is no such ${what}`);
}
