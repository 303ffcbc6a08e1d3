/** Lists files, and shows or downloads one. A cluster's own server compares its replicas instead. */

import type { FilePage, FileStat } from "../../../runtime/api/files.js";
import { ask } from "../live/ask.js";
import { usePolled } from "../live/polled.js";
import { agoText, bytesText } from "../parts/amounts.js";
import { PageLink, PrefixField } from "../parts/fields.js";
import { route } from "../parts/route.js";
import { Alert } from "../parts/text.js";
import { FileText } from "./file-text.js";

const EVERY_MS = 3000;
const ROWS = "50";

export function FilesView() {
  const { query } = route.value;
  const [prefix, after] = [query.get("prefix") ?? "", query.get("after") ?? undefined];
  const list = (): Promise<FilePage> => ask("v1/files", { prefix, after, limit: ROWS });
  const { answer, problem } = usePolled(list, JSON.stringify([prefix, after]), EVERY_MS);
  const isEmpty = problem ? problem.code === "not-found" : answer?.files.length === 0;
  return (
    <section>
      <div class="head">
        <h1>Files</h1>
        <p class="filters">
          <PrefixField hint="path prefix" />
        </p>
      </div>
      {isEmpty ? (
        <p class="empty">There are no files{prefix && " with this prefix"}.</p>
      ) : (
        <Alert>{problem?.text}</Alert>
      )}
      {answer?.files.length ? <Listing files={answer.files} /> : null}
      <p class="filters under">
        {after && <PageLink text="First" />}
        {answer?.next?.after && <PageLink text="Next" after={answer.next.after} />}
      </p>
    </section>
  );
}

function Listing({ files }: { files: readonly FileStat[] }) {
  return (
    <div class="wide">
      <table class="key-table">
        <thead>
          <tr>
            <th scope="col">File</th>
            <th scope="col">Size</th>
            <th scope="col">Modified</th>
          </tr>
        </thead>
        <tbody>
          {files.map(({ path, size, modifiedAt }) => (
            <tr key={path}>
              <th scope="row">
                <FileText path={path} />
              </th>
              <td>{bytesText(size)}</td>
              <td>{agoText(modifiedAt, Date.now())}</td>
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}
