/** What each rule of the contract demands of a participant. */

import { notStrictEqual, ok, strictEqual } from "node:assert";
import type { CustomBranch, CustomParticipant } from "../../api/participants.js";
import { prepareBranch } from "../vote.js";
import type { Rule } from "./contract.js";
import { newName, type Part, Scene, type Setup } from "./scene.js";

type Keeping = <Handle>(scene: Scene<Handle>) => Promise<void>;

const LONGEST_STORE = "a-store.with_".padEnd(64, "Z");
const DAY_MS = 86_400_000;
/** As many connections as pools have, and some more. */
const MANY = 12;

/** Resolves when the participant keeps the rule. */
export async function keep<Handle>(rule: Rule, setup: Setup<Handle>): Promise<void> {
  const store = rule === "takesLongNames" ? LONGEST_STORE : undefined;
  await new Scene(setup, store).play((scene) => KEEPING[rule](scene));
}

const KEEPING: Record<Rule, Keeping> = {
  async listsPromises(scene) {
    const { participant } = await scene.open();
    const replaced = newName();
    await scene.writeOutside(replaced, "old");
    const part = await scene.write(participant);
    await scene.setup.write(part.branch.handle, replaced, "new");
    strictEqual(await scene.during("prepare", prepareBranch(part.branch)), "prepared");
    const { since } = await scene.requireListed(participant, part.id);
    ok(Math.abs(since - Date.now()) < DAY_MS, `\`since\` must be in milliseconds since 1970, not ${since}`);
    await scene.requireEntry(part.name, undefined, "a new entry is visible before its prepared branch has committed");
    await scene.requireEntry(replaced, "old", "an update is visible before its prepared branch has committed");
    await scene.endOwn(part, "committed");
    await scene.requireEntry(replaced, "new", "a committed update was lost");
  },

  async ownerEnds(scene) {
    const { participant } = await scene.open();
    for (const ending of ["committed", "aborted"] as const) {
      const part = await scene.promise(participant);
      await scene.endOwn(part, ending);
      await requireOutcome(scene, participant, part, ending);
    }
  },

  async anybodyEnds(scene) {
    const { participant: owner } = await scene.open();
    const { participant: other } = await scene.open();
    const part = await scene.promise(owner);
    await scene.end(other, part.id, "committed");
    await requireOutcome(scene, owner, part, "committed");
    await scene.writeOutside(part.name, "later");
    await scene.end(other, part.id, "committed");
    await scene.end(owner, part.id, "committed");
    await scene.endOwn(part, "committed");
    await scene.requireEntry(part.name, "later", "a repeated commit applied the changes of a branch again");
    const next = await scene.promise(owner);
    await scene.endOwn(next, "committed");
    await requireOutcome(scene, other, next, "committed");
  },

  async letsGo(scene) {
    let { participant } = await scene.open();
    for (const ending of ["committed", "aborted"] as const) {
      const part = await scene.promise(participant);
      await scene.endOwn(part, "unknown");
      participant = await scene.openElsewhere();
      await scene.requireFree(participant, part.id);
      await scene.requireEntry(part.name, undefined, "a new entry is visible while its branch is in doubt");
      await scene.end(participant, part.id, ending);
      await requireOutcome(scene, participant, part, ending);
    }
  },

  async leavesNothing(scene) {
    const { participant } = await scene.open();
    for (const ending of ["aborted", "unknown"] as const) {
      const part = await scene.write(participant);
      await scene.endOwn(part, ending);
      await requireOutcome(scene, participant, part, "aborted");
      await scene.writeOutside(part.name, "free");
      await scene.requireEntry(part.name, "free", "a write after the rollback was lost");
    }
  },

  async neverHalf(scene) {
    const { participant } = await scene.open();
    for (let round = 0; round < MANY; round += 1) {
      const part = await scene.write(participant);
      const { branch } = part;
      await scene.requireRefusal("fail", Promise.resolve(scene.setup.fail?.(branch.handle)));
      const more = newName();
      const hasMore = await isDone(scene.during("write", scene.setup.write(branch.handle, more, "new")));
      const vote = await scene.during("prepare", prepareBranch(branch)).catch(() => "refused");
      notStrictEqual(vote, "unchanged", 'the branch voted "unchanged" although it had written an entry');
      const ending = vote === "prepared" ? "committed" : "aborted";
      // After a no there is nothing to end.
      if (vote === "prepared") await scene.endOwn(part, ending);
      await requireOutcome(scene, participant, part, ending);
      const text = ending === "committed" && hasMore ? "new" : undefined;
      await scene.requireEntry(
        more,
        text,
        "only part of a branch was committed: it wrote one entry before a failed statement and one after it",
      );
    }
  },

  async readsOnly(scene) {
    let { participant } = await scene.open();
    const name = newName();
    await scene.writeOutside(name, "old");
    for (let round = 0; round < MANY; round += 1) {
      const part = await scene.begin(participant);
      strictEqual(await scene.setup.read(part.branch.handle, name), "old", "a branch cannot read a committed entry");
      const vote = await scene.during("prepare", prepareBranch(part.branch));
      // One that has changed nothing has ended.
      if (vote === "prepared") await scene.endOwn(part, "unknown");
      if (round === 0) participant = await scene.openElsewhere();
      await scene.end(participant, part.id, "committed");
      await scene.requireEnded(participant, part.id);
    }
    await scene.requireEntry(name, "old", "a read-only branch changed an entry");
  },

  async endsQuietly(scene) {
    const { participant } = await scene.open();
    const never = scene.newBranch();
    const ended = await scene.promise(participant);
    await scene.endOwn(ended, "committed");
    for (const ending of ["committed", "aborted"] as const) {
      await scene.end(participant, never, ending);
      await scene.end(participant, ended.id, ending);
    }
    await requireOutcome(scene, participant, ended, "committed");
  },

  async outlivesProgram(scene) {
    const id = scene.newBranch();
    const name = newName();
    (await scene.start(id, name)).kill("SIGKILL");
    const { participant } = await scene.open();
    await scene.requireFree(participant, id);
    await scene.requireEntry(name, undefined, "a new entry is visible before its prepared branch has committed");
    await scene.end(participant, id, "committed");
    await scene.requireEntry(name, "new", "a prepared branch was lost when its process was killed");
    await scene.requireEnded(participant, id);
  },

  async outlivesStore(scene) {
    const { participant: owner } = await scene.open();
    const part = await scene.promise(owner);
    if (scene.setup.isExclusive) {
      await scene.endOwn(part, "unknown");
      await scene.close();
    }
    await scene.setup.restart?.();
    if (!scene.setup.isExclusive) await scene.endOwn(part, "unknown");
    const { participant } = await scene.open();
    await scene.requireListed(participant, part.id);
    await scene.end(participant, part.id, "committed");
    await requireOutcome(scene, participant, part, "committed");
    if (scene.setup.isExclusive) return;
    await scene.until("a participant that was opened before the restart to work again", async () => {
      return (await scene.listed(owner, part.id)) === undefined;
    });
  },

  async ignoresStopped(scene) {
    const id = scene.newBranch();
    const name = newName();
    const stopped = await scene.start(id, name);
    try {
      stopped.kill("SIGSTOP");
      const { participant } = await scene.open();
      await scene.end(participant, id, "aborted");
      await scene.requireEnded(participant, id);
      await scene.writeOutside(name, "free");
      const tried = stopped.commit();
      stopped.kill("SIGCONT");
      await tried;
      await scene.requireEntry(name, "free", "a paused process committed a branch that had already been rolled back");
      await scene.requireEnded(participant, id);
    } finally {
      stopped.kill("SIGKILL");
    }
  },

  async agrees(scene) {
    const { participant: owner } = await scene.open();
    for (const ending of ["committed", "aborted"] as const) {
      const part = await scene.promise(owner);
      await scene.endOwn(part, "unknown");
      const other = scene.setup.isExclusive ? owner : (await scene.open()).participant;
      await Promise.all([owner, other, owner, other].map((recovery) => scene.end(recovery, part.id, ending)));
      await requireOutcome(scene, other, part, ending);
    }
  },

  async takesLongNames(scene) {
    const { participant } = await scene.open();
    const part = await scene.promise(participant);
    await scene.endOwn(part, "unknown");
    const other = await scene.openElsewhere();
    await scene.requireListed(other, part.id);
    await scene.end(other, part.id, "committed");
    await requireOutcome(scene, other, part, "committed");
  },

  async leavesOthers(scene) {
    const { participant } = await scene.open();
    const part = await scene.promise(participant);
    const { id } = part;
    await scene.endOwn(part, "unknown");
    const scope = [...scene.scope].reverse().join("");
    const listed = await participant.prepared(scope);
    ok(!listed.some(({ txn }) => txn === id.txn), "`prepared` lists a branch of another scope");
    for (const other of [{ scope }, { txn: scene.newBranch().txn }, { store: "other" }]) {
      await scene.end(participant, { ...id, ...other }, "aborted");
      ok(await scene.listed(participant, id), `\`end\` ended a branch with a different \`${Object.keys(other)}\``);
    }
    await scene.end(participant, id, "committed");
    await requireOutcome(scene, participant, part, "committed");
  },

  async passesCheck(scene) {
    const { participant } = await scene.open();
    for (const { prevents, says, next } of await participant.check()) {
      ok(!prevents, `\`check\` rejects the configuration: ${says} (${next})`);
      ok(says !== "" && next !== "", "`says` and `next` of a finding must not be empty");
    }
  },

  async namesSetting(scene) {
    const { findings = [], setting = "" } = (await scene.setup.unfit?.()) ?? {};
    const told = findings.filter(({ prevents }) => prevents).map(({ next }) => next);
    ok(
      told.some((next) => next.includes(setting)),
      `no finding with \`prevents: true\` mentions ${setting} in its \`next\`: ${JSON.stringify(told)}`,
    );
  },

  async keepsConnection(scene) {
    const { participant, write } = await scene.open();
    const part = await scene.promise(participant);
    /** Other work of the program, over all connections of the pool. */
    const usePool = async () => {
      const names = Array.from({ length: write ? MANY : 0 }, newName);
      await Promise.all(names.map((name) => write?.(name, "plain")));
      for (const name of names)
        await scene.requireEntry(
          name,
          "plain",
          "a write outside any transaction was lost, because the pool handed out the connection of a branch",
        );
    };
    await usePool();
    await scene.endOwn(part, "unknown");
    await usePool();
    await scene.end(participant, part.id, "committed");
    await requireOutcome(scene, participant, part, "committed");
    for (let round = 0; round < MANY; round += 1) {
      const next = await scene.promise(participant);
      await scene.endOwn(next, round % 2 === 0 ? "unknown" : "committed");
      await scene.end(participant, next.id, "committed");
      await requireOutcome(scene, participant, next, "committed");
    }
  },

  async waitsNoLonger(scene) {
    const { participant } = await scene.open();
    const first = await scene.promise(participant);
    // A store with one connection may refuse to begin.
    const second = await scene.begin(participant, 300).catch(() => undefined);
    const hasChanged = second !== undefined && (await changesToo(scene, participant, second.branch, first.name));
    await scene.endOwn(first, "committed");
    if (hasChanged) await scene.endOwn(second, "committed");
    const text = hasChanged ? "second" : "new";
    await scene.requireEntry(
      first.name,
      text,
      "after two branches changed the same entry, it does not have the value of the last commit",
    );
  },
};

