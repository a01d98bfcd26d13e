// The logs of a store's members side by side, as in the figures of the Raft paper.

import { html, show, table } from "./dom.js";
import { get } from "./member.js";

const TONES = { leader: "good", candidate: "warn", "pre-candidate": "warn" };
const COLOURS = 6;

const index = (number) => number.toLocaleString("en-US");
const card = (...rows) => html("div", { class: "card" }, html("table", {}, ...rows));

function entry({ state, term }) {
  if (state === "absent") return "";
  const text = { snapshot: "snapshot", committed: `${term}`, uncommitted: `(${term})` }[state];
  return html("span", { class: `entry ${state} colour${state === "snapshot" ? COLOURS : term % COLOURS}` }, text);
}

// A member that this one cannot reach may still show its own log.
function silence(log, report, store) {
  const url = report?.members.find((m) => m.id === log.id)?.client_urls.find((u) => /^https?:/.test(u));
  return [log.error, url && ". ", url && html("a", { href: `${url}/status#/raft/${store}` }, "Open its own page")];
}

function figure({ columns, members, store }, report) {
  const heading = ({ first, last }) => (first === last ? index(first) : `${index(first)}–${index(last)}`);
  const cells = (log) => (log.error
    ? html("td", { class: "quiet", colspan: columns.length }, silence(log, report, store))
    : log.cells.map((cell) => html("td", {}, entry(cell))));
  return html("div", { class: "card", id: "logs", tabindex: 0, role: "region", "aria-label": "Logs" },
    html("table", {},
      html("thead", {}, html("tr", {},
        ["Index", ...columns.map(heading)].map((text) => html("th", { scope: "col" }, text)))),
      html("tbody", {}, members.map((log) => html("tr", {}, html("th", { scope: "row" }, log.name), cells(log))))));
}

const STATE = {
  Member: (log) => html("strong", {}, log.name),
  Role: (log) => html("span", { class: `badge ${TONES[log.role] ?? "plain"}` }, log.role),
  Term: (log) => `${log.term}`,
  "Voted for": (log) => log.vote ?? "nobody",
  Snapshot: (log) => (log.snapshot_index ? `${index(log.snapshot_index)}, term ${log.snapshot_term}` : "none"),
  Applied: (log) => index(log.applied_index),
  Commit: (log) => index(log.commit_index),
  Last: (log) => index(log.last_index),
  Voters: (log) => [log.voters, log.old_voters].map((names) => names.join(", ")).filter(Boolean).join(" and "),
};

const PROGRESS = {
  Member: (follower) => html("strong", {}, follower.name),
  State: (follower) => follower.state,
  "Match index": (follower) => index(follower.match_index),
  "Next index": (follower) => index(follower.next_index),
};

export function open({ root, path: [store = "default"] }) {
  const body = html("div", { id: "raft" });
  show(root, html("h1", {}, `Raft in the store ${store}`), body);
  return async (report) => {
    const logs = await get(`raft?store=${encodeURIComponent(store)}`);
    const known = logs.members.filter((log) => !log.error);
    show(body,
      html("h2", {}, "Logs"),
      figure(logs, report),
      html("small", {}, "Each box shows the term of its entries. In brackets: not known as committed by that member."),
      html("h2", {}, "Members"),
      card(table(STATE, known)),
      known.filter((log) => log.followers.length > 0).flatMap((leader) => [
        html("h2", {}, `What ${leader.name} knows as the leader of term ${leader.term}`),
        card(table(PROGRESS, leader.followers)),
      ]));
  };
}
