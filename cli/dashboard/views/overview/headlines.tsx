/** The top of the first page: the most urgent headline, and the others in smaller type below it. */

import { hrefOf } from "../../parts/route.js";
import { Advice, Text } from "../../parts/text.js";
import type { Headline } from "../headline.js";
import { PauseButton } from "../jobs/queue-actions.js";
import { askToRestart } from "../node-actions.js";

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
  const { tone, says, so, advice, txn, restart, pausing, link } = headline;
  const hasButtons = Boolean(pausing || link || txn !== undefined || (chaos && restart !== undefined));
  return (
    <div class={`state ${tone}`} data-tone={tone} data-buttons={String(hasButtons)}>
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
          {link && (
            <a class="button" href={link.href}>
              {link.label}
            </a>
          )}
          {chaos && restart !== undefined && (
            <button type="button" onClick={() => askToRestart(restart)}>
              Restart {restart}
            </button>
          )}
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
