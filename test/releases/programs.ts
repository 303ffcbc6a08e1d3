/** All programs of the suite, by name. */

import { CLIENT_PROGRAMS } from "./programs/clients.js";
import { CLUSTER_PROGRAMS } from "./programs/cluster.js";
import { DATA_PROGRAMS } from "./programs/data.js";
import { FUNCTION_PROGRAMS } from "./programs/functions.js";
import { HTTP_PROGRAMS } from "./programs/http.js";
import { JOB_PROGRAMS } from "./programs/jobs.js";
import { LIBRARY_PROGRAMS } from "./programs/libraries.js";
import { OPERATOR_PROGRAMS } from "./programs/operators.js";
import { POOL_PROGRAMS } from "./programs/pools.js";
import { QUERY_PROGRAMS } from "./programs/query-counts.js";
import { REJECTION_PROGRAMS } from "./programs/rejections.js";
import { STREAM_PROGRAMS } from "./programs/streams.js";
import { UPLOAD_PROGRAMS } from "./programs/uploads.js";

export const PROGRAMS = {
  ...CLUSTER_PROGRAMS,
  ...LIBRARY_PROGRAMS,
  ...STREAM_PROGRAMS,
  ...QUERY_PROGRAMS,
  ...FUNCTION_PROGRAMS,
  ...REJECTION_PROGRAMS,
  ...CLIENT_PROGRAMS,
  ...UPLOAD_PROGRAMS,
  ...JOB_PROGRAMS,
  ...HTTP_PROGRAMS,
  ...DATA_PROGRAMS,
  ...OPERATOR_PROGRAMS,
  ...POOL_PROGRAMS,
};

export type ProgramName = keyof typeof PROGRAMS;
