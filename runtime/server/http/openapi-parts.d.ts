/** The parts of the OpenAPI document. `cli/build/openapi/generate.ts` generates this module, and `package.json` names it. */
declare module "#openapi" {
  export const OPERATIONS: Readonly<Record<string, { parameters?: readonly object[] }>>;
  export const SCHEMAS: Readonly<Record<string, object>>;
}
