// What stores of all kinds have in common: copies, a state and a backup.

import { html, show } from "./dom.js";
import { ago, number, size, word } from "./format.js";
import {
  badge, box, code, consoleAt, earlierVersions, fact, FRESH_MS, link, note, rows, section, small, title, tone,
} from "./parts.js";

const SECTIONS = { etcd: "stores", sharded: "stores", file_system: "fs", volume: "volumes" };
const OWN_PAGES = { zookeeper: ["zookeeper"], files: ["disks"] };

export const storeLink = ({ kind, name }) => link(OWN_PAGES[kind] ?? [SECTIONS[kind] ?? "stores", name], name);
export const quotaUse = ({ data_bytes, quota_bytes }) =>
  quota_bytes > 0 && `${Math.floor((100 * data_bytes) / quota_bytes)}% of ${size(quota_bytes)}`;
export const stateFact = (store) =>
  fact("State", word(store.state), store.alarms.join(", "), tone(store.state) === "bad");
export const backupFact = (store, report) => fact("Last backup", ago(store.backup_ms, report.time_ms));

// The report has the default store in its own fields.
export function allStores(report) {
  const { members, keys, revision, leader } = report;
  const { data_bytes, quota_bytes } = members.find(({ name }) => name === report.seen_from) ?? {};
  const alarms = [...new Set(report.alarms.map(({ type }) => type))];
  const well = members.every((m) => m.state === "ok");
  const state = !leader ? "no_leader" : alarms.length > 0 ? "alarm" : well ? "ok" : "degraded";
  const copies = members.map((m) => ({ ...m, member: m.name, state: m.state === "ok" ? m.role : m.state }));
  return [{ name: "default", kind: "etcd", backup_ms: report.default_backup_ms, shards: [], state, alarms, keys,
    revision, data_bytes, quota_bytes, copies }, ...report.stores];
}
export const storesOf = (report, ...kinds) => allStores(report).filter(({ kind }) => kinds.includes(kind));

// Of objects and files. The smallest ones are in their records, and so in the store `files`.
export const storedBytes = (report) => report.objects.bytes + (storesOf(report, "files")[0]?.data_bytes ?? 0);

const holders = ({ copies }) =>
  copies.map((c) => (c.state === "follower" ? c.member : `${c.member} (${c.state})`)).join(", ");

export const storeTable = (report, stores, own, empty) => rows("stores", {
  Name: (s) => [storeLink(s), small(s.kind === "sharded" && "sharded")],
  State: (s) => [badge(s.state), small(s.alarms.join(", "))],
  ...own,
  "Last backup": (s) => ago(s.backup_ms, report.time_ms),
  Copies: holders,
}, stores, empty);

const SHARD_COLUMNS = {
  Shard: (s) => [link(["raft", s.name]), s.range.first_key && small("from ", code(s.range.first_key))],
  State: (s) => [
    badge(["serving", "unknown"].includes(s.range.role) ? s.state : s.range.role),
    s.range.note && small(`Not split: ${s.range.note}`),
  ],
  Keys: (s) => number(s.keys),
  Data: (s) => size(s.data_bytes),
  Load: (s) => `${Math.round(100 * Math.max(0, ...s.copies.map((c) => c.load ?? 0)))}%`,
  Copies: holders,
};

export const copiesOf = (store) => store && html("div", {},
  store.shards.length > 0 && [section("Shards"), rows("shards", SHARD_COLUMNS, store.shards)],
  section(`Copies of the store ${store.name}`, link(["raft", store.name], "See their logs")),
  rows("copies", {
    Member: (c) => link(["members", c.member]),
    State: (c) => [badge(c.state), small(c.reason)],
    Records: (c) => size(c.data_bytes),
  }, store.copies));

// The page of one store. `showOwn(store, report)` fills `own` from this member's copy.
export function storePage({ root, path: [name] }, above, kind, own, showOwn) {
  const copies = box("details");
  show(root, title(above, name, earlierVersions(`${kind === "volume" ? kind : "fs"}:${name}`)), own, copies);
  return (report) => {
    const store = storesOf(report, kind).find((each) => each.name === name);
    show(copies, copiesOf(store));
    if (!store) return show(own, note("It does not exist."));
    const holding = report.members.filter((m) => store.copies.some((copy) => copy.member === m.name));
    if (holding.some((m) => m.name === report.seen_from)) return showOwn(store, report);
    show(own, note("This member has no copy. The figures are at:",
      holding.flatMap((m) => [" ", consoleAt(m.client_urls[0])])));
  };
}

// The list of one kind. `describe(name)` adds to each row; each update asks for a few of those that are due.
export function listPage({ root }, name, kind, describe, columns, empty) {
  const [known, due] = [new Map(), new Map()];
  const dueAt = (store) => due.get(store.name) ?? 0;
  return async (report) => {
    const stores = storesOf(report, kind);
    const draw = () => show(root, title(null, name),
      storeTable(report, stores.map((store) => ({ ...known.get(store.name), ...store })), columns, empty));
    draw();
    const asked = stores.filter((each) => dueAt(each) <= performance.now()).sort((a, b) => dueAt(a) - dueAt(b));
    for (const store of asked.slice(0, 20)) {
      const figures = await describe(store.name).catch(({ status }) => ({ refused: status === 403 }));
      known.set(store.name, figures);
      due.set(store.name, figures.refused ? Infinity : performance.now() + FRESH_MS);
    }
    draw();
  };
}
