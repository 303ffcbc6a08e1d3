/**
 * SQL that keeps its values apart from its text. The tag `q` accepts no string between its pieces, so a text of the application can
 * enter a statement only through a dialect, which makes it a parameter or escapes it.
 */

/** What may stand in the text of a statement. */
export type Term = Fragment | number | null;
export type Statement = Fragment | string;

export class Fragment {
  /** There is one more piece than there are parameters. */
  readonly pieces: readonly string[];
  /** All parameters are texts, because each library has its own rules for other types. */
  readonly parameters: readonly string[];

  constructor(pieces: readonly string[], parameters: readonly string[]) {
    this.pieces = pieces;
    this.parameters = parameters;
  }

  toString(): string {
    if (this.parameters.length > 0) throw new Error("a statement with parameters cannot be sent as plain text");
    return this.pieces[0] ?? "";
  }
}

/** A statement that a connection may keep prepared: its text is constant, and its plan does not depend on the size of any table. */
export class Reusable extends Fragment {}

export function reusable({ pieces, parameters }: Fragment): Reusable {
  return new Reusable(pieces, parameters);
}

export function q(texts: TemplateStringsArray, ...terms: readonly Term[]): Fragment {
  return interleave(terms, (index) => texts[index] ?? "");
}

export function listOf(
  terms: readonly Term[],
  separator: ", " | " " | " or " | " + " | " union all " = ", ",
): Fragment {
  return interleave(terms, (index) => (index === 0 || index === terms.length ? "" : separator));
}

/** The only way for a string into the text. It is for our own names, and for literals that a dialect has escaped. */
export function trusted(text: string): Fragment {
  return new Fragment([text], []);
}

export function parameter(value: string): Fragment {
  return new Fragment(["", ""], [value]);
}

export function parametersOf(statement: Statement): string[] {
  return typeof statement === "string" ? [] : [...statement.parameters];
}

/** `place` returns what stands for a parameter: a placeholder, or a literal. Positions count from 1. */
export function render(statement: Statement, place: (value: string, position: number) => string): string {
  if (typeof statement === "string") return statement;
  const { pieces, parameters } = statement;
  return pieces.reduce((text, piece, position) => text + place(parameters[position - 1] ?? "", position) + piece);
}

function interleave(terms: readonly Term[], textBefore: (index: number) => string): Fragment {
  const pieces: string[] = [];
  const parameters: string[] = [];
  let open = textBefore(0);
  // Every statement passes here, so these loops avoid the allocations of iterators.
  for (let index = 0; index < terms.length; index += 1) {
    const term = terms[index];
    if (term instanceof Fragment) {
      open += term.pieces[0];
      for (let position = 0; position < term.parameters.length; position += 1) {
        pieces.push(open);
        parameters.push(term.parameters[position] ?? "");
        open = term.pieces[position + 1] ?? "";
      }
    } else open += term;
    open += textBefore(index + 1);
  }
  pieces.push(open);
  return new Fragment(pieces, parameters);
}
