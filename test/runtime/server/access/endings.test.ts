/** Certificates and tokens that end are told of before they do. */

import type { LogEntry } from "../../../../runtime/api/log.js";
import { Endings } from "../../../../runtime/diagnostics/endings.js";
import { t } from "../../../tap.js";

const DAY = 24 * 60 * 60 * 1000;

t.test("once when the end is near, and once when it has come", async (t) => {
  const heard: LogEntry[] = [];
  const certificate = { is: "certificate" as const, name: "db.example", since: 0, until: 90 * DAY };
  const token = { is: "token" as const, name: "night", since: 80 * DAY, until: 83 * DAY };
  const all = [certificate, token];
  const endings = new Endings(
    () => all,
    (entry) => void heard.push(entry),
  );
  const eventsAt = (day: number) => {
    endings.look(day * DAY);
    return heard.splice(0).map(({ event, level }) => `${level} ${event}`);
  };
  t.same(eventsAt(75), []);
  t.same(eventsAt(77), ["warn certificate-expires"]);
  t.same(eventsAt(81), [], "a token that is made for some days is no reason to warn at once");
  t.same(eventsAt(82.5), ["warn token-expires"]);
  t.same(eventsAt(84), ["error token-expired"]);
  certificate.until = 180 * DAY;
  t.same(eventsAt(91), [], "it was renewed");
  t.same(eventsAt(170), ["warn certificate-expires"]);
});
