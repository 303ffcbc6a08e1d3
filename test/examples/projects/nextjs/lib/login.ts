/** Stands in for the login of an application. */
export function isAdmin(cookie: string | null | undefined): boolean {
  return cookie === "session=admin";
}
