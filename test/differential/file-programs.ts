/** Generates programs of file calls. A program is plain data, so that a failure can print it. */

import * as fc from "fast-check";
import { LIMITS } from "../../runtime/api/limits.js";
import { CHUNK_BYTES } from "../../runtime/encoding/file-contents.js";

export const LIBRARY_KINDS = ["minipass", "tar entry", "busboy file", "fetch body"] as const;
/** `piped` is a new stream in each attempt of a transaction, fed by one stream that all attempts share. */
export type SourceKind =
  "string" | "buffer" | "array" | "generator" | "node stream" | "web stream" | "piped" | (typeof LIBRARY_KINDS)[number];
export type Defect = "fails at once" | "fails halfway" | "stalls";
export type SourcePlan = {
  kind: SourceKind;
  size: number;
  /** Selects the bytes. */
  variant: number;
  chunkBytes: number;
  /** Only streams and generators can have a defect. */
  defect?: Defect;
  declaresSize: boolean;
  /** Whether a stream is created before the transaction, and not by each attempt. */
  isShared: boolean;
};

export type Call =
  | { call: "write"; path: string; source: SourcePlan }
  | { call: "rename" | "copy"; path: string; target: string }
  | { call: "read" | "delete" | "list"; path: string };

export type Ending = "commit" | "abort" | "retry";
/** Without `transaction`, each call commits by itself. With `together`, no call awaits the previous one. */
export type Step = { calls: Call[]; together: boolean; transaction?: Ending };

/** What a target can express. */
export type Vocabulary = {
  calls: readonly Call["call"][];
  sources: readonly SourceKind[];
  defects: readonly Defect[];
  endings: readonly Ending[];
  together: boolean;
};

export const EVERYTHING: Vocabulary = {
  calls: ["write", "rename", "copy", "read", "delete", "list"],
  sources: ["string", "buffer", "array", "generator", "node stream", "web stream", "piped", ...LIBRARY_KINDS],
  defects: ["fails at once", "fails halfway", "stalls"],
  endings: ["commit", "abort", "retry"],
  together: true,
};

const NAMES = fc.oneof(
  { weight: 8, arbitrary: fc.constantFrom("a", "b") },
  { weight: 4, arbitrary: fc.constantFrom("A", "a/b", "a/b/c", "A/b", "a.txt") },
  { weight: 3, arbitrary: fc.constantFrom("caf\u00e9", "cafe\u0301") },
  { weight: 1, arbitrary: fc.constantFrom("./a", "a//b", "b/../a", "a/") },
);

const around = (size: number): fc.Arbitrary<number> => fc.constantFrom(size - 1, size, size + 1);
/** The large sizes are the chunks in flight, the largest message of an upload, and the interval of its checks for disk space. */
const SIZES = fc.oneof(
  { weight: 40, arbitrary: fc.constantFrom(1, 0, 2, 100, 5000) },
  { weight: 16, arbitrary: around(LIMITS.inlineBytes) },
  { weight: 8, arbitrary: fc.constant(200_000) },
  { weight: 4, arbitrary: around(CHUNK_BYTES) },
  { weight: 1, arbitrary: fc.constantFrom(4, 8, 16).chain((chunks) => around(chunks * CHUNK_BYTES)) },
);
export const LARGEST_BYTES = 16 * CHUNK_BYTES + 1;
export const VARIANTS = 1000;

export function isStream({ kind }: SourcePlan): boolean {
  return kind !== "string" && kind !== "buffer" && kind !== "array";
}

export function isChange({ call }: Call): boolean {
  return call !== "read" && call !== "list";
}

function sources({ sources: kinds, defects }: Vocabulary): fc.Arbitrary<SourcePlan> {
  const plans = fc.record({
    kind: fc.constantFrom(...kinds),
    size: SIZES,
    variant: fc.nat(VARIANTS - 1),
    chunkBytes: fc.constantFrom(16_384, 1, LIMITS.inlineBytes, CHUNK_BYTES + 1),
    declaresSize: fc.boolean(),
    isShared: fc.boolean(),
  });
  const defect = fc.oneof({ weight: 4, arbitrary: fc.constant(undefined) }, fc.constantFrom(...defects));
  return fc.tuple(plans, defect).map(([plan, defect]) => {
    // A pipe does not pass on the failure of its source, and neither does an HTTP server.
    return defect && isStream(plan) && plan.kind !== "piped" && plan.kind !== "fetch body"
      ? { ...plan, defect }
      : { ...plan };
  });
}

function calls(vocabulary: Vocabulary): fc.Arbitrary<Call> {
  const writes = fc.record({ call: fc.constant("write" as const), path: NAMES, source: sources(vocabulary) });
  const others = vocabulary.calls.flatMap((call): fc.Arbitrary<Call>[] => {
    if (call === "write") return [];
    if (call === "list") return [fc.constantFrom("", "a", "a/", "cafe\u0301").map((path) => ({ call, path }))];
    if (call === "read" || call === "delete") return [NAMES.map((path) => ({ call, path }))];
    return [fc.tuple(NAMES, NAMES).map(([path, target]) => ({ call, path, target }))];
  });
  return fc.oneof({ weight: others.length - 1, arbitrary: writes }, ...others);
}

export function filePrograms(vocabulary: Vocabulary): fc.Arbitrary<Step[]> {
  const step = fc
    .tuple(
      fc.array(calls(vocabulary), { minLength: 1, maxLength: 5 }),
      vocabulary.together ? fc.boolean() : fc.constant(false),
      fc.constantFrom(undefined, undefined, "commit" as const, ...vocabulary.endings),
    )
    .map(([calls, together, transaction]): Step => {
      // A read does not wait for writes that nobody has awaited, so it could see any of them.
      return { calls: together ? calls.filter(isChange) : calls, together, ...(transaction && { transaction }) };
    });
  return fc.array(step, { minLength: 1, maxLength: 5 });
}

/** The same step without one of its calls, with awaits, with a plain commit, or with a string as one of its sources. */
export function simplerSteps(step: Step): Step[] {
  const { calls, together, transaction = "commit" } = step;
  const withStrings = calls.flatMap((call, index) => {
    if (call.call !== "write" || call.source.kind === "string") return [];
    const { defect: _, ...source } = call.source;
    return [calls.with(index, { ...call, source: { ...source, kind: "string" } })];
  });
  return [
    ...[...calls.map((_, index) => calls.toSpliced(index, 1)), ...withStrings].map((calls) => ({ ...step, calls })),
    ...(together ? [{ ...step, together: false }] : []),
    ...(transaction === "commit" ? [] : [{ ...step, transaction: "commit" as const }]),
  ];
}
