/** The parts of advice that differ between operating systems. */

const IS_WINDOWS = process.platform === "win32";

/** The environment variable that `os.tmpdir()` reads first. */
export const TEMPORARY_VARIABLE: string = IS_WINDOWS ? "TEMP" : "TMPDIR";
/** The command that gives a folder to another user. */
export const OWNER_COMMAND: string = IS_WINDOWS ? "takeown /R /F" : "chown -R";
