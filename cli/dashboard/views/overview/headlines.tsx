/** The top of the first page: the most urgent headline, and the others in smaller type below it. */

import { hrefOf } from "../../parts/route.js";
import { Advice, Text } from "../../parts/text.js";
import type { Headline } from "../headline.js";
import { PauseButton } from "../jobs/queue-actions.js";
import { MendButton } from "../links.js";
import { mayApply, RemedyButton } from "../node-actions.js";

export function Headlines({ headlines, chaos = false }: { headlines: readonly Headline[]; chaos?: boolean }) {
  return (
    <>
      {headlines.map((headline, index) => (
        <Headlined key={`${index}`} headline={headline} chaos={chaos} Heading={index === 0 ? "h1" : "h2"} />
      ))}
    </>
  );
}

type HeadlinedProps = { headline: Headline; chaos: boolean; Heading: "h1" | "h2" };

function Headlined({ headline, chaos, Heading }: HeadlinedProps) {
  const { tone, says, so, advice, txn, pausing, link, isOutage } = headline;
  const offered = (headline.remedies ?? []).filter((remedy) => mayApply(remedy, chaos));
  // The advice for two nodes can name the same command.
  const remedies = new Map(offered.map((remedy) => [JSON.stringify(remedy), remedy]));
  const cuts = chaos ? headline.cuts : undefined;
  const hasButtons = Boolean(cuts || pausing || link || txn !== undefined || remedies.size > 0);
  return (
    <div class={`state ${tone} ${isOutage ? "is-outage" : ""}`} data-tone={tone} data-buttons={String(hasButtons)}>
      <Heading>
        <Text>{says}</Text>
      </Heading>
      <p>
        <Text>{so}</Text>
        {advice && <Advice>{` ${advice}`}</Advice>}
      </p>
      {hasButtons && (
        <p class="filters">
          {pausing && <PauseButton {...pausing} />}
          {cuts && <MendButton cuts={cuts} />}
          {link && (
            <a class="button" href={link.href}>
              {link.label}
            </a>
          )}
          {[...remedies].map(([key, remedy]) => (
            <RemedyButton key={key} {...remedy} />
          ))}
          {txn !== undefined && (
            <a class="button" href={hrefOf("transactions", txn)}>
              See what happened
            </a>
          )}
        </p>
      )}
    </div>
  );
}
