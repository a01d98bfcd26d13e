// Shows the manual that is built into the program.

import { show } from "./dom.js";
import { render, resolve } from "./markdown.js";
import { manualLink, note } from "./parts.js";

// Messages and alerts of older releases name pages that have moved. This page has a row for each.
const MOVED = "moved.md";

async function read(page) {
  const answer = /^[\w/-]+\.md$/.test(page) && await fetch(`status/docs/${page}`).catch(() => null);
  return answer?.ok ? answer.text() : "";
}

// The text of a page, its present name, and the section of that which it has become.
async function find(page) {
  const text = await read(page);
  const row = !text && (await read(MOVED)).split("\n").find((line) => line.startsWith(`| \`${page}\` |`));
  const target = row && row.match(/\]\(([^)]+)\)/)?.[1];
  const place = target && resolve(target, MOVED)?.split("#");
  return place ? [await read(place[0]), ...place] : [text, page];
}

async function load(root, [wanted, anchor]) {
  const [text, page, section] = await find(wanted);
  if (!text) {
    return show(root, note("The member did not return this page. ", manualLink("README.md", "See all pages")));
  }
  show(root, render(text, page));
  // Within a larger page, the heading "Limits" of a moved page may have become "limits-1".
  const all = [...root.querySelectorAll("[data-anchor]")];
  const start = all.findIndex(({ dataset }) => dataset.anchor === section);
  const fits = ({ dataset: { anchor: name } }) => name === anchor || (section && name.replace(/-\d+$/, "") === anchor);
  (all.slice(Math.max(start, 0)).find(fits) ?? all[start])?.scrollIntoView();
}

export function open({ root, path }) {
  load(root, (path.join("/") || "README.md").split("#"));
}
