/** JSON that would keep a server busy is refused by a look at its text; all that a cluster can store is let through. */

import { requireParsable } from "../../../../runtime/server/http/protocol/costly-json.js";
import { t } from "../../../tap.js";

const MIB = 1024 * 1024;

t.test("what is nested deeply, or has very many parts", async (t) => {
  const refused = {
    "open brackets": ["[".repeat(MIB), "invalid"],
    "open objects": ['{"a":'.repeat(MIB), "invalid"],
    "empty arrays": [`[${"[],".repeat(MIB)}0]`, "too-large"],
    numbers: [`[${"0,".repeat(MIB)}0]`, "too-large"],
    "behind a text": [`["\\\\",${"[],".repeat(MIB)}0]`, "too-large"],
  } as const;
  for (const [name, [text, code]] of Object.entries(refused)) t.throws(() => requireParsable(text), { code }, name);
});

t.test("a value of any kind, up to its limit", async (t) => {
  const fine = {
    "brackets in a text": JSON.stringify("[{,".repeat(MIB)),
    "quotes and backslashes": JSON.stringify('"[\\'.repeat(MIB)),
    "as deep as a value may be": `${"[".repeat(256)}"${"x".repeat(MIB)}"${"]".repeat(256)}`,
    "a value of small numbers": `[${"0,".repeat(MIB / 2 - 1)}0]`,
    "a text without its end": `"${"[".repeat(MIB)}`,
  };
  for (const [name, text] of Object.entries(fine)) t.doesNotThrow(() => requireParsable(text), name);
});
