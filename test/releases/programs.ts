/** All programs of the suite, by name. */

import { CLIENT_PROGRAMS } from "./programs/clients.js";
import { FUNCTION_PROGRAMS } from "./programs/functions.js";
import { JOB_PROGRAMS } from "./programs/jobs.js";
import { REJECTION_PROGRAMS } from "./programs/rejections.js";
import { UPLOAD_PROGRAMS } from "./programs/uploads.js";

export const PROGRAMS = {
  ...FUNCTION_PROGRAMS,
  ...REJECTION_PROGRAMS,
  ...CLIENT_PROGRAMS,
  ...UPLOAD_PROGRAMS,
  ...JOB_PROGRAMS,
};

export type ProgramName = keyof typeof PROGRAMS;
