/** Puts conditions, actions and answers into the words of etcd's JSON gateway: texts in base64, numbers as texts. */

/** What must hold. `created` and `changed` are revisions; 0: there is no such key. */
export type Condition =
  | { key: string; created: number }
  | { key: string; exists: true }
  | { key: string; value: string }
  /** `end`: for all keys from `key` to before `end`. `before`: was changed at an earlier revision than this. */
  | ({ key: string; end?: string } & ({ changed: number } | { before: number }));

export type Action =
  | { put: string; value: string; lease?: string; keepsLease?: true }
  | { remove: string; end?: string }
  | ({ get: string } & Range);

/** `end`: all keys from the first to before this one. */
export type Range = { end?: string; limit?: number; reverse?: boolean; revision?: number; keysOnly?: boolean };

/** An entry, with the revisions at which it was made and changed last. */
export type EtcdEntry = { key: string; value: string; created: number; changed: number; lease?: string };

/** `more`: the limit has cut off some. */
export type Found = { entries: EtcdEntry[]; more: boolean };

type Wire = Record<string, unknown>;
export type WireEntry = {
  key: string;
  value?: string;
  create_revision?: string;
  mod_revision?: string;
  lease?: string;
};
type WireAnswer = {
  header: { revision: string };
  succeeded?: boolean;
  responses?: { response_range?: { kvs?: WireEntry[]; more?: boolean } }[];
};

export class Wording {
  readonly #prefix: string;

  constructor(prefix: string) {
    this.#prefix = prefix;
  }

  condition(condition: Condition): Wire {
    const { key } = condition;
    const range = "end" in condition && condition.end !== undefined ? { range_end: this.key(condition.end) } : {};
    const about = { key: this.key(key), result: "EQUAL", ...range };
    if ("exists" in condition) return { ...about, result: "GREATER", target: "CREATE", create_revision: "0" };
    if ("created" in condition) return { ...about, target: "CREATE", create_revision: String(condition.created) };
    if ("value" in condition) return { ...about, target: "VALUE", value: encoded(condition.value) };
    if ("changed" in condition) return { ...about, target: "MOD", mod_revision: String(condition.changed) };
    return { ...about, result: "LESS", target: "MOD", mod_revision: String(condition.before) };
  }

  action(action: Action): Wire {
    if ("put" in action) {
      const { put, value, lease, keepsLease } = action;
      const leased = keepsLease ? { ignore_lease: true } : lease !== undefined && { lease };
      return { request_put: { key: this.key(put), value: encoded(value), ...leased } };
    }
    if ("remove" in action) return { request_delete_range: this.#range(action.remove, action.end) };
    const { get, end, limit, reverse, revision, keysOnly } = action;
    return {
      request_range: {
        ...this.#range(get, end),
        ...(limit !== undefined && { limit: String(limit) }),
        ...(reverse && { sort_order: "DESCEND", sort_target: "KEY" }),
        ...(revision !== undefined && { revision: String(revision) }),
        ...(keysOnly && { keys_only: true }),
      },
    };
  }

  answer({ header, succeeded = false, responses = [] }: WireAnswer) {
    const found = responses.map(({ response_range: range }): Found => {
      return { entries: (range?.kvs ?? []).map((entry) => this.entry(entry)), more: range?.more ?? false };
    });
    return { held: succeeded, revision: Number(header.revision), found };
  }

  entry({ key, value = "", create_revision, mod_revision, lease }: WireEntry): EtcdEntry {
    return {
      key: decoded(key).slice(this.#prefix.length),
      value: decoded(value),
      created: Number(create_revision ?? 0),
      changed: Number(mod_revision ?? 0),
      ...(lease !== undefined && { lease }),
    };
  }

  key(key: string): string {
    return encoded(this.#prefix + key);
  }

  #range(key: string, end: string | undefined): Wire {
    return { key: this.key(key), ...(end !== undefined && { range_end: this.key(end) }) };
  }
}

function encoded(text: string): string {
  return Buffer.from(text).toString("base64");
}

function decoded(text: string): string {
  return Buffer.from(text, "base64").toString();
}
