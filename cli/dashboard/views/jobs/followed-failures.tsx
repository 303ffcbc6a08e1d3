/** Shows, before a retry, the failed steps after which a saga has begun other steps. */

import type { FollowedFailure } from "../../../../runtime/api/sagas.js";
import { visible } from "../../parts/text.js";

/** `chosen` receives the final failures that the operator wants to reopen. */
type Props = { failures: readonly FollowedFailure[]; chosen?: Set<FollowedFailure> };

export function FollowedFailures({ failures, chosen }: Props) {
  if (failures.length === 0) return null;
  return (
    <>
      <p>Check what the later steps have done. After a fallback or a refund, a repeated step can act twice.</p>
      {failures.map((failure) => {
        const { id, step, followedBy, runsAgain } = failure;
        const failed = visible(`"${step}" of job ${id}`);
        const later = visible(`although "${followedBy}" has begun after its failure.`);
        return (
          <p key={failed}>
            {runsAgain ? (
              `Step ${failed} will run again, ${later}`
            ) : (
              <label>
                <input type="checkbox" onChange={() => chosen?.delete(failure) || chosen?.add(failure)} />
                {` Reopen step ${failed}, ${later}`}
              </label>
            )}
          </p>
        );
      })}
    </>
  );
}
