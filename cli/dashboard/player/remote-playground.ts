/** Connects the page to a playground on the server. The address keeps the playground's id, so a reload continues it. */

import { useEffect, useState } from "preact/hooks";
import type { Action, PlaygroundProtocol } from "../../lab/playground.js";
import type { PlaygroundReply } from "../../lab/playground-desk.js";
import { part, type Refusal, tell } from "../live/ask.js";
import { refine, route } from "../parts/route.js";

export type Setup = { protocol: PlaygroundProtocol; race: boolean; timeoutMeansDead?: boolean | undefined };

export type RemotePlayground = {
  state: PlaygroundReply | undefined;
  setup: Setup;
  isBusy: boolean;
  failure: string | undefined;
  act(action: Action): void;
  /** Waits for the requests in flight, because their replies would bring the old playground back. */
  startOver(change: Partial<Setup>): void;
};

/** The playground to return to after a visit to another view. */
let latest: string | undefined;

export function usePlayground(): RemotePlayground {
  const [state, setState] = useState<PlaygroundReply | undefined>(undefined);
  const [pending, setPending] = useState(0);
  const [failure, setFailure] = useState<string | undefined>(undefined);
  const [wanted, setWanted] = useState<Partial<Setup> | undefined>(undefined);
  const setup: Setup = { protocol: state?.protocol ?? "2pc", race: state?.rival !== undefined };
  const run = (request: Promise<PlaygroundReply>) => {
    setPending((count) => count + 1);
    setFailure(undefined);
    const show = (reply: PlaygroundReply) => {
      latest = reply.id;
      setState(reply);
    };
    request.then(show, (error: Refusal) => setFailure(error.text)).finally(() => setPending((count) => count - 1));
  };
  useEffect(() => {
    const { query } = route.value;
    const protocol = (["3pc", "counted"] as const).find((name) => name === query.get("protocol")) ?? "2pc";
    const linked: Setup = { protocol, race: query.has("race"), timeoutMeansDead: query.get("timeout") === "dead" };
    // A link that names a setup invites a new experiment.
    run(query.has("protocol") ? replace(latest, linked) : resume(query.get("id") ?? latest, linked));
  }, []);
  useEffect(() => {
    if (!wanted || pending > 0) return;
    setWanted(undefined);
    run(replace(state?.id, { ...setup, timeoutMeansDead: state?.timeoutMeansDead, ...wanted }));
  }, [wanted, pending]);
  useEffect(() => state && refine({ id: state.id }), [state?.id]);
  return {
    state,
    setup,
    isBusy: pending > 0 || wanted !== undefined,
    failure,
    act: (action) => state && run(send(state.id, action)),
    startOver: (change) => setWanted((earlier) => ({ ...earlier, ...change })),
  };
}

function send(id: string, action: Action | { action: "read" | "end" }): Promise<PlaygroundReply> {
  return tell(`v1/playgrounds/${part(id)}`, "lab", action);
}

async function start({ timeoutMeansDead: on, ...setup }: Setup): Promise<PlaygroundReply> {
  const started = await tell<PlaygroundReply>("v1/playgrounds", "lab", setup);
  return on && setup.protocol === "3pc" ? send(started.id, { action: "timeout-means-dead", on }) : started;
}

/** The server closes idle playgrounds. A new one then takes the place of the old one. */
function resume(id: string | undefined, setup: Setup): Promise<PlaygroundReply> {
  return id === undefined ? start(setup) : send(id, { action: "read" }).catch(() => start(setup));
}

async function replace(id: string | undefined, setup: Setup): Promise<PlaygroundReply> {
  // The old playground may be closed already.
  if (id !== undefined) await send(id, { action: "end" }).catch(() => undefined);
  return start(setup);
}
