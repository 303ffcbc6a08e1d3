/** The menu that opens when a node or a message in the player is clicked. */

import type { ComponentChildren } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import type { Flight } from "../../diagram/film.js";
import type { Member } from "../../diagram/scene.js";
import type { Box, Pair, Stage } from "../../diagram/stage.js";

export type Choice = { label: string; run(): void };

/** What a person can do inside the picture of a live transaction. An item without choices cannot be clicked. */
export type Interaction = {
  nodeChoices(lane: string): Choice[];
  messageChoices(flights: readonly Flight[]): Choice[];
  /** Cuts a link, or mends it. */
  toggleLink?(between: Pair): void;
  /** A word that marks a node or a message, such as `delayed`. */
  badge(item: Member | readonly Flight[]): string | undefined;
  /** Called before a menu opens. It must stop the transaction, so that the choices stay valid. */
  pause(): void;
};

type OpenMenu = { title: string; choices: readonly Choice[]; anchor: Box; opener: HTMLElement };

/** The interaction of a live picture, and the function that opens a menu. */
export type Clicks = Interaction & { open(title: string, choices: readonly Choice[], anchor: Box, event: Event): void };

/** Returns the clicks for the items of a picture, and the menu that is open. */
export function useMenu(interaction: Interaction | undefined, stage: Stage): [Clicks | undefined, ComponentChildren] {
  const [menu, setMenu] = useState<OpenMenu | undefined>(undefined);
  const clicks: Clicks | undefined = interaction && {
    ...interaction,
    open(title, choices, anchor, { currentTarget }) {
      interaction.pause();
      setMenu({ title, choices, anchor, opener: currentTarget as HTMLElement });
    },
  };
  return [clicks, menu && <Menu menu={menu} stage={stage} close={() => setMenu(undefined)} />];
}

const WIDTH = 204;
const ITEM_HEIGHT = 38;
const TITLE_HEIGHT = 34;

function Menu({ menu, stage, close }: { menu: OpenMenu; stage: Stage; close(): void }) {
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
  // The menu stands below its item, or else above it, so that the item's state stays in sight.
  const height = TITLE_HEIGHT + choices.length * ITEM_HEIGHT;
  const below = anchor.y + anchor.height + 4;
  const top = below + height <= stage.height ? below : Math.max(0, anchor.y - height - 4);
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

type TargetProps = { name: string; choices: readonly Choice[]; box: Box; clicks: Clicks | undefined };

/** The button that covers a node or a message, and opens its menu. */
export function Target({ name, choices, box, clicks }: TargetProps) {
  if (!clicks || choices.length === 0) return null;
  return (
    <button
      type="button"
      class="target"
      aria-label={name}
      onClick={(event) => clicks.open(name, choices, box, event)}
    />
  );
}
