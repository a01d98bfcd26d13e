// Single requests as they end, the newest first: #/trace/FILTER.

import { html, show } from "./dom.js";
import { clock, counted, millis, size } from "./format.js";
import { bdi, box, button, followed, manualLink, rows, small, title } from "./parts.js";
import { filterForm, filterIn, gaps, watch } from "./watch.js";

const POLL_MS = 1000;
const MOST_SHOWN = 200;

const COLUMNS = {
  Time: ({ time_ms, member }) => [html("time", {}, clock(time_ms)), small(bdi(member))],
  Who: ({ user, client }) => [bdi(user || "(no login)"), small(bdi(client))],
  Call: ({ call, service }) => [bdi(call), small(service)],
  What: ({ target, key, error }) =>
    [bdi(target), key && " ", key && html("strong", {}, bdi(key)), error && html("p", { class: "error" }, bdi(error))],
  Size: ({ bytes }) => size(bytes),
  Took: ({ took_ms, waited_ms }) => [millis(took_ms), waited_ms > 0 && small(`waited ${millis(waited_ms)}`)],
};

export function open({ root, path }) {
  const filter = filterIn(path);
  const [list, poll] = [box("requests"), watch("request", filter)];
  let [lines, lost, paused] = [[], 0, false];
  const pause = button("Pause", () => {
    paused = !paused;
    show(pause, paused ? "Go on" : "Pause");
  });
  show(root, title(null, "Trace", pause),
    html("p", { class: "quiet" }, `The last ${MOST_SHOWN} requests since this page was opened. `,
      "Only root sees those of others. ", manualLink("docs/operating/activity.md#single-requests")),
    filterForm(["trace"], filter), list);
  followed(list, async () => {
    const found = await poll();
    if (!paused) [lines, lost] = [[...found.lines.reverse(), ...lines].slice(0, MOST_SHOWN), found.lost_lines];
    return [...gaps(found.gaps),
      lost > 0 && html("p", { class: "quiet" }, `${counted(lost, "line")} did not fit. A filter leaves fewer.`),
      rows("lines", COLUMNS, lines, "Waiting for requests…")];
  }, POLL_MS);
}
