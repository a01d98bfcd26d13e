// Shows the manual that is built into the program. It knows only the Markdown that the manual uses.

import { html, show } from "./dom.js";
import { code, manualLink, note, value } from "./parts.js";

function inline(text, page) {
  return text.split(/(`[^`]+`|\*\*.+?\*\*|\*\w[^*]*\*|\[[^\]]+\]\([^)]+\))/).flatMap((part, i) => {
    if (i % 2 === 0) return part;
    if (part[0] === "`") return code(part.slice(1, -1));
    if (part.startsWith("**")) return html("strong", {}, inline(part.slice(2, -2), page));
    if (part[0] === "*") return html("em", {}, part.slice(1, -1));
    const [, name, target] = part.match(/\[(.*)\]\((.*)\)/);
    const { pathname, hash } = new URL(target, `file:///docs/${page}`);
    const inside = /^\/docs\/.*\.md$/.test(pathname);
    return inside ? manualLink(pathname.slice(1) + hash, inline(name, page)) : inline(name, page);
  });
}

function block(text, page) {
  const words = (line) => inline(line.replace(/\s+/g, " "), page);
  const [, level, name] = text.match(/^(#+) (.*)/) ?? [];
  const anchor = name?.toLowerCase().replace(/[^\w -]/g, "").replaceAll(" ", "-");
  if (level) return html(`h${level.length}`, { "data-anchor": anchor }, words(name));
  if (text[0] === "|") {
    const row = (line, i) => i !== 1 && html("tr", {}, line.split(/(?<!\\)\|/).slice(1, -1)
      .map((cell) => html(i === 0 ? "th" : "td", {}, words(cell.replaceAll("\\|", "|")))));
    return html("div", { class: "card", tabindex: 0 }, html("table", {}, text.split("\n").map(row)));
  }
  const [before, ...items] = text.split(/^ *(?:-|\d+\.) /m);
  if (before) return html("p", {}, words(text));
  return html(text[0] === "-" ? "ul" : "ol", { start: parseInt(text) }, items.map((x) => html("li", {}, words(x))));
}

async function load(root, [page, anchor]) {
  const answer = /^[\w/-]+\.md$/.test(page) && await fetch(`status/docs/${page}`).catch(() => null);
  if (!answer?.ok) return show(root, note("The member does not give this page of the manual."));
  const blocks = (await answer.text()).split(/^ *```.*\n/m).flatMap((part, i) => (i % 2 ? value(part)
    : part.split("\n\n").map((text) => text.trim() && block(text.trim(), page))));
  show(root, html("article", {}, blocks));
  [...root.querySelectorAll("[data-anchor]")].find((heading) => heading.dataset.anchor === anchor)?.scrollIntoView();
}

export function open({ root, path }) {
  load(root, (path.join("/") || "README.md").split("#"));
}
