// Shows the manual that is built into the program: #/manual/PAGE.md#ANCHOR, and #/manual/search/WORDS.

import { html, show } from "./dom.js";
import { results } from "./manual_search.js";
import { render } from "./markdown.js";
import { address, box, keepFresh, manualLink, note, search } from "./parts.js";

// Gives the page's elements, or null if there is no such page. It throws if the member does not answer.
async function read(page) {
  const answer = /^[\w/-]+\.md$/.test(page) && await fetch(`status/docs/${page}`);
  if (answer.status >= 500) throw new Error(answer.statusText);
  return answer.ok ? render(await answer.text(), page) : null;
}

async function showPage(body, [page, anchor]) {
  const article = await read(page);
  show(body, article ?? note("The member did not return this page. ", manualLink("README.md", "See all pages")));
  [...body.querySelectorAll("[data-anchor]")].find(({ dataset }) => dataset.anchor === anchor)?.scrollIntoView();
}

export function open({ root, path }) {
  const [body, words] = [box("manual"), path[0] === "search" ? path.slice(1).join("/").trim() : ""];
  const find = (text) => location.assign(address(text.trim() ? ["manual", "search", text] : ["manual"]));
  show(root,
    html("div", { id: "finder" }, manualLink("README.md", "All pages"), search("Search the manual", find, words)),
    body);
  let done = false;
  async function load() {
    if (words) show(body, await results(words, read));
    else await showPage(body, (path.join("/") || "README.md").split("#"));
    done = true;
  }
  show(body, note(words ? "Searching…" : "Loading…"));
  const excuse = () => show(body, note("The member does not answer. This page keeps trying."));
  keepFresh(body, () => done || load().catch(excuse));
}
