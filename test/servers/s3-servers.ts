/** MinIO and SeaweedFS from conda-forge, on the loopback interface, without update checks or telemetry. */

import { existsSync, writeFileSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import {
  CreateBucketCommand,
  ListMultipartUploadsCommand,
  PutObjectCommand,
  paginateListObjectsV2,
  S3Client,
  type S3ClientConfig,
} from "@aws-sdk/client-s3";
import { until } from "../../cli/terminal/polling.js";
import { freePorts } from "../contract/ports.js";
import { skipWithoutServer } from "../requirements.js";
import { ServerProcess } from "./server-process.js";

const BIN = join(process.env.XDG_CACHE_HOME || join(homedir(), ".cache"), "ayes", "s3", "bin");
const CREDENTIALS = { accessKeyId: "ayes-tests", secretAccessKey: "only-for-tests" };

export const S3_KINDS = ["MinIO", "SeaweedFS"] as const;
export type S3Kind = (typeof S3_KINDS)[number];
export const NO_S3 = skipWithoutServer(
  "MinIO or SeaweedFS",
  ["minio", "weed"].every((name) => existsSync(join(BIN, name))),
);

/** With all of these options, the SDK does not ask for the metadata of a cloud instance. */
export function configOf(endpoint: string): S3ClientConfig {
  return { endpoint, region: "us-east-1", credentials: CREDENTIALS, forcePathStyle: true, defaultsMode: "legacy" };
}

export class S3Server extends ServerProcess {
  readonly port: number;
  readonly client: S3Client;
  #buckets = 0;

  private constructor(port: number) {
    super("s3");
    this.port = port;
    this.client = new S3Client(configOf(this.endpoint));
  }

  static async start(kind: S3Kind): Promise<S3Server> {
    const ports = await freePorts(8);
    const server = new S3Server(ports[0] as number);
    const command = (kind === "MinIO" ? minio : seaweed)(server.folder, ports);
    const words = ["-c", 'echo starting >&2; exec env "$@" >&2', "sh", `HOME=${server.folder}`, ...command];
    await server.startWith({ program: "sh", words, ready: /^starting/, stillThere: /address already in use/ });
    await server.answers();
    return server;
  }

  get endpoint(): string {
    return `http://127.0.0.1:${this.port}`;
  }

  /** What a client without options needs in its environment. */
  get variables(): Record<string, string> {
    return {
      AWS_ENDPOINT_URL: this.endpoint,
      AWS_REGION: "us-east-1",
      AWS_ACCESS_KEY_ID: CREDENTIALS.accessKeyId,
      AWS_SECRET_ACCESS_KEY: CREDENTIALS.secretAccessKey,
      AWS_EC2_METADATA_DISABLED: "true",
    };
  }

  /** Resolves when it stores objects. The failures would use up the retries of `client`. */
  async answers(): Promise<void> {
    const client = new S3Client({ ...configOf(this.endpoint), maxAttempts: 1 });
    await until("the S3 server stores an object", async () => {
      await client.send(new CreateBucketCommand({ Bucket: "probe" })).catch(() => undefined);
      const probe = new PutObjectCommand({ Bucket: "probe", Key: "probe", Body: "x" });
      return (await client.send(probe).catch(() => undefined)) !== undefined;
    });
  }

  async bucket(): Promise<string> {
    this.#buckets += 1;
    const Bucket = `shop${this.#buckets}`;
    await this.client.send(new CreateBucketCommand({ Bucket }));
    return Bucket;
  }

  /** SeaweedFS also lists the folders that it has made for keys. */
  async keys(Bucket: string): Promise<string[]> {
    const keys: string[] = [];
    for await (const { Contents = [] } of paginateListObjectsV2({ client: this.client }, { Bucket }))
      keys.push(...Contents.map(({ Key }) => String(Key)));
    return keys.filter((key) => !key.endsWith("/")).sort();
  }

  /** MinIO finds the multipart uploads of a whole key, but not those of a prefix. */
  async unfinished(Bucket: string, Prefix: string): Promise<number> {
    return (await this.client.send(new ListMultipartUploadsCommand({ Bucket, Prefix }))).Uploads?.length ?? 0;
  }
}

function minio(folder: string, [port]: readonly number[]): string[] {
  const variables = {
    ROOT_USER: CREDENTIALS.accessKeyId,
    ROOT_PASSWORD: CREDENTIALS.secretAccessKey,
    UPDATE: "off",
    BROWSER: "off",
    CALLHOME_ENABLE: "off",
    KMS_SECRET_KEY: `tests:${Buffer.alloc(32, 1).toString("base64")}`,
  };
  const settings = Object.entries(variables).map(([name, value]) => `MINIO_${name}=${value}`);
  return [...settings, join(BIN, "minio"), "server", "--address", `127.0.0.1:${port}`, join(folder, "data")];
}

function seaweed(folder: string, ports: readonly number[]): string[] {
  const credentials = [{ accessKey: CREDENTIALS.accessKeyId, secretKey: CREDENTIALS.secretAccessKey }];
  const identities = [{ name: "tests", credentials, actions: ["Admin", "Read", "Write", "List"] }];
  writeFileSync(join(folder, "s3.json"), JSON.stringify({ identities }));
  const listening = ["s3", "master", "volume", "filer"].flatMap((part, index) => [
    `-${part}.port=${ports[2 * index]}`,
    `-${part}.port.grpc=${ports[2 * index + 1]}`,
  ]);
  const settings = {
    dir: folder,
    ip: "127.0.0.1",
    "ip.bind": "127.0.0.1",
    "master.telemetry": false,
    "master.volumeSizeLimitMB": 256,
    "master.electionTimeout": "200ms",
    "volume.max": 200,
    "volume.minFreeSpace": 0,
    "filer.localSocket": join(folder, "filer.socket"),
    s3: true,
    "s3.config": join(folder, "s3.json"),
    "s3.ip.bind": "127.0.0.1",
    "s3.localSocket": join(folder, "s3.socket"),
    "s3.port.iceberg": 0,
  };
  const flags = Object.entries(settings).map(([name, value]) => `-${name}=${value}`);
  return [join(BIN, "weed"), "-logtostderr", "server", ...listening, ...flags];
}
