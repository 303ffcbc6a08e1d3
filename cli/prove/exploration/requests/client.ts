/**
 * The client of one write, as `VoteCounter` and `JointCommits` behave. It sends the write once, repeats it and asks for its outcome.
 * The real guards of a server decide which of these requests reach the nodes (VOTE7 to VOTE9).
 */

import type { Message, VoteReport } from "../../../../actors/message.js";
import type { NodeId, ProtocolName, TxnId } from "../../../../actors/transaction.js";
import { decisionOf, isComplete, jointOf } from "../../../../actors/two-phase/variants/vote-count.js";
import { programIn } from "../../../../runtime/encoding/ids.js";
import { FirstSends } from "../../../../runtime/engines/first-sends.js";
import { type Happening, VETO } from "../actor.js";
import { type Cast, CLIENT, letter, TOLD } from "../cast.js";
import { COORDINATOR, DEMAND, ULID } from "../cluster.js";
import { countOf, GIVEN_UP, requests } from "../voting-client.js";

export type ClientOptions = {
  /** How the write is sent first. The client counts the votes on it or on a batch with it, or a coordinator leads it. */
  first: "counted" | "batch" | ProtocolName;
  /** Whether the write is also repeated under the other protocol. */
  bothProtocols?: boolean;
  /** Whether the id is the application's own, and not a ULID. Only a coordinator leads such a write. */
  ownId?: boolean;
};

/** What the client knows: its own steps, the answers that it has got, and the letters on their way. */
export type Known = { did: number; told: number; possible: readonly number[] };

/** A step of the client. `commands` take the same step in a conversation. */
export type ClientStep = { commands: string[]; did: number; told: number; letters: Happening[] };

const BATCH = `${ULID}J`;
/** The steps about one id, as bits. Those about the batch are shifted by `DID_BITS`. */
const DID = { send: 1, commit: 2, giveUp: 4, repeat: 8 } as const;
const DID_BITS = 4;
const WRITE = `check ${VETO} absent, put a 1`;

export function txnsOf({ first, ownId }: ClientOptions): [TxnId, ...TxnId[]] {
  return first === "batch" ? [`${ULID}1`, BATCH] : [ownId ? "t1" : `${ULID}1`];
}

export class Client {
  readonly #cast: Cast;
  readonly #options: ClientOptions;
  readonly #txn: TxnId;

