/** The page of files, which shows, downloads, uploads, renames and deletes them. */

import type { FileStat } from "../../../../runtime/api/files.js";
import { may } from "../../live/session.js";
import { agoText } from "../../parts/amounts.js";
import { confirm } from "../../parts/confirm.js";
import { PrefixField } from "../../parts/fields.js";
import { route } from "../../parts/route.js";
import { visible } from "../../parts/text.js";
import { readFiles } from "../replicas.js";
import { changeFiles } from "./file-changes.js";
import { FileText } from "./file-text.js";
import { Change, Listing, useListing } from "./listing.js";
import { Upload } from "./upload.js";

export function FilesView() {
  const prefix = route.value.query.get("prefix") ?? "";
  const listed = useListing("file", prefix, readFiles);
  return (
    <section>
      <div class="head">
        <h1>Files</h1>
        <p class="filters">
          <PrefixField hint="path prefix" />
        </p>
      </div>
      {may("transact") && <Upload folder={prefix.slice(0, prefix.lastIndexOf("/") + 1)} again={listed.again} />}
      <Listing
        listed={listed}
        extra={{ title: "Modified", of: ({ modifiedAt }) => agoText(modifiedAt, Date.now()) }}
        name={(_, file) => <FileText file={file} />}
        actions={(file) => (
          <>
            <Change label="Rename" of={file.path} ask={() => askToRename(file, listed.again)} />
            <Change label="Delete" of={file.path} ask={() => askToDelete(file, listed.again)} />
          </>
        )}
      />
    </section>
  );
}

function askToRename({ path: source, version }: FileStat, again: () => void): void {
  const rename = async (path: string): Promise<void> => {
    if (path === source) return;
    const operations = [
      { op: "copyFile", path, source },
      { op: "deleteFile", path: source },
    ];
    await changeFiles(operations, [{ path: source, version }, { path }]);
  };
  confirm({
    title: `Rename ${visible(source)}`,
    body: (
      <div class="dialog-fields">
        <input name="path" class="mono" aria-label="New path" required defaultValue={source} />
      </div>
    ),
    yes: "Rename",
    act: (form) => rename(String(form.get("path"))).finally(again),
  });
}

function askToDelete({ path, version }: FileStat, again: () => void): void {
  confirm({
    title: `Delete ${visible(path)}?`,
    body: <p>This cannot be undone.</p>,
    yes: "Delete",
    act: () => changeFiles([{ op: "deleteFile", path }], [{ path, version }]).finally(again),
  });
}
