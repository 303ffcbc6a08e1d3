/** What the player plays: a row of frames, each with a scene and a caption. It is made of one film, or of several. */

import { type Caption, captionOf } from "../captions.js";
import type { Film } from "../film.js";
import { type Scene, sceneAt } from "../scene.js";
import { type Seating, seatingOf } from "../stage.js";

export type Show = {
  films: readonly [Film, ...Film[]];
  /** The number of frames. Frame 0 is the state before the first one. */
  length: number;
  seatingFor(width: number): Seating;
  sceneAt(number: number): Scene;
  captionAt(number: number): Caption;
};

export function showOf(film: Film): Show {
  return {
    films: [film],
    length: film.moments.length,
    seatingFor: () => seatingOf(film.diagram),
    sceneAt: (number) => sceneAt(film, number),
    captionAt: (number) => captionOf(film, number),
  };
}
