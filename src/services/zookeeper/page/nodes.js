// ZooKeeper's tree: #/zookeeper/PATH.

import { asText, escapedLines, utf8 } from "./bytes.js";
import { show } from "./dom.js";
import { counted, day, number, size, span } from "./format.js";
import { call, readable } from "./member.js";
import {
  box, crumbs, earlierVersions, fact, facts, link, manualLink, note, pages, section, title, value,
} from "./parts.js";
import { copiesOf, storesOf } from "./stores.js";

export const tile = {
  service: "ZooKeeper",
  manual: "docs/using/zookeeper.md",
  figures: (_, row) => row && [counted(row.sessions, "session"), counted(row.connections, "connection")],
};

function kindOf({ session, ttl_ms }) {
  if (session) return ["Ephemeral", `session 0x${session}`];
  return ttl_ms ? ["With a TTL", span(ttl_ms / 1000)] : [ttl_ms === 0 ? "Container" : "Persistent"];
}

function describe(node) {
  const data = atob(node.data);
  const entry = ({ scheme, id, may }) => `${scheme}:${id}:${[..."rwcda"].filter((_, i) => may & (1 << i)).join("")}`;
  return [
    facts(fact("Kind", ...kindOf(node)), fact("Children", number(node.child_count)),
      fact("Version", number(node.version), node.changed_ms && `of ${day(node.changed_ms)}`),
      fact("Data", size(data.length), `ACL ${node.acl.map(entry).join(", ")}`)),
    data && asText(data) === null && section("Data, with escapes"),
    data && value(asText(data) ?? escapedLines(data)), section("Children"),
  ];
}

export function open({ root, path, report: first, reopen }) {
  const names = path.filter(Boolean);
  const key = `/${names.join("/")}`;
  const [top, children, bottom] = [box("summary"), box("children"), box("details")];
  const above = crumbs("ZooKeeper", key.slice(1, key.lastIndexOf("/") + 1), (prefix) => ["zookeeper", prefix]);
  const past = earlierVersions(`zookeeper:${utf8(key)}`);
  show(root, key === "/" ? title(null, "ZooKeeper", past) : title(above, key, past), top, children, bottom);
  if (storesOf(first, "zookeeper").length === 0) {
    show(top, note("No member serves ZooKeeper. ", manualLink(tile.manual)));
    return (report) => storesOf(report, "zookeeper").length > 0 && reopen();
  }
  pages(children, {
    columns: { Name: (name) => link(["zookeeper", ...names, name]) },
    async load(after) {
      const node = await call("nodes", { key, after });
      show(top, describe(node));
      return { items: node.children, next: node.more && node.children.at(-1) };
    },
    places: () => readable("/cairn/zookeeper/").map(({ text }) => link(["zookeeper", text], `/${text}`)),
  });
  return (report) => show(bottom, key === "/" && copiesOf(storesOf(report, "zookeeper")[0]));
}
