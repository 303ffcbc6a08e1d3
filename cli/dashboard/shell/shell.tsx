/** The frame around every view: title, navigation, and whether the cluster answers. */

import { useEffect } from "preact/hooks";
import type { HeldList } from "../../../runtime/api/cluster/stepping.js";
import { spanText } from "../../diagram/spans.js";
import { ask, isSignedOut, isStranger, tell } from "../live/ask.js";
import { cluster, engine, heardAt, now, reachable } from "../live/cluster.js";
import { usePolled } from "../live/polled.js";
import { may, session, signOut } from "../live/session.js";
import { attempt, Confirmation } from "../parts/confirm.js";
import { hrefOf, route } from "../parts/route.js";
import { Text, visible } from "../parts/text.js";
import { shownTheme, switchTheme } from "../parts/theme.js";
import { type View, views } from "../views/all.js";
import { SignIn } from "./sign-in.js";

export function Shell() {
  const { view, subject } = route.value;
  const fitting = isStranger.value ? [] : views();
  const open = fitting.find(({ name }) => name === view) ?? fitting[0];
  const title = [subject, open?.title, "Ayes"].filter((part) => part !== undefined).join(" · ");
  useEffect(() => {
    document.title = visible(title);
  }, [title]);
  return (
    <>
      <button type="button" class="skip" onClick={skip}>
        To the content
      </button>
      <header class="bar">
        <a class="brand" href="#/">
          Ayes
        </a>
        <Navigation fitting={fitting} open={open} />
        {session.value?.readOnly && <span class="chip faint">read-only</span>}
        <SignOut />
        <button type="button" class="quiet theme" onClick={switchTheme} title="Light or dark">
          {shownTheme() === "dark" ? "Light" : "Dark"}
        </button>
      </header>
      <Reachability />
      <Holding />
      <main id="main" tabIndex={-1} class={reachable.value ? undefined : "old"}>
        {isStranger.value && <SignIn />}
        {open && <open.View key={`${open.name}/${subject ?? ""}`} subject={subject} />}
      </main>
      <footer>{!isStranger.value && <Whereabouts />}</footer>
      {!isStranger.value && <Confirmation />}
    </>
  );
}

/** Moves the focus only: the address names the view. */
function skip(): void {
  document.getElementById("main")?.focus();
}

function Navigation({ fitting, open }: { fitting: readonly View[]; open: View | undefined }) {
  return (
    <nav aria-label="Views">
      {fitting.map(({ name, title, count }) => {
        const many = count?.() ?? 0;
        return (
          <a
            key={name}
            ref={name === open?.name ? show : null}
            href={hrefOf(name)}
            aria-current={name === open?.name ? "page" : undefined}
          >
            {title}
            {many > 0 && <span class="count">{many}</span>}
          </a>
        );
      })}
    </nav>
  );
}

/** Shown after signing in only. */
function SignOut() {
  const name = isStranger.value ? undefined : session.value?.name;
  if (name === undefined) return null;
  return (
    <button
      type="button"
      class="quiet theme"
      onClick={() => attempt("You are still signed in", signOut)}
      title={`You are ${name}`}
    >
      Sign out
    </button>
  );
}

/** Names the cluster, and its data folder if the session may know it. */
function Whereabouts() {
  if (engine.value) return <Text>{engine.value.name}</Text>;
  if (!cluster.value) return null;
  const { cluster: name, data } = cluster.value;
  return (
    <>
      cluster <Text>{name}</Text>
      {data !== "" && " · data in "}
      {data !== "" && <Text>{data}</Text>}
    </>
  );
}

/** Scrolls the link of the open view into sight. */
function show(link: HTMLElement | null): void {
  const bar = link?.parentElement;
  if (link && bar) bar.scrollLeft = link.offsetLeft - bar.offsetLeft - (bar.clientWidth - link.offsetWidth) / 2;
}

/** Says when messages are held by hand: then nothing else goes on, and other views wait for answers. */
function Holding() {
  const asks = cluster.value?.chaos === true && may("held");
  const read = async () => (asks ? await ask<HeldList>("v1/step") : undefined);
  const { answer, again } = usePolled(read, `${asks}`, HELD_EVERY_MS);
  if (!asks || !answer?.stepping) return null;
  return (
    <p class="notice warn" role="status">
      Stepping is on, so transactions wait for <code>step</code> at the prompt.{" "}
      <button
        type="button"
        onClick={() =>
          attempt("Stepping is still on", () => tell("v1/step", "chaos", { on: false }, "PUT").then(again))
        }
      >
        Turn stepping off
      </button>
    </p>
  );
}

const HELD_EVERY_MS = 2000;

/** Says when what is seen may be old. */
function Reachability() {
  if (reachable.value) return null;
  const since = (cluster.value ?? engine.value) ? `What you see is ${spanText(now.value - heardAt.value)} old.` : "";
  return (
    <p class="notice bad" role="status">
      {isSignedOut.value ? "You are not signed in. Reload the page." : "The server does not answer; trying again."}{" "}
      {since}
    </p>
  );
}
