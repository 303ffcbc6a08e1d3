/** The built page as a module, so that bundlers include it. `cli/build/embedded-page.ts` writes it, and `package.json` names it. */
declare module "#dashboard-page" {
  /** The texts of the files, by their paths. */
  export const FILES: Readonly<Record<string, string>>;
}
