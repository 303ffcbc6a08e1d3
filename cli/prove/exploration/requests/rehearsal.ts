/** Replays the way to a state of one write, and writes it as a conversation. */

import { Broken } from "../../../../actors/protocol.js";
import { type Actor, crash, type Happening, start, takeTurn, VETO } from "../actor.js";
import type { Way } from "../breadth-first.js";
import { isUnderway, lettersOf } from "../cast.js";
import { type Act, act, commandOf, heardOf, textOf, toldOf } from "../conversation.js";
import type { Requests, RequestsState, Step } from "./requests.js";

export function conversation(system: Requests, way: Way<RequestsState, Step[]>): string[] {
  const { cast, nodes } = system;
  const scene = [...(cast.play.exact ? ["> protocol 3pc"] : []), `> nodes ${nodes.join(" ")}`];
  return [...scene, ...actsOf(system, way).flatMap(textOf)];
}

/** Plays with actors and letters of its own, because those of the cast stand for several that differ in their reasons. */
export function actsOf(system: Requests, { start: first, path }: Way<RequestsState, Step[]>): Act[] {
  const { cast, nodes } = system;
  const actors = system.actorsOf(first.actors);
  const sent = new Map<number, Happening>();
  const turn = (number: number): Act => {
    const on = cast.place(number);
    const [actor, known] = [actors[on] as Actor, cast.happening(number)];
    const { meets, ...plain } = { meets: undefined, ...known };
    const uses = cast.happeningNumber(plain as Happening);
    const happening = { ...(sent.get(uses) ?? known), ...(meets && { meets }) };
    const told = { command: commandOf(known), uses, ...settingOf(known, system) };
    if (!actor.running) return act({ ...told, silent: true });
    try {
      const taken = takeTurn(actor, actor.running, happening, cast.play);
      actors[on] = taken.actor;
      const letters = lettersOf(taken.actor, taken.sent, cast.play);
      const underway = letters.filter(isUnderway);
      const gives = underway.map((letter) => cast.happeningNumber(letter));
      for (const [at, given] of gives.entries()) if (!sent.has(given)) sent.set(given, underway[at] as Happening);
      const tells = letters.filter(({ body }) => body.kind === "outcome");
      const silent = cast.actorNumber(taken.actor) === cast.actorNumber(actor);
      return act({ ...told, ...heardOf(taken), gives, tells, silent });
    } catch (error) {
      if (!(error instanceof Broken)) throw error;
      return act({ ...told, heard: [`${actor.node} is broken: ${error.message}`] });
    }
  };
  const life = (step: Extract<Step, { on: number }>): Act => {
    const [node = "", actor] = [nodes[step.on], actors[step.on] as Actor];
    if (step.does === "crash") {
      actors[step.on] = crash(actor, step.kept);
      return act({ command: `crash ${node} unnoticed${step.kept ? " flushed" : ""}`, life: { node, state: "down" } });
    }
    actors[step.on] = start(node, actor.disk, cast.play);
    const news = step.news === undefined ? {} : turn(step.news);
    return act({ ...news, command: `restart ${node} unnoticed`, silent: false, life: { node, state: "up" } });
  };
  const actOf = (step: Step): Act[] => {
    if ("on" in step) return [life(step)];
    const silent = step.isSilent === true;
    if (step.does === "client")
      return step.commands.length > 0
        ? [act({ command: step.commands.join("\n> "), gives: [...step.gives], silent })]
        : [];
    const taken = turn(step.happening);
    return [{ ...taken, silent: silent && taken.silent }];
  };
  const acts = path.flatMap(({ label }) => label.flatMap(actOf));
  return toldOf(acts, path.at(-1)?.state.flaw !== undefined, (letter) => commandOf(cast.happening(letter)));
}

/** The commands around a letter that make a replica vote no, or that select the protocol of a request. A flush takes no time. */
function settingOf(happening: Happening, { cast }: Requests): Partial<Act> {
  if (happening.kind === "flush") return { command: `sync ${happening.target}` };
  if (happening.kind !== "letter") return {};
  const { target, body, meets } = happening;
  if (meets === "short history") return { before: `history ${target} short`, after: `history ${target} whole` };
  if (meets) return { before: `hold ${target} ${VETO}`, after: `release ${target} ${VETO}` };
  const usual = cast.play.exact ? "3pc" : "2pc";
  const isOther = (body.kind === "begin" || body.kind === "ask") && body.protocol !== usual;
  return isOther ? { before: `protocol ${body.protocol}`, after: `protocol ${usual}` } : {};
}
