/** What the dashboard's first page would show, computed by its own code without a browser. */

import { fileURLToPath } from "node:url";
import { build } from "esbuild";
import type { Stored } from "../../../cli/diagram/scene.js";
import { newsBetween } from "../../../cli/diagram/shows/news.js";
import { type Replay, replaysOf } from "../../../cli/diagram/shows/replay.js";
import type { LogTailEntry, Status } from "../../../runtime/api/cluster/status.js";
import type { Step, Trace } from "../../../runtime/api/cluster/tracing.js";

export type Card = {
  lane: string;
  role: string;
  state: string;
  says: string;
  locks?: string | undefined;
  log?: readonly LogTailEntry[] | undefined;
  isLogPartial?: boolean;
  emptyLog?: string;
  stored?: Stored | undefined;
};

/** `steps` are those that the replay has shown so far. */
export type Frame = { caption: string; cards: Card[]; steps: Step[] };
export type Story = { txns: string[]; frames: Frame[] };
export type Page = { stories: Story[]; headlines: string[]; cards: Card[] };

/** The compiler emits no code for the dashboard, so this part of it is bundled here. */
const VIEWS = fileURLToPath(new URL("../../../../cli/dashboard/views/", import.meta.url));
const MODULES = ["./headline.js", "./living/cards.js", "../parts/plot-data.js"];
const stdin = { contents: MODULES.map((path) => `export * from "${path}";`).join(""), resolveDir: VIEWS };
const { outputFiles } = await build({ stdin, bundle: true, format: "esm", write: false });
export const views: {
  drawnPoints(points: number[][]): (number | null)[][];
  labelledTimes(first: number, last: number): number[];
  headlinesOf(status: Status, ofJobs: []): { says: string; so: string; advice?: string }[];
  presentCards(status: Status, traffic: undefined, latest: Replay | undefined): Card[];
  replayedCards(status: Status, replay: Replay, scene: object): Card[];
} = await import(`data:text/javascript;base64,${Buffer.from(outputFiles[0]?.contents ?? []).toString("base64")}`);

/** The replays between two polls of the status, and the page after them. */
export async function pageAfter(before: Status, status: Status, read: (txn: string) => Promise<Trace>): Promise<Page> {
  const replays = await replaysOf(newsBetween(before, status).txns, read);
  return {
    stories: replays.map((replay) => storyOf(replay, status)),
    headlines: views
      .headlinesOf(status, [])
      .map(({ says, so, advice }) => [says, so, advice].filter(Boolean).join(" ")),
    cards: views.presentCards(status, undefined, replays.at(-1)),
  };
}

function storyOf(replay: Replay, status: Status): Story {
  const frames = replay.frames.map((_, number) => ({
    caption: Object.values(replay.captionAt(number)).join(" "),
    cards: views.replayedCards(status, replay, replay.sceneAt(number)),
    steps: status.nodes.flatMap(({ id }) => replay.stepsAt(id, number)),
  }));
  return { txns: replay.films.map(({ diagram }) => diagram.txn), frames };
}
