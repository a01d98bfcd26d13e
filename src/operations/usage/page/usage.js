// The space and the quota of everything that the user may read.

import { html, show, svg } from "./dom.js";
import { counted, number, size } from "./format.js";
import { call } from "./member.js";
import { address, bar, bdi, box, colour, link, live, manualLink, rows, small, title } from "./parts.js";

const REFRESH_MS = 5000;
const MOST_OWNERS = 3;
const VIEWS = {
  "": ["Largest", {}],
  fullest: ["Fullest", { fullest: "1" }],
  owners: ["By owner", { by: "owner" }],
  kinds: ["By kind", { by: "kind" }],
};
const KINDS = {
  bucket: "Bucket", fs: "File system", subtree: "Subtree", volume: "Volume", store: "Store", trash: "Trash",
};
const SECTIONS = { bucket: "buckets", fs: "fs", volume: "volumes" };
const PARTS = [
  ["live", "Live", 0], ["versions", "Old versions", 3], ["uploads", "Open uploads", 1],
  ["snapshots", "Snapshots", 2], ["trash", "Trash", 6],
];

const total = (row) => PARTS.reduce((sum, [part]) => sum + (row[part] ?? 0), 0);
const key = (tone, text) => html("span", { class: `key ${colour(tone)}` }, text);
const ownerLink = (owner) => link(["usage", "owner", owner], owner);

// All rows have one scale, on which `most` fills the column.
function stack(row, most) {
  const parts = PARTS.filter(([part]) => row[part] > 0);
  let end = 0;
  const pieces = parts.map(([part, , tone]) => {
    const [x, width] = [end, (100 * row[part]) / most];
    end += width;
    return svg("rect", { class: colour(tone), x: `${x}%`, width: `${width}%`, height: "100%" });
  });
  return [svg("svg", { class: "stack", "aria-hidden": true }, pieces),
    small(parts.map(([part, name, tone]) => key(tone, `${name} ${size(row[part])}`)))];
}

function quota({ used, quota: limit }) {
  if (!limit) return small("None");
  const share = used / limit;
  return html("div", { class: share >= 0.95 ? "bad" : share >= 0.8 ? "warn" : "good" }, bar(share),
    small(`${number(Math.floor((100 * used) / limit))}% of ${size(limit)}`));
}

function thing({ kind, name }) {
  if (kind === "trash") return [html("strong", {}, "Trash"), small("of all buckets and file systems")];
  return [html("strong", {}, SECTIONS[kind] ? link([SECTIONS[kind], name]) : bdi(name)), small(KINDS[kind] ?? kind)];
}

const owners = (row) => [
  ...row.owners.slice(0, MOST_OWNERS).map((owner) => html("div", {}, ownerLink(owner))),
  small(row.owners.length === 0 ? "None" : row.owners.length > MOST_OWNERS &&
    `and ${number(row.owners.length - MOST_OWNERS)} more`),
];
const sum = (name, { count }) => [html("strong", {}, name), small(counted(count, "thing"))];
const FIRST_COLUMNS = {
  "": { Name: thing, Owner: owners },
  owner: { Owner: (row) => sum(row.owners.length > 0 ? ownerLink(row.owners[0]) : "No owner", row) },
  kind: { Kind: (row) => sum(link(["usage", "kind", row.kind], KINDS[row.kind] ?? row.kind), row) },
};

async function table(query) {
  const { usage, left_out, incomplete } = await call("usage", query);
  const most = Math.max(1, ...usage.map(total));
  return [
    incomplete && html("p", { class: "card padded error", role: "alert" },
      "Rows may be missing, because this member lacks the figures of some stores. ", link([""], "See the overview")),
    rows("usage", {
      ...FIRST_COLUMNS[query.by ?? ""],
      Size: (row) => size(total(row)),
      Parts: (row) => stack(row, most),
      Quota: quota,
    }, usage, "There is nothing here of which you may read all."),
    small(left_out > 0 && `${number(left_out)} more are not shown; the command cairn usage lists all. `,
      "The history of a store or volume counts as live. ", manualLink("docs/operating/capacity.md#usage")),
  ];
}

export function open({ root, path: [view = "", ...rest] }) {
  const only = ["owner", "kind"].includes(view) && rest.join("/");
  const query = only ? { [view]: only } : VIEWS[view]?.[1] ?? {};
  const list = box("space");
  const tabs = html("nav", { class: "tabs", "aria-label": "Views" }, Object.entries(VIEWS).map(([each, [label]]) =>
    html("a", { href: address(["usage", each]), "aria-current": each === view && "page" }, label)));
  show(root, title(only && link(["usage"], "Usage"), only || "Usage", tabs), list);
  const update = live(list, table);
  let due = 0;
  return async () => {
    if (performance.now() < due) return;
    await update(query);
    due = performance.now() + REFRESH_MS;
  };
}
