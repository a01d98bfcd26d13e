// Who causes the load, who holds a lock that others wait for, and the users' limits: #/activity/VIEW/FILTER.

import { BYTES, Charts } from "./charts.js";
import { html, show } from "./dom.js";
import { millis, number, size } from "./format.js";
import { call } from "./member.js";
import {
  address, ask, bdi, box, button, colour, field, followed, link, manualLink, note, rows, section, textInput, title,
} from "./parts.js";
import { filtered, filterForm, filterIn, gaps, watch } from "./watch.js";

const POLL_MS = 2000;
const HOUR_MS = 3_600_000;
const MOST_LINES = 5;
const VIEWS = { user: "User", client: "Client", service: "Service", target: "Target" };

const nameOf = (name) => name || "(no login)";
const bytesOf = (row) => row.received_bytes + row.sent_bytes;

// The rows that have weighed most lately get a line each. A row keeps its colour while it has one.
function chartKinds(samples) {
  const colours = [];
  const lines = (figure) => () => {
    const weights = new Map();
    for (const row of samples().slice(-30).flatMap((sample) => sample.rows)) {
      weights.set(row.name, (weights.get(row.name) ?? 0) + row.requests + bytesOf(row) / 65536);
    }
    const heaviest = [...weights].sort(([, a], [, b]) => b - a).slice(0, MOST_LINES).map(([name]) => name);
    return heaviest.map((name) => {
      const free = colours.findIndex((other) => !heaviest.includes(other));
      if (!colours.includes(name)) colours[free < 0 ? colours.length : free] = name;
      const value = (sample) => {
        const row = sample.rows.find((each) => each.name === name);
        return row ? figure(row) / sample.seconds : 0;
      };
      return { name: bdi(nameOf(name)), paint: colour(colours.indexOf(name)), value };
    });
  };
  return [
    { title: "Requests", unit: "a second", lines: lines((row) => row.requests) },
    { title: "Bytes in and out", unit: "a second", lines: lines(bytesOf), ...BYTES },
  ];
}

function figures(by, filter, { rows: named, others, seconds }) {
  const time = (ms) => millis(ms || null);
  const name = (row) => {
    if (row === others) return "(others)";
    const traces = row.name && by !== "client";
    return traces ? link(filtered(["trace"], { ...filter, [by]: row.name }), row.name) : bdi(nameOf(row.name));
  };
  return rows("top", {
    [VIEWS[by]]: name,
    "Requests/s": (row) => number(row.requests / seconds),
    "Errors/s": (row) => html("span", { class: row.errors > 0 ? "error" : "" }, number(row.errors / seconds)),
    "In/s": (row) => size(row.received_bytes / seconds),
    "Out/s": (row) => size(row.sent_bytes / seconds),
    Mean: (row) => time(row.mean_ms),
    Slowest: (row) => time(row.slowest_ms),
    Waited: (row) => time(row.waited_ms),
  }, others.requests + bytesOf(others) > 0 ? [...named, others] : named, "No requests right now.");
}

const LOCK_COLUMNS = {
  Lock: ({ name }) => bdi(name),
  Holder: ({ holder }) => bdi(holder || "–"),
  Waiters: ({ waiters }) => number(waiters),
};

function askForLimit(reload, known) {
  const [user, requests, bytes] = [known?.user, known?.requests, known?.bytes]
    .map((value, i) => textInput({ value: value ?? "", placeholder: ["", "200", "20MB"][i] }));
  user.required = true;
  ask("Limit a user", [
    field("User", user), field("Requests a second", requests), field("Bytes a second", bytes),
    html("p", {}, "The limit counts in all services, on all members together. Leave a field empty for no limit."),
  ], "Set", async () => {
    await call("limits/set", { target: user.value, requests: requests.value || "none", bytes: bytes.value || "none" });
    await reload();
  });
}

function showLimits(parent) {
  const reload = followed(parent, async () => {
    const { limits, may_set } = await call("limits");
    return [section("Limits", may_set && button("Limit a user", () => askForLimit(reload))), rows("limits", {
      User: ({ user }) => bdi(user),
      "Requests/s": ({ requests }) => number(requests),
      "Bytes/s": ({ bytes }) => size(bytes),
      ...(may_set && { Actions: (limit) => button("Change", () => askForLimit(reload, limit)) }),
    }, limits)];
  });
}

export function open({ root, path: [chosen, ...rest], signal, report }) {
  const [by, filter] = [Object.hasOwn(VIEWS, chosen) ? chosen : "user", filterIn(rest)];
  const [now, limits, poll] = [box("now"), box("limited"), watch(by, filter)];
  let [samples, latest] = [[], report];
  const charts = new Charts("Since this page was opened", signal, chartKinds(() => samples));
  show(root,
    title(null, "Activity", html("nav", { class: "tabs", "aria-label": "Views" }, Object.keys(VIEWS).map((each) =>
      html("a", { href: address(filtered(["activity", each], filter)), "aria-current": each === by && "page" },
        `By ${each}`)))),
    html("p", { class: "quiet" }, "The requests of all services on all members. Only root sees those of others. ",
      manualLink("docs/operating/activity.md")),
    filterForm(["activity", by], filter), now, charts.element, limits);
  followed(now, async () => {
    const found = await poll();
    if (found.seconds === 0) return [...gaps(found.gaps), note("Counting…")];
    const sample = { ...found, time_ms: latest.time_ms, health: "healthy" };
    samples = [...samples.filter((each) => each.time_ms > sample.time_ms - HOUR_MS), sample];
    charts.update(latest, samples);
    const locks = [section("Locks that others wait for"), rows("locks", LOCK_COLUMNS, found.locks)];
    return [...gaps(found.gaps), figures(by, filter, found), ...(found.locks.length > 0 ? locks : [])];
  }, POLL_MS);
  showLimits(limits);
  return (next) => (latest = next);
}
