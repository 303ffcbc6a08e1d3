/** Keeps uploads in a bucket of S3 or of a compatible server. It works without conditional writes, tags or versions. */

import type * as Sdk from "@aws-sdk/client-s3";
import { AyesError } from "../../api/errors.js";
import type { S3ClientLike, S3Options, UploadStorage } from "../../api/uploads.js";
import { copyOfArgument } from "../../support/copied-arguments.js";
import { messageOf, propertyOf } from "../../support/thrown-values.js";
import { mustBe } from "../../validation/expectations.js";
import { requireObject } from "../../validation/transactions.js";
import { type Content, checkObjectKey, checkStorageId, isMeant, type Meant, Storage, statusOf } from "./storage.js";

/** R2 takes only parts of one size, and S3 takes only 10,000 parts. So only the last 2,000 parts grow, up to 4 GiB. */
const PART_BYTES = 8 * 2 ** 20;
const GROWTH = { afterParts: 8000, partsPerSize: 100, doublings: 9 };
/** A buffer costs about 100 bytes besides its content, so this many chunks are merged into one. */
const LOOSE_CHUNKS = 4096;
/** The parameters that other requests need too. The SDK leaves out those that a request does not have. */
const SHARED = /^(?:SSECustomer|RequestPayer$|ExpectedBucketOwner$|ChecksumAlgorithm$)/;
/** S3 checks these parameters only for an object that arrives in one request. */
const ONE_REQUEST = /^(?:ContentMD5$|WriteOffsetBytes$|Checksum(?!Algorithm$|Type$))/;
const RESERVED = ["Bucket", "Key", "Body", "ContentLength"];
/** By client, because an application may call `s3` for each request. */
const endpoints = new WeakMap<object, string>();
let sdk: typeof Sdk | undefined;

/** Stores uploads in a bucket, through the application's own `S3Client`. */
export function s3(client: S3ClientLike, options: S3Options): UploadStorage {
  if (typeof propertyOf(client, "send") !== "function")
    throw new AyesError("invalid", "the first argument of s3() must be an S3Client of the package @aws-sdk/client-s3");
  const { bucket, id, parameters = {} } = requireObject(options, "the options of s3()", ["bucket", "id", "parameters"]);
  if (typeof bucket !== "string" || bucket === "") throw mustBe("bucket", "the name of a bucket", bucket);
  const given = copyOfArgument({ ...requireObject(parameters, "parameters") });
  refuseReserved(given, "s3()");
  return new S3Storage(client as Sdk.S3Client, bucket, given, id === undefined ? undefined : checkStorageId(id));
}

function refuseReserved(parameters: object, call: string): void {
  const reserved = RESERVED.find((name) => name in parameters);
  if (reserved) throw new AyesError("invalid", `the parameters of ${call} must not have ${reserved}, which Ayes sets`);
}

