/** Hides the credentials of URLs. It does not parse them, because the URL in an error is often the one that could not be parsed. */

const HIDDEN = "***";

/** The end of a scheme, and a user. A URL that was mistaken for a path has only one slash. */
const USER = /\w:\/\/?[^\s:/["]{0,256}:/;
/**
 * What follows the colon is a port if the URL ends without an `@`, if the `@` begins a path segment, as in `/@scope`, or if it stands in
 * a parameter.
 */
const PORT = /\d{1,5}(?:(?:[/?,.:;)'`\\][^\s@"]{0,1024})?(?:[\s"]|$|\/@)|\/[\w.%-]{0,256}\?\w{1,32}=)/;
/** A password that was not escaped can contain any character, so it ends at the last `@`. The bounds keep the search linear. */
const PASSWORD = /[^@\n]{0,4096}(?:@[^\s"]{0,256})?(?=@)/;

/** The first group of each pattern is kept, and the rest of its match is hidden. */
const CREDENTIALS: readonly RegExp[] = [
  new RegExp(`(${USER.source})(?!${PORT.source})${PASSWORD.source}`, "g"),
  // In a quoted URL without a scheme, only the port tells the password from a key such as "user:ann@example.com".
  /("[\w.-]{1,64}:)[^\s"/]{1,256}(?=@[\w.-]{1,256}:\d)/g,
  // A user without a password is a token in HTTP.
  /(https?:\/\/)[\w.%-]{1,1024}(?=@)/gi,
  // These are the parameters of a query, and the password in the connection strings of libpq and ODBC.
  /([?&;][\w-]{0,32}(?:password|passwd|pwd|secret|token|api[_-]?key|signature)=|\bpassword=)(?:'[^'\n]{0,256}'|[^\s&"]+)/gi,
];

/** Returns the text with `***` in place of the passwords and tokens in its URLs. Call it before the text is shortened. */
export function redactUrls(text: string): string {
  return CREDENTIALS.reduce((redacted, pattern) => redacted.replace(pattern, `$1${HIDDEN}`), text);
}
