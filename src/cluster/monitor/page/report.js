// Shows a report. The member has made the diagnosis; nothing is judged here.

import { byId, html, show, svg, table } from "./dom.js";
import { clock, counted, millis, number, size, span, word } from "./format.js";

// For healths, severities, states and kinds of events.
const TONES = {
  good: ["healthy", "ok", "member_up", "alarm_ended", "succeeded"],
  bad: ["failing", "critical", "down", "stopped", "no_leader", "alarm", "failed"],
  plain: ["note", "started", "leader", "membership", "moving", "running", "replaced", "new", "unused", "draining",
    "drained"],
};
export const tone = (name) => Object.keys(TONES).find((key) => TONES[key].includes(name)) ?? "warn";

// The class that gives a member, or another line of a chart, its colour.
export const colour = (index) => `colour${index % 7}`;

const SIGNS = { good: "M7 12.5l3.5 3.5L17 9", warn: "M12 6.5v7M12 17.5v0", bad: "M8 8l8 8M16 8l-8 8" };

const badge = (name) => html("span", { class: `badge ${tone(name)}` }, word(name));
const small = (...text) => html("small", {}, ...text);

function verdict({ health, summary }) {
  return html("div", { class: tone(health) },
    svg("svg", { viewBox: "0 0 24 24", "aria-hidden": true }, svg("path", { d: SIGNS[tone(health)] })),
    html("div", {}, html("h1", {}, word(health)), html("p", {}, summary)));
}

function problem({ severity, what, advice, command, page }) {
  return html("li", {}, badge(severity),
    html("div", {},
      html("strong", {}, what),
      html("p", {}, advice, " ", command && html("kbd", {}, command)),
      page && small("See ", html("code", {}, page))));
}

const fact = (name, value, detail, bad = false) =>
  html("div", { class: bad ? "bad" : "" }, html("dt", {}, name), html("dd", {}, html("b", {}, value), small(detail)));

function facts(report) {
  const calls = (name, rate, failed, ms) =>
    fact(name, number(rate), failed ? `${number(failed)} failures a second` : rate ? `${millis(ms)} on average` : "");
  const alarms = (field) => [...new Set(report.alarms.map((alarm) => alarm[field]))].join(", ");
  const load = report.load ?? {};
  return [
    fact("Leader", report.leader ?? "None", `term ${number(report.term)}`, report.leader === null),
    fact("Voters working", `${report.working_voters} of ${report.voters}`,
      `${Math.floor(report.voters / 2) + 1} needed`, !report.has_majority),
    calls("Writes a second", load.writes_per_second, load.failed_writes_per_second, load.write_ms),
    calls("Reads a second", load.reads_per_second, load.failed_reads_per_second, load.read_ms),
    fact("Keys", number(report.keys), `revision ${number(report.revision)}, ${counted(report.leases, "lease")}`),
    fact("Alarms", alarms("type") || "None", alarms("member"), report.alarms.length > 0),
  ];
}

const COLUMNS = {
  Member: (m, i) => [html("strong", { class: `key ${colour(i)}` }, m.name), small(html("code", {}, m.id))],
  State: (m) => [badge(m.state), m.unreached_seconds !== null && small(`for ${span(m.unreached_seconds)}`)],
  Role: (m) => html(m.role === "leader" ? "strong" : "span", {}, word(m.role)),
  Lag: (m) => number(m.lag),
  Data: (m) => [
    size(m.data_bytes),
    m.quota_bytes && small(`${Math.floor((100 * m.data_bytes) / m.quota_bytes)}% of ${size(m.quota_bytes)}`),
  ],
  "Disk sync": (m) => millis(m.sync_ms),
  "Round trip": (m) => millis(m.round_trip_ms),
  Version: (m) => [
    m.version ?? (m.older ? "older" : "–"),
    m.uptime_seconds !== null && small(`up ${span(m.uptime_seconds)}`),
  ],
  Address: (m) => m.client_urls.map((url) => html("code", {}, url)),
};

const SERVICE_COLUMNS = {
  Service: (s) => html("strong", {}, s.name),
  "Requests a second": (s) => [
    number(s.requests_per_second),
    s.request_ms !== null && small(`${millis(s.request_ms)} on average`),
  ],
  Figures: (s) => s.figures.map(({ name, value }) => `${name}:\u00a0${number(value)}`).join(", "),
  Members: (s) => s.members.join(", "),
};

const backup = (ms, now) => (ms === null ? "none is known" : `${span((now - ms) / 1000)} ago`);

