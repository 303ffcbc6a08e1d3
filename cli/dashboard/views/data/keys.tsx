/** The page of keys: their values and expiries, and a line for statements. */

import { isAdmin, may } from "../../live/session.js";
import { PrefixField } from "../../parts/fields.js";
import { keyText } from "../../parts/key.js";
import { route } from "../../parts/route.js";
import { Text, visible } from "../../parts/text.js";
import { typedKey } from "../../parts/typed.js";
import { clockText } from "../jobs/labels.js";
import { type Entry, readKeys } from "../replicas.js";
import { StatementLine } from "../statements.js";
import { askToDelete, askToPut } from "./key-changes.js";
import { Change, Listing, useListing } from "./listing.js";

export function KeysView() {
  const listed = useListing("key", typedKey(route.value.query.get("prefix") ?? ""), readKeys);
  const actions = (entry: Entry) => {
    const name = keyText(entry.key);
    return (
      <>
        {entry.bytes !== undefined && (
          <a
            href={`data:application/octet-stream;base64,${entry.bytes}`}
            download={name}
            aria-label={`Download ${visible(name)}`}
          >
            Download
          </a>
        )}
        <Change label="Edit" of={name} ask={() => askToPut(entry, listed.again)} />
        <Change label="Delete" of={name} ask={() => askToDelete(entry, listed.again)} />
      </>
    );
  };
  return (
    <section>
      <div class="head">
        <h1>Keys</h1>
        <p class="filters">
          <PrefixField hint="key prefix" />
          {may("transact") && (
            <button type="button" onClick={() => askToPut(undefined, listed.again)}>
              New key
            </button>
          )}
        </p>
      </div>
      {isAdmin() && may("transact") && <StatementLine />}
      <Listing
        listed={listed}
        extra={{ title: "Expires", of: ({ expiresAt }) => (expiresAt ? clockText(expiresAt) : "never") }}
        name={(name) => <Text most={200}>{name}</Text>}
        actions={actions}
      />
    </section>
  );
}
