// Buckets in the console: #/buckets/NAME, and below it objects/PREFIX, versions/PREFIX and object/KEY.

import { html, show } from "./dom.js";
import { counted, day, number, size, word } from "./format.js";
import { call, readable } from "./member.js";
import {
  address, ask, askToDelete, badge, box, button, code, crumbs, deleteButton, fact, facts, field, link, manualLink,
  note, pages, search, section, small, textInput, title,
} from "./parts.js";
import { quotaUse } from "./stores.js";
import * as uploads from "./uploads.js";

export const tile = {
  about: "S3",
  service: "S3",
  manual: "docs/using/s3.md",
  figures: ({ objects }, row) => row && objects && [size(objects.bytes), "of objects and files"],
};

const LIVES = { "1 hour": 3600, "1 day": 86_400, "7 days": 604_800 };
let gateway; // bytes come from there, so no stored page ever has the console's origin

async function signed(target, { key, version }, seconds) {
  const { origin, host } = new URL(gateway);
  const rest = (await call("objects/link", { target, key, version, seconds, host })).slice(1);
  // With its slashes encoded, the browser does not take a ".." in a key for a step back.
  return `${origin}/${/\/\.\.?[/?]/.test(rest) ? rest.replaceAll("/", "%2F") : rest}`;
}

function share(bucket, object) {
  const life = html("select", {}, Object.entries(LIVES).map(([name, value]) => html("option", { value }, name)));
  const where = html("input", { type: "url", pattern: "https?://.+", required: "", value: gateway });
  ask("Share a link", [
    html("p", {}, "Whoever has it can download ", html("strong", {}, html("bdi", {}, object.key)), "."),
    field("Valid for", life), field("Address of the gateway", where),
  ], "Sign", async () => {
    gateway = where.value;
    return field("Link", html("textarea", { rows: 6, readonly: "", onfocus: ({ target }) => target.select() },
      await signed(bucket, object, life.value)));
  });
}

// Without a version, they act on the latest.
function actions(target, object, bucket, reload) {
  const { key, version, etag, marker } = object;
  const effect = marker ? "If this marker is the latest, the version before it comes back."
    : !version && bucket?.versioning === "ENABLED" ? "Its versions stay, behind a delete marker."
      : "This cannot be undone.";
  const download = () => signed(target, object, 300).then((url) => location.assign(url), () => share(target, object));
  return html("div", { class: "actions" },
    !marker && [button("Download", download), button("Share", () => share(target, object))],
    deleteButton(marker ? "marker" : version ? "version" : "object", version ? `${key} (${version})` : key, effect,
      () => call("objects/delete", { target, key, version, etag }).then(reload)));
}

const summary = (bucket) => facts(
  fact("Objects", number(bucket.objects), counted(bucket.versions, "older version")),
  fact("Size", size(bucket.bytes), quotaUse({ ...bucket, data_bytes: bucket.bytes })),
  fact("Versioning", word(bucket.versioning.toLowerCase()), bucket.lock && "with object lock"),
  fact("Access", bucket.public ? "Public" : "Private", `account ${bucket.account}`));

function createBucket() {
  const name = textInput({ required: "" });
  ask("New bucket", [field("Name", name), small("3 to 63 characters of a-z, 0-9, dots and dashes")], "Create",
    () => call("buckets/create", { target: name.value }).then(() => location.assign(address(["buckets", name.value]))));
}

const deleteBucket = (target) => button("Delete the bucket", () => askToDelete("bucket", target,
  "It must be empty. Its settings, its policy and its open uploads go with it.",
  () => call("buckets/delete", { target }).then(() => location.replace(address(["buckets"])))), "danger");

function openBucket(root, target, view, prefix, signal) {
  const [single, versions] = [view === "object", view !== "objects"];
  const folder = prefix.slice(0, prefix.lastIndexOf("/") + 1);
  const at = (key, how = single ? "objects" : view) => ["buckets", target, how, key];
  const [top, list] = [box("summary"), box("objects")];
  let bucket;
  async function load(from) {
    // A policy may allow only the list.
    bucket = await call("buckets", { target }).then(({ buckets }) => buckets[0], () => null);
    show(top, bucket && !single && summary(bucket));
    const { folders, objects, next, next_version } =
      await call("objects", { target, key: prefix, versions: +versions, ...from });
    const items = [...folders.map((key) => ({ key })), ...objects.map((o) => (versions ? o : { ...o, version: "" }))];
    return {
      items: items.filter(({ key }) => !single || key === prefix),
      next: next && (!single || next === prefix) && { after: next, after_version: next_version },
    };
  }
  const columns = {
    Name: (o) => link(o.time_ms ? at(o.key, "object") : at(o.key), o.key.slice(folder.length) || o.key),
    ...(versions && { Version: (o) => o.version && [code(o.version), o.latest && badge("latest")] }),
    Size: (o) => (o.marker ? "Delete marker" : size(o.bytes)),
    Changed: (o) => day(o.time_ms),
    Actions: (o) => o.time_ms && actions(target, o, bucket, reload),
  };
  const places = async () => (await readable(`/cairn/bucket/${target}/`)).map(({ text }) => link(at(text)));
  const reload = pages(list, { columns, load, places, empty: "There are no objects here." });
  const trail = crumbs(target, folder, (key) => at(key));
  uploads.list.addEventListener("stored", ({ detail }) => detail === target && reload(), { signal });
  show(root,
    single ? title(trail, prefix) : title(link(["buckets"], "Buckets"), target, !prefix && deleteBucket(target)), top,
    !single && section(trail,
      link(at(prefix, versions ? "objects" : "versions"), versions ? "Hide versions" : "Show versions"),
      search("Begins with", (text) => location.assign(address(at(folder + text))), prefix.slice(folder.length)),
      button("Upload", () => uploads.choose(target, folder))),
    uploads.list, list);
}

export function open({ root, path: [name, view = "objects", ...rest], report, signal }) {
  const url = report.members.find((m) => m.name === report.seen_from)?.s3_url;
  if (/^https?:/.test(url)) gateway ??= url.replace(/\/\/(0\.0\.0\.0|\[::\]):/, `//${location.hostname}:`);
  if (!report.objects) return show(root, title(null, "Buckets"), note("S3 is off. ", manualLink(tile.manual)));
  if (name) return openBucket(root, name, view, rest.join("/"), signal);
  const [list, count] = [box("buckets"), html("span", { id: "count", class: "quiet" })];
  let filter = "";
  const reload = pages(list, {
    columns: {
      Name: (b) => [link(["buckets", b.name]), small(b.public && "public")],
      Objects: (b) => number(b.objects),
      Size: (b) => size(b.bytes),
      Created: (b) => day(b.created_ms),
    },
    async load(after) {
      const { buckets, more } = await call("buckets", { filter, after });
      if (!after) show(count, counted(buckets.length + more, "bucket"));
      return { items: buckets, next: more && buckets.at(-1).name };
    },
    empty: "There is no such bucket that you may see.",
  });
  show(root, title(null, "Buckets", count, search("Name contains", (text) => {
    filter = text;
    reload();
  }), button("New bucket", createBucket)), uploads.list, list);
}
