/** Decides whether a test that needs a server, a browser or a driver runs, is skipped, or fails. */

const DATABASES = ["postgres", "mariadb", "mysql", "sqlite", "pglite", "etcd"] as const;

/** Returns the reason to skip a test on Windows, which lacks `what`, or false on other systems. */
export function skipOnWindows(what: string): string | false {
  return process.platform === "win32" && `Windows has no ${what}`;
}

const isCi = !["", "0", "false"].includes(process.env.CI ?? "");
const onlyDatabase = process.env.AYES_TEST_DATABASE || undefined;

if (onlyDatabase !== undefined && !DATABASES.some((name) => name === onlyDatabase))
  throw new Error(`AYES_TEST_DATABASE is "${onlyDatabase}", but it must be one of ${DATABASES.join(", ")}.`);

/**
 * Returns the reason to skip the tests that need `what`, or false if it is installed. Under `CI` on Linux it throws instead of
 * returning a reason, because a run that passes there must have tested everything.
 */
export function skipWithout(what: string, isInstalled: boolean): string | false {
  if (isInstalled) return false;
  if (isCi && process.platform === "linux")
    throw new Error(`${what} is not installed. Under CI this is a failure; .ci/run installs what the tests need.`);
  return `${what} is not installed`;
}

/** The same for a server. The tests start servers with the programs, users and signals of POSIX. */
export function skipWithoutServer(what: string, isInstalled: boolean): string | false {
  return process.platform === "win32" ? `the tests cannot start ${what} on Windows` : skipWithout(what, isInstalled);
}

/** Returns the reason to skip the tests of a database that `AYES_TEST_DATABASE` leaves out, or false. */
export function skipUnlessChosen(database: (typeof DATABASES)[number]): string | false {
  return onlyDatabase !== undefined && onlyDatabase !== database && `AYES_TEST_DATABASE is ${onlyDatabase}`;
}
