/** A cluster with a token for each role, served for one test file, and requests as each of them would send them. */

import type { ReturningCluster } from "../../../../runtime/api/cluster/cluster.js";
import type { Role } from "../../../../runtime/engines/calls/roles.js";
import { addToken, type TokenRequest } from "../../../../runtime/server/access/token-desk.js";
import type { Serving } from "../../../../runtime/server/http/server.js";
import { open, serve } from "../../../fixture.js";
import { t } from "../../../tap.js";

export type Answer = { status: number; headers: Headers; body: Record<string, unknown> };
export type Asked = { method?: string; body?: unknown; headers?: Record<string, string> };

export class GuardedCluster {
  readonly cluster: ReturningCluster;
  readonly folder: string;
  readonly serving: Serving;
  readonly secrets: Readonly<Record<Role, string>>;

  private constructor(parts: Pick<GuardedCluster, "cluster" | "folder" | "serving" | "secrets">) {
    this.cluster = parts.cluster;
    this.folder = parts.folder;
    this.serving = parts.serving;
    this.secrets = parts.secrets;
  }

  static async start(chaos = true): Promise<GuardedCluster> {
    const cluster = await open({ temporary: true, replicas: 2, chaos: true });
    const { data: folder } = await cluster.status();
    const secret = async (role: Role) => (await addToken(folder, { name: role, role })).secret;
    const secrets = { reader: await secret("reader"), client: await secret("client"), admin: await secret("admin") };
    const serving = await serve(cluster, { port: 0, chaos });
    t.teardown(async () => {
      await serving.close();
      await cluster.close();
    });
    return new GuardedCluster({ cluster, folder, serving, secrets });
  }

  /** Another token, by its secret. */
  async add(request: TokenRequest): Promise<string> {
    return (await addToken(this.folder, request)).secret;
  }

  /** Sends a request with this token, or without any. */
  async ask(secret: string | undefined, path: string, { method = "GET", body, headers }: Asked = {}): Promise<Answer> {
    const answer = await fetch(new URL(path, this.serving.url), {
      method,
      headers: {
        ...(secret !== undefined && { authorization: `Bearer ${secret}` }),
        ...(body !== undefined && { "content-type": "application/json" }),
        ...headers,
      },
      ...(body !== undefined && { body: JSON.stringify(body) }),
    });
    const text = await answer.text();
    const parsed = !text.startsWith("{") ? {} : (JSON.parse(text) as Record<string, unknown>);
    return { status: answer.status, headers: answer.headers, body: parsed };
  }
}

/** The code of what was refused. */
export function codeIn({ body }: Answer): unknown {
  return (body.error as { code?: unknown } | undefined)?.code;
}
