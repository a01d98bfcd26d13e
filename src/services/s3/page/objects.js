// Buckets in the console: #/buckets/NAME, and below it objects/PREFIX, versions/PREFIX, uploads/PREFIX and object/KEY.

import { utf8 } from "./bytes.js";
import { html, show } from "./dom.js";
import { counted, day, number, size } from "./format.js";
import { call, caller, isPassing, mayWrite, readable, rightsToWrite } from "./member.js";
import { download, findGateway, gatewayHint, share } from "./object_links.js";
import {
  address, ask, askToDelete, badge, bdi, beginsWith, box, button, code, crumbs, deleteButton, earlierVersions, fact,
  facts, field, link, manualLink, note, pages, search, section, small, textInput, title,
} from "./parts.js";
import { quotaUse, storedBytes } from "./stores.js";
import * as uploads from "./uploads.js";

export const tile = {
  about: "S3",
  service: "S3",
  manual: "docs/using/s3.md",
  figures: (report, row) => row && report.objects && [size(storedBytes(report)), "of objects, files and their records"],
};

const RIGHTS = "/cairn/bucket/";
const VERSIONING = { UNVERSIONED: "Off", ENABLED: "On", SUSPENDED: "Suspended" };

// `bucket` is null if the user may not see it. With `below`, `key` is a prefix.
const may = (action, target, bucket, key = "", below = false) =>
  bucket?.allowed?.includes(action) || mayWrite(`${RIGHTS}${target}/${utf8(key)}`, below);
// A right to a prefix is not enough.
const mayCreate = () =>
  caller.root || rightsToWrite(RIGHTS, true).some((key) => !/^\/cairn\/bucket\/.*?\/./s.test(key));

function effectOfDelete({ version, marker, latest }, bucket) {
  if (!version && bucket?.versioning === "ENABLED") return "Its versions stay, behind a delete marker.";
  const undone = marker ? "" : "This cannot be undone. ";
  if (!version) return undone;
  return undone + (latest ? "It is the latest, so the version before it comes back, if there is one."
    : "The latest version stays as it is.");
}

const restoreButton = (target, { key, version, time_ms }, bucket, reload) => button("Restore", () =>
  ask("Restore this version?", [
    html("strong", {}, bdi(key)),
    html("p", {}, `A copy of the version of ${day(time_ms)} becomes the latest. `, bucket?.versioning === "ENABLED"
      ? "All other versions stay." : "While versioning is suspended, that destroys the version “null”."),
  ], "Restore", () => call("objects/restore", { target, key, version }).then(reload)));

// Without a version, they act on the latest.
function actions(target, object, bucket, reload) {
  const { key, version, etag, marker, latest, time_ms } = object;
  const name = !version ? key : `${key} (${version === "null" ? day(time_ms) : version})`;
  return html("div", { class: "actions" },
    version && !latest && !marker && may("PutObject", target, bucket, key) &&
      restoreButton(target, object, bucket, reload),
    !marker && button("Download", () => download(target, object, reload)),
    !marker && button("Share", () => share(target, object)),
    may(version ? "DeleteObjectVersion" : "DeleteObject", target, bucket, key) &&
      deleteButton(marker ? "marker" : version ? "version" : "object", name, effectOfDelete(object, bucket),
        () => call("objects/delete", { target, key, version, etag }).then(reload)));
}

// A user with only a prefix gets no figures.
const summary = (bucket) => facts(
  "bytes" in bucket && [
    fact("Objects", number(bucket.objects), counted(bucket.versions, "older version")),
    fact("Size", size(bucket.bytes), quotaUse({ ...bucket, data_bytes: bucket.bytes + bucket.upload_bytes })),
    fact("In open uploads", size(bucket.upload_bytes)),
  ],
  fact("Versioning", VERSIONING[bucket.versioning], bucket.lock && "with object lock"),
  fact("Access", bucket.public ? "Public" : "Private", `account ${bucket.account}`));

function versioningButton({ name: target, versioning }, reload) {
  const [action, verb, state, effect] = versioning === "ENABLED"
    ? ["Suspend versioning", "Suspend", "Suspended", "The versions stay, but writes and deletes add no more."]
    : ["Switch versioning on", "Switch on", "Enabled", "Overwritten and deleted objects stay, and keep their space. " +
      "Later you can suspend this, but not switch it off. Appends to objects are refused from now on."];
  return button(action, () => ask(`${action}?`, html("p", {}, effect), verb,
    () => call("buckets/versioning", { target, state }).then(reload)));
}

function createBucket() {
  const name = textInput({ required: "" });
  ask("New bucket", [field("Name", name), small("3 to 63 characters of a-z, 0-9, dots and dashes")], "Create",
    () => call("buckets/create", { target: name.value }).then(() => location.assign(address(["buckets", name.value]))));
}

