// The disks that hold the bytes of objects and files.

import { html, show } from "./dom.js";
import { counted, number, size, span } from "./format.js";
import { badge, bar, fact, facts, manualLink, note, rows, small, title } from "./parts.js";
import { copiesOf, storedBytes, storesOf } from "./stores.js";

export const DISK_COLUMNS = {
  Disk: (d) => [html("strong", {}, d.member), small(html("code", {}, d.path))],
  State: (d) => [
    badge(d.state),
    small(d.state === "drained" ? "may be taken out" : d.faults > 0 && counted(d.faults, "fault")),
  ],
  Zone: (d) => d.zone,
  Copies: (d) => [number(d.copies), small(size(d.used_bytes))],
  Space: (d) => [
    bar(1 - d.free_bytes / d.total_bytes || 0),
    small(`${size(d.free_bytes)} of ${size(d.total_bytes)} free`),
  ],
};

function scrub({ scrub_progress, scrub_ended_ms }, now) {
  if (scrub_progress !== null) return `${Math.floor(100 * scrub_progress)}%`;
  return scrub_ended_ms === null ? "None yet" : `${span((now - scrub_ended_ms) / 1000)} ago`;
}

function objectFacts(report) {
  const { objects, time_ms: now } = report;
  const free = objects.disks.filter((d) => d.state === "ok").reduce((sum, d) => sum + d.free_bytes, 0);
  return [
    fact("Objects and files", size(storedBytes(report)),
      `${size(objects.bytes)} in ${counted(objects.extents, "extent")}; the rest is records and small objects`),
    fact("Free on the disks", size(free), `copies of each byte: ${number(objects.wanted_copies)}`),
    ...(objects.may_fail ? [
      fact("May fail", counted(objects.may_fail.disks, "disk"),
        `or ${counted(objects.may_fail.machines, "machine")}, or ${counted(objects.may_fail.zones, "zone")}`),
      fact("Erasure coding", objects.scheme || "none",
        `${counted(objects.coded_extents, "extent")} coded, ${size(objects.dead_bytes)} dead`),
    ] : []),
    fact("Trash", size(objects.trash_bytes), `backups hold ${size(objects.backup_bytes)}`),
    fact("Missing copies", number(objects.missing_copies), `${number(objects.repaired_copies)} repaired so far`,
      objects.missing_copies > 0),
    fact("Moving copies", number(objects.moving_copies), `${number(objects.moved_copies)} moved so far`),
    fact("Scrub", scrub(objects, now), `${counted(objects.bad_blocks, "bad block")} so far`),
  ];
}

export const open = ({ root }) => (report) => show(root, title(null, "Disks"), report.objects
  ? [facts(objectFacts(report)), rows("disks", DISK_COLUMNS, report.objects.disks)]
  : note("This cluster stores no objects or files. ", manualLink("docs/operating/objects.md")),
copiesOf(storesOf(report, "files")[0]));
