// Browses buckets. The place is the address's fragment: "", or "bucket/" and a prefix.

import { byId, html, show, table } from "./dom.js";
import { day, size } from "./format.js";
import * as s3 from "./s3.js";

let shown = { folder: "", entries: [] };
let newestLoad = 0;

function place() {
  try {
    return decodeURIComponent(location.hash.slice(1));
  } catch {
    return "";
  }
}

const linkTo = (folder, name) => html("a", { href: `#${encodeURIComponent(folder).replaceAll("%2F", "/")}` }, name);

const COLUMNS = {
  Name: ({ path, bytes }) => {
    const name = html("bdi", {}, path.slice(shown.folder.length) || "(this folder's own object)");
    return bytes === undefined ? linkTo(path, name) : html("a", { href: "#", "data-path": path }, name);
  },
  Size: ({ bytes }) => size(bytes),
  Time: ({ time }) => day(time),
};

function showFolder() {
  const parts = shown.folder.match(/[^/]*\/|[^/]+/g) ?? [];
  show(byId("path"), linkTo("", "Buckets"),
    parts.map((part, i) => linkTo(parts.slice(0, i + 1).join(""), html("bdi", {}, part))));
  show(byId("entries"), table(COLUMNS, shown.entries));
  byId("upload").hidden = shown.folder === "";
  byId("more").hidden = !shown.token;
}

// With a `token`, it adds a page.
async function load(token) {
  const [folder, number] = [place().replace(/^[^/]+$/, "$&/"), ++newestLoad];
  const [bucket] = folder.split("/");
  let page = { entries: [] };
  let trouble = "";
  try {
    page = folder ? await s3.list(bucket, folder.slice(bucket.length + 1), token) : { entries: await s3.buckets() };
  } catch ({ message }) {
    [page.token, trouble] = [token, `This cannot be listed: ${message}.`];
  }
  if (number !== newestLoad) return;
  shown = { folder, entries: [...(token ? shown.entries : []), ...page.entries], token: page.token };
  show(byId("trouble"), trouble);
  showFolder();
}

async function upload(folder, file) {
  const [bar, state] = [html("progress", { value: 0 }), html("span", {}, "Sending")];
  byId("uploads").append(html("li", {}, html("bdi", {}, file.name), state, bar));
  const send = (replace) => s3.upload(folder + file.name, file, replace, (done) => (bar.value = done));
  try {
    await send(false).catch((failure) => {
      if (failure.code !== "PreconditionFailed") throw failure;
      if (!confirm(`Replace ${file.name}?`)) throw new Error("it exists already");
      return send(true);
    });
    show(state, "Stored");
  } catch ({ message }) {
    show(state, `Failed: ${message}`);
    state.className = "bad";
  }
  bar.remove();
}

byId("login").addEventListener("submit", async (event) => {
  event.preventDefault();
  const [id, secret] = [byId("user").value.trim(), byId("password").value.trim()];
  byId("password").value = "";
  try {
    await s3.logIn(id, secret);
  } catch ({ message }) {
    return show(byId("refusal"), `The login failed: ${message}.`);
  }
  byId("login").hidden = true;
  byId("browser").hidden = byId("logout").hidden = false;
  window.addEventListener("hashchange", () => load());
  load();
});
byId("entries").addEventListener("click", (event) => {
  const path = event.target.closest("[data-path]")?.dataset.path;
  if (path === undefined) return;
  event.preventDefault();
  html("a", { href: s3.download(path), download: "" }).click();
});
byId("files").addEventListener("change", async ({ target }) => {
  const [folder, files] = [shown.folder, [...target.files]];
  target.value = "";
  for (const file of files) await upload(folder, file);
  load();
});
byId("upload").addEventListener("click", () => byId("files").click());
byId("more").addEventListener("click", () => load(shown.token));
byId("logout").addEventListener("click", () => location.reload());
