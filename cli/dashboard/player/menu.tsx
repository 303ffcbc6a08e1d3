/** The menu that opens when a node or a message in the player is clicked. */

import { useEffect, useRef } from "preact/hooks";
import type { Flight } from "../../diagram/film.js";
import type { Member } from "../../diagram/scene.js";
import type { Box, Stage } from "../../diagram/stage.js";

export type Choice = { label: string; run(): void };

/** What a person can do inside the picture of a live transaction. An item without choices cannot be clicked. */
export type Interaction = {
  nodeChoices(lane: string): Choice[];
  messageChoices(flights: readonly Flight[]): Choice[];
  /** A word that marks a node or a message, such as `delayed`. */
  badge(item: Member | readonly Flight[]): string | undefined;
  /** Called before a menu opens. It must stop the transaction, so that the choices stay valid. */
  pause(): void;
};

export type OpenMenu = { title: string; choices: readonly Choice[]; anchor: Box; opener: HTMLElement };

const WIDTH = 176;
const ITEM_HEIGHT = 38;
const TITLE_HEIGHT = 34;

export function Menu({ menu, stage, close }: { menu: OpenMenu; stage: Stage; close(): void }) {
  const { title, choices, anchor, opener } = menu;
  const box = useRef<HTMLFieldSetElement>(null);
  const leave = () => {
    close();
    opener.focus({ preventScroll: true });
  };
  useEffect(() => {
    box.current?.querySelector("button")?.focus({ preventScroll: true });
    const closeOutside = ({ target }: Event) => !box.current?.contains(target as Node) && close();
    addEventListener("pointerdown", closeOutside);
    return () => removeEventListener("pointerdown", closeOutside);
  }, [menu]);
  const left = Math.max(0, Math.min(stage.width - WIDTH, anchor.x + (anchor.width - WIDTH) / 2));
  const below = anchor.y + Math.min(anchor.height, 56) + 4;
  const top = Math.min(below, stage.height - TITLE_HEIGHT - choices.length * ITEM_HEIGHT);
  return (
    <fieldset
      ref={box}
      class="choices"
      aria-label={title}
      style={{ left: `${left}px`, top: `${top}px`, width: `${WIDTH}px` }}
      onKeyDown={({ key }) => key === "Escape" && leave()}
    >
      <span class="faint">{title}</span>
      {choices.map(({ label, run }) => (
        <button
          key={label}
          type="button"
          onClick={() => {
            leave();
            run();
          }}
        >
          {label}
        </button>
      ))}
    </fieldset>
  );
}
