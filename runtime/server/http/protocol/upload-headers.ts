/** Reads size, type and digest from the headers of an upload. What cannot be kept or compared is refused. */

import type { IncomingHttpHeaders } from "node:http";
import { AyesError } from "../../../api/errors.js";
import { checkType } from "../../../validation/file-operations.js";
import { HttpError } from "./answers.js";

export type Declared = { size?: number; digest?: string; type?: string };

export function declaredIn(headers: IncomingHttpHeaders): Declared {
  requireWhole(headers);
  const size = headers["content-length"];
  const type = headers["content-type"];
  const digest = digestIn(headers);
  return {
    ...(size !== undefined && { size: Math.min(Number(size), Number.MAX_SAFE_INTEGER) }),
    ...(digest !== undefined && { digest }),
    ...(type !== undefined && { type: checkType(type, "content-type") }),
  };
}

function requireWhole(headers: IncomingHttpHeaders): void {
  if (headers["content-range"] !== undefined) {
    const detail = "partial uploads with content-range are not supported";
    const next = "upload the whole file";
    throw new AyesError("invalid", detail, { next });
  }
  if (/^multipart\/form-data\s*(;|$)/i.test(headers["content-type"] ?? "")) {
    const detail =
      "uploads as multipart/form-data are not supported, because the file would include the form's boundaries. Nothing was stored";
    const next = "send the file itself as the body, for example with `curl -T FILE URL`";
    throw new HttpError(415, { code: "invalid", detail, next });
  }
  const coding = headers["content-encoding"] ?? "identity";
  if (coding.trim().toLowerCase() === "identity") return;
  const detail = "uploads with content-encoding are not supported, because files are stored as they are sent";
  const next = "leave out content-encoding, and describe a compressed file with content-type";
  throw new HttpError(415, { code: "invalid", detail, next });
}

/** SHA-256 in hexadecimal, if it is declared. `Digests` compares the other algorithms. */
function digestIn(headers: IncomingHttpHeaders): string | undefined {
  const named = ["content-digest", "repr-digest", "digest"].flatMap((name) => {
    const text = headers[name]?.toString();
    if (text === undefined) return [];
    const pattern = name === "digest" ? LEGACY : FIELD;
    return sha256Members(text, name).map((member) => bytesIn(pattern.exec(member)?.[1], name));
  });
  const [digest] = named;
  if (named.every((other) => other === digest)) return digest;
  throw new AyesError("invalid", "the digest headers give different SHA-256 digests");
}

/** RFC 9530, bytes between colons. */
const FIELD = /^sha-256=:([A-Za-z0-9+/]{43}=):$/i;
/** RFC 3230. */
const LEGACY = /^sha-256=([A-Za-z0-9+/]{43}=)$/i;

function sha256Members(text: string, name: string): string[] {
  const members = text.split(",").map((member) => member.trim());
  const odd = members.find((member) => member !== "" && !member.includes("="));
  if (odd !== undefined)
    throw new AyesError("invalid", `the header ${name} has a malformed entry: ${JSON.stringify(odd)}`);
  return members.filter((member) => /^sha-256\b/i.test(member));
}

function bytesIn(base64: string | undefined, name: string): string {
  if (base64 !== undefined) return Buffer.from(base64, "base64").toString("hex");
  const form = name === "digest" ? "sha-256=BASE64" : "sha-256=:BASE64:";
  throw new AyesError("invalid", `the header ${name} must have the form ${form}, where BASE64 encodes 32 bytes`);
}
