/**
 * Records what a turn asked of the world outside its inputs and its data, and gives the same answers when it is run
 * again.
 */

import type { World } from "../../../actors/protocol.js";
import type { WorldAnswers } from "../../api/cluster/journal.js";

/** Notes the answers of a world. Committed data is left out, since a second run reads it from the disk. */
export function noteAnswers(world: World, found: WorldAnswers): World {
  if (world.lagMs) found.lagMs = world.lagMs;
  if (world.stepMs) found.stepMs = world.stepMs;
  if (world.lean) found.lean = true;
  if (world.isHeld) found.isHeld = true;
  return {
    ...world,
    room: () => {
      found.room = world.room();
      return found.room;
    },
    spare: () => {
      found.spare = world.spare();
      return found.spare;
    },
    holds: (content) => {
      const here = world.holds(content);
      found.holds = [...(found.holds ?? []), here];
      return here;
    },
    changes: (query) => {
      const page = world.changes(query);
      found.changes = [...(found.changes ?? []), page];
      return page;
    },
  };
}

/** Gives the noted answers again. Throws for a question that was not asked before. */
export function replayAnswers(
  found: WorldAnswers,
): Pick<World, "lagMs" | "stepMs" | "room" | "spare" | "lean" | "isHeld" | "holds" | "changes"> {
  const holds = [...(found.holds ?? [])];
  const changes = [...(found.changes ?? [])];
  return {
    lagMs: found.lagMs,
    stepMs: found.stepMs,
    lean: found.lean,
    isHeld: found.isHeld,
    room: () => asked(found.room, "for the free disk space"),
    // Recordings may lack it: then nothing had a reserve.
    spare: () => found.spare ?? 0,
    holds: () => asked(holds.shift(), "for the content of a file"),
    changes: () => asked(changes.shift(), "for changes"),
  };
}

function asked<Answer>(answer: Answer | undefined, what: string): Answer {
  if (answer === undefined) throw new Error(`the replayed node asked ${what}, which it did not do in the recording`);
  return answer;
}
