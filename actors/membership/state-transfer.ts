/**
 * State transfer: how a replica that was away is brought up to date.
 *
 * The leader (`Sponsor`) copies what differs while transactions go on, then in ever shorter rounds what has changed
 * meanwhile, and how transactions ended. Only for the last round no new transaction begins, so how long clients wait
 * does not grow with the data. The other replica (`Newcomer`) compares what is offered with what it has, and asks for
 * what differs.
 */

import { afterKey } from "../data/key-order.js";
import { entriesIn } from "../data/page.js";
import type { Begin, Ends, Message, Offer, Past, Rows, Want } from "../message.js";
import { FORGOTTEN_ROWS, withOwnSums } from "../outcomes/forgotten-ids.js";
import type { Env, Outgoing, Output } from "../protocol.js";
import type { Positions } from "../reads/positions.js";
import type { Concluded, Horizon } from "../record.js";
import type {
  Effect,
  Entry,
  Incarnation,
  Key,
  KeyRange,
  NodeId,
  Position,
  Stored,
  TxnId,
  Write,
} from "../transaction.js";
import { VIEW_KEY } from "./view.js";

/** A replica that asks to be made a member. `since`: the position up to which it knows all changes. */
export type Applicant = { node: NodeId; since: Position };

/** The transactions of the same node, for membership. */
export type LocalTransactions = {
  /** Whether none is open here. */
  isQuiet(): boolean;
  /** How they ended here. */
  ends(): Concluded[];
  /** Which outcomes may have been forgotten here. */
  horizon(): Horizon;
  /** Notes how transactions ended that are not known here. */
  adopt(ends: Ends): Output;
  /** BACK3. Counts a repeated message. Returns false if that node has answered none of the last ones. */
  mayRepeat(node: NodeId): boolean;
  /** Begins a transaction as if a client had asked. BACK1 limits the repetitions of UP9. */
  begin(begin: Begin): Output;
};

/** Inputs of the sponsor in one turn. */
type Moment = { local: LocalTransactions; env: Env };
/** The messages of a copy, one after the other; undefined while it waits until no transaction is open. */
type Talk<Said> = Generator<Said, Moment, Moment>;
/** An offer before it is given a number. */
type Offered = Pick<Offer, "versions" | "exact"> & KeyRange;

/** Sizes of one message: keys, outcomes, changes and bytes. */
const PAGE = 256;
const RECORDS = 512;
const CHANGES = 1000;
const BYTES = 1024 * 1024;
/** Rounds before the last one. If data is written faster than copied, the last one takes longer, and is as right. */
const ROUNDS = 8;

export class Sponsor {
  readonly newcomer: NodeId;
  readonly #talk: Talk<Message | undefined>;
  #phase: "copying" | "closing" | "admitting" = "copying";
  /** The number of the last message, never the same in two copies: late messages of an earlier copy are noticed. */
  #step: number;
  #waits = false;
  /** Keys that were written since they were offered. */
  #written = new Set<Key>();
  /** The attempts whose end the newcomer knows. */
  readonly #ended = new Map<TxnId, number>();
  #told: Position;
  #last: Message | undefined;
  /** How many keys the request had that the last rows answered. */
  #wantedKeys = 0;

  constructor({ node, since }: Applicant, step: number) {
    this.newcomer = node;
    this.#told = since;
    this.#step = step;
    this.#talk = this.#copy();
    this.#talk.next();
  }

  /** Whether no new transaction may begin. */
  get isClosing(): boolean {
    return this.#phase !== "copying";
  }

  /** Whether it waits until no transaction is open. */
  get waits(): boolean {
    return this.#waits;
  }

  get isReady(): boolean {
    return this.#phase === "admitting";
  }

  get step(): number {
    return this.#step;
  }

  /** The position up to which the newcomer knows all changes. */
  get told(): Position {
    return this.#told;
  }

  note(key: Key): void {
    if (key !== VIEW_KEY) this.#written.add(key);
  }

  /** Sends the first page, or the last message again. */
  begin(local: LocalTransactions, env: Env): Outgoing[] {
    return this.#last ? [{ target: this.newcomer, body: this.#last }] : this.goOn(local, env);
  }

