/** Requests for every route of the OpenAPI document: fitting ones, nearly fitting ones, and nonsense. */

import * as fc from "fast-check";
import { anyJson, anyJsonText, anyText, KEYS } from "./hostile.js";
import { fieldOf, nearly, type Schema, valuesOf } from "./schema-values.js";

type Parameter = { name: string; in: string; required?: boolean; schema: Schema };
type Content = Record<string, { schema?: Schema }>;
export type Route = {
  parameters?: Parameter[];
  requestBody?: { content: Content };
  responses: Record<string, { content?: Content }>;
};
export type Document = {
  paths: Record<string, Record<string, Route>>;
  components: { schemas: Record<string, Schema> };
};

export type Request = {
  /** As the document names the route: to find it again. */
  route: string;
  method: string;
  path: string;
  headers: Record<string, string>;
  body: string | Uint8Array | undefined;
};

/** What would take long, or change what others meet, is asked for only in words that must be refused. */
const REFUSED_ONLY = /^\/v1\/(verify|step|links|nodes\/\{id\}\/(repair|pause|resume|crash|restart|validator))$/;
const NODES = ["n1", "n2", "c1", "n9", "gateway", ""];

/** Segments and queries that are no well-formed encoding of anything. */
const RAW = ["%", "%zz", "%ff", "%00", "%2e%2e", "..", ".", "a%2Fb", "%ed%a0%80", "?", "&&=", "*"];

export function requestsOf({ paths, components }: Document): fc.Arbitrary<Request> {
  const routes = Object.entries(paths).flatMap(([path, methods]) =>
    Object.entries(methods).map(([method, route]) => requestOf(path, method, route, components.schemas)),
  );
  return fc.oneof(...routes);
}

function requestOf(
  route: string,
  method: string,
  { parameters = [], requestBody }: Route,
  schemas: Document["components"]["schemas"],
): fc.Arbitrary<Request> {
  const isRefused = REFUSED_ONLY.test(route) && method !== "get";
  const named = (where: string) => parameters.filter((parameter) => parameter.in === where);
  const query = fc.oneof(
    { arbitrary: queryOf(named("query"), schemas), weight: 6 },
    { arbitrary: fc.constantFrom(...RAW), weight: 1 },
  );
  const headers = headersOf(named("header"));
  return fc
    .record({ path: pathOf(route), query, headers, body: bodyOf(requestBody?.content, schemas, isRefused) })
    .map(({ path, query, headers, body }) => ({
      route,
      method: method.toUpperCase(),
      path: query === "" ? path : `${path}?${query}`,
      headers: { ...headers, ...(body && { "content-type": body.type }) } as Record<string, string>,
      body: body?.bytes,
    }));
}

function pathOf(route: string): fc.Arbitrary<string> {
  const parts = route.split(/(\{\w+\})/).map((part) => {
    if (!part.startsWith("{")) return fc.constant(part);
    const texts = route.startsWith("/v1/nodes") ? fc.constantFrom(...NODES) : anyText;
    return fc.oneof(
      { arbitrary: texts.map((text) => encoded(text)), weight: 8 },
      { arbitrary: fc.constantFrom(...RAW.filter((raw) => raw !== "?")), weight: 1 },
    );
  });
  return fc.tuple(...parts).map((texts) => texts.join(""));
}

function queryOf(parameters: Parameter[], schemas: Document["components"]["schemas"]): fc.Arbitrary<string> {
  const fields = parameters.map(({ name, schema }) => {
    const fitting = fieldOf(name, schema, (schema) => valuesOf(schema, schemas));
    return [name, fc.oneof({ arbitrary: fitting, weight: 20 }, { arbitrary: anyText, weight: 1 })] as const;
  });
  const needed = fields.filter((_, index) => parameters[index]?.required);
  // Few at a time: many of them exclude each other.
  const chosen = fc
    .subarray(fields, { maxLength: Math.min(2, fields.length) })
    .chain((some) => fc.record(Object.fromEntries([...needed, ...some])));
  return chosen.map((chosen) =>
    Object.entries(chosen)
      .map(([name, text]) => `${name}=${encoded(String(text))}`)
      .join("&"),
  );
}

/** One with a single meaning must be right, or nothing else is looked at. Of the others hardly any two go together. */
function headersOf(parameters: Parameter[]): fc.Arbitrary<Record<string, string>> {
  const words = parameters.flatMap(({ name, schema }) => {
    if (typeof schema.const !== "string") return [];
    return [[name, fc.oneof({ arbitrary: fc.constant(schema.const), weight: 15 }, fc.constant("other"))] as const];
  });
  const names = parameters.flatMap(({ name, schema }) => (schema.const === undefined ? [name] : []));
  const others =
    names.length === 0 ? fc.constant({}) : fc.dictionary(fc.constantFrom(...names), anyHeader, { maxKeys: 1 });
  return fc.tuple(fc.record(Object.fromEntries(words)), others).map(([own, other]) => ({ ...own, ...other }));
}

const anyHeader = fc.constantFrom(
  "*",
  '"a"',
  "bytes=0-",
  "bytes=-1",
  "bytes=5-2",
  "W/",
  "sha-256=:AA==:",
  "0",
  "text/html",
);

type Body = { type: string; bytes: string | Uint8Array };

function bodyOf(
  content: Content | undefined,
  schemas: Document["components"]["schemas"],
  isRefused: boolean,
): fc.Arbitrary<Body | undefined> {
  if (!content) return fc.constant(undefined);
  const text = (value: unknown) => JSON.stringify(value) ?? "";
  const fitting = valuesOf(content["application/json"]?.schema ?? {}, schemas);
  const json = isRefused
    ? fc
        .oneof(
          anyJson.filter((value) => typeof value !== "object" || value === null),
          fitting.map(withStranger),
        )
        .map(text)
    : fc.oneof(
        { arbitrary: fitting.map(text), weight: 5 },
        { arbitrary: nearly(fitting).map(text), weight: 4 },
        { arbitrary: anyJsonText, weight: 2 },
      );
  const bytes = isRefused ? json : fc.oneof({ arbitrary: json, weight: 15 }, fc.uint8Array({ maxLength: 300 }));
  const usual = Object.keys(content)[0] ?? "";
  const types = fc.oneof(
    { arbitrary: fc.constant(usual), weight: 9 },
    fc.constantFrom("application/octet-stream", "application/json", "text/plain", "x"),
  );
  return fc.record({ type: types, bytes });
}

/** A field that nobody knows: nothing of this is done. */
function withStranger(value: unknown): unknown {
  return { ...(value as object), [`stranger-${KEYS.length}`]: 1 };
}

/** Half a surrogate has no encoding: its place is taken. */
function encoded(text: string): string {
  return encodeURIComponent(Buffer.from(text).toString());
}
