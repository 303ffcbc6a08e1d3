/** Reads what Prometheus would read: one number for each name with its labels, and what each metric says of itself. */

export type Exposed = { values: ReadonlyMap<string, number>; types: ReadonlyMap<string, string> };

const SAMPLE = /^([a-z_][a-z0-9_]*)(\{(?:[a-z_]+="(?:[^"\\\n]|\\.)*",?)*\})? (\S+)$/i;

/** Throws at a line that is not of the format, at a sample that comes twice, and at a metric that does not say what it is. */
export function readExposition(text: string): Exposed {
  const lines = text.split("\n").filter(Boolean);
  const comments = lines.filter((line) => line.startsWith("#"));
  const about = (word: string) => new Map(comments.flatMap((line) => commentOf(line, word)));
  const [types, helps] = [about("TYPE"), about("HELP")];
  for (const name of types.keys()) if (!helps.has(name)) throw new Error(`${name} has no help text`);
  const samples = lines.filter((line) => !line.startsWith("#")).map(sampleOf);
  const values = new Map(samples);
  if (values.size < samples.length) throw new Error("a sample comes twice");
  return { values, types };
}

function commentOf(line: string, wanted: string): [string, string][] {
  const [, word, name = "", rest = ""] = /^# (HELP|TYPE) (\S+) (.+)$/.exec(line) ?? [];
  if (word === undefined) throw new Error(`neither help nor type: ${line}`);
  return word === wanted ? [[name, rest]] : [];
}

function sampleOf(line: string): [string, number] {
  const [, name, labels = "", value] = SAMPLE.exec(line) ?? [];
  if (name === undefined) throw new Error(`no sample: ${line}`);
  return [name + labels, Number(value === "+Inf" ? Number.POSITIVE_INFINITY : value)];
}

/** The sum over all samples of a metric whose labels contain these. */
export function sumOf({ values }: Exposed, name: string, ...labels: readonly string[]): number {
  const meant = [...values].filter(
    ([sample]) => (sample === name || sample.startsWith(`${name}{`)) && labels.every((label) => sample.includes(label)),
  );
  return meant.reduce((sum, [, value]) => sum + value, 0);
}
