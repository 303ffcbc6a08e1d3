/** Every bug that is planted. */

import { BOUND_MUTANTS } from "./bounds.js";
import { BY_VOTES_MUTANTS } from "./by-votes.js";
import { CONCLUSION_MUTANTS } from "./conclusions.js";
import { CONSTRAINTS } from "./constraints.js";
import { EXPIRY_MUTANTS } from "./expiries.js";
import { FILE_MUTANTS } from "./files.js";
import { FOLDERS } from "./folders.js";
import { FORCED_MUTANTS } from "./forced.js";
import { FORGETTING_MUTANTS } from "./forgetting.js";
import { JOB_MUTANTS } from "./jobs.js";
import { JOURNAL_MUTANTS } from "./journal.js";
import { LEAK_MUTANTS } from "./leaks.js";
import { MEMBER_MUTANTS } from "./members.js";
import { MUTANTS, type Mutant } from "./mutants.js";
import { ONE_PHASE_MUTANTS } from "./one-phase.js";
import { OPERATOR_MUTANTS } from "./operator.js";
import { POSITION_MUTANTS } from "./positions.js";
import { READS } from "./reads.js";
import { REGISTER_MUTANTS } from "./register.js";
import { SAGA_MUTANTS } from "./sagas.js";
import { SCENARIO_MUTANTS } from "./scenarios.js";
import { STORES } from "./stores.js";
import { THREE_PHASE } from "./three-phase.js";
import { UPLOAD_MUTANTS } from "./uploads.js";
import { WAITING_MUTANTS } from "./waiting.js";

export const ALL: readonly Mutant[] = [
  ...MUTANTS,
  ...CONCLUSION_MUTANTS,
  ...JOURNAL_MUTANTS,
  ...POSITION_MUTANTS,
  ...THREE_PHASE,
  ...CONSTRAINTS,
  ...READS,
  ...EXPIRY_MUTANTS,
  ...FILE_MUTANTS,
  ...FOLDERS,
  ...STORES,
  ...FORCED_MUTANTS,
  ...REGISTER_MUTANTS,
  ...BY_VOTES_MUTANTS,
  ...FORGETTING_MUTANTS,
  ...MEMBER_MUTANTS,
  ...OPERATOR_MUTANTS,
  ...ONE_PHASE_MUTANTS,
  ...JOB_MUTANTS,
  ...SAGA_MUTANTS,
  ...UPLOAD_MUTANTS,
  ...LEAK_MUTANTS,
  ...BOUND_MUTANTS,
  ...WAITING_MUTANTS,
  ...SCENARIO_MUTANTS,
];
