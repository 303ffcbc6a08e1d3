/**
 * Blocks of PL/pgSQL that give `ayes_send` the limits of `send()`. They contain no backslash and no question mark, because migration
 * tools and server settings give these characters a meaning.
 */

import { LIMITS } from "../../../../api/limits.js";
import { NESTING_LIMIT } from "../../../../support/json-shape.js";

/** Returns the statement that raises an error with this message. */
export type Refuse = (message: string) => string;

/**
 * The control, format, separator and private-use characters of Unicode, in hexadecimal. The list is written out because the text of
 * the function must not depend on the Unicode version of Node.
 */
const UNPRINTABLE = `0-1f 7f-9f ad 600-605 61c 6dd 70f 890-891 8e2 180e 200b-200f 2028-202e 2060-206f e000-f8ff fdd0-fdef feff fff0-fffb
  fffe-ffff 110bd 110cd 13430-1343f 1bca0-1bca3 1d173-1d17a e0000-e00ff e01f0-10ffff`;

function unprintableRanges(): string {
  const ranges = UNPRINTABLE.split(/\s+/).map((range) => {
    const [first, last = first] = range.split("-").map((digits) => Number.parseInt(digits, 16));
    return `"[${first},${last}]"`;
  });
  return `'{${ranges.join(",")}}'::int4range[]`;
}

/**
 * Checks `job_id` and `job_group`, and escapes them as `escapeForeign` does. It decodes UTF-8 itself, because the server's idea of a
 * character depends on its encoding and locale. Like JavaScript, it counts a character above U+FFFF twice.
 */
export function nameChecks(refuse: Refuse): string {
  const refusal = refuse(
    `id and group_name must have 1 to ${LIMITS.idCharacters} characters, and no invisible or control characters`,
  );
  return `  declare
    names text[] := array[job_id, job_group]; digits text; code bigint; units integer; stored text;
  begin
    for i in 1 .. 2 loop
      units := octet_length(names[i]);
      if units <= ${4 * LIMITS.idCharacters} and names[i] collate "C" ~ '[^ -~]' then
        units := 0;
        stored := '';
        for digits in select (regexp_matches(encode(convert_to(names[i], 'UTF8'), 'hex'), '[0-7].|[cd].{3}|e.{5}|f.{7}', 'g'))[1] loop
          code := ('x' || lpad(digits, 16, '0'))::bit(64)::bigint;
          if code > 127 then
            code := code % 64 + (code >> 8) % 64 * 64 + (code >> 24) % 8 * 262144
              + (code >> 16) % (case length(digits) when 6 then 16 else 64 end) * 4096;
          end if;
          if code::integer <@ any(${unprintableRanges()}) then
            ${refusal};
          end if;
          units := units + 1 + (code > 65535)::integer;
          stored := stored || case when code < 128 or getdatabaseencoding() in ('UTF8', 'SQL_ASCII', 'LATIN1')
            then convert_from(decode(digits, 'hex'), 'UTF8')
            when code <= 65535 then chr(92) || 'u' || lpad(to_hex(code), 4, '0')
            else chr(92) || 'u' || to_hex(55232 + code / 1024) || chr(92) || 'u' || to_hex(56320 + code % 1024) end;
        end loop;
        names[i] := stored;
      end if;
      if units not between 1 and ${LIMITS.idCharacters} then
        ${refusal};
      end if;
    end loop;
    job_id := names[1];
    job_group := names[2];
  end;`;
}

/**
 * Checks `job_data`, which is valid JSON. In `bare`, a tilde stands for the backslash of an escape, and later the strings are removed.
 * Fractions may be rounded, as over HTTP. The cast to `float8` refuses a number that is out of range.
 */
export function dataChecks(refuse: Refuse): string {
  return `  declare
    bare text collate "C" := replace(replace(replace(replace(job_data, '~', '_'), chr(92), '~'), '~~', '_'), '~"', '_');
    written numeric; rounded float8;
  begin
    if regexp_replace(bare, '~ud[89ab]..~ud[c-f]..', '', 'gi') ~* '~ud[89a-f]' then
      ${refuse("the data of a job must not contain a lone surrogate")};
    end if;
    bare := regexp_replace(bare, '"[^"]*"', '', 'g');
    if bare ~ '[0-9.]{16}|[0-9][eE]' then
      for written in select (regexp_matches(bare, '[0-9][0-9.eE+-]*', 'g'))[1] loop
        rounded := written;
        if written > ${2 ** 53} and written = trunc(written) and written not in (rounded::numeric, rounded::text::numeric) then
          ${refuse("the data of a job has a whole number that JavaScript would round. Cast the number to text")};
        end if;
      end loop;
    end if;
    bare := regexp_replace(bare, '[^][{}]+', '', 'g');
    if length(bare) > ${2 * NESTING_LIMIT} then
      perform from (select sum(case when bracket in ('[', '{') then 1 else -1 end) over (order by place) as depth
        from unnest(string_to_array(bare, null)) with ordinality brackets (bracket, place)) depths where depth > ${NESTING_LIMIT};
      if found then
        ${refuse(`the data of a job must not be nested deeper than ${NESTING_LIMIT} levels`)};
      end if;
    end if;
  end;`;
}
