// Keeps the page up to date, and says so when it is not.

import { Charts, SAMPLE_MS } from "./charts.js";
import { byId, html, show } from "./dom.js";
import { clock } from "./format.js";
import * as member from "./member.js";
import { showReport } from "./report.js";

const REFRESH_MS = 1000;
const HOUR_MS = 3_600_000;

const charts = new Charts(byId("charts"));
const ranges = [...byId("ranges").children];
let report = null;
let samples = [];
let chosenRange = null;
let wake = () => {};

function drawCharts() {
  if (!report) return;
  // Until the reader chooses: the shortest range that holds everything.
  const minutes = samples.length > 0 ? (report.time_ms - samples[0].time_ms) / 60_000 : 0;
  const range = chosenRange ?? ranges.find((button) => Number(button.value) >= minutes) ?? ranges.at(-1);
  for (const button of ranges) button.setAttribute("aria-pressed", button === range);
  charts.draw(samples, report, Number(range.value));
}

// `state` is "live", "offline" or "login".
function enter(state) {
  const asks = state === "login" && byId("login").hidden;
  document.body.className = state;
  byId("login").hidden = state !== "login";
  byId("offline").hidden = state !== "offline";
  byId("cluster").hidden = !report;
  byId("logout").hidden = state === "login" || !member.hasSession();
  show(byId("live"), state === "live" && html("span", { class: "key good" }, `Live ${clock(report.time_ms)}`));
  if (asks) byId("user").focus();
}

function showFailure({ status, message }) {
  if (status === 401) {
    if (report) return location.reload(); // leaves nothing of the data behind
    document.title = "Log in · Cairn";
    return enter("login");
  }
  const others = report?.members.filter((m) => m.name !== report.seen_from).flatMap((m) => m.client_urls) ?? [];
  document.title = "No report · Cairn";
  show(byId("offline"),
    html("h1", {}, `No report from ${report?.seen_from ?? location.host}`),
    html("p", {}, `${message[0].toUpperCase()}${message.slice(1)}. This page keeps trying.`,
      report && ` Everything below is from ${clock(report.time_ms)}.`),
    others.length > 0 && html("p", {}, "The other members have this page too:",
      others.flatMap((url) => [" ", html("kbd", {}, url)])));
  enter("offline");
}

async function refresh() {
  const next = await member.report();
  // Samples outlive a restart of the member, but not another cluster or a clock that was set back.
  if (next.cluster_id !== report?.cluster_id || next.time_ms < report.time_ms) samples = [];
  const latest = samples.at(-1)?.time_ms ?? 0;
  const more = next.time_ms - latest >= SAMPLE_MS ? await member.history(latest) : [];
  samples = [...samples, ...more].filter((sample) => sample.time_ms >= next.time_ms - HOUR_MS);
  report = next;
  enter("live");
  showReport(report);
  if (more.length > 0 || samples.length === 0) drawCharts();
}

async function follow() {
  for (;;) {
    await refresh().catch(showFailure);
    await new Promise((resolve) => {
      wake = resolve;
      setTimeout(resolve, REFRESH_MS);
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
    wake();
  } catch ({ message }) {
    show(byId("refusal"), `The login failed: ${message}.`);
  }
});
byId("logout").addEventListener("click", () => member.logOut().then(() => location.reload()));
for (const button of ranges) {
  button.addEventListener("click", () => {
    chosenRange = button;
    drawCharts();
  });
}
window.addEventListener("resize", drawCharts);
document.addEventListener("visibilitychange", () => wake());
follow();