function freeSpace({ machine }, use) {
  const disk = machine?.disks.find((each) => each.use === use);
  return disk ? [size(disk.free_bytes), small(`of ${size(disk.total_bytes)}`)] : "–";
}

function firstEnd({ machine }, now) {
  const [first] = (machine?.certificates ?? []).filter((c) => !c.spare).sort((a, b) => a.ends_ms - b.ends_ms);
  if (!first) return "–";
  return [first.ends_ms < now ? "Expired" : `${span((first.ends_ms - now) / 1000)} left`, small(first.flag)];
}

function difference(ms) {
  if (ms === null) return "–";
  return Math.abs(ms) < 1000 ? "Agrees" : `${span(Math.round(Math.abs(ms) / 1000))} ${ms > 0 ? "ahead" : "behind"}`;
}

const machineColumns = (now) => ({
  Member: (m) => html("strong", {}, m.name),
  Clock: (m) => difference(m.clock_ahead_ms),
  "Free for data": (m) => freeSpace(m, "data"),
  "Free for the log": (m) => freeSpace(m, "log"),
  Certificates: (m) => firstEnd(m, now),
});

const copies = (store) =>
  store.copies.map((c) => (c.state === "follower" ? c.member : `${c.member} (${c.state})`)).join(", ");

const storeColumns = (now) => ({
  Store: (s) => [html("strong", {}, s.name), small(s.kind, s.users === false && ", without users")],
  State: (s) => [badge(s.state), small(s.alarms.join(", "))],
  Keys: (s) => [number(s.keys), s.revision !== null && small(`revision ${number(s.revision)}`)],
  Data: COLUMNS.Data,
  Backup: (s) => backup(s.backup_ms, now),
  Copies: copies,
});

const SHARD_COLUMNS = {
  Shard: (s) => [html("strong", {}, s.name), s.range.first_key && small("from ", html("code", {}, s.range.first_key))],
  State: (s) => [
    badge(["serving", "unknown"].includes(s.range.role) ? s.state : s.range.role),
    s.range.note && small(`Not split: ${s.range.note}`),
  ],
  Keys: (s) => number(s.keys),
  Data: (s) => size(s.data_bytes),
  Load: (s) => `${Math.round(100 * Math.max(0, ...s.copies.map((c) => c.load ?? 0)))}%`,
  Copies: copies,
};

const DISK_COLUMNS = {
  Disk: (d) => [html("strong", {}, d.member), small(html("code", {}, d.path))],
  State: (d) => [
    badge(d.state),
    small(d.state === "drained" ? "may be taken out" : d.faults > 0 && counted(d.faults, "fault")),
  ],
  Zone: (d) => d.zone,
  Copies: (d) => [number(d.copies), small(size(d.used_bytes))],
  Space: (d) => [
    bar(1 - d.free_bytes / d.total_bytes || 0),
    small(`${size(d.free_bytes)} of ${size(d.total_bytes)} free`),
  ],
};

function scrub({ scrub_progress, scrub_ended_ms }, now) {
  if (scrub_progress !== null) return `${Math.floor(100 * scrub_progress)}%`;
  return scrub_ended_ms === null ? "None yet" : `${span((now - scrub_ended_ms) / 1000)} ago`;
}

function objectFacts(objects, now) {
  const free = objects.disks.filter((d) => d.state === "ok").reduce((sum, d) => sum + d.free_bytes, 0);
  return [
    fact("Objects", size(objects.bytes), `in ${counted(objects.extents, "extent")}`),
    fact("Free on the disks", size(free), `copies of each byte: ${number(objects.wanted_copies)}`),
    ...(objects.may_fail ? [
      fact("May fail", counted(objects.may_fail.disks, "disk"),
        `or ${counted(objects.may_fail.machines, "machine")}, or ${counted(objects.may_fail.zones, "zone")}`),
      fact("Erasure coding", objects.scheme || "none", `${counted(objects.coded_extents, "extent")} coded`),
    ] : []),
    fact("Trash", size(objects.trash_bytes), `backups hold ${size(objects.backup_bytes)}`),
    fact("Missing copies", number(objects.missing_copies), `${number(objects.repaired_copies)} repaired so far`,
      objects.missing_copies > 0),
    fact("Moving copies", number(objects.moving_copies), `${number(objects.moved_copies)} moved so far`),
    fact("Scrub", scrub(objects, now), `${counted(objects.bad_blocks, "bad block")} so far`),
  ];
}

