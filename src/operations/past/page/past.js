// The past of anything: #/past/all/NAME lists its earlier versions, and #/past/MILLISECONDS/NAME shows it as it was.
import { asText, escaped, unescaped } from "./bytes.js";
import { html, show } from "./dom.js";
import { day, sentence, size } from "./format.js";
import { call, mayWrite } from "./member.js";
import {
  address, ask, bdi, box, button, code, earlierVersions, failure, field, link, manualLink, note, pages, small,
  textInput, title, value,
} from "./parts.js";
import * as uploads from "./uploads.js";

const MOST_BYTES = 256 * 2 ** 20; // the browser keeps them in memory

// Names are bytes, as in bytes.js.
const placeOf = (at, name) => ["past", String(at), escaped(name)];
const partsOf = (name) => name.match(/^(\w+):([^/]*)\/?(.*)$/s).slice(1);

function childOf(name, item) {
  const isFlat = /^(store|bucket):/.test(name);
  return `${name.replace(/[^/]$/, "$&/")}${atob(item.name)}${isFlat && item.is_folder ? "/" : ""}`;
}

async function read(target, origin, item) {
  const parts = [];
  for (let offset = 0; parts.length === 0 || offset < item.bytes;) {
    const { stamp, zeros, data } = await call("past/read", { origin, offset }, { target });
    if (stamp !== item.stamp) throw new Error("it has changed meanwhile; load the page again");
    parts.push("\0".repeat(zeros) + atob(data));
    offset += parts.at(-1).length;
  }
  return parts;
}

const asFile = (parts, name) => new File(parts.map((part) => Uint8Array.from(part, (byte) => byte.charCodeAt(0))), name,
  { type: "application/octet-stream" });

async function download(target, origin, item) {
  const file = asFile(await read(target, origin, item), escaped(atob(item.name)));
  const href = URL.createObjectURL(file);
  html("a", { href, download: file.name }).click();
  setTimeout(() => URL.revokeObjectURL(href), 60_000);
}

async function putKey(name, origin, item) {
  const [, target, key] = partsOf(name);
  const [present] = (await call("keys", { target }, { key })).keys;
  const bytes = (await read(name, origin, item)).join("");
  await call("keys/put", { target, revision: present?.revision ?? 0 }, { key, value: bytes });
}

async function putObject(name, origin, item) {
  const [, target, key] = partsOf(name);
  uploads.add(target, asText(key), asFile(await read(name, origin, item), "earlier"));
}

// The way back into the cluster, if the console has one for this user.
function wayBack(name) {
  const [kind, thing, key] = partsOf(name);
  if (kind === "store" && mayWrite((thing === "default" ? "" : `/cairn/store/${thing}/`) + key)) {
    return { act: putKey, effect: "The key gets this value again." };
  }
  return kind === "bucket" && asText(key) && mayWrite(`/cairn/bucket/${thing}/${key}`) && {
    act: putObject, effect: "Its bytes are uploaded again, without its headers and tags.",
  };
}

// In single quotes, a shell takes every character as it is.
function command(name, time_ms) {
  const at = time_ms ? ` --at=${new Date(time_ms).toISOString()}` : "";
  return value(`cairn cp '${(asText(name) ?? escaped(name)).replaceAll("'", "'\\''")}' .${at}`);
}

function restore(name, { origin, time_ms }, item) {
  const fits = item.has_bytes && item.bytes <= MOST_BYTES;
  const way = fits && wayBack(name);
  const what = [html("strong", {}, bdi(escaped(name))), time_ms > 0 && html("p", {}, `As of ${day(time_ms)}.`)];
  if (way) {
    return ask("Restore this version?", [...what, html("p", {}, way.effect)], "Restore",
      () => way.act(name, origin, item));
  }
  const advice = html("p", {}, `${fits ? "Download it, or copy" : "Copy"} it with this command. `,
    manualLink("docs/using/past.md#putting-it-back"));
  return ask("Restore a copy", [...what, advice, command(name, time_ms)], fits && "Download",
    () => download(name, origin, item));
}

const sizeOf = (item) => (item.has_bytes ? size(item.bytes) : item.is_folder ? "Folder" : bdi(item.target || "–"));
const actions = (name, version, item) =>
  html("div", { class: "actions" }, button("Restore", () => restore(name, version, item)));

function chooseTime(name) {
  const what = textInput({ required: "", value: escaped(name) });
  const when = html("input", { type: "datetime-local", step: 1 });
  ask("Look into the past", [
    field("Name", what), small("Such as ", code("fs:home/report.txt"), " or ", code("store:default/key")),
    field("Time, or none for all versions", when),
  ], "Show", async () =>
    location.assign(address(placeOf(when.value ? new Date(when.value).getTime() : "all", unescaped(what.value)))));
}

function showVersions(name, top, list) {
  pages(list, {
    still: true,
    columns: {
      "As of": ({ time_ms }) => link(placeOf(time_ms, name), day(time_ms)),
      From: ({ from }) => bdi(from.replace(/^the /, "")),
      Size: ({ item }) => sizeOf(item),
      Actions: (version) => actions(name, version, version.item),
    },
    // Pages in which nothing changes are skipped.
    async load(from) {
      let [items, { at, last } = {}] = [[], from];
      do {
        const { versions, next_ms, warning } = await call("past/versions", { at }, { target: name });
        show(top, warning && note(sentence(warning)));
        items = versions.filter(({ item }, i) => i > 0 || item.is_folder || item.stamp !== last);
        [at, last] = [next_ms, versions.at(-1)?.item.stamp ?? last];
      } while (at && items.length === 0);
      return { items, next: at > 0 && { at, last } };
    },
    empty: "No history, snapshot or backup has it.",
  });
}

async function showState(name, at, top, list) {
  const { versions: [version], warning } = await call("past", { at }, { target: name });
  const { origin, from, time_ms, item } = version;
  show(top, warning && note(sentence(warning)),
    note("From ", bdi(from), time_ms > 0 && `, as of ${day(time_ms)}`, ". ", item.has_bytes && `${size(item.bytes)}. `,
      button("Restore", () => restore(name, version, item))));
  if (!item.is_folder) return;
  pages(list, {
    still: true,
    columns: {
      Name: (each) => link(placeOf(at, childOf(name, each)), escaped(atob(each.name)) + (each.is_folder ? "/" : "")),
      Size: sizeOf,
      Changed: ({ changed_ms }) => day(changed_ms || null),
      Actions: (each) => actions(childOf(name, each), version, each),
    },
    async load(next = { key: "" }) {
      const page = await call("past/list", { origin }, { target: name, from: next.key });
      return { items: page.items, next: "next" in page && { key: atob(page.next) } };
    },
    empty: "It is empty.",
  });
}

export function open({ root, path: [at, ...rest] }) {
  const name = unescaped(rest.join("/"));
  const [top, list] = [box("summary"), box("past")];
  const choose = button(name ? "Choose a time" : "Choose a name", () => chooseTime(name));
  if (!name) {
    return show(root, title(null, "Earlier versions", choose),
      note("Keys, nodes, objects, files and volumes come back as they were. ", manualLink("docs/using/past.md")));
  }
  show(root, title(link(["past"], "Earlier versions"), escaped(name), at !== "all" && earlierVersions(name), choose),
    top, list);
  if (at === "all") showVersions(name, top, list);
  else showState(name, at, top, list).catch(async (why) => show(top, await failure(why)));
}
