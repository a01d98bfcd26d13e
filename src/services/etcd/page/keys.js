// Stores and their keys: #/stores/NAME/keys/PREFIX, and #/stores/NAME/key/KEY.

import { asText, escaped, escapedLines, hasStrayBackslash, unescaped, utf8 } from "./bytes.js";
import { Charts, TIME } from "./charts.js";
import { html, show } from "./dom.js";
import { counted, number, size } from "./format.js";
import { call, caller, mayWrite, readable } from "./member.js";
import {
  address, ask, beginsWith, box, button, checkbox, colour, crumbs, deleteButton, earlierVersions, fact, facts, field,
  followed, link, note, pages, section, small, title, value,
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
const rightsOf = (store) => (store === "default" ? "" : `/cairn/store/${store}/`);
// Until the cluster is closed, its users' permissions hold only in the default store.
const mayChange = (store, key, below) =>
  (store !== "default" && caller.closed === false) || mayWrite(rightsOf(store) + key, below);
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

const STRAY = "A backslash must begin \\xNN. Write \\x5c for the backslash itself.";

function edit(target, key, revision, bytes, then) {
  const name = html("input", { value: escaped(key), required: "", ...(revision && { disabled: "" }) });
  name.selectionStart = name.value.length;
  const content = html("textarea", { rows: 10, spellcheck: false });
  const [escapes, count] = [checkbox("With escapes: \\xNN is one byte"), small()];
  const spelled = (hasEscapes) => (hasEscapes ? escapedLines(bytes) : asText(bytes));
  const entered = () => (escapes.control.checked ? unescaped : utf8)(content.value);
  function check() {
    name.setCustomValidity(hasStrayBackslash(name.value) ? STRAY : "");
    content.setCustomValidity(escapes.control.checked && hasStrayBackslash(content.value) ? STRAY : "");
    show(count, counted(entered().length, "byte"), !escapes.control.checked &&
      /\\x[0-9a-f]{2}/i.test(content.value) && ". Without escapes, \\xNN is stored as four characters.");
  }
  escapes.control.checked = asText(bytes) === null;
  content.value = spelled(escapes.control.checked);
  name.oninput = content.oninput = check;
  // An untouched value keeps its bytes, if both forms can spell them.
  escapes.control.onchange = ({ target: { checked } }) => {
    if (content.value === spelled(!checked)) content.value = spelled(checked) ?? content.value;
    check();
  };
  check();
  ask(revision ? "Change the value" : "New key", [field("Key", name), field("Value", content), escapes, count], "Save",
    () => call("keys/put", { target, revision }, { key: unescaped(name.value), value: entered() }).then(then));
}

function openKey(root, target, key) {
  const head = (...actions) => title(trail(target, folderOf(key)), escaped(key),
    earlierVersions(`store:${target}/${key}`), ...actions);
  const load = followed(root, async () => {
    const [found] = (await call("keys", { target }, { key })).keys;
    if (!found) return [head(), note("There is no such key.")];
    const [{ revision }, bytes] = [found, atob(found.value)];
    const text = asText(bytes);
    const remove = () => call("keys/delete", { target, revision }, { key })
      .then(() => location.replace(address(placeOf(target, folderOf(key)))));
    return [
      head(mayChange(target, key) && [button("Edit", () => edit(target, key, revision, bytes, load)),
        deleteButton("key", escaped(key), `It goes from the store ${target} at once.`, remove)]),
      facts(fact("Size", size(bytes.length)), fact("Version", number(found.version)),
        fact("Changed at revision", number(revision), `created at ${number(found.created)}`),
        fact("Lease", found.lease ?? "None")),
      section(text === null ? "Value, with escapes" : "Value"), value(text ?? escapedLines(bytes)),
    ];
  });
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
    place: address(placeOf(name, prefix)),
    places: () => readable(rightsOf(name)).map(({ key, single }) => link(placeOf(name, key, single))),
  });
  const narrow = (text) => location.assign(address(placeOf(name, unescaped(text))));
  show(root, title(link(["stores"], "Stores"), name, earlierVersions(`store:${name}/${folder}`)), top,
    section(trail(name, folder), beginsWith(escaped(folder), escaped(prefix), narrow),
      mayChange(name, folder, true) && button("New key", () => edit(name, prefix, 0, "", reload))), keys, bottom);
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
