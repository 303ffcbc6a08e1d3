/** The form of a rule of the model. */

import type { Model } from "./model.js";

/** What is wrong, followed by the jobs that it concerns. */
export type Finding = [text: string, ...jobs: { token: string }[]];
/** Rules by the name under which their violations are reported. */
export type Rules = Record<string, (model: Model) => Iterable<Finding>>;
