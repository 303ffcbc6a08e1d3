/** The journal holds exactly what was flushed, whatever a power cut leaves of the rest. */

import { randomFrom } from "../../cli/prove/simulation/random.js";
import { framesIn, Journal, type JournalFile } from "../../storage/journal.js";
import { seeds } from "../sample.js";
import { t } from "../tap.js";

const SECTOR = 512;
const CAPACITY = 64 * 1024;

/** A file on a disk that forgets: of what was not flushed, a power cut leaves some sectors. */
class ForgetfulFile implements JournalFile {
  bytes = Buffer.alloc(CAPACITY);
  #flushed = Buffer.alloc(CAPACITY);

  write(bytes: Uint8Array, length: number, at: number): void {
    this.bytes.set(bytes.subarray(0, length), at);
  }

  flush(): void {
    this.#flushed = Buffer.from(this.bytes);
  }

  close(): void {
    // There is nothing to close.
  }

  /** What is on the disk after a power cut. */
  cut(survives: () => boolean): Buffer {
    const left = Buffer.from(this.#flushed);
    for (let at = 0; at < CAPACITY; at += SECTOR) if (survives()) this.bytes.copy(left, at, at, at + SECTOR);
    return left;
  }
}

const texts = (bodies: readonly Buffer[]) => bodies.map((body) => body.toString());

t.test("frames come back in order, from a number on, and the file begins anew", async (t) => {
  const file = new ForgetfulFile();
  const journal = new Journal(file, CAPACITY);
  t.same(framesIn(file.bytes, 0), { bodies: [], last: 0, isOvertaken: false });
  for (const text of ["one", "two", "x".repeat(9000), "four"]) t.ok(journal.append(Buffer.from(text)));
  t.same(texts(framesIn(file.bytes, 0).bodies), ["one", "two", "x".repeat(9000), "four"]);
  journal.restart();
  t.same(framesIn(file.bytes, 4).bodies, [], "the environment has them all");
  t.ok(journal.append(Buffer.from("five")));
  t.same(texts(framesIn(file.bytes, 4).bodies), ["five"], "those behind it are of an earlier round");
  t.match(framesIn(file.bytes, 2), { bodies: [], isOvertaken: true }, "who reads too late is told");
  t.notOk(journal.append(Buffer.alloc(CAPACITY)), "what does not fit is refused");
  t.equal(journal.number, 5);
});

t.test("a tail that is torn at any byte ends the journal, and harms nothing before it", async (t) => {
  const file = new ForgetfulFile();
  const journal = new Journal(file, CAPACITY);
  journal.append(Buffer.from("before"));
  const earlier = Buffer.from(file.bytes);
  journal.append(Buffer.from("torn ".repeat(60)));
  const from = 2 * 4096;
  const length = 16 + 300;
  for (let byte = 0; byte <= length; byte += 1) {
    const torn = Buffer.from(earlier);
    file.bytes.copy(torn, from, from, from + byte);
    t.equal(framesIn(torn, 0).bodies.length, byte === length ? 2 : 1, `${byte} bytes of it`);
  }
});

t.test("a frame behind one that is not whole is damage, and no torn tail", async (t) => {
  const file = new ForgetfulFile();
  const journal = new Journal(file, CAPACITY);
  for (const text of ["one", "two", "three"]) journal.append(Buffer.from(text));
  for (const at of [4096, 8192]) {
    const damaged = Buffer.from(file.bytes);
    damaged[at + 17] = 0;
    t.throws(() => framesIn(damaged, 0), { code: "damaged-store" });
  }
});

t.test("the bytes of a client never pass for a frame", async (t) => {
  const other = new ForgetfulFile();
  const forging = new Journal(other, CAPACITY);
  for (const text of ["one", "two", "forged"]) forging.append(Buffer.from(text));
  const file = new ForgetfulFile();
  const journal = new Journal(file, CAPACITY);
  // Its third frame lies within a value, right where the next frame will be expected.
  const value = Buffer.alloc(8192);
  other.bytes.copy(value, 4096 - 16, 3 * 4096, 4 * 4096);
  journal.append(value);
  journal.restart();
  journal.append(Buffer.from("two"));
  t.same(texts(framesIn(file.bytes, 1).bodies), ["two"]);
});

t.test("after a power cut at any moment there is all that was flushed, and at most the frame under way", async (t) => {
  const SEEDS = 3000;
  for (const seed of seeds(SEEDS)) {
    const random = randomFrom(seed);
    const file = new ForgetfulFile();
    const journal = new Journal(file, CAPACITY);
    let [taken, told] = [0, [] as string[]];
    const steps = 1 + Math.floor(random() * 30);
    for (let step = 0; step < steps; step += 1) {
      const text = `${seed}/${step} `.repeat(1 + Math.floor(random() * random() * 1500));
      if (!journal.append(Buffer.from(text)) || random() < 0.1) {
        [taken, told] = [journal.number, []];
        journal.restart();
      } else told.push(text);
    }
    // The next frame is written, and the power goes before its flush has ended.
    file.flush = () => undefined;
    const last = "last ".repeat(1 + Math.floor(random() * 2000));
    const isUnderWay = journal.append(Buffer.from(last));
    const share = random();
    const found = framesIn(
      file.cut(() => random() < share),
      taken,
    );
    const bodies = texts(found.bodies);
    const isRight = sameTexts(bodies, told) || (isUnderWay && sameTexts(bodies, [...told, last]));
    if (!isRight || found.isOvertaken) t.fail(`seed ${seed}: ${bodies.length} frames of ${told.length}`);
  }
  t.pass(`${SEEDS} seeds`);
});

function sameTexts(left: readonly string[], right: readonly string[]): boolean {
  return left.length === right.length && left.every((text, index) => text === right[index]);
}
