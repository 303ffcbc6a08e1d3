/** Connects the page to a playground on the server. The address keeps the playground's id, so a reload continues it. */

import { useEffect, useState } from "preact/hooks";
import type { ProtocolName } from "../../../actors/transaction.js";
import type { Action } from "../../lab/playground.js";
import type { PlaygroundReply } from "../../lab/playground-desk.js";
import { part, type Refusal, tell } from "../live/ask.js";
import { refine, route } from "../parts/route.js";

export type RemotePlayground = {
  state: PlaygroundReply | undefined;
  isBusy: boolean;
  failure: string | undefined;
  act(action: Action): void;
  startOver(protocol: ProtocolName): void;
};

/** The playground to return to after a visit to another view. */
let latest: string | undefined;

export function usePlayground(): RemotePlayground {
  const [state, setState] = useState<PlaygroundReply | undefined>(undefined);
  const [pending, setPending] = useState(0);
  const [failure, setFailure] = useState<string | undefined>(undefined);
  const run = (request: Promise<PlaygroundReply>) => {
    setPending((count) => count + 1);
    setFailure(undefined);
    const show = (reply: PlaygroundReply) => {
      latest = reply.id;
      setState(reply);
    };
    request.then(show, (error: Refusal) => setFailure(error.text)).finally(() => setPending((count) => count - 1));
  };
  useEffect(() => run(resume(route.value.query.get("id") ?? latest)), []);
  useEffect(() => state && refine({ id: state.id }), [state?.id]);
  return {
    state,
    isBusy: pending > 0,
    failure,
    act: (action) => state && run(send(state.id, action)),
    startOver: (protocol) => run(replace(state?.id, protocol)),
  };
}

function send(id: string, action: Action | { action: "read" | "end" }): Promise<PlaygroundReply> {
  return tell(`v1/playgrounds/${part(id)}`, "lab", action);
}

function start(protocol: ProtocolName): Promise<PlaygroundReply> {
  return tell("v1/playgrounds", "lab", { protocol });
}

/** The server closes idle playgrounds. A new one then takes the place of the old one. */
function resume(id: string | undefined): Promise<PlaygroundReply> {
  return id === undefined ? start("2pc") : send(id, { action: "read" }).catch(() => start("2pc"));
}

async function replace(id: string | undefined, protocol: ProtocolName): Promise<PlaygroundReply> {
  // The old playground may be closed already.
  if (id !== undefined) await send(id, { action: "end" }).catch(() => undefined);
  return start(protocol);
}
