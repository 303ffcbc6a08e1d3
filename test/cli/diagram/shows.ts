/** Checks what the playground adds to the films of its transactions: cut links, blocked participants, and the locks of a race. */

import { captionOf } from "../../../cli/diagram/captions.js";
import type { Member } from "../../../cli/diagram/scene.js";
import type { PlaygroundShow, Recorded } from "../../../cli/diagram/shows/playground-show.js";

const linkOf = (ends: readonly string[]): string => ends.toSorted().join(" ");

/** Returns each false statement of the show, with its frame. The cut links are followed from the captions alone. */
export function errorsInShow(show: PlaygroundShow, { links }: Recorded): string[] {
  const cut = new Set<string>();
  const told: string[] = [];
  const errors = Array.from({ length: show.length }, (_, index) => {
    const { says, means } = show.captionAt(index + 1);
    const { members, cuts } = show.sceneAt(index + 1);
    const [, one = "", other = "", how] = /^The link between (\w+) and (\w+) is (cut|mended)\.$/.exec(says) ?? [];
    if (how) told.push(`${linkOf([one, other])} ${how === "cut"}`);
    if (how === "cut") cut.add(linkOf([one, other]));
    if (how === "mended") cut.delete(linkOf([one, other]));
    const found = [
      ...(String(cuts.map(linkOf).sort()) === String([...cut].sort()) ? [] : ["other links are drawn as cut"]),
      ...(/“ABORT\?” (to n|from c)/.test(says) ? ["a YES would read as consent to an abort"] : []),
      ...crossings(says)
        .filter((link) => cut.has(link))
        .map((link) => `a message crosses the cut link ${link}`),
      ...members
        .filter((member) => member.state === "blocked" && canLearn(member, members, cut))
        .map(({ lane }) => `${lane} is not blocked`),
      ...members
        .filter(({ locked }) => locked.length > 1)
        .map(({ lane }) => `two transactions hold the key at ${lane}`),
      ...lockErrors(says, means, members),
      ...(explainsLastLine(show, index + 1) ? [] : [`“${means}” follows the line of another transaction`]),
    ];
    return found.map((error) => `frame ${index + 1} (${says}): ${error}`);
  }).flat();
  const real = links.map(({ between, isCut }) => `${linkOf(between)} ${isCut}`);
  return String(told) === String(real) ? errors : [...errors, `the captions tell ${told}, instead of ${real}`];
}

/** The explanation is drawn below the last line. A lost message has an explanation that only the playground knows. */
function explainsLastLine(show: PlaygroundShow, number: number): boolean {
  const { says, means } = show.captionAt(number);
  const own = show.films.map((film, index) => captionOf(film, show.numbersAt(number)[index] ?? 0));
  const explained = own.filter((caption) => caption.means === means);
  return means === "" || explained.length === 0 || explained.some((caption) => says.endsWith(caption.says));
}

/** The links over which the caption says that a message has arrived. */
function crossings(says: string): string[] {
  const receipts = [
    ...says.matchAll(/(?:Coordinator|Participants?) ([cn\d, ad]+?) receives? [A-Z-]+ from ([cn]\d)\b/g),
  ];
  return receipts.flatMap(([, names = "", source = ""]) =>
    (names.match(/[cn]\d/g) ?? []).map((node) => linkOf([node, source])),
  );
}

/** Whether a running node that is not in doubt is one hop away. Its messages would end the wait. */
function canLearn({ lane }: Member, members: readonly Member[], cut: ReadonlySet<string>): boolean {
  const helpers = members.filter(
    ({ role, state, locked }) => role !== "client" && state === "up" && locked.length === 0,
  );
  return helpers.some((helper) => !cut.has(linkOf([lane, helper.lane])));
}

/** In the frame in which a replica votes no because of a lock, its card must show the holder. */
function lockErrors(says: string, means: string, members: readonly Member[]): string[] {
  const holder = /is locked by (\w+)/.exec(means)?.[1];
  const isShown = members.some(({ locked, says: card }) => locked.includes(`seat: ${holder}`) && /voted no/.test(card));
  return holder === undefined || !/votes? NO/.test(says) || isShown ? [] : [`no card shows the lock of ${holder}`];
}
