/** The menu that opens when a node or a message in the player is clicked. */

import type { ComponentChildren } from "preact";
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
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

/** A node or a message that has a menu. Only a node has a `lane`. */
type Item = { name: string; lane?: string; choices: readonly Choice[]; box: Box };

type OpenMenu = Item & { opener: HTMLElement };

/** The interaction of a live picture, and the function that opens a menu. */
export type Clicks = Interaction & { open(item: Item, event: Event): void };

/** Returns the clicks for the items of a picture, and the menu that is open. */
export function useMenu(interaction: Interaction | undefined, stage: Stage): [Clicks | undefined, ComponentChildren] {
  const [menu, setMenu] = useState<OpenMenu | undefined>(undefined);
  const clicks: Clicks | undefined = interaction && {
    ...interaction,
    open(item, { currentTarget }) {
      interaction.pause();
      setMenu({ ...item, opener: currentTarget as HTMLElement });
    },
  };
  const isOutdated =
    menu?.lane !== undefined && labelsOf(interaction?.nodeChoices(menu.lane) ?? []) !== labelsOf(menu.choices);
  return [clicks, menu && <Menu menu={menu} stage={stage} isOutdated={isOutdated} close={() => setMenu(undefined)} />];
}

function labelsOf(choices: readonly Choice[]): string {
  return choices.map(({ label }) => label).join();
}

const WIDTH = 204;
const ITEM_HEIGHT = 38;
const TITLE_HEIGHT = 34;

type MenuProps = { menu: OpenMenu; stage: Stage; isOutdated: boolean; close(): void };

function Menu({ menu, stage, isOutdated, close }: MenuProps) {
  const { name: title, choices, box: anchor, opener } = menu;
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
  // Replacing the choices instead would turn a click that was meant for Kill into a restart.
  useEffect(() => {
    if (isOutdated) leave();
  }, [isOutdated]);
  useEffect(() => markPlayground(box.current?.closest(".playground")), []);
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
      onFocusOut={({ relatedTarget }) => relatedTarget && !box.current?.contains(relatedTarget as Node) && close()}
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

type TargetProps = Item & { clicks: Clicks | undefined };

/** The button that covers a node or a message, and opens its menu. */
export function Target({ clicks, ...item }: TargetProps) {
  return clicks && item.choices.length > 0 ? <TargetButton item={item} clicks={clicks} /> : null;
}

function TargetButton({ item, clicks }: { item: Item; clicks: Clicks }) {
  const button = useRef<HTMLButtonElement>(null);
  // A message disappears when it is dropped or delivered, and the keyboard's focus must stay in the picture.
  useLayoutEffect(() => {
    const element = button.current;
    return () => {
      if (element === document.activeElement) element?.closest<HTMLElement>(".stage")?.focus({ preventScroll: true });
    };
  }, []);
  return (
    <button
      ref={button}
      type="button"
      class="target"
      aria-label={item.name}
      onClick={(event) => clicks.open(item, event)}
    />
  );
}

function markPlayground(playground: Element | null | undefined): () => void {
  playground?.setAttribute("data-menu", "");
  return () => playground?.removeAttribute("data-menu");
}
