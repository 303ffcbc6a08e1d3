/** Builds the JSON Schemas with which routes declare their fields. They are plain objects, so a server loads no library for them. */

/** The schema to which a reference points. JSON leaves out a symbol. */
export const DEFINITION: unique symbol = Symbol("definition");

export type Fields = Readonly<Record<string, Schema>>;
export type Schema = {
  readonly description?: string | undefined;
  readonly properties?: Fields;
  readonly required?: readonly string[];
  readonly anyOf?: readonly Schema[];
  readonly [DEFINITION]?: { name: string; schema: Schema };
  readonly [keyword: string]: unknown;
};

export const ANY: Schema = {};

export function text(description?: string, example?: string): Schema {
  return { type: "string", description, examples: example && [example] };
}

/** Without the format, generated clients in Java or Go would take 32 bits, which hold no time in milliseconds. */
export function integer(description?: string, minimum?: number, maximum?: number): Schema {
  return { type: "integer", format: "int64", description, minimum, maximum };
}

export function number(description?: string): Schema {
  return { type: "number", description };
}

export function flag(description?: string): Schema {
  return { type: "boolean", description };
}

export function choice(values: readonly (string | boolean)[], description?: string): Schema {
  return { type: typeof values[0], enum: values, description };
}

export function list(items: Schema, description?: string, maxItems?: number): Schema {
  return { type: "array", items, description, maxItems };
}

export function object(required: Fields, optional: Fields = {}, description?: string): Schema {
  return { type: "object", properties: { ...required, ...optional }, required: Object.keys(required), description };
}

/** An object in which every field is optional. */
export function partial(fields: Fields, description?: string): Schema {
  return object({}, fields, description);
}

/** An object that has further fields, which are not described. */
export function openObject(required: Fields = {}, description?: string): Schema {
  return { ...object(required, {}, description), additionalProperties: true };
}

export function either(...anyOf: Schema[]): Schema {
  return { anyOf };
}

export function nullable(schema: Schema): Schema {
  return either(schema, { type: "null" });
}

export function described(schema: Schema, description: string): Schema {
  return { ...schema, description };
}

/** A reference to a component of the OpenAPI document. Generated clients get a type of this name. */
export function named(name: string, schema: Schema): Schema {
  return { $ref: `#/components/schemas/${name}`, [DEFINITION]: { name, schema } };
}

/** The names of the fields of an object, or of all its alternatives. */
export function fieldsOf(schema: Schema = ANY): string[] {
  const { properties = {}, anyOf } = schema[DEFINITION]?.schema ?? schema;
  return anyOf ? anyOf.flatMap((alternative) => fieldsOf(alternative)) : Object.keys(properties);
}

/** A response in the OpenAPI document. */
export type Described = { description: string; content?: Readonly<Record<string, { schema: Schema }>> };
/** Responses by their status. A text describes an error with the usual body. */
export type Responses = Readonly<Record<number, Described | string>>;

export function media(type: string, schema: Schema, description: string): Described {
  return { description, content: { [type]: { schema } } };
}

export function json(schema: Schema, description: string): Described {
  return media("application/json", schema, description);
}
