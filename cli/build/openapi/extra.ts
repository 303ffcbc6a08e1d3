/** Describes the routes that a command adds to its server. Each of those routes has its own summary. */

import { Anything, BAD, DOWN, IdPath, json, type Operations } from "./schemas.js";

const body = json(Anything, "The arguments of the call.");
const responses = { 200: json(Anything, "The result of the call."), ...BAD, ...DOWN };

export const extraOperations: Operations = {
  getExtra: { responses },
  postExtra: { request: { body }, responses },
  postExtraWithId: { request: { params: IdPath, body }, responses },
};