async function requireOutcome<Handle>(
  scene: Scene<Handle>,
  participant: CustomParticipant<Handle>,
  { id, name }: Pick<Part<unknown>, "id" | "name">,
  ending: "committed" | "aborted",
): Promise<void> {
  await scene.requireEnded(participant, id);
  const isCommitted = ending === "committed";
  const why = isCommitted ? "a committed entry is missing" : "an entry of a rolled-back branch is visible";
  await scene.requireEntry(name, isCommitted ? "new" : undefined, why);
}

/** Writes an entry that another branch has promised. Resolves with whether it has promised that too, and not ended. */
async function changesToo<Handle>(
  scene: Scene<Handle>,
  participant: CustomParticipant<Handle>,
  branch: CustomBranch<Handle>,
  name: string,
): Promise<boolean> {
  const writing = scene.during("write", scene.setup.write(branch.handle, name, "second"));
  const error = await writing.then(
    () => undefined,
    (error: unknown) => error,
  );
  if (error !== undefined && participant.explain) {
    ok(participant.explain(error), `\`explain\` does not recognize a lock timeout: ${error}`);
  }
  const vote = await scene.during("prepare", prepareBranch(branch)).catch(() => "refused");
  if (vote !== "prepared") return false;
  if (error !== undefined) await scene.during('branch.end("aborted")', branch.end("aborted"));
  return error === undefined;
}

function isDone(work: Promise<unknown>): Promise<boolean> {
  return work.then(
    () => true,
    () => false,
  );
}
