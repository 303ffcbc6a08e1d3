/** Values that people and programs send when they mean no good, or have a mistake: for every place that takes JSON. */

import * as fc from "fast-check";

/** Few keys, so that cases meet. */
export const KEYS = [
  "a",
  "b",
  "accounts/1",
  "accounts/2",
  "ä",
  "__proto__",
  "constructor",
  "a b",
  "%2e",
  '["accounts",5]',
  "..",
];

const TEXTS = [
  "",
  " ",
  "\u0000",
  "\r\n",
  "\u202e",
  "../../etc/passwd",
  "NaN",
  "null",
  "[",
  '["a",1]',
  "x".repeat(2000),
];

/** Any text, with every kind of character, also half ones. */
export const anyText: fc.Arbitrary<string> = fc.oneof(
  fc.constantFrom(...KEYS),
  fc.constantFrom(...TEXTS),
  fc.string({ unit: "binary", maxLength: 40 }),
  fc.string({ maxLength: 12 }),
);

const anyNumber = fc.oneof(
  fc.constantFrom(0, -0, -1, 1, 0.5, 2 ** 31, 2 ** 53, -(2 ** 53), 1e21, 1e308, 5e-324),
  fc.integer(),
  fc.double({ noNaN: true, noDefaultInfinity: true }),
);

/** Any JSON value, deep ones and strange names too. */
export const anyJson: fc.Arbitrary<unknown> = fc.letrec<{ value: unknown }>((tie) => ({
  value: fc.oneof(
    { maxDepth: 4, depthSize: "small" },
    fc.constantFrom(null, true, false),
    anyNumber,
    anyText,
    fc.array(tie("value"), { maxLength: 5 }),
    fc.dictionary(anyText, tie("value"), { maxKeys: 5 }),
  ),
})).value;

/** A text that is JSON, nearly JSON, or nothing like it. */
export const anyJsonText: fc.Arbitrary<string> = fc.oneof(
  anyJson.map((value) => JSON.stringify(value)),
  fc.tuple(anyJson, fc.nat(), fc.string({ maxLength: 2 })).map(([value, at, inserted]) => {
    const text = JSON.stringify(value);
    const place = at % (text.length + 1);
    return text.slice(0, place) + inserted + text.slice(place + 1);
  }),
  fc.constantFrom("", "{", "[".repeat(5000), '{"a":'.repeat(3000), "1e999", "-", '"\\ud800"', "\u0000", "01", "{}{}"),
  anyText,
);
