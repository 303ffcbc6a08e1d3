/** Entry of the dashboard. */

import { render } from "preact";
import { followCluster } from "./live/cluster.js";
import { signsInByLink } from "./live/owner-link.js";
import { applyTheme } from "./parts/theme.js";
import { Shell } from "./shell/shell.js";

applyTheme();
// The link of a restarted server differs only behind the `#`, so opening it in the same tab loads nothing.
addEventListener("hashchange", signsInByLink);
if (!signsInByLink()) {
  followCluster();
  render(<Shell />, document.getElementById("page") as HTMLElement);
}