  /** Sends the rows that the newcomer lacks; without keys, goes on to the next step. */
  onWant({ step, keys }: Want, local: LocalTransactions, env: Env): Outgoing[] {
    if (step !== this.#step || this.#waits || this.isReady) return [];
    if (keys.length === 0) return this.goOn(local, env);
    // UP8. If a repeated request got an answer too, each repetition on a slow link would start another stream of rows.
    if (this.#last?.kind === "rows" && keys.length >= this.#wantedKeys) return [];
    this.#wantedKeys = keys.length;
    return this.#say({ kind: "rows", step, entries: entriesOf(keys, env) });
  }

  /** Sends the next message, unless it has to wait until no transaction is open. */
  goOn(local: LocalTransactions, env: Env): Outgoing[] {
    const { value, done } = this.#talk.next({ local, env });
    if (done) {
      this.#phase = "admitting";
      return [];
    }
    return value ? this.#say(value) : [];
  }

  /** The whole copy. It begins with an empty step, since its first message needs a `Moment` too. */
  *#copy(): Talk<Message | undefined> {
    let moment = yield undefined;
    let start: Key | undefined;
    do {
      const page = moment.env.scan({ start }, PAGE);
      const last = page.length < PAGE ? undefined : page.at(-1);
      const end = last && afterKey(last.key);
      const versions = page.filter(({ key }) => key !== VIEW_KEY).map(({ key, stored }) => versionOf(key, stored));
      moment = yield this.#offer({ start, end, versions, exact: false });
      start = end;
    } while (start !== undefined);
    for (let round = 0; round < ROUNDS && this.#lacksMuch(moment); round += 1) moment = yield* this.#renew(moment);
    this.#phase = "closing";
    for (this.#waits = true; !moment.local.isQuiet();) moment = yield undefined;
    this.#waits = false;
    return yield* this.#renew(moment);
  }

  #lacksMuch({ local, env }: Moment): boolean {
    return this.#written.size > PAGE || this.#untold(local).length > RECORDS || exceedsPage(this.#told, env);
  }

  /** One round: what was written, and what has ended, until now. */
  *#renew(begun: Moment): Talk<Message> {
    let moment = begun;
    const keys = [...this.#written];
    this.#written = new Set();
    // An outcome that is forgotten during this round has no hash among those keys.
    const early = this.#untold(begun.local);
    for (let first = 0; first === 0 || first < keys.length; first += PAGE) {
      const { env } = moment;
      const versions = keys.slice(first, first + PAGE).map((key) => versionOf(key, env.read(key)));
      moment = yield this.#offer({ versions, exact: true });
    }
    // Sends changes that are on disk, and only then how their transactions ended.
    const goal = moment.env.frontier;
    for (let past = this.#past(goal, moment.env); past; past = this.#past(goal, moment.env)) moment = yield past;
    const isTold = ({ position = 0 }: Concluded) => position <= this.#told;
    const records = [...new Set([...early, ...this.#untold(moment.local)])].filter(isTold);
    const horizon = moment.local.horizon();
    const hasForgotten = horizon.other || horizon.ordered !== "" || horizon.ahead !== undefined;
    for (let first = 0; first === 0 || first < records.length; first += RECORDS) {
      const page = records.slice(first, first + RECORDS);
      for (const { txn, attempt } of page) this.#ended.set(txn, attempt);
      this.#step += 1;
      moment = yield { kind: "ends", step: this.#step, records: page, ...(first === 0 && hasForgotten && { horizon }) };
    }
    return moment;
  }

  #untold(local: LocalTransactions): Concluded[] {
    return local.ends().filter(({ txn, attempt }) => this.#ended.get(txn) !== attempt);
  }

  /** The next changes up to a position. If some have left the store, the newcomer has a gap. */
  #past(upTo: Position, env: Env): Past | undefined {
    const since = this.#told;
    if (since >= upTo) return undefined;
    const found = env.changes({ since, upTo, limit: CHANGES, bytes: BYTES });
    if ("begin" in found) {
      this.#told = found.begin;
      return this.#past(upTo, env);
    }
    const changes = found.changes.flatMap((change) => {
      const writes = change.writes.filter(({ key }) => key !== VIEW_KEY);
      return writes.length > 0 ? [{ ...change, writes }] : [];
    });
    this.#told = found.upTo;
    this.#step += 1;
    return { kind: "past", step: this.#step, since, upTo: found.upTo, changes };
  }

  #offer(offered: Offered): Offer {
    this.#step += 1;
    return { kind: "offer", step: this.#step, ...offered };
  }

  #say(body: Message): Outgoing[] {
    this.#last = body;
    return [{ target: this.newcomer, body }];
  }
}

/** Whether the changes since this position need more than one message. */
function exceedsPage(since: Position, env: Env): boolean {
  if (since >= env.frontier) return false;
  const found = env.changes({ since, upTo: env.frontier, limit: CHANGES, bytes: BYTES });
  return "begin" in found ? exceedsPage(found.begin, env) : found.upTo < env.frontier;
}

/** As many rows as a message may hold, and one at least. */
function entriesOf(keys: readonly Key[], env: Env): (Pick<Entry, "key"> & Partial<Entry>)[] {
  const entries: (Pick<Entry, "key"> & Partial<Entry>)[] = [];
  let bytes = 0;
  for (const key of keys) {
    if (bytes > BYTES) break;
    const stored = env.read(key);
    entries.push({ key, ...(stored && { stored }) });
    bytes += stored?.value.length ?? 0;
  }
  return entries;
}

/** The expiry counts too. A copy that an upgrade has interrupted can have left a key without its expiry. */
function versionOf(key: Key, stored: Stored | undefined): [Key, TxnId | null] {
  if (stored?.expiresAt !== undefined) return [key, `${stored.version} until ${stored.expiresAt}`];
  return [key, stored?.version ?? null];
}

/** The last offer, and the keys of it that are still missing. */
type Wanted = { sponsor: Incarnation; step: number; keys: readonly Key[] };

export class Newcomer {
  #wanted: Wanted | undefined;

  /** Takes an offer in: deletes keys that the sponsor does not have, and asks for those that differ. */
  onOffer(sponsor: Incarnation, offer: Offer, env: Env): Output {
    env.interrupt();
    const versions = new Map(offer.versions);
    const own = offer.exact
      ? ownOf([...versions.keys()], env)
      : [...entriesIn({ start: offer.start, end: offer.end }, env)];
    // A replica that lost a hash could later rule out a transaction that it has committed.
    const writes = own
      .filter(({ key }) => !key.startsWith(FORGOTTEN_ROWS))
      .filter(({ key }) => key !== VIEW_KEY && (versions.get(key) ?? undefined) === undefined)
      .map(({ key }): Write => ({ key, value: undefined, version: "" }));
    const keys = [...versions].filter(
      ([key, version]) => version !== null && versionOf(key, env.read(key))[1] !== version,
    );
    this.#wanted = { sponsor, step: offer.step, keys: keys.map(([key]) => key) };
    return { records: [], writes, messages: [this.#ask(sponsor.node)] };
  }

  /** Whether these rows answer the last question. */
  awaits(sponsor: Incarnation, { step }: Rows): boolean {
    return this.#stepOf(sponsor) === step;
  }

  /** Whether this message is older than another one that has arrived. A late offer may not be true any more. */
  isOld(sponsor: Incarnation, { step }: Offer | Past): boolean {
    return step < this.#stepOf(sponsor);
  }

  #stepOf({ node, epoch }: Incarnation): number {
    const { sponsor, step } = this.#wanted ?? { sponsor: undefined, step: 0 };
    return sponsor?.node === node && sponsor.epoch === epoch ? step : 0;
  }

  /** Writes rows. They are on disk before it asks for more. */
  onRows(sponsor: Incarnation, { step, entries }: Rows, env: Env): Output {
    const arrived = new Set(entries.map(({ key }) => key));
    const writes = entries.map(({ key, stored }): Write => {
      return stored ? { key, ...stored } : { key, value: undefined, version: "" };
    });
    this.#wanted = { sponsor, step, keys: (this.#wanted?.keys ?? []).filter((key) => !arrived.has(key)) };
    return { records: [], writes: writes.map((write) => withOwnSums(write, env)), messages: [this.#ask(sponsor.node)] };
  }

  /**
   * POS7. Notes missed changes for those that follow this replica. The data stays as it is, since offers see to that:
   * what these changes wrote is written again as it stands, in the same commit.
   */
  onPast(sponsor: Incarnation, past: Past, positions: Positions, env: Env): Output {
    const settled = storedAfter(positions.known.upTo, env);
    const changed = positions.learn(past).flatMap(({ position, txn, writes }) => {
      if (settled.has(txn)) return [];
      return writes.map((write): Effect => ({ key: write.key, value: write.value, version: txn, position }));
    });
    const last = new Map(changed.map((write) => [write.key, write]));
    const current = [...last.values()].flatMap(({ key, value, version }): Effect[] => {
      const stored = env.read(key);
      // A change does not name the expiry of its value.
      const isSame = stored?.version === version && stored.expiresAt === undefined;
      if (stored ? value !== undefined && isSame : value === undefined) return [];
      return [stored ? { key, ...stored } : { key, value: undefined, version: "" }];
    });
    this.#wanted = { sponsor, step: past.step, keys: [] };
    return { records: [], writes: [...changed, ...current], messages: [this.#ask(sponsor.node)] };
  }

  #ask(target: NodeId): Outgoing {
    const { step, keys } = this.#wanted ?? { step: 0, keys: [] };
    return { target, body: { kind: "want", step, keys: [...keys] } };
  }
}

/** POS7. A replica that has settled a commit since it failed has that change already. Its log may have forgotten the commit. */
function storedAfter(since: Position, env: Env): Set<TxnId> {
  const all = Number.MAX_SAFE_INTEGER;
  const found = env.changes({ since, upTo: all, limit: all, bytes: all, allowsGaps: true });
  return "begin" in found ? storedAfter(found.begin, env) : new Set(found.changes.map(({ txn }) => txn));
}

function ownOf(keys: readonly Key[], env: Env): Entry[] {
  return keys.flatMap((key) => {
    const stored = env.read(key);
    return stored ? [{ key, stored }] : [];
  });
}
