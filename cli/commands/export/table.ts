/** `ayes export --csv`: values as rows of a table, which spreadsheets open and `ayes import --key` reads. */

import { isOwnKey } from "../../../actors/data/key-order.js";
import type { Key } from "../../../runtime/api/operations.js";
import { checkKey, checkPrefix } from "../../../runtime/validation/keys.js";
import { counted } from "../../terminal/amounts.js";
import { Problem } from "../../terminal/problem.js";
import { guarded, guardedJson, rowOf, unguarded } from "../csv.js";
import { Column } from "./column.js";
import { Spool } from "./spool.js";

type Fields = Readonly<Record<string, unknown>>;
type KeyedFields = { key: Key; value: Fields };

/** Excel takes a file without this mark for one in the code page of its computer. */
const BYTE_ORDER_MARK = "\ufeff";
const KEY = "key";
/** The column of values that are no objects. */
const VALUE = "value";

/** The keys with a prefix and their values. `isLocal`: for spreadsheets where fractions begin with a comma. The caller closes the table. */
export async function tableOf(lines: AsyncIterable<Iterable<object>>, prefix: Key, isLocal = false): Promise<Table> {
  const table = new Table(prefix, isLocal, await Spool.create());
  try {
    for await (const some of lines) await table.add(some);
    return table;
  } catch (error) {
    await table.close();
    throw error;
  }
}

/** The header has the fields of all values, so the rows wait in a temporary file until the last value has been seen. */
class Table {
  readonly #prefix: Key;
  readonly #begin: string;
  readonly #isLocal: boolean;
  readonly #entries: Spool<KeyedFields>;
  readonly #columns = new Map<string, Column>();
  /** How many values are no objects. */
  #plain = 0;
  #hasGuards = false;
  /** The fields that have held the rest of the key in every value so far, each with its index among the possible fields. */
  #idFields: [name: string, index: number][] | undefined;
  size = 0;

  constructor(prefix: Key, isLocal: boolean, entries: Spool<KeyedFields>) {
    this.#entries = entries;
    this.#prefix = prefix;
    this.#begin = checkPrefix(prefix);
    this.#isLocal = isLocal;
  }

  add(lines: Iterable<object>): Promise<void> {
    return this.#entries.add([...lines].flatMap((line) => this.#note(line) ?? []));
  }

  close(): Promise<void> {
    return this.#entries.close();
  }

  /** Returns the row for a line of an export, if that is about a key with the prefix. */
  #note(line: { key?: Key; value?: unknown; bytes?: string }): KeyedFields | undefined {
    const { key, value = line.bytes } = line;
    if (key === undefined || !checkKey(key).startsWith(this.#begin)) return undefined;
    // The empty prefix also matches the keys of jobs, which no scan shows.
    if (typeof key === "string" && isOwnKey(key)) return undefined;
    const isPlain = typeof value !== "object" || value === null || Array.isArray(value);
    if (isPlain) this.#plain += 1;
    const fields = isPlain ? { [VALUE]: value } : (value as Fields);
    this.size += 1;
    for (const [name, field] of Object.entries(fields)) {
      this.#columns.getOrInsertComputed(name, () => new Column(this.#isLocal)).add(field);
    }
    this.#idFields ??= Object.keys(fields)
      .filter((name) => !/[{}]/.test(name + JSON.stringify(this.#prefix)) && !(name === KEY && this.#prefix === ""))
      .map((name, index) => [name, index]);
    this.#idFields = this.#idFields.filter(([name, index]) => this.#isId(key, fields[name], index));
    return { key, value: fields };
  }

  get #separator(): string {
    return this.#isLocal ? ";" : ",";
  }

  async *rows(): AsyncGenerator<string> {
    const separator = this.#separator;
    const names = [...this.#columns.keys()];
    const hasKeys = this.#idField === undefined;
    if (hasKeys && names.includes(KEY)) {
      throw new Problem(
        `the values have a field named "key", which conflicts with the CSV column for keys. Export them without --csv`,
      );
    }
    yield BYTE_ORDER_MARK + this.#rowOf([...(hasKeys ? [KEY] : []), ...names.map(guarded)]);
    const writers = [...this.#columns].map(([name, column]) => [name, column.writerFor(this.size, separator)] as const);
    for await (const { key, value } of this.#entries.items()) {
      const fields = writers.map(([name, write]) => (Object.hasOwn(value, name) ? write(value[name]) : ""));
      yield this.#rowOf([...(hasKeys ? [keyCell(key, separator)] : []), ...fields]);
    }
  }

  #rowOf(cells: readonly string[]): string {
    this.#hasGuards ||= cells.some((cell) => unguarded(cell) !== cell);
    return rowOf(cells, this.#separator);
  }

  /** What an import of the table would change. */
  get warnings(): string[] {
    const plain =
      `the column "${VALUE}" contains ${counted(this.#plain, "value")} without fields. ` +
      "Importing the table turns each into an object. To import them as they are, export without --csv";
    return this.#plain > 0 ? [plain] : [];
  }

  /** The options with which `ayes import` makes the same keys and values of the `rows` so far. A table with a warning has none. */
  get importOptions(): string | undefined {
    if (this.#plain > 0) return undefined;
    const types = [...this.#columns].flatMap(([name, column]) => {
      const type = column.typeFor(this.size);
      return type === undefined ? [] : [`${name}:${type}`];
    });
    const guards = this.#hasGuards ? " --formula-guards remove" : "";
    return `--key ${quoted(this.#template)}${types.length > 0 ? ` --types ${quoted(types.join(","))}` : ""}${guards}`;
  }

  get #template(): string {
    const field = this.#idField;
    if (field === undefined) return `{${KEY}}`;
    if (typeof this.#prefix === "string") return `${this.#prefix}{${field}}`;
    return `[${[...this.#prefix.map((part) => JSON.stringify(part)), `{${field}}`].join(", ")}]`;
  }

  /** The field with what follows the prefix in each key: it makes a column of keys needless. */
  get #idField(): string | undefined {
    return this.#idFields?.[0]?.[0];
  }

  #isId(key: Key, field: unknown, index: number): boolean {
    const prefix = this.#prefix;
    if (typeof key !== "string") return key.length === prefix.length + 1 && key.at(-1) === field;
    // A number further on, such as an amount, may be the same by chance.
    const canBe = (typeof field === "string" && field.trim() !== "") || (typeof field === "number" && index === 0);
    return canBe && key === `${prefix}${field}`;
  }
}

/** A composite key is a list in JSON, as in the prompt. */
function keyCell(key: Key, separator: string): string {
  if (typeof key !== "string") return guardedJson(key, separator);
  if (!key.startsWith("[")) return guarded(key);
  throw new Problem(
    `the key ${JSON.stringify(key)} would be mistaken for a composite key in CSV. Export it without --csv`,
  );
}

/** A word for a shell. */
function quoted(text: string): string {
  return /^[\w./:,-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;
}