const deleteBucket = (target) => button("Delete the bucket", () => askToDelete("bucket", target,
  "It must be empty. Its settings, its policy and its open uploads go with it.",
  () => call("buckets/delete", { target }).then(() => location.replace(address(["buckets"])))), "danger");

// The `columns` and the `load` of a list of objects or versions. `view` has the bucket, and can `reload`.
function objectList({ target, prefix, folder, how, at }, view) {
  const [single, versions] = [how === "object", how !== "objects"];
  return {
    columns: {
      Name: (o) => link(o.time_ms ? at(o.key, "object") : at(o.key), o.key.slice(folder.length) || o.key),
      ...(versions && { Version: (o) => o.version && [code(o.version), o.latest && badge("latest")] }),
      Size: (o) => (o.marker ? "Delete marker" : size(o.bytes)),
      Changed: (o) => day(o.time_ms),
      Actions: (o) => o.time_ms && actions(target, o, view.bucket, view.reload),
    },
    async load(from) {
      const { folders, objects, versioned, next, next_version } =
        await call("objects", { target, key: prefix, versions: +versions, ...from });
      const files = objects.map((o) => (versioned ? o : { ...o, version: "" }));
      const items = [...folders.map((key) => ({ key })), ...files];
      return {
        items: items.filter(({ key }) => !single || key === prefix),
        next: next && (!single || next === prefix) && { after: next, after_version: next_version },
      };
    },
    empty: "There are no objects here.",
  };
}

const uploadList = ({ target, prefix, folder }, view) => ({
  columns: {
    "Open upload": ({ key }) => bdi(key.slice(folder.length) || key),
    Size: ({ bytes }) => size(bytes),
    Created: ({ time_ms }) => day(time_ms),
    Actions: ({ key, upload }) => may("AbortMultipartUpload", target, view.bucket, key) &&
      deleteButton("upload", key, "Its parts go. If a client still sends it, that client fails.",
        () => call("objects/abort", { target, key, upload }).then(view.reload)),
  },
  async load(from) {
    const { uploads: items, more } = await call("objects/uploads", { target, key: prefix, ...from });
    return { items, next: more && { after: items.at(-1).key, upload: items.at(-1).upload } };
  },
  empty: "There are no open uploads here.",
});

function openBucket(root, target, how, prefix, signal) {
  const single = how === "object";
  const folder = prefix.slice(0, prefix.lastIndexOf("/") + 1);
  const at = (key, other = single ? "objects" : how) => ["buckets", target, other, key];
  const [head, top, upload, list] = [box("head"), box("summary"), html("span"), box("objects")];
  const trail = () => crumbs(target, folder, (key) => at(key));
  const view = { bucket: null };
  let refused = false; // a policy may allow only the list
  function describe({ bucket, reload }) {
    const manages = (action) => bucket && !prefix && may(action, target, bucket);
    const past = earlierVersions(`bucket:${target}/${utf8(single ? prefix : folder)}`);
    show(head, single ? title(trail(), prefix, past) : title(link(["buckets"], "Buckets"), target, past,
      manages("PutBucketVersioning") && !bucket.lock && versioningButton(bucket, reload),
      manages("DeleteBucket") && deleteBucket(target)));
    show(top, bucket && !single && summary(bucket));
    show(upload, may("PutObject", target, bucket, folder, true) &&
      button("Upload", () => uploads.choose(target, folder)));
  }
  const chosen = (how === "uploads" ? uploadList : objectList)({ target, prefix, folder, how, at }, view);
  view.reload = pages(list, {
    ...chosen,
    async load(from) {
      if (!from && !refused) {
        const key = single ? prefix : `${prefix}_`; // the policy is asked about any name here
        view.bucket = await call("buckets", { target, key }).then(({ buckets }) => buckets[0], (why) => {
          refused = why.status === 403;
          return isPassing(why) ? view.bucket : null;
        });
        describe(view);
      }
      return chosen.load(from);
    },
    places: () => readable(`${RIGHTS}${target}/`).map(({ text }) => link(at(text))),
  });
  describe(view);
  uploads.list.addEventListener("stored", ({ detail }) => detail === target && view.reload(), { signal });
  const other = (name, shows, hides) => link(at(prefix, how === name ? "objects" : name), how === name ? hides : shows);
  show(root, head, top,
    !single && section(trail(),
      other("versions", "Show versions", "Hide versions"), other("uploads", "Show open uploads", "Show objects"),
      beginsWith(folder, prefix, (key) => location.assign(address(at(key))), `s3://${target}/`), upload),
    gatewayHint(), list);
}

export function open({ root, path: [name, view = "objects", ...rest], report, signal, reopen }) {
  if (!report.objects) {
    show(root, title(null, "Buckets"), note("S3 is off. ", manualLink(tile.manual)));
    return (next) => next.objects && reopen();
  }
  findGateway(report);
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
  }), mayCreate() && button("New bucket", createBucket)), list);
}
