/** Exchanges the owner's token in a printed link for a cookie. */

/** What follows the `&` is the page's own fragment. */
const LINK = /^#token=([\w-]+)(?:&(.*))?$/;

/** Returns whether the address has a token. It then takes the token out of the address, signs in, and loads the page again. */
export function signsInByLink(): boolean {
  const [, token, rest] = LINK.exec(location.hash) ?? [];
  if (token === undefined) return false;
  history.replaceState(undefined, "", rest ? `#${rest}` : location.pathname);
  const headers = { "content-type": "application/json", "x-ayes": "session" };
  const reload = (): void => location.reload();
  void fetch("v1/session", { method: "POST", headers, body: JSON.stringify({ token }) }).then(reload, reload);
  return true;
}