/** It is empty for AWS, where the name of a bucket is unique. Older SDKs read the environment only with their first request. */
async function endpointOf({ config }: Partial<Sdk.S3Client>): Promise<string> {
  const given = await config?.endpoint?.();
  if (given) return `${given.hostname}${given.port ? `:${given.port}` : ""}${given.path ?? ""}`.replace(/\/*$/, "/");
  if (propertyOf(config, "ignoreConfiguredEndpointUrls")) return "";
  const { AWS_ENDPOINT_URL_S3, AWS_ENDPOINT_URL } = process.env;
  const url = (await config?.serviceConfiguredEndpoint?.()) || AWS_ENDPOINT_URL_S3 || AWS_ENDPOINT_URL;
  return url ? (new URL(url).host + new URL(url).pathname).replace(/\/*$/, "/") : "";
}

/** The `try` also tells bundlers that the package is optional. */
async function loadSdk(): Promise<typeof Sdk> {
  try {
    sdk ??= await import("@aws-sdk/client-s3");
    return sdk;
  } catch (error) {
    throw new AyesError("invalid", `s3() needs the package @aws-sdk/client-s3. Install it: ${messageOf(error)}`);
  }
}

type Target = { Bucket: string; Key: string };
type Parts = AsyncGenerator<Buffer, Buffer>;
type Sending = { abortSignal: AbortSignal };

class S3Storage extends Storage {
  readonly label: string;
  readonly checkKey = checkObjectKey;
  readonly #client: Sdk.S3Client;
  readonly #bucket: string;
  readonly #parameters: Partial<Sdk.PutObjectRequest>;
  readonly #givenId: string | undefined;

  constructor(client: Sdk.S3Client, bucket: string, parameters: object, id: string | undefined) {
    super();
    this.label = `bucket ${JSON.stringify(bucket)}`;
    this.#client = client;
    this.#bucket = bucket;
    this.#parameters = parameters;
    this.#givenId = id;
  }

  get id(): string | undefined {
    return this.#givenId ?? this.#address;
  }

  get #address(): string | undefined {
    return endpoints.has(this.#client) ? `s3:${endpoints.get(this.#client)}${this.#bucket}` : undefined;
  }

  override identify(): Promise<unknown> | undefined {
    return this.#address ? undefined : endpointOf(this.#client).then((found) => endpoints.set(this.#client, found));
  }

  /** Deletions can be older than the option `id`. */
  override answersTo(id: string): boolean {
    return id === this.#givenId || id === this.#address;
  }

  override checkWrite(parameters: object): void {
    refuseReserved(parameters, "write()");
    if (Object.keys(parameters).some((name) => name.startsWith("SSECustomer")))
      throw new AyesError(
        "invalid",
        "keep() needs the SSECustomer parameters too, so pass them to s3() and not to write()",
      );
  }

  /** Each body is a buffer, so that the SDK can retry its request. */
  async write(key: string, { chunks, type, ownType, parameters }: Content, abortSignal: AbortSignal): Promise<void> {
    const { PutObjectCommand } = await loadSdk();
    const object = {
      ...(ownType && { ContentType: ownType }),
      ...this.#parameters,
      ...this.#targetOf(key),
      ...parameters,
      ...(type && { ContentType: type }),
    };
    const parts = partsOf(chunks);
    const { done, value: Body } = await parts.next();
    if (done) await this.#client.send(new PutObjectCommand({ ...object, Body }), { abortSignal });
    else await this.#writeParts(object, Body, parts, { abortSignal });
  }

  async #writeParts(
    object: Target & Partial<Sdk.PutObjectRequest>,
    first: Buffer,
    parts: Parts,
    sending: Sending,
  ): Promise<void> {
    const { CompleteMultipartUploadCommand, CreateMultipartUploadCommand, UploadPartCommand } = await loadSdk();
    const [unchecked] =
      Object.entries(object).find(([name, value]) => value !== undefined && ONE_REQUEST.test(name)) ?? [];
    if (unchecked) {
      const detail = `the file ${JSON.stringify(object.Key)} has more than ${PART_BYTES} bytes and is sent in parts, for which S3 does not check ${unchecked}. It was not stored`;
      throw new AyesError("invalid", detail, {
        next: `leave out ${unchecked}, and pass ChecksumAlgorithm to check each part`,
      });
    }
    const ChecksumAlgorithm = object.ChecksumAlgorithm ?? (await this.#checksumOfParts());
    const creation = new CreateMultipartUploadCommand({ ...object, ChecksumAlgorithm });
    const { UploadId, $metadata } = await this.#client.send(creation, sending);
    // From 3.651 to 3.726, the SDK adds a checksum only to a part that names the algorithm.
    const upload = { ...this.#targetOf(object.Key, object), UploadId, ChecksumAlgorithm };
    // The list of parts may have only the checksum that the upload has declared.
    const checksum = `Checksum${ChecksumAlgorithm}`;
    const listed: Sdk.CompletedPart[] = [];
    for (let Body: Buffer | undefined = first; Body; Body = (await parts.next()).value) {
      const PartNumber = listed.length + 1;
      const part = await this.#client.send(new UploadPartCommand({ ...upload, PartNumber, Body }), sending);
      listed.push({ PartNumber, ETag: part.ETag, [checksum]: propertyOf(part, checksum) });
    }
    const completion = {
      ...upload,
      IfMatch: object.IfMatch,
      IfNoneMatch: object.IfNoneMatch,
      MultipartUpload: { Parts: listed },
    };
    const { ETag } = await this.#client.send(new CompleteMultipartUploadCommand(completion), sending);
    // S3 can report a failure in the body of a response with the status 200, which the SDK does not always notice.
    if (!ETag && (await this.confirm(object.Key, sending.abortSignal)) === undefined)
      throw new Error("the server has not joined the parts of the upload");
    // A request whose response was lost has begun an upload too, and no clean-up visits a file that is kept.
    if (($metadata.attempts ?? 1) > 1) await this.#abortUploads(object.Key, sending);
  }

  /** Since 3.729, the SDK adds CRC32 to each part by default. Some servers refuse a checksum that the upload has not declared. */
  async #checksumOfParts(): Promise<Sdk.ChecksumAlgorithm | undefined> {
    // An SDK that does not know this option keeps the application's string, and ignores it.
    const option = this.#client.config?.requestChecksumCalculation;
    const addsChecksums = typeof option === "function" && (await option()) === "WHEN_SUPPORTED";
    return addsChecksums ? "CRC32" : undefined;
  }

  /** Without the permission `s3:ListBucket`, S3 answers 403 for a missing object. */
  async confirm(key: string, abortSignal: AbortSignal): Promise<number | undefined> {
    try {
      // A file of an unknown size must not pass a limit.
      return (await this.#head(key, abortSignal)).ContentLength ?? Number.POSITIVE_INFINITY;
    } catch (error) {
      if (statusOf(error) === 404 || (statusOf(error) === 403 && this.written.get(key) === undefined)) return undefined;
      throw error;
    }
  }

  override versionOf(key: string, abortSignal: AbortSignal): Promise<string> {
    return this.#head(key, abortSignal).then(versionIn, (error) =>
      statusOf(error) === 404 ? "" : Promise.reject(error),
    );
  }

  async #head(key: string, abortSignal: AbortSignal): Promise<Partial<Sdk.HeadObjectOutput>> {
    const { HeadObjectCommand } = await loadSdk();
    return (await this.#client.send(new HeadObjectCommand(this.#targetOf(key)), { abortSignal })) ?? {};
  }

  /** The uploads are aborted first, because one of them could still be completed. The object is deleted even if that fails. */
  async delete(key: string, mayBePartial: boolean, abortSignal: AbortSignal, meant?: Meant): Promise<void> {
    try {
      if (mayBePartial) await this.#abortUploads(key, { abortSignal });
    } finally {
      await this.#deleteObject(key, abortSignal, meant);
    }
  }

  /** A HEAD request cannot tell a missing object from a missing bucket or permission, so the deletion is sent after such an error too. */
  async #deleteObject(key: string, abortSignal: AbortSignal, meant: Meant | undefined): Promise<void> {
    const { DeleteObjectCommand } = await loadSdk();
    const headUnless = (...statuses: unknown[]): Promise<Partial<Sdk.HeadObjectOutput> | undefined> =>
      this.#head(key, abortSignal).catch((error) =>
        statuses.includes(statusOf(error)) ? undefined : Promise.reject(error),
      );
    const head = meant === undefined ? undefined : await headUnless(403, 404);
    if (head && !isMeantObject(meant, head)) return;
    const send = (condition: object): Promise<unknown> =>
      this.#client.send(new DeleteObjectCommand({ ...this.#targetOf(key), ...condition }), { abortSignal });
    try {
      // No object has the empty tag. A server without conditional deletions ignores the condition, or answers 501.
      await send(meant === undefined ? {} : { IfMatch: head ? head.ETag : '""' }).catch((error) =>
        statusOf(error) === 501 ? send({}) : Promise.reject(error),
      );
    } catch (error) {
      if (statusOf(error) !== 412) return unless("NoSuchKey")(error);
      // A failed condition does not say which object has the key.
      const present = meant === "" ? undefined : await headUnless(404);
      if (present && isMeantObject(meant, present)) throw error;
    }
  }

  /** The uploads of the key itself come before those of longer keys, so the first page has them. */
  async #abortUploads(key: string, sending: Sending): Promise<void> {
    const { AbortMultipartUploadCommand, ListMultipartUploadsCommand } = await loadSdk();
    const target = this.#targetOf(key);
    const listing = new ListMultipartUploadsCommand({ ...target, Prefix: key });
    const { Uploads = [] } = await this.#client.send(listing, sending);
    for (const { UploadId } of Uploads.filter(({ Key }) => Key === key)) {
      const abort = new AbortMultipartUploadCommand({ ...target, UploadId });
      await this.#client.send(abort, sending).catch(unless("NoSuchUpload"));
    }
  }

  #targetOf(key: string, parameters: object = this.#parameters): Target {
    const shared = Object.entries(parameters).filter(([name]) => SHARED.test(name));
    return { ...Object.fromEntries(shared), Bucket: this.#bucket, Key: key };
  }
}

