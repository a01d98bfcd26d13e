// Shows the page of the address, keeps it up to date, and says so when it is not.

import * as accessKeys from "./access_keys.js";
import * as activity from "./activity.js";
import * as audit from "./audit.js";
import * as backups from "./backups.js";
import { fetchSamples } from "./charts.js";
import * as disks from "./disks.js";
import { byId, html, show, svg } from "./dom.js";
import * as fileSystems from "./file_systems.js";
import { clock, sentence, word } from "./format.js";
import * as jobs from "./jobs.js";
import * as keys from "./keys.js";
import * as manual from "./manual.js";
import * as member from "./member.js";
import * as members from "./members.js";
import * as nodes from "./nodes.js";
import * as objects from "./objects.js";
import * as overview from "./overview.js";
import { badge, consoleAt, keepFresh, link } from "./parts.js";
import * as past from "./past.js";
import * as raft from "./raft.js";
import * as signOn from "./sign_on.js";
import * as trace from "./trace.js";
import * as uploads from "./uploads.js";
import * as usage from "./usage.js";
import * as users from "./users.js";
import * as volumes from "./volumes.js";

const REFRESH_MS = 1000;
const CALLER_MS = 3000; // the first page waits this long to learn who the user is

// The first part of the address, the name, the module and the icon. A text is a heading in the menu.
const MENU = [
  ["", "Overview", overview, "M3 3h6v8H3zM13 3h6v4h-6zM13 11h6v8h-6zM3 15h6v4H3z"],
  "Data",
  ["stores", "Keys", keys, "M10 12a4 4 0 1 0 .1.1L19 3M15 7l3 3"],
  ["zookeeper", "ZooKeeper", nodes, "M8 3h6v4H8zM2 15h6v4H2zM14 15h6v4h-6zM11 7v4M5 15v-4h12v4"],
  ["buckets", "Buckets", objects, "M3 5c0-3 16-3 16 0S3 8 3 5l2 12c0 3 12 3 12 0l2-12"],
  ["fs", "File systems", fileSystems, "M2 4h6l2 3h10v11H2z"],
  ["volumes", "Volumes", volumes, "M4 5c0-3 14-3 14 0S4 8 4 5v12c0 3 14 3 14 0V5M4 11c0 3 14 3 14 0"],
  ["jobs", "Jobs", jobs, "M6 3l12 8-12 8z"],
  ["past", "Earlier versions", past, "M3 11a8 8 0 1 0 2.5-5.8M3 3v4h4M11 7v4l3 2"],
  ["usage", "Usage", usage, "M11 3a8 8 0 1 0 8 8h-8zM14 2v6h6q-1-5-6-6"],
  "Access",
  ["users", "Users", users, "M8 4a3 3 0 1 0 .1 0M2 19c0-8 12-8 12 0M14 4c4 0 4 6 0 6M17 14q3 1 3 5"],
  ["access-keys", "Access keys", accessKeys, "M4 10h14v9H4zM7 10V7c0-5 8-5 8 0v3M11 14v1"],
  ["audit", "Audit log", audit, "M4 2h14v18H4zM8 7h6M8 11h6M8 15h3"],
  ["account", "Your account", users.account, "M11 3a4 4 0 1 0 .1 0M3 20c0-8 16-8 16 0"],
  "Cluster",
  ["activity", "Activity", activity, "M2 11h4l3-7 4 14 3-7h4"],
  ["trace", "Trace", trace, "M3 5h9M7 11h12M5 17h8"],
  ["members", "Members", members, "M3 3h16v6H3zM3 13h16v6H3zM6 6h1M6 16h1"],
  ["raft", "Raft", raft, "M3 5h16M3 11h16M3 17h9"],
  ["disks", "Disks", disks, "M2 12l3-8h12l3 8v6H2zh18M15 15h1"],
  ["backups", "Backups", backups, "M2 4h18v4H2zM4 8v11h14V8M9 12h4"],
  ["manual", "Manual", manual, "M11 6Q7 3 2 4v13q5-1 9 2q4-3 9-2V4q-5-1-9 2v13"],
];
const OF_ROOT = [users, accessKeys, audit];
const PAGES = MENU.filter(Array.isArray);
const TILES = PAGES.filter(([, , { tile }]) => tile).map(([at, title, { tile }]) => ({ at, title, ...tile }));

let report = null;
let page = null;
let wake = () => {};

function place() {
  try {
    return location.hash.slice(2).split("/").map(decodeURIComponent);
  } catch {
    return ["?"];
  }
}

function menuEntry(entry, section) {
  if (!Array.isArray(entry)) return html("small", {}, entry);
  const [at, name, , d] = entry;
  return html("a", { href: `#/${at}`, "aria-current": at === section && "page" },
    svg("svg", { viewBox: "0 0 22 22", "aria-hidden": true }, svg("path", { d })), name);
}

