// This member's audit log: #/audit/KIND/FILTER.

import { html, show } from "./dom.js";
import { day } from "./format.js";
import { call } from "./member.js";
import { address, bdi, box, code, consoleAt, manualLink, pages, search, small, title } from "./parts.js";

const MANUAL = "docs/operating/security.md#the-audit-log";
const KINDS = { change: "Changes", refusal: "Refusals", access: "Access", all: "All" };

const text = (value) => (typeof value === "object" ? JSON.stringify(value) : String(value ?? ""));
const shown = (value) => value !== undefined && bdi(text(value));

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
  Who: (line) => [shown(line.user ?? line.certificate), small(shown(line["access-key"])), small(shown(line.peer))],
  Call: (line) => [shown(line.call), small([line.service, line.kind].filter(Boolean).map(text).join(" · "))],
  What: (line) => [
    shown(line.target), line.target && line.key && " ", line.key && html("strong", {}, shown(line.key)),
    (line.request ?? line["request-text"]) && code(shown(line.request ?? line["request-text"])),
    line.error && html("p", { class: "error" }, shown(line.error)),
    line["left-out"] && html("p", { class: "error" }, `${text(line["left-out"])} lines were left out`),
  ],
};

export function open({ root, path: [chosen, ...rest], report }) {
  const [kind, filter] = [Object.hasOwn(KINDS, chosen) ? chosen : "change", rest.join("/")];
  const [list, reach] = [box("audit"), html("small", { id: "reach", role: "status" })];
  const others = report.members.filter((m) => m.name !== report.seen_from && m.client_urls?.length > 0);
  async function load(from) {
    const { folder, lines, next, reached } = await call("audit", { kind: kind === "all" ? "" : kind, filter, from });
    if (!folder) throw new Error(`this member writes no audit log; see ${MANUAL}`);
    show(reach, next ? `Read back to ${day(reached || null)}, in ` : "That is all in ", code(folder), ".",
      kind === "access" && " A member logs access only with --audit-log-data.");
    return { items: lines.map(parse), next };
  }
  pages(list, { columns: COLUMNS, load, empty: "No line was found." });
  show(root,
    title(null, `Audit log of ${report.seen_from}`,
      html("nav", { class: "tabs", "aria-label": "Kinds of lines" }, Object.entries(KINDS).map(([each, label]) =>
        html("a", { href: address(["audit", each, filter]), "aria-current": each === kind && "page" }, label))),
      search("Words, or user=NAME", (words) => location.assign(address(["audit", kind, words])), filter)),
    html("p", { id: "whose", class: "quiet" }, "Each member logs only the calls that it served. ", manualLink(MANUAL),
      others.length > 0 && ", or see the others:", others.flatMap((m) => [" ", consoleAt(m.client_urls[0], m.name)])),
    list, reach);
}