function versionIn({ ETag, LastModified, VersionId = "" }: Partial<Sdk.HeadObjectOutput>): string {
  return `${ETag}@${Number(LastModified)}${VersionId}`;
}

/** Once its bucket has versioning, an object that had no version has the version "null". */
function isMeantObject(meant: Meant | undefined, head: Partial<Sdk.HeadObjectOutput>): boolean {
  const plain = (version: string): string => version.replace(/null$/, "");
  return isMeant(
    typeof meant === "string" ? plain(meant) : meant,
    plain(versionIn(head)),
    Number(head.LastModified ?? 0),
  );
}

/** The status 404 would also stand for a missing bucket. */
function unless(name: string): (error: unknown) => void {
  return (error) => {
    if (propertyOf(error, "name") !== name) throw error;
  };
}

/** Cuts a stream into parts of exact sizes, because some servers refuse parts that differ. Returns the last part. */
async function* partsOf(chunks: Content["chunks"]): Parts {
  const [merged, pieces]: [Uint8Array[], Uint8Array[]] = [[], []];
  let [room, count] = [PART_BYTES, 0];
  for await (let chunk of chunks) {
    while (chunk.length > room) {
      yield Buffer.concat([...merged.splice(0), ...pieces.splice(0), chunk.subarray(0, room)]);
      const doublings = Math.ceil(Math.max(0, ++count - GROWTH.afterParts) / GROWTH.partsPerSize);
      [chunk, room] = [chunk.subarray(room), PART_BYTES * 2 ** Math.min(doublings, GROWTH.doublings)];
    }
    if (pieces.push(chunk) === LOOSE_CHUNKS) merged.push(Buffer.concat(pieces.splice(0)));
    room -= chunk.length;
  }
  return Buffer.concat([...merged, ...pieces]);
}
