// Shows the manual that is built into the program.

import { show } from "./dom.js";
import { render } from "./markdown.js";
import { manualLink, note } from "./parts.js";

async function read(page) {
  const answer = /^[\w/-]+\.md$/.test(page) && await fetch(`status/docs/${page}`).catch(() => null);
  return answer?.ok ? answer.text() : "";
}

async function load(root, [page, anchor]) {
  const text = await read(page);
  if (!text) {
    return show(root, note("The member did not return this page. ", manualLink("README.md", "See all pages")));
  }
  show(root, render(text, page));
  [...root.querySelectorAll("[data-anchor]")].find(({ dataset }) => dataset.anchor === anchor)?.scrollIntoView();
}

export function open({ root, path }) {
  load(root, (path.join("/") || "README.md").split("#"));
}
