// Searches the manual in the browser. The first search reads every page that the index page leads to.

import { html } from "./dom.js";
import { counted } from "./format.js";
import { manualLink, note, small } from "./parts.js";

const MOST_RESULTS = 50;
const [BEFORE, EXCERPT] = [60, 240]; // characters
const FOR_DEVELOPERS = /^(internals|reference\/formats)\//;

let index; // of all sections

// A section is a heading, with all up to the next one.
function sectionsOf(page, article) {
  for (const part of article.querySelectorAll("p, li, th, td, pre, br")) part.after(" ");
  const title = article.querySelector("h1")?.textContent ?? page;
  const all = [{ page, title, heading: title, text: "" }];
  for (const { dataset, localName, textContent } of article.children) {
    if (/^h[2-6]$/.test(localName)) all.push({ page, title, heading: textContent, anchor: dataset.anchor, text: "" });
    else if (localName !== "h1") all.at(-1).text += `${textContent.replace(/\s+/g, " ").trim()} `;
  }
  return all;
}

async function readAll(read) {
  const seen = new Set();
  async function visit(page) {
    if (seen.has(page)) return [];
    seen.add(page);
    const article = await read(page);
    if (!article) return [];
    const linked = [...article.querySelectorAll("a[href^='#/manual/']")]
      .map(({ hash }) => decodeURIComponent(hash).slice("#/manual/".length).split("#")[0]);
    return [...sectionsOf(page, article), ...(await Promise.all(linked.map(visit))).flat()];
  }
  return visit("README.md");
}

// A plural also finds its singular.
const source = (text) => text.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&").replace(/(?<=[a-z]{2}[a-rt-z])s\b/gi, "s?");
const pattern = (texts) => new RegExp(`(${texts.map(source).join("|")})`, "gi");
const count = (text, what) => text.match(what)?.length ?? 0;

// 0 unless it has each word, and one of them outside the page's title. Headings and the whole phrase count most.
function score({ page, title, heading, text }, words, phrase) {
  const weights = words.map((word) =>
    [count(heading, word) && 6, Math.log2(1 + count(text, word)), count(title, word) && 2]);
  if (weights.some((each) => !each.some(Boolean)) || weights.every(([a, b]) => !a && !b)) return 0;
  const share = (count(heading, phrase) && 6 * heading.match(phrase)[0].length) / heading.length;
  const sum = weights.flat().reduce((a, b) => a + b) + share + (words.length > 1 && count(text, phrase) && 5);
  return FOR_DEVELOPERS.test(page) ? sum / 2 : sum;
}

const marked = (text, any) => text.split(any).map((part, i) => (i % 2 ? html("mark", {}, part) : part));

// Around the phrase, or else the first word that it has. Below a heading with the phrase, the start says most.
function excerpt(heading, text, phrase, any) {
  const at = count(heading, phrase) ? 0 : [phrase, any].map((what) => text.search(what)).find((i) => i >= 0) ?? 0;
  const from = at <= BEFORE ? 0 : Math.min(text.indexOf(" ", at - BEFORE) + 1, at);
  const cut = text.length > from + EXCERPT;
  return (from > 0 ? "… " : "") + text.slice(from, from + EXCERPT).replace(cut ? / \S*$/ : /$/, cut ? " …" : "");
}

const result = ({ page, title, heading, anchor, text }, phrase, any) => html("li", {},
  html("strong", {}, manualLink(anchor ? `${page}#${anchor}` : page, marked(heading, any))),
  small(anchor && `${title} · `, page), html("p", {}, marked(excerpt(heading, text, phrase, any), any)));

// `read(page)` gives a page's elements.
export async function results(query, read) {
  index ??= readAll(read);
  const sections = await index.catch((why) => {
    index = null;
    throw why;
  });
  const texts = query.split(/\s+/);
  const [words, phrase] = [texts.map((text) => pattern([text])), pattern([texts.join(" ")])];
  const any = pattern(texts.toSorted((a, b) => b.length - a.length));
  const found = sections.map((each) => ({ ...each, score: score(each, words, phrase) }))
    .filter((each) => each.score > 0).sort((a, b) => b.score - a.score);
  const searched = counted(new Set(sections.map(({ page }) => page)).size, "page");
  if (found.length === 0) return note(`No section of the ${searched} has all of these words.`);
  return [
    html("p", { class: "quiet", role: "status" }, `${counted(found.length, "section")} in the ${searched}`,
      found.length > MOST_RESULTS && `; these are the best ${MOST_RESULTS}`),
    html("ol", { id: "found", class: "card" }, found.slice(0, MOST_RESULTS).map((each) => result(each, phrase, any))),
  ];
}