// The buckets have a page of their own, at a gateway. So no stored page ever has the origin of this one.
function bucketsLink({ members, seen_from }) {
  const serving = members.filter((m) => m.s3_url && m.state === "ok");
  const address = (serving.find((m) => m.name === seen_from) ?? serving[0])?.s3_url;
  const url = address?.replace(/\/\/(0\.0\.0\.0|\[::\]):/, `//${location.hostname}:`);
  return /^https?:\/\//.test(url) && html("a", { href: `${url}/_cairn/`, rel: "noreferrer" }, "Browse the buckets");
}

function showObjects(report) {
  const { objects } = report;
  byId("objects").hidden = !objects;
  show(byId("browse"), bucketsLink(report));
  show(byId("extents"), objects && objectFacts(objects, report.time_ms));
  show(byId("disks"), objects && table(DISK_COLUMNS, objects.disks));
}

const bar = (value) => html("progress", { value, "aria-label": `${Math.floor(100 * value)}%` });

const jobColumns = (now) => ({
  Job: (j) => [html("strong", {}, j.name || "Unnamed"), small(html("code", {}, j.id))],
  State: (j) => badge(j.state),
  Maps: (j) => `${number(j.maps_done)} of ${number(j.maps)}`,
  Reduces: (j) => `${number(j.reduces_done)} of ${number(j.reduces)}`,
  Time: (j) => [span(((j.ended_ms ?? now) - j.submitted_ms) / 1000), small(`from ${clock(j.submitted_ms)}`)],
  Progress: (j) => bar(j.progress),
});

function task({ name, state, workers, attempts, progress }) {
  return html("li", { class: state === "waiting" ? "" : tone(state) },
    html("strong", {}, name), html("span", {}, word(state)), bar(progress),
    small([workers.join(" and "), attempts > 0 && counted(attempts, "attempt")].filter(Boolean).join(", ") || "–"));
}

function tasksOf({ id, name, maps, reduces, tasks }) {
  const more = maps + reduces - tasks.length;
  return tasks.length > 0 && html("section", {},
    html("h3", {}, "Tasks of ", name || html("code", {}, id)),
    html("ul", { class: "card" }, tasks.map(task)),
    more > 0 && html("p", { class: "quiet" }, html("code", {}, `cairn job ls ${id}`), ` shows ${number(more)} more.`));
}

function showJobs(report, now) {
  const { jobs = [], workers = [] } = report ?? {};
  byId("computing").hidden = !report;
  byId("jobs").parentNode.hidden = jobs.length === 0;
  show(byId("jobs"), jobs.length > 0 && table(jobColumns(now), jobs));
  const slots = workers.map((w) => `${w.name} (${w.busy_slots} of ${counted(w.slots, "slot")} busy)`);
  show(byId("workers"), report && `Workers: ${slots.join(", ") || "none"}.`);
  show(byId("tasks"), jobs.map(tasksOf));
}

function event({ time_ms, kind, text }, now) {
  return html("li", {},
    html("time", { title: new Date(time_ms).toString() }, clock(time_ms)),
    html("span", { class: `key ${tone(kind)}` }, text),
    small(`${span((now - time_ms) / 1000)} ago`));
}

export function showReport(report) {
  document.title = `${word(report.health)} · ${report.seen_from} · Cairn`;
  show(byId("where"), "Cluster ", html("code", {}, report.cluster_id), `, format version ${report.format_version}`,
    ", seen from ", html("strong", {}, report.seen_from));
  show(byId("verdict"), verdict(report));
  show(byId("problems"), report.problems.map(problem));
  show(byId("facts"), facts(report));
  const services = report.services ?? []; // behind a proxy, an older member may answer
  byId("serving").hidden = services.length === 0;
  show(byId("services"), services.length > 0 && table(SERVICE_COLUMNS, services));
  show(byId("members"), table(COLUMNS, report.members));
  show(byId("machines"), table(machineColumns(report.time_ms), report.members));
  show(byId("backups"), `Last backup of the whole cluster: ${backup(report.cluster_backup_ms, report.time_ms)}. `,
    `Of the default store: ${backup(report.default_backup_ms, report.time_ms)}.`);
  showObjects(report);
  showJobs(report.jobs, report.time_ms);
  byId("named").hidden = report.store_count === 0;
  show(byId("stores"), report.store_count > 0 && table(storeColumns(report.time_ms), report.stores));
  const more = report.store_count - report.stores.length;
  show(byId("more-stores"), more > 0 && [html("code", {}, "cairn store ls"), ` shows ${number(more)} more.`]);
  const shards = report.stores.flatMap((store) => store.shards);
  byId("sharded").hidden = shards.length === 0;
  show(byId("shards"), shards.length > 0 && table(SHARD_COLUMNS, shards));
  show(byId("events"), report.events.map((each) => event(each, report.time_ms)));
}