function showMenu() {
  const offered = MENU.filter((entry) => member.caller.root || !OF_ROOT.includes(entry[2]));
  show(byId("menu"), offered.map((entry) => menuEntry(entry, place()[0])));
}

function openPage() {
  page?.left.abort();
  document.querySelector("dialog")?.close();
  const [section, ...path] = place();
  const [, name = "No such page", module] = PAGES.find(([at]) => at === section) ?? [];
  const [root, left] = [html("div", {}, !module && html("h1", {}, name)), new AbortController()];
  showMenu();
  show(byId("me"), member.caller.name);
  show(byId("trouble"));
  byId("page").replaceChildren(root);
  page = { name: path.findLast(Boolean) ?? name, left, caller: JSON.stringify(member.caller) };
  page.update = module?.open({ root, path, signal: left.signal, report, tiles: TILES, reopen: openPage });
}

// A page that waits for its data does not hold up the report.
async function updatePage(shown) {
  document.title = `${shown.name} · ${word(report.health)} · Cairn`;
  if (shown.busy) return;
  shown.busy = true;
  let trouble = "";
  try {
    await shown.update?.(report);
  } catch ({ message }) {
    trouble = sentence(message);
  }
  shown.busy = false;
  if (shown === page) show(byId("trouble"), trouble);
}

// `state` is "live", "offline" or "login".
function enter(state) {
  const asks = state === "login" && byId("login").hidden;
  document.body.className = state;
  byId("login").hidden = state !== "login";
  byId("offline").hidden = state !== "offline";
  byId("cluster").hidden = byId("skip").hidden = !report;
  byId("logout").hidden = state === "login" || !member.hasSession();
  show(byId("live"), state === "live" &&
    [link([""], badge(report.health)), html("time", {}, `Live ${clock(report.time_ms)}`)]);
  if (!asks) return;
  byId("user").focus();
  signOn.offer();
}

// Leaves nothing of the data behind.
function loadAgain() {
  uploads.letPageEnd();
  location.reload();
}

function showFailure({ status, message }) {
  if (status === 401) {
    if (report) return loadAgain();
    document.title = "Log in · Cairn";
    return enter("login");
  }
  const others = report?.members.filter((m) => m.name !== report.seen_from).flatMap((m) => m.client_urls) ?? [];
  document.title = "No report · Cairn";
  show(byId("offline"),
    html("h1", {}, `No report from ${report?.seen_from ?? location.host}`),
    html("p", {}, `${sentence(message)} This page keeps trying.`,
      report && ` Everything below is from ${clock(report.time_ms)}.`),
    others.length > 0 && html("p", {}, "The other members have this page too:",
      others.flatMap((url) => [" ", consoleAt(url)])));
  enter("offline");
}

// A page offers what the user's rights allow, so it opens anew when they change.
function adaptToCaller() {
  if (page && page.caller !== JSON.stringify(member.caller) && !document.querySelector("dialog")) openPage();
}

// Without a majority, the member cannot tell who the user is. The status must not wait for that.
const followCaller = (waits) => new Promise((resolve) => {
  setTimeout(resolve, waits ? CALLER_MS : 0);
  keepFresh(document.body, async () => {
    await member.learnCaller();
    uploads.reportInterrupted();
    adaptToCaller();
    resolve();
  });
});

async function refresh() {
  const next = await member.get("report?stores=all");
  await fetchSamples(next, report);
  if (!next.users && member.hasSession()) member.logOut();
  if (!page) await followCaller(next.has_majority);
  report = next;
  enter("live");
  show(byId("where"), "Cluster ", html("code", {}, report.cluster_id), ", seen from ",
    html("strong", {}, report.seen_from));
  if (!page) openPage();
  adaptToCaller();
  updatePage(page);
}

async function follow() {
  for (;;) {
    await refresh().catch(showFailure);
    await new Promise((resolve) => {
      wake = resolve;
      // A long report costs the member more. A refusal is a line in its audit log.
      setTimeout(resolve, REFRESH_MS * (byId("login").hidden ? 1 + (report?.store_count ?? 0) / 100 : 30));
    });
  }
}

byId("login").addEventListener("submit", async (event) => {
  event.preventDefault();
  const password = byId("password").value;
  byId("password").value = "";
  show(byId("refusal"));
  try {
    await member.logIn(byId("user").value, password);
    byId("login").hidden = true;
    wake();
  } catch ({ message }) {
    show(byId("refusal"), `The login failed: ${message}.`);
  }
});
byId("logout").addEventListener("click", () => uploads.endThen(() => member.logOut().then(loadAgain)));
byId("skip").addEventListener("click", () => byId("page").focus());
window.addEventListener("hashchange", () => {
  if (!report) return;
  openPage();
  updatePage(page);
  byId("page").focus({ preventScroll: true });
  scrollTo(0, 0);
});
document.addEventListener("visibilitychange", () => wake());
byId("page").before(uploads.list);
signOn.finish().then(follow);
