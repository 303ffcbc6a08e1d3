/** Scripts as files hold them: encodings, line ends, and where a file is no script. */

import { pieces } from "../../../cli/statements/parsing/pieces.js";
import { t } from "../../tap.js";

/** What is understood, and what is said of the rest: `LINE: message`. */
async function understood(content: string | Uint8Array): Promise<unknown[]> {
  const found: unknown[] = [];
  async function* source() {
    yield Buffer.from(content as string);
  }
  for await (const { line, statements, problem } of pieces(source())) {
    found.push(...(statements ?? [`${line}: ${problem.message}`]));
  }
  return found;
}

const put = (key: string, value: unknown) => ({ kind: "step", step: { kind: "put", key, value: { literal: value } } });

t.test("a script is the same with a byte-order mark and with all line ends", async (t) => {
  const text = '# one\nput a "Grün"\nput b {"x":\n1}\n';
  const forms: Record<string, string | Uint8Array> = {
    Unix: text,
    Windows: `\ufeff${text.replaceAll("\n", "\r\n")}`,
    "old Mac": text.replaceAll("\n", "\r"),
    "joined files": text.replace("put a", "\ufeffput a"),
  };
  for (const [name, content] of Object.entries(forms)) {
    t.same(await understood(content), [put("a", "Grün"), put("b", { x: 1 })], name);
  }
  t.same(await understood("# one\rput a 1\r\nput b 2\n"), [put("a", 1), put("b", 2)], "a comment ends with its line");
});

t.test("line ends and NULs within quotes are part of the text", async (t) => {
  t.same(await understood('put a "x\r\ny"\r\n'), [put("a", "x\r\ny")]);
  t.same(await understood('put a "x\ry"\nput b 1\n'), [put("a", "x\ry"), put("b", 1)]);
  t.same(await understood('put a "x\ry"\rput b 1\r'), [put("a", "x\ry"), put("b", 1)]);
  t.same(await understood('put "\0" [1,\n2]\n'), [put("\0", [1, 2])]);
});

t.test("a line that is no text is refused, and the others are understood", async (t) => {
  const found = await understood(Buffer.from('put a 1\nput t "Gr\xfcn"\nput b 2\n', "latin1"));
  t.match(found, [put("a", 1), /^2: the input is not UTF-8\. Save it as UTF-8/, put("b", 2)]);
  t.match(await understood(Buffer.from("\ufeffput a 1", "utf16le")), [/^1: the input is not UTF-8/]);
  t.match(await understood(Buffer.from([0x1f, 0x8b, 8, 0, 0xff])), [/^1: the input is not UTF-8/]);
});
