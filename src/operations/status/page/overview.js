// The verdict, and a tile for each service. The member has made the diagnosis; nothing is judged here.

import { Charts, requestLines } from "./charts.js";
import { html, show, svg } from "./dom.js";
import { number, span, word } from "./format.js";
import { events, memberTable } from "./members.js";
import { badge, box, colour, link, linked, manualLink, rows, section, small, tone } from "./parts.js";

const SIGNS = { good: "M7 12.5l3.5 3.5L17 9", warn: "M12 6.5v7M12 17.5v0", bad: "M8 8l8 8M16 8l-8 8" };

function verdict({ health, summary }) {
  return html("div", { id: "verdict", class: tone(health), role: "status" },
    svg("svg", { viewBox: "0 0 24 24", "aria-hidden": true }, svg("path", { d: SIGNS[tone(health)] })),
    html("div", {}, html("h1", {}, word(health)), html("p", {}, summary)));
}

function problem(own, all) {
  const { severity, code, what, advice, command, page } = own;
  const last = all.findLast((other) => other.code === code) === own;
  return html("li", {}, badge(severity),
    html("div", {},
      html("strong", {}, what),
      html("p", {}, advice && linked(advice), " ",
        command && [html("kbd", {}, command), " "], page && manualLink(page)),
      all.filter(({ cause }) => last && cause === code).map((effect) => small(effect.what))));
}

function evidence({ state, text, member, age_seconds }) {
  const age = ["pending", "missing"].includes(state) ? "no evidence" : `${span(age_seconds)} old`;
  return html("div", {}, text, " ", html("span", { class: "quiet" }, `(${member && `${member}, `}${age})`));
}

const promiseTable = ({ promises }) => rows("promises",
  { Promise: (p) => p.text, State: (p) => badge(p.state), Evidence: (p) => p.evidence.map(evidence) }, promises);

// For a service that brings no page.
const plainTile = ({ name }) => ({
  title: name,
  service: name,
  figures: (_, row) => row && ["In use", Object.entries(row).map(([key, n]) => `${key}: ${number(n)}`).join(", ")],
});

function headOf({ service, figures, manual }, report) {
  const row = report.services.find(({ name }) => name === service)?.figures;
  const shown = figures(report, row && Object.fromEntries(row.map(({ name, value }) => [name, value])));
  const [first, second] = shown || ["Not in use", manual && manualLink(manual, "How to begin")];
  return [html("b", { class: shown ? "" : "quiet" }, first), small(second)];
}

export function open({ root, report: { services }, tiles: known, signal }) {
  const tiles = [...known, ...services.filter(({ name }) => !known.some((t) => t.service === name)).map(plainTile)];
  const charts = new Charts("Services", signal, tiles.map((tile, i) => ({
    title: tile.at ? link([tile.at], tile.title) : tile.title,
    about: tile.about,
    unit: tile.unit ?? "requests a second",
    filled: true,
    head: (report) => headOf(tile, report),
    lines: () => tile.lines?.(colour(i)) ?? requestLines(tile.service, colour(i)),
  })));
  const [top, bottom, list] = [html("section", { class: "card" }), box("halves"), box("evidence")];
  show(root, top, charts.element, bottom,
    section("Promises", manualLink("docs/operating/status.md#promises")), list);
  return (report) => {
    const causes = report.problems.filter(({ cause }) => !cause);
    show(top, verdict(report), html("ul", { id: "problems" }, causes.map((each) => problem(each, report.problems))));
    charts.update(report);
    show(bottom,
      html("div", {}, section("Members"), memberTable(report, ["Member", "State", "Role", "Lag"])),
      html("div", {}, section("Latest events", link(["members"], "All events")), events(report, 5)));
    show(list, promiseTable(report));
  };
}
