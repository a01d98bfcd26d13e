// Volumes: SQLite databases.

import { ago, counted, size, span } from "./format.js";
import { call } from "./member.js";
import { box, fact, facts, link, live, manualLink } from "./parts.js";
import { backupFact, listPage, quotaUse, stateFact, storePage } from "./stores.js";

export const tile = {
  about: "SQLite",
  service: "SQLite",
  manual: "docs/using/sqlite.md",
  figures: (_, row) => row && [counted(row.volumes, "database"), counted(row.sessions, "connection")],
};

const describe = (target) => call("volume", { target });

async function details(store, report) {
  const volume = await describe(store.name);
  return facts(stateFact(store), fact("Database", size(volume.bytes)),
    fact("Last commit", ago(volume.commit_ms, report.time_ms)),
    fact("History", span(volume.keep_ms / 1000), `${quotaUse(store) || size(store.data_bytes)} with the database`),
    backupFact(store, report));
}

export function open(page) {
  const own = box("summary");
  if (page.path[0]) return storePage(page, link(["volumes"], "Volumes"), "volume", own, live(own, details));
  return listPage(page, "Volumes", "volume", describe, { Database: ({ bytes }) => size(bytes) },
    ["There is none. ", manualLink(tile.manual)]);
}
