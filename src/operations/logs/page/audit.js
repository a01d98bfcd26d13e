// This member's audit log: #/audit/KIND/FILTER.

import { html, show } from "./dom.js";
import { clock, day } from "./format.js";
import { call } from "./member.js";
import { address, bdi, box, button, code, consoleAt, manualLink, pages, search, small, title } from "./parts.js";

const MANUAL = "docs/operating/security.md#the-audit-log";
const KINDS = { change: "Changes", refusal: "Refusals", access: "Access", all: "All" };

const shown = (value) => value && bdi(typeof value === "string" ? value : JSON.stringify(value));

// A crash may leave half a line, and another program anything.
function parse(line) {
  try {
    const fields = JSON.parse(line);
    if (Date.parse(fields.ts)) return fields;
  } catch {
    // It is shown as it is.
  }
  return { request: line, error: "This line is damaged" };
}

const COLUMNS = {
  Time: ({ ts }) => html("time", { title: ts ?? "" }, day(ts)),
  Who: ({ user, certificate, "access-key": key, peer }) =>
    [shown(user ?? certificate), ...[key, peer].map((each) => each && small(shown(each)))],
  Call: (line) => [shown(line.call), line.service && small(shown(line.service), " · ", shown(line.kind))],
  What: ({ target, key, "request-text": cut, request = cut, error, "left-out": leftOut }) => [
    shown(target), target && key && " ", key && html("strong", {}, shown(key)), request && code(shown(request)),
    error && html("p", { class: "error" }, shown(error)),
    leftOut && html("p", { class: "error" }, shown(leftOut), " lines were left out"),
  ],
};

export function open({ root, path: [chosen, ...rest], report }) {
  const [kind, filter] = [Object.hasOwn(KINDS, chosen) ? chosen : "change", rest.join("/")];
  const [list, reach] = [box("audit"), html("small", { id: "reach", role: "status" })];
  const when = html("span", { id: "when", class: "quiet" });
  const others = report.members.filter((m) => m.name !== report.seen_from && m.client_urls?.length > 0);
  async function load(from) {
    const { folder, lines, next, reached } = await call("audit", { kind: kind === "all" ? "" : kind, filter, from });
    if (!folder) throw new Error(`this member writes no audit log; see ${MANUAL}`);
    show(reach, next ? `Read back to ${day(reached || null)}, in ` : "That is all in ", code(folder), ".",
      kind === "access" && " A member logs access only with --audit-log-data.");
    if (!from) show(when, `As of ${clock(Date.now())}`);
    return { items: lines.map(parse), next };
  }
  // New lines would push away the one that the user reads.
  const reload = pages(list, { columns: COLUMNS, load, empty: "No line was found.", still: true });
  show(root,
    title(null, `Audit log of ${report.seen_from}`,
      html("nav", { class: "tabs", "aria-label": "Kinds of lines" }, Object.entries(KINDS).map(([each, label]) =>
        html("a", { href: address(["audit", each, filter]), "aria-current": each === kind && "page" }, label))),
      search("Words, or user=NAME", (words) => location.assign(address(["audit", kind, words])), filter),
      when, button("Read again", reload)),
    html("p", { id: "whose", class: "quiet" }, "Each member logs only the calls that it served. ", manualLink(MANUAL),
      others.length > 0 && ", or see the others:",
      others.flatMap((m, i) => [i > 0 ? ", " : " ", consoleAt(m.client_urls[0], m.name)])),
    list, reach);
}
