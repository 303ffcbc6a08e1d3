/**
 * The programs that must observe something else than with the last release, because that release is wrong. After a release, set
 * `LAST_RELEASE` and empty the list.
 */

import type { Release } from "../runtime/released.js";
import type { ProgramName } from "./programs.js";

export const LAST_RELEASE: Release = "0.11.0";

/** `right` is an earlier release that observes the right values, or the values themselves. `changelog` is part of a line there. */
type Correction = { right: Release | readonly string[]; changelog: string };

export const CORRECTIONS: Partial<Record<ProgramName, Correction>> = {};
