// The backups in this member's repository, and when each store was last saved.

import { show } from "./dom.js";
import { ago, day, number, size, span, word } from "./format.js";
import { call } from "./member.js";
import {
  badge, box, code, fact, facts, followed, FRESH_MS, manualLink, note, rows, section, small, title,
} from "./parts.js";
import { allStores, storeLink } from "./stores.js";

const LIST_MS = 60_000; // each list reads many files of the repository

async function repository() {
  const { place, every_seconds, backups, more } = await call("backups");
  if (!place) return note("This member makes no backups. ", manualLink("docs/operating/backup.md#on-a-schedule"));
  return [rows("backups", {
    Backup: (b) => b.name,
    State: (b) => badge(b.state),
    Began: (b) => [day(b.time_ms), small(b.by && `on ${b.by}`)],
    Size: (b) => size(b.bytes),
    Added: (b) => size(b.added_bytes),
  }, backups), small(`Every ${span(every_seconds)}, to `, code(place), more > 0 && `. ${number(more)} more are older`)];
}

function siteFact({ role, backup, lag_seconds, waits_for }) {
  const lag = lag_seconds == null ? "" : `, ${span(lag_seconds)} behind`;
  return fact("Site", word(role) + lag,
    [backup > 0 && `at the backup ${backup}`, waits_for && `held up: ${waits_for}`].filter(Boolean).join("; "));
}

export function open({ root, report: first }) {
  const [top, list, bottom] = [box("summary"), box("repository"), box("details")];
  show(root, title(null, "Backups"), top, section("Repository"), list, section("Stores"), bottom);
  show(list, note("Loading…"));
  const reload = followed(list, repository, LIST_MS);
  let listed = first;
  return (report) => {
    const retries = list.querySelector("[role=alert]") && report.time_ms - listed.time_ms >= FRESH_MS;
    if (retries || report.cluster_backup_ms !== listed.cluster_backup_ms) {
      listed = report;
      reload();
    }
    const stores = allStores(report);
    show(top, facts(report.site && siteFact(report.site),
      fact("Last backup of the whole cluster", ago(report.cluster_backup_ms, report.time_ms)),
      fact("Stores without a backup", number(stores.filter((store) => !store.backup_ms).length)),
      report.objects && fact("Deleted bytes that backups hold", size(report.objects.backup_bytes))));
    show(bottom, rows("stores",
      { Store: storeLink, Kind: (s) => code(s.kind), "Last backup": (s) => ago(s.backup_ms, report.time_ms) }, stores));
  };
}
