/** Shows text from users: never as markup, and without characters that change the text beside it. */

/** Control characters, and those that change the direction of what follows. */
// biome-ignore lint/suspicious/noControlCharactersInRegex: they are what must be made visible
const INVISIBLE = /[\u0000-\u001f\u007f-\u009f\u061c\u200b\u200e\u200f\u2028-\u202e\u2060\u2066-\u2069\ufeff]/g;

/** A text in which everything can be seen. */
export function visible(text: string): string {
  return text.replace(INVISIBLE, (char) => `\\u${char.charCodeAt(0).toString(16).padStart(4, "0")}`);
}

/** Shows a text from users, cut when it is long. */
export function Text({ children, most = 400 }: { children: string; most?: number }) {
  const whole = visible(children);
  const cut = whole.length > most ? `${whole.slice(0, most)}…` : whole;
  return (
    <bdi class="text" title={cut === whole ? undefined : whole.slice(0, 4000)}>
      {cut}
    </bdi>
  );
}

/** Advice from the server, in which commands stand between backticks. */
export function Advice({ children }: { children: string }) {
  const pieces = visible(children).split("`");
  return <>{pieces.map((piece, index) => (index % 2 === 1 ? <code key={piece}>{piece}</code> : piece))}</>;
}

/** Several lines of it, as they stand. */
export function Lines({ children, class: named }: { children: string; class?: string | undefined }) {
  const lines = children.split(/\r?\n/).map(visible).join("\n");
  return (
    <pre class={named} dir="ltr">
      {lines}
    </pre>
  );
}

/** Says what has failed, if anything has. */
export function Alert({ children, class: named = "notice bad" }: { children: string | undefined; class?: string }) {
  return children ? (
    <p class={named} role="alert">
      <Text>{children}</Text>
    </p>
  ) : null;
}
