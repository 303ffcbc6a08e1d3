/** Routes of the room's page: logging in, talking, voting, and the stream of what happens. */

import { streamSSE } from "hono/streaming";
import { fileKey } from "../../../../actors/data/file.js";
import { AyesError } from "../../../api/errors.js";
import { lackFor, type Rights } from "../../../engines/calls/table.js";
import { requireObject } from "../../../validation/transactions.js";
import { Scope } from "../../access/scope.js";
import { FOLDER } from "../../room/own-file.js";
import { requestText } from "../../room/request-text.js";
import type { Room } from "../../room/room.js";
import type { News } from "../../room/scene.js";
import { noteStream } from "../http-traffic.js";
import { type Answer, ok } from "../protocol/answers.js";
import { BODY_BYTES, parseJson, readBody } from "../protocol/body.js";
import { headerOf, numberOf, type Request } from "../protocol/request.js";
import type { Route } from "../route.js";
import * as s from "../schema.js";

type Served = { room: Room; rights: Rights };
type Body = Record<string, unknown>;
/** What was posted, and the whole request as text. */
type Posted = { seat: string; body: Body; text: string; rights: Rights };

/** Carries the secret that a page got for its person. */
const SEAT = "x-room-seat";
const HEARTBEAT_MS = 15_000;

/** A route that takes JSON with these fields. Its pages are no API, so the OpenAPI document leaves it out. */
function post(
  name: string,
  fields: readonly string[],
  act: (room: Room, posted: Posted) => Promise<object> | object,
): Route<Served> {
  return {
    method: "post",
    path: `/v1/room/${name}`,
    call: "transact",
    word: "room",
    rawBody: { "application/json": s.ANY },
    async answer({ request }, { room, rights }): Promise<Answer> {
      requireOwnFiles(rights);
      const bytes = await readBody(request.env, BODY_BYTES.other);
      const body = requireObject(parseJson(bytes), "the body", fields);
      const text = requestText(request.env.incoming, bytes);
      room.show(text);
      return ok(await act(room, { seat: seatOf(request), body, text, rights }));
    },
  };
}

export const roomRoutes: readonly Route<Served>[] = [
  post("people", ["name", "part"], async (room, { body, text }) => ({ seat: await room.enter(body, text) })),
  post("lead", [], async (room, { seat }) => {
    await room.lead(seat);
    return {};
  }),
  post("messages", ["text"], (room, { seat, body, text }) => {
    room.say(seat, body.text, text);
    return {};
  }),
  post("proposals", ["text", "seconds"], async (room, { seat, body, text }) => ({
    txn: await room.ask(seat, body, text),
  })),
  post("votes", ["vote", "txn"], (room, { seat, body, text }) => {
    room.vote(seat, body, text);
    return {};
  }),
  {
    ...post("crash", ["at"], async (room, { seat, body }) => {
      await room.kill(seat, body.at);
      return {};
    }),
    call: "crash",
  },
  {
    method: "get",
    path: "/v1/room/events",
    call: "transact",
    query: s.partial({ since: s.integer() }),
    async answer({ request, query: { since = "0" } }, { room, rights }) {
      requireOwnFiles(rights);
      const seen = numberOf(since);
      if (typeof seen !== "number" || !Number.isInteger(seen))
        throw new AyesError("invalid", "since must be a line number");
      return eventsOf(request, room, seen, lackFor(rights, "crash") === undefined);
    },
  },
];

/** A token for some prefixes takes part if the files of the people are among them. */
function requireOwnFiles({ grant: { prefixes } }: Rights): void {
  if (prefixes) new Scope(prefixes).requireKey(fileKey(FOLDER));
}

function seatOf(request: Request): string {
  return headerOf(request, SEAT) ?? "";
}

/** A seat that is not known is an answer of its own, before the stream begins. */
async function eventsOf(request: Request, room: Room, since: number, mayKill: boolean): Promise<Response> {
  const dataOf = (news: News): string =>
    JSON.stringify({ ...news, scene: { ...news.scene, chaos: news.scene.chaos && mayKill } });
  const leaving = new AbortController();
  request.env.outgoing.once("close", () => leaving.abort());
  const news = room.news(seatOf(request), since, leaving.signal);
  const first = await news.next();
  noteStream(request.env.incoming, () => leaving.abort());
  return streamSSE(request, async (stream) => {
    const heart = setInterval(() => void stream.write(": nothing new\n\n"), HEARTBEAT_MS).unref();
    try {
      if (!first.done) await stream.writeSSE({ data: dataOf(first.value) });
      for await (const event of news) await stream.writeSSE({ data: dataOf(event) });
    } finally {
      clearInterval(heart);
    }
  });
}