  constructor(cast: Cast, options: ClientOptions) {
    this.#cast = cast;
    this.#options = options;
    [this.#txn] = txnsOf(options);
  }

  /** The steps that exclude others, or that a server must admit. */
  *choices(known: Known): Iterable<ClientStep> {
    const { first } = this.#options;
    const txn = this.#txn;
    if (first === "2pc" || first === "3pc") {
      const fresh = this.#options.ownId ? [] : [begin(txn, first, { fresh: true })];
      if (known.did === 0) yield step([], DID.send | DID.giveUp, fresh);
      return;
    }
    if (first === "batch") {
      if (known.did === 0) yield this.#send(BATCH);
      yield* this.#endings(known, BATCH);
      yield* this.#afterBatch(known);
    } else {
      if (known.did === 0) yield step([], DID.repeat, []);
      if (!(known.did & DID.send) && this.#server(known).arrive(programIn(txn), txn) === "first") yield this.#send(txn);
    }
    yield* this.#endings(known, txn);
  }

  /** The steps that only add letters. They are taken as early as possible, because a letter may arrive at any later time. */
  *reactions(known: Known, isCoordinatorLost: boolean): Iterable<ClientStep> {
    const txn = this.#txn;
    const mayRepeat = this.#options.first === "batch" ? known.did & (DID.send | DID.repeat) : known.did;
    if (mayRepeat && this.#server(known).begin(txn) === "used") yield step([], 0, this.#repeats(isCoordinatorLost));
    for (const id of txnsOf(this.#options)) {
      // VOTE2. After a no, the client releases the keys before the coordinator has logged anything.
      const isAborted = this.#cast.wasTold(known.told, id, TOLD.aborted) || this.#hasNo(known, id);
      if (this.#counts && didAbout(known, id) & DID.giveUp && isAborted)
        yield step([`abort ${id}`], 0, this.#tell(decisionOf(countOf(this.#cast, [], id), GIVEN_UP)));
    }
  }

  get #counts(): boolean {
    return this.#options.first === "counted" || this.#options.first === "batch";
  }

  #send(txn: TxnId): ClientStep {
    const { replicas } = this.#cast.play;
    const part = { txn: this.#txn, ...DEMAND };
    const request = txn === BATCH ? jointOf(BATCH, [part], 0) : { ...part, deadlineMs: 0 };
    const command = txn === BATCH ? `join ${BATCH} ${part.txn} ${WRITE}` : `begin ${txn} ${WRITE}`;
    return step(
      ["phases votes", command, "phases two"],
      bitOf(txn, DID.send),
      requests(request, replicas, COORDINATOR),
    );
  }

  /** VOTE1, VOTE2, VOTE12. */
  *#endings(known: Known, txn: TxnId): Iterable<ClientStep> {
    if ((didAbout(known, txn) & ~DID.repeat) !== DID.send) return;
    const gaveUp = { kind: "ask", request: 1, txn, protocol: "2pc", settle: true, gaveUp: GIVEN_UP, epoch: 1 } as const;
    yield step([], bitOf(txn, DID.giveUp), [letter(CLIENT, COORDINATOR, gaveUp)]);
    const count = countOf(this.#cast, known.possible, txn);
    if (!isComplete(count, this.#cast.play.replicas)) return;
    const commit = step([`commit ${txn}`], bitOf(txn, DID.commit), this.#tell(decisionOf(count)));
    yield { ...commit, told: this.#cast.toldBit(txn, TOLD.committed) };
  }

  /** JOINT4. A part is sent again only when the outcome of its batch is known. */
  *#afterBatch({ did, told }: Known): Iterable<ClientStep> {
    const was = (outcome: number): boolean => this.#cast.wasTold(told, BATCH, outcome);
    if (did & (DID.send | DID.repeat) || !was(TOLD.committed | TOLD.aborted)) return;
    yield step([], DID.repeat, []);
    if (was(TOLD.aborted)) yield this.#send(this.#txn);
  }

  #repeats(isCoordinatorLost: boolean): Happening[] {
    const { first, bothProtocols } = this.#options;
    const txn = this.#txn;
    const protocols: ProtocolName[] = bothProtocols ? ["2pc", "3pc"] : [first === "3pc" ? "3pc" : "2pc"];
    // In three-phase commit, a client that has lost its coordinator has a replica rule the id out.
    const settle = isCoordinatorLost && protocols.includes("3pc");
    return [
      ...protocols.flatMap((protocol) => [begin(txn, protocol), ask(COORDINATOR, txn, protocol, protocol === "2pc")]),
      ...this.#cast.play.replicas.map((node) => ask(node, txn, "3pc", settle)),
    ];
  }

  /** The guards of a server after the steps so far. */
  #server({ did }: Known): FirstSends {
    const txn = this.#txn;
    const sends = new FirstSends();
    sends.connect(programIn(txn));
    if (did & DID.repeat) sends.begin(txn);
    if (did & DID.send) {
      sends.arrive(programIn(txn), txn);
      sends.begin(txn);
    }
    if (did & (DID.commit | DID.giveUp)) sends.end(txn);
    return sends;
  }

  #hasNo({ possible }: Known, txn: TxnId): boolean {
    const isNo = (body: Message): body is VoteReport => body.kind === "vote" && body.txn === txn && body.vote === "no";
    return possible.some((number) => {
      const sent = this.#cast.happening(number);
      return sent.kind === "letter" && sent.target === CLIENT && isNo(sent.body);
    });
  }

  #tell(body: Message): Happening[] {
    return this.#cast.play.replicas.map((node) => letter(CLIENT, node, body));
  }
}

function step(commands: string[], did: number, letters: Happening[]): ClientStep {
  return { commands, did, told: 0, letters };
}

function bitOf(txn: TxnId, bit: number): number {
  return txn === BATCH ? bit << DID_BITS : bit;
}

function didAbout({ did }: Known, txn: TxnId): number {
  return txn === BATCH ? did >> DID_BITS : did & ((1 << DID_BITS) - 1);
}

function begin(txn: TxnId, protocol: ProtocolName, how: { fresh?: true } = {}): Happening {
  return letter(CLIENT, COORDINATOR, { kind: "begin", request: 1, txn, protocol, ...DEMAND, deadlineMs: 0, ...how });
}

function ask(target: NodeId, txn: TxnId, protocol: ProtocolName, settle: boolean): Happening {
  return letter(CLIENT, target, { kind: "ask", request: 1, txn, protocol, settle });
}
