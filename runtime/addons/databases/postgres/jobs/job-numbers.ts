/** Keeps the sequence of the job table ahead of its rows. Logical replication and some restores copy rows without their sequence. */

import { JOBS_TABLE } from "../../jobs/layout.js";
import { literalOf } from "../dialect.js";
import { catchUp, type Numbering } from "../keys/change-numbers.js";
import { dollarQuoted } from "./stored-function.js";

export const NUMBER_TAKEN: string = `the sequence of ${JOBS_TABLE} returned a number that is already in use`;

export function jobNumberingIn(place: string): Numbering {
  return { table: place + JOBS_TABLE, sequence: `to_regclass(${literalOf(`${place}${JOBS_TABLE}_number_seq`)})` };
}

/** The last number drawn. It is null if the sequence is missing, or if this role may not use it, which an identity column allows. */
export function lastJobNumberIn(place: string): string {
  const { sequence } = jobNumberingIn(place);
  return `case when has_sequence_privilege(${sequence}, 'usage') then pg_sequence_last_value(${sequence}) end`;
}

/** PL/pgSQL that moves the sequence past the stored numbers, if this role may. */
export function catchingUpIn(place: string): string {
  const numbering = jobNumberingIn(place);
  return `if has_sequence_privilege(${numbering.sequence}, 'usage') then
      perform number from (${catchUp(numbering)}) moved;
    end if;`;
}

/** The same as a statement. It gives up where it cannot help, because a send that meets a used number reports that itself. */
export function catchUpJobsIn(place: string): string {
  return `do ${dollarQuoted(`begin
    set local lock_timeout = 500;
    ${catchingUpIn(place)}
  exception when lock_not_available or insufficient_privilege or read_only_sql_transaction then null;
  end`)}`;
}
