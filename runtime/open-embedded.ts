/** Opens the engine of a cluster in this process, with its add-ons. Entries load this file on demand. */

import { FolderService } from "./addons/folders/folder-service.js";
import { clusterStatsReader, queueMetrics } from "./addons/jobs/metrics.js";
import type { OpenOptions } from "./api/cluster/open-options.js";
import type { EmbeddedEngine } from "./cluster/engine.js";
import { openCluster } from "./cluster/open.js";

export function openEmbedded(options: OpenOptions): Promise<EmbeddedEngine> {
  return openCluster(options, {
    folders: (ground) => new FolderService(ground),
    queueMetrics(cluster) {
      const reader = clusterStatsReader(cluster);
      return () => queueMetrics(reader);
    },
  });
}
