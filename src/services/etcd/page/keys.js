// Stores and their keys: #/stores/NAME/keys/PREFIX, and #/stores/NAME/key/KEY.

import { asText, escaped, unescaped, utf8 } from "./bytes.js";
import { Charts, TIME } from "./charts.js";
import { html, show } from "./dom.js";
import { counted, number, size } from "./format.js";
import { call, readable } from "./member.js";
import {
  address, ask, box, button, colour, crumbs, deleteButton, fact, facts, field, link, live, note, pages, search,
  section, small, title, value,
} from "./parts.js";
import { allStores, backupFact, copiesOf, quotaUse, stateFact, storesOf, storeTable } from "./stores.js";

const ofLoad = (name, figure, paint) => ({ name, paint, value: (sample) => sample.load[figure] });
const rates = (calls, paint) => () => [
  ofLoad("done", `${calls}_per_second`, paint),
  { ...ofLoad("failed", `failed_${calls}_per_second`, "bad"), unlessZero: true },
];
const CHARTS = [
  { title: "Writes", unit: "calls a second", filled: true, lines: rates("writes", colour(0)) },
  { title: "Reads", unit: "calls a second", filled: true, lines: rates("reads", colour(1)) },
  { title: "Latency", unit: "mean", ...TIME,
    lines: () => [ofLoad("writes", "write_ms", colour(0)), ofLoad("reads", "read_ms", colour(1))] },
  { title: "Keys", unit: "of the default store", filled: true,
    lines: () => [{ name: "keys", paint: colour(0), value: (sample) => sample.keys }] },
];

export const tile = {
  about: "etcd",
  service: "etcd",
  figures(report) {
    const stores = storesOf(report, "etcd", "sharded");
    return [counted(stores.reduce((sum, { keys }) => sum + keys, 0), "key"), `in ${counted(stores.length, "store")}`];
  },
};

const placeOf = (store, key, single) => ["stores", store, single ? "key" : "keys", escaped(key)];
const folderOf = (key) => key.slice(0, key.lastIndexOf("/") + 1);
const trail = (store, prefix) => crumbs(store, escaped(prefix), (text) => ["stores", store, "keys", text]);
// The end of the range of a prefix.
const behind = (prefix) =>
  prefix.replace(/\xff+$/, "").replace(/[^]$/, (byte) => String.fromCharCode(byte.charCodeAt(0) + 1)) || "\0";

// A store has no folders. So each call begins behind the folder in which the last one ended.
async function list(target, prefix, next = prefix || "\0") {
  const items = [];
  for (let calls = 0; next && calls < 20 && items.length < 100; ++calls) {
    const { keys, more } = await call("keys", { target }, { key: next, end: behind(prefix) });
    for (const found of keys) {
      const key = atob(found.key);
      const folder = key.slice(0, key.indexOf("/", prefix.length) + 1);
      if (!folder) items.push({ ...found, key, single: true });
      else if (items.at(-1)?.key !== folder) items.push({ key: folder });
      next = folder ? behind(folder) : `${key}\0`;
    }
    if (!more) next = null;
  }
  return { items, next };
}

function edit(target, key, revision, text, then) {
  const name = html("input", { value: escaped(key), required: "", ...(revision && { disabled: "" }) });
  name.selectionStart = name.value.length;
  const content = html("textarea", { rows: 10, spellcheck: false }, text);
  ask(revision ? "Change the value" : "New key", [field("Key", name), field("Value", content)], "Save", () =>
    call("keys/put", { target, revision }, { key: unescaped(name.value), value: utf8(content.value) }).then(then));
}

function openKey(root, target, key) {
  const head = (...actions) => title(trail(target, folderOf(key)), escaped(key), ...actions);
  const load = live(root, async () => {
    const [found] = (await call("keys", { target }, { key })).keys;
    if (!found) return [head(), note("There is no such key.")];
    const [{ revision }, bytes] = [found, atob(found.value)];
    const text = asText(bytes);
    const remove = () => call("keys/delete", { target, revision }, { key })
      .then(() => location.replace(address(placeOf(target, folderOf(key)))));
    return [
      head(text !== null && button("Edit", () => edit(target, key, revision, text, load)),
        deleteButton("key", escaped(key), `It goes from the store ${target} at once.`, remove)),
      facts(fact("Size", size(bytes.length)), fact("Version", number(found.version)),
        fact("Changed at revision", number(revision), `created at ${number(found.created)}`),
        fact("Lease", found.lease ?? "None")),
      section(text === null ? "Value, with escapes" : "Value"), value(text ?? escaped(bytes)),
    ];
  });
  load();
}

function openStore(root, name, prefix) {
  const [top, keys, bottom] = [box("summary"), box("keys"), box("details")];
  const folder = folderOf(prefix);
  const reload = pages(keys, {
    columns: {
      Key: ({ key, single }) => link(placeOf(name, key, single), escaped(key.slice(folder.length) || key)),
      Version: ({ version }) => number(version),
      "Changed at revision": ({ revision }) => number(revision),
    },
    load: (next) => list(name, prefix, next),
    empty: "There are no keys here.",
    places: async () => (await readable(name === "default" ? "" : `/cairn/store/${name}/`))
      .map(({ key, single }) => link(placeOf(name, key, single))),
  });
  const narrow = (text) => location.assign(address(placeOf(name, folder + unescaped(text))));
  show(root, title(link(["stores"], "Stores"), name), top,
    section(trail(name, folder), search("Begins with", narrow, escaped(prefix.slice(folder.length))),
      button("New key", () => edit(name, prefix, 0, "", reload))), keys, bottom);
  return (report) => {
    const store = allStores(report).find((each) => each.name === name);
    show(top, store && facts(stateFact(store), fact("Keys", number(store.keys), `revision ${number(store.revision)}`),
      name === "default" && fact("Leases", number(report.leases)),
      fact("Data", size(store.data_bytes), quotaUse(store)), backupFact(store, report)));
    show(bottom, !prefix && copiesOf(store));
  };
}

export function open({ root, path: [name, view, ...rest], signal }) {
  if (name) return (view === "key" ? openKey : openStore)(root, name, unescaped(rest.join("/")));
  const [stores, charts] = [box("summary"), new Charts("History", signal, CHARTS)];
  show(root, title(null, "Stores of keys"), stores, charts.element);
  return (report) => {
    show(stores, storeTable(report, storesOf(report, "etcd", "sharded"),
      { Keys: (s) => number(s.keys), Data: (s) => [size(s.data_bytes), small(quotaUse(s))] }));
    charts.update(report);
  };
}
