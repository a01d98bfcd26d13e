// Turns a page of the manual into elements. It knows only the Markdown that the manual uses.

import { html } from "./dom.js";
import { code, manualLink, value } from "./parts.js";

const SPAN = new RegExp(`(${[
  /\\[^\w\s]/, /``.+?``/, /`[^`]+`/, /\*\*.+?\*\*/, /\*\w[^*]*\*/, /!?\[[^[\]]+\]\([^)]+\)/,
  /<a id="[^"]+"><\/a>/, /<https?:[^>]+>/, /<br>/, /&(?:lt|gt|amp);/,
].map(({ source }) => source).join("|")})`);
const ENTITIES = { "&lt;": "<", "&gt;": ">", "&amp;": "&" };

// Where a link on `page` leads, as "using/s3.md#limits". Null if that is outside the manual.
function resolve(target, page) {
  const { protocol, pathname, hash } = new URL(target, `file:///docs/${page}`);
  return protocol === "file:" && /^\/docs\/.*\.md$/.test(pathname) ? pathname.slice("/docs/".length) + hash : null;
}

function linkTo(target, name, page) {
  if (/^https?:\/\//.test(target)) return html("a", { href: target, rel: "noreferrer" }, name);
  const place = resolve(target, page);
  return place ? manualLink(place, name) : name;
}

function inline(text, page) {
  return text.trim().replace(/\s+/g, " ").split(SPAN).flatMap((part, i) => {
    if (i % 2 === 0) return part;
    if (part[0] === "\\") return part[1];
    if (part[0] === "&") return ENTITIES[part];
    if (part[0] === "`") return code(part.replace(/^(`` ?|`)|( ?``|`)$/g, ""));
    if (part.startsWith("**")) return html("strong", {}, inline(part.slice(2, -2), page));
    if (part[0] === "*") return html("em", {}, inline(part.slice(1, -1), page));
    if (part === "<br>") return html("br");
    // An id could collide with those of the console.
    if (part.startsWith("<a ")) return html("span", { "data-anchor": part.split('"')[1] });
    if (part[0] === "<") return linkTo(part.slice(1, -1), part.slice(1, -1), page);
    const [, name, target] = part.match(/\[(.*)\]\((.*)\)/);
    return linkTo(target, inline(name, page), page);
  });
}

function fence([, text]) {
  const element = value(text);
  element.classList.toggle("drawing", /[\u2500-\u257f]/.test(text));
  return element;
}

function table([text], page) {
  const [head, rule, ...body] = text.trim().split("\n").map((line) => line.split(/(?<!\\)\|/).slice(1, -1));
  const row = (tag, cells) => html("tr", {}, cells.map((cell, i) =>
    html(tag, /^ *-+: *$/.test(rule[i]) ? { class: "right" } : {}, inline(cell.replaceAll("\\|", "|"), page))));
  return html("div", { class: "card", tabindex: 0 },
    html("table", {}, row("th", head), body.map((cells) => row("td", cells))));
}

function list([text], page) {
  const items = text.split(/^(?=- |\d+\. )/m).map((item) => {
    const indent = item.indexOf(" ") + 1;
    return html("li", {}, blocks(item.slice(indent).replace(new RegExp(`^ {1,${indent}}`, "gm"), ""), page));
  });
  return text[0] === "-" ? html("ul", {}, items) : html("ol", { start: parseInt(text) }, items);
}

// The first pattern that fits the start of the text takes it. The last one fits any line.
const BLOCKS = [
  [/^(?:\s+|<!--[^]*?-->)/, () => []],
  [/^```.*\n([^]*?)(?<=\n) *```/, fence],
  [/^(#{1,6}) (.*)/, ([, level, name], page) => html(`h${level.length}`, {}, inline(name, page))],
  [/^(?:<a id="[^"]+"><\/a> *)+\n/, ([text], page) => html("span", {}, inline(text, page))],
  [/^(?:\|.*\n){2,}/, table],
  [/^(?:- .*\n(?: .*\n|\n)*)+/, list],
  [/^(?:\d+\. .*\n(?: .*\n|\n)*)+/, list],
  [/^(?:>.*\n)+/, ([text], page) => html("blockquote", {}, blocks(text.replace(/^> ?/gm, ""), page))],
  [/^.+(?:\n(?! *(?:```|#+ |- |1\. |\||> |<!--)).+)*/, ([text], page) => html("p", {}, inline(text, page))],
];

function blocks(text, page) {
  const elements = [];
  for (let rest = text; rest;) {
    const [pattern, make] = BLOCKS.find(([each]) => each.test(rest));
    const match = rest.match(pattern);
    elements.push(make(match, page));
    rest = rest.slice(match[0].length);
  }
  return elements.flat();
}

// Headings get the anchors that a repository's browser gives them: the second "Limits" is "limits-1".
export function render(text, page) {
  const article = html("article", {}, blocks(`${text}\n`, page));
  const seen = new Map();
  for (const heading of article.querySelectorAll("h1, h2, h3, h4, h5, h6")) {
    const name = heading.textContent.trim().toLowerCase().replace(/[^\w -]/g, "").replaceAll(" ", "-");
    const earlier = seen.get(name) ?? 0;
    heading.dataset.anchor = earlier ? `${name}-${earlier}` : name;
    seen.set(name, earlier + 1);
  }
  return article;
}
