/** An `AbortSignal`. The type also compiles in a project that has neither the DOM's nor Node's type definitions. */
export type Signal = typeof globalThis extends { AbortSignal: { prototype: infer Known } }
  ? Known
  : { readonly aborted: boolean };
