// File systems, with their snapshots and mounts.

import { html } from "./dom.js";
import { counted, day, number, size } from "./format.js";
import { call, caller } from "./member.js";
import {
  ask, badge, box, button, deleteButton, fact, facts, field, finalText, link, live, manualLink, rows, section, small,
} from "./parts.js";
import { backupFact, listPage, quotaUse, stateFact, storePage } from "./stores.js";

export const tile = {
  about: "POSIX",
  service: "Mounts",
  manual: "docs/using/mount.md",
  unit: "commits a second",
  figures: (_, row) => row && [counted(row["file systems"], "file system"), counted(row.mounts, "mount")],
};

const describe = (target) => call("fs", { target });
const SIZES = { "Files and folders": ({ files }) => number(files), Size: ({ bytes }) => size(bytes) };

function takeSnapshot(target) {
  const name = html("input", { required: "" });
  ask("Take a snapshot", field("Name", name), "Take", async () => {
    const [, ...warnings] = (await call("fs/snapshot", { target, key: name.value })).trim().split("\n");
    return warnings.length > 0 && finalText(`It is taken, but ${warnings.join("; ")}.`);
  });
}

async function details(store, report) {
  const target = store.name;
  const [fs, { root }] = [await describe(target), caller];
  const remove = ({ name }) => deleteButton("snapshot", `${target}@${name}`, "Files that only it has are lost.",
    () => call("fs/rm-snapshot", { target, key: name }));
  return [
    facts(stateFact(store), fact("Files and folders", number(fs.files)),
      fact("Size", size(fs.bytes), quotaUse({ ...fs, data_bytes: fs.bytes })),
      fact("Held by snapshots", size(fs.held_bytes), `schedule: ${fs.schedule}`), backupFact(store, report)),
    section("Snapshots", root && button("Take a snapshot", () => takeSnapshot(target))),
    rows("snapshots", {
      Name: (s) => [html("bdi", {}, s.name), small(s.scheduled && "scheduled")],
      Taken: (s) => day(s.time_ms),
      ...SIZES,
      ...(root && { Actions: remove }),
    }, fs.snapshots.reverse()),
    section(root ? "Mounts" : "Your mounts"),
    rows("mounts", {
      Host: (m) => [m.host, small(`session ${m.session}`)],
      State: (m) => badge(m.lapsed ? "lapsed" : "live"),
      User: (m) => m.user || "–",
      May: (m) => (m.read_only ? "Read" : "Write"),
    }, fs.mounts),
  ];
}

export function open(page) {
  const own = box("summary");
  if (page.path[0]) return storePage(page, link(["fs"], "File systems"), "file_system", own, live(own, details));
  return listPage(page, "File systems", "file_system", describe,
    { ...SIZES, Snapshots: (fs) => number(fs.snapshots?.length) }, ["There is none. ", manualLink(tile.manual)]);
}
