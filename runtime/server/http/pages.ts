/** Serves the files of a built web page: read once, compressed, and not usable by other sites. */

import { createHash } from "node:crypto";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { extname, join } from "node:path";
import { promisify } from "node:util";
import { brotliCompress, constants, gzip } from "node:zlib";
import { pathOf, type Request } from "./protocol/request.js";
import type { HttpApp } from "./route.js";

type Asset = { bytes: Buffer; type: string; tag: string; policy: string; packed: Map<Coding, Promise<Buffer>> };
type Coding = "br" | "gzip";

const TYPES: Readonly<Record<string, string>> = {
  ".html": "text/html; charset=utf-8",
  ".js": "text/javascript; charset=utf-8",
  ".css": "text/css; charset=utf-8",
  ".svg": "image/svg+xml",
  ".png": "image/png",
};
const INDEX = "index.html";
/** A folder of files whose names change with their content. */
const ASSETS = "assets";
/** The folder of the room's page, which is small so that phones load it at once. */
const ROOM = "room";
const YEAR = "public, max-age=31536000, immutable";

/** Nothing from other sites, nothing inline, and in no frame. */
const POLICY = [
  "default-src 'none'",
  "script-src 'self'",
  "style-src 'self'",
  "img-src 'self' data:",
  "connect-src 'self'",
  "frame-ancestors 'none'",
  "base-uri 'none'",
  "form-action 'none'",
].join("; ");
const HEADERS = {
  "content-security-policy": POLICY,
  "x-content-type-options": "nosniff",
  "referrer-policy": "no-referrer",
  "cross-origin-opener-policy": "same-origin",
};

/** The contents of a page's files, by their paths. */
export type PageFiles = Readonly<Record<string, Buffer | string>>;

/** Reads the files that a build has put into a folder. Later ones are not served. */
export function pageFilesIn(folder: string): PageFiles {
  const files: Record<string, Buffer> = {};
  for (const [index, part] of [
    [INDEX, folder],
    [`${ROOM}/${INDEX}`, join(folder, ROOM)],
  ] as const) {
    if (existsSync(join(part, INDEX))) files[index] = readFileSync(join(part, INDEX));
    const assets = join(part, ASSETS);
    for (const name of existsSync(assets) ? readdirSync(assets) : []) {
      files[`${ASSETS}/${name}`] = readFileSync(join(assets, name));
    }
  }
  return files;
}

export class Pages {
  readonly #assets = new Map<string, Asset>();

  /** `inlineScript` is the text of the only inline script that may run. */
  constructor(files: PageFiles, inlineScript?: string) {
    const hash = inlineScript && createHash("sha256").update(inlineScript).digest("base64");
    const policy = hash ? POLICY.replace("script-src 'self'", `$& 'sha256-${hash}'`) : POLICY;
    for (const [name, content] of Object.entries(files)) {
      const [bytes, type] = [Buffer.from(content), TYPES[extname(name)]];
      const tag = `"${createHash("sha256").update(bytes).digest("base64url").slice(0, 20)}"`;
      if (type !== undefined) this.#assets.set(name, { bytes, type, tag, policy, packed: new Map() });
    }
  }

  /** The page itself, if the client prefers HTML to JSON. */
  index(request: Request): Promise<Response> | undefined {
    const index = this.#assets.get(INDEX);
    if (!index || !prefersHtml(request.req.header("accept"))) return undefined;
    return answer(request, index, "no-cache");
  }

  mountAssets(app: HttpApp): void {
    app.get(`/${ASSETS}/:name`, (request, next) => {
      const asset = this.#assets.get(pathOf(request.env).slice(1));
      return asset ? answer(request, asset, YEAR) : next();
    });
  }

  /** Serves the files of the page. The path `/vote/NODE`, for people who vote, leads to their part of the page. */
  mount(app: HttpApp): void {
    this.mountAssets(app);
    app.get(`/${ROOM}`, (request, next) => {
      const room = this.#assets.get(`${ROOM}/${INDEX}`);
      return room ? answer(request, room, "no-cache") : next();
    });
    app.get("/vote/:node", (request) => {
      const name = pathOf(request.env).slice("/vote/".length);
      return new Response(null, { status: 302, headers: { ...HEADERS, location: `../#/vote/${name}` } });
    });
  }
}

/** A browser names HTML first; programs ask for anything, or for JSON. */
function prefersHtml(accept = ""): boolean {
  return accept.toLowerCase().includes("text/html");
}

async function answer(request: Request, asset: Asset, keep: string): Promise<Response> {
  const { type, tag, policy } = asset;
  const headers = {
    ...HEADERS,
    "content-security-policy": policy,
    etag: tag,
    "cache-control": keep,
    vary: "accept, accept-encoding",
  };
  if (request.req.header("if-none-match") === tag) return new Response(null, { status: 304, headers });
  const coding = codingOf(request.env.incoming.headers["accept-encoding"]);
  const body = coding ? await packed(asset, coding) : asset.bytes;
  const coded = { ...(coding && { "content-encoding": coding }) };
  return new Response(new Uint8Array(body), { headers: { ...headers, "content-type": type, ...coded } });
}

function codingOf(accepted = ""): Coding | undefined {
  const names = accepted.split(",").map((part) => part.trim().toLowerCase());
  return (["br", "gzip"] as const).find((coding) => names.includes(coding));
}

/** Compresses each file once, when it is first asked for. */
function packed({ bytes, packed: done }: Asset, coding: Coding): Promise<Buffer> {
  const before = done.get(coding);
  if (before) return before;
  const params = { [constants.BROTLI_PARAM_QUALITY]: 8 };
  const work = coding === "br" ? promisify(brotliCompress)(bytes, { params }) : promisify(gzip)(bytes);
  done.set(coding, work);
  return work;
}
