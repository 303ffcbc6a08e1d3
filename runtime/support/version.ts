/** Which version of the package this is: a constant, since a bundled program has no manifest beside it. */

export const VERSION = "0.1.0";
