// The members, and a page for each.

import { BYTES, Charts, TIME } from "./charts.js";
import { DISK_COLUMNS } from "./disks.js";
import { html, show } from "./dom.js";
import { ago, clock, day, millis, number, size, span, word } from "./format.js";
import { badge, box, code, colour, fact, facts, link, note, rows, section, small, title, tone } from "./parts.js";
import { allStores, quotaUse, storeLink } from "./stores.js";

const uptime = (m) => m.uptime_seconds !== null && `up ${span(m.uptime_seconds)}`;
const version = (m) => m.version ?? (m.older ? "older" : "–");

const COLUMNS = {
  Member: (m, i) => html("strong", { class: `key ${colour(i)}` }, link(["members", m.name])),
  State: (m) => [badge(m.state), m.unreached_seconds !== null && small(`for ${span(m.unreached_seconds)}`)],
  Role: (m) => html(m.role === "leader" ? "strong" : "span", {}, word(m.role)),
  Lag: (m) => number(m.lag),
  Data: (m) => [size(m.data_bytes), small(quotaUse(m))],
  "Disk sync": (m) => millis(m.sync_ms),
  "Round trip": (m) => millis(m.round_trip_ms),
  Version: (m) => [version(m), small(uptime(m))],
};

export const memberTable = ({ members }, names = Object.keys(COLUMNS)) =>
  rows("members", Object.fromEntries(names.map((name) => [name, COLUMNS[name]])), members);

export const events = (report, most) => html("ol", { id: "events", class: "card" },
  report.events.slice(0, most).map(({ time_ms, kind, text }) => html("li", {},
    html("time", { title: day(time_ms) }, clock(time_ms)),
    html("span", { class: `key ${tone(kind)}` }, text), small(ago(time_ms, report.time_ms)))));

function difference(ms) {
  if (ms === null) return "–";
  return Math.abs(ms) < 1000 ? "Agrees" : `${span(Math.round(Math.abs(ms) / 1000))} ${ms > 0 ? "ahead" : "behind"}`;
}

function summary(report) {
  const alarms = (field) => [...new Set(report.alarms.map((alarm) => alarm[field]))].join(", ");
  return [title(null, "Members"), facts(
    fact("Leader", report.leader ?? "None", `term ${number(report.term)}`, report.leader === null),
    fact("Voters working", `${report.working_voters} of ${report.voters}`,
      `${Math.floor(report.voters / 2) + 1} needed`, !report.has_majority),
    fact("Alarms", alarms("type") || "None", alarms("member"), report.alarms.length > 0),
    fact("Format version", number(report.format_version))), memberTable(report)];
}

const vitals = (m) => facts(
  fact("State", word(m.state), m.reason, tone(m.state) === "bad"),
  fact("Role", word(m.role), code(m.id)),
  fact("Version", version(m), uptime(m)),
  fact("Clock", difference(m.clock_ahead_ms)),
  m.machine?.disks.map((d) => fact(`Free for the ${d.use}`, size(d.free_bytes), `of ${size(d.total_bytes)}`)));

function details(m, report) {
  const copies = allStores(report).flatMap((store) =>
    store.copies.filter((copy) => copy.member === m.name).map((copy) => ({ store, ...copy })));
  const urls = Object.entries({ Clients: m.client_urls, Members: m.peer_urls, S3: [m.s3_url].filter(Boolean) });
  return [
    section("Copies of stores"), rows("copies", {
      Store: (c) => storeLink(c.store),
      State: (c) => [badge(c.state), small(c.reason)],
      Data: (c) => size(c.data_bytes),
    }, copies),
    section("Disks for objects"),
    rows("disks", DISK_COLUMNS, report.objects?.disks.filter((disk) => disk.member === m.name) ?? []),
    section("Certificates"), rows("certificates", {
      Subject: (c) => [c.subject, small(c.flag)],
      Ends: (c) => [day(c.ends_ms), small(c.ends_ms < report.time_ms && badge("expired"))],
    }, m.machine?.certificates ?? [], "None is known."),
    section("Addresses"), rows("addresses", { For: ([use]) => use, Address: ([, all]) => all.map(code) }, urls),
  ];
}

export function open({ root, path, signal }) {
  const only = path.join("/");
  const lines = (field) => ({ members }) => members.map(({ id, name }, i) => ({
    name,
    paint: colour(i),
    value: (sample) => sample.members.find((member) => member.id === id)?.[field] ?? null,
  })).filter(({ name }) => !only || name === only);
  const charts = new Charts("History", signal, [
    { title: "Lag", unit: "entries", lines: lines("lag") },
    { title: "Disk sync", unit: "mean", ...TIME, lines: lines("sync_ms") },
    { title: "Data", unit: "size", ...BYTES, lines: lines("data_bytes") },
    { title: "Log", unit: "size", ...BYTES, lines: lines("log_bytes") },
  ]);
  const [top, bottom] = [box("summary"), box("details")];
  show(root, only && title(link(["members"], "Members"), only), top, charts.element, bottom);
  return (report) => {
    const member = report.members.find(({ name }) => name === only);
    show(top, !only ? summary(report) : member ? vitals(member) : note("There is no such member."));
    show(bottom, !only ? [section("Events"), events(report)] : member && details(member, report));
    charts.update(report);
  };
}
