// What the pages are made of.

import { escaped } from "./bytes.js";
import { byId, html, show, table } from "./dom.js";
import { sentence, word } from "./format.js";
import { isPassing } from "./member.js";

// For healths, severities, states and kinds of events.
const TONES = {
  good: ["healthy", "ok", "member_up", "alarm_ended", "succeeded", "whole", "live", "latest", "leader", "kept"],
  bad: ["failing", "critical", "down", "stopped", "no_leader", "alarm", "failed", "damaged"],
  plain: ["note", "started", "membership", "moving", "running", "replaced", "new", "unused", "draining", "drained",
    "follower", "witness", "pending", "at_risk"],
};
export const tone = (name) => Object.keys(TONES).find((key) => TONES[key].includes(name)) ?? "warn";
// The class that gives a member, or another line of a chart, its colour.
export const colour = (index) => `colour${index % 7}`;

export const badge = (name) => html("span", { class: `badge ${tone(name)}` }, word(name));
export const small = (...text) => html("small", {}, ...text);
export const code = (text) => html("code", {}, text);
export const bdi = (text) => html("bdi", {}, text);
export const box = (id) => html("div", { id });
export const note = (...text) => html("p", { class: "card padded quiet" }, ...text);
export const bar = (value) => html("progress", { value, "aria-label": `${Math.floor(100 * value)}%` });
export const button = (name, onclick, style = "") => html("button", { type: "button", class: style, onclick }, name);
export const field = (name, input) => html("label", {}, name, input);
export const textInput = (attributes) =>
  html("input", { autocomplete: "off", autocapitalize: "none", spellcheck: false, ...attributes });
// While it is checked, the inputs that it `replaces` are off.
export const checkbox = (text, ...replaces) => html("label", { class: "check" }, html("input", {
  type: "checkbox", onchange: ({ target }) => replaces.forEach((input) => (input.disabled = target.checked)),
}), text);
export const value = (text) => html("pre", { class: "card", tabindex: 0 }, text || small("Empty"));

export const address = (path) => `#/${path.map(encodeURIComponent).join("/").replaceAll("%2F", "/")}`;
export const link = (path, name = path.at(-1)) => html("a", { href: address(path) }, html("bdi", {}, name));
export const manualLink = (page, name = "Read more") => link(["manual", page.replace(/^docs\//, "")], name);
// `name` is spelled as in permissions, in the form of bytes.js.
export const earlierVersions = (name) => link(["past", "all", escaped(name)], "Earlier versions");

// A message of the member, with links to the pages of the manual that it names.
export const linked = (text) =>
  text.split(/(?<![^\s(])(docs\/[\w/-]+\.md(?:#[\w-]+)?)/).map((part, i) => (i % 2 ? manualLink(part, part) : part));
// This page at another member.
export const consoleAt = (url, text = url) =>
  (/^https?:\/\//.test(url) ? html("a", { href: `${url}/status${location.hash}` }, text) : text);

const heading = (first, actions) => html("div", { class: "heading" }, first, html("div", {}, ...actions));
// `above`: a link to the list that has it.
export const title = (above, name, ...actions) =>
  heading(html("div", {}, above, html("h1", {}, html("bdi", {}, name))), actions);
export const section = (name, ...actions) => heading(html("h2", {}, name), actions);

export const fact = (name, text, detail, bad = false) =>
  html("div", { class: bad ? "bad" : "" }, html("dt", {}, name), html("dd", {}, html("b", {}, text), small(detail)));
export const facts = (...all) => html("dl", { class: "card facts" }, ...all);

export const rows = (id, columns, items, empty = "None.") => (items.length === 0
  ? note(empty) : html("div", { class: "card" }, html("table", { id }, table(columns, items))));

// Links to each folder of `path`. `to` gives the place of a prefix.
export function crumbs(top, path, to) {
  const parts = path.match(/[^/]*\/|[^/]+/g) ?? [];
  return html("span", { class: "crumbs" }, link(to(""), top),
    parts.map((part, i) => link(to(parts.slice(0, i + 1).join("")), part)));
}

export function search(name, submit, text = "") {
  const input = html("input", { type: "search", placeholder: name, "aria-label": name, value: text });
  const onsubmit = (event) => {
    event.preventDefault();
    submit(input.value);
  };
  return html("form", { role: "search", onsubmit }, input);
}

// Narrows the list of a folder. `go` gets the new prefix. People also paste whole keys, which may begin with `top`.
export const beginsWith = (folder, prefix, go, top = "") => search("Begins with", (text) => {
  const whole = top && text.startsWith(top) ? text.slice(top.length) : text.startsWith(folder) && text;
  go(whole === false ? folder + text : whole);
}, prefix.slice(folder.length));

// Says what has failed. After a refusal, `places` gives links to what the user may see instead.
export async function failure({ status, message }, places = () => []) {
  const others = status === 403 ? await places() : [];
  return html("p", { class: "card padded", role: "alert" }, linked(sentence(message)),
    others.length > 0 && [" You may read:", ...others.flatMap((place) => [" ", place])]);
}

export const FRESH_MS = 5000;

// Runs `load` now, and then again and again while `element` is on the page. A hidden tab asks nothing, and catches up
// when it is shown.
export async function keepFresh(element, load, pauseMs = FRESH_MS) {
  do {
    await load();
    do {
      const pause = new AbortController();
      await new Promise((resolve) => {
        setTimeout(resolve, pauseMs);
        document.addEventListener("visibilitychange", resolve, { signal: pause.signal });
      });
      pause.abort();
    } while (document.hidden && element.isConnected);
  } while (element.isConnected);
}

let left; // the list in which the user has last followed a link

// A table that comes page by page, and stays up to date unless it is `still`. `load(next)` gives { items, next }.
// A user who comes back to the same `place` finds it as it was. Returns a function that loads the shown pages again.
export function pages(parent, { id = "rows", columns, load, empty, places, still, place = location.hash }) {
  let back = left?.place === place && left.id === id && left;
  if (back) left = null;
  let [depth, shown, newest, trouble] = [back?.depth ?? 1, [], 0, null];
  let latest;
  const begin = (known = []) => (latest = fill(known));
  async function fill(known) {
    const [number, got] = [++newest, [...known]];
    let why, error;
    try {
      while (number === newest && got.length < depth && (got.length === 0 || got.at(-1).next)) {
        got.push(await load(got.at(-1)?.next));
      }
    } catch (thrown) {
      [why, error] = [thrown, await failure(thrown, places)];
    }
    if (number !== newest) return latest;
    trouble = why;
    if (!why || !isPassing(why) || got.length > shown.length) shown = got;
    const items = shown.flatMap((page) => page.items);
    const more = () => {
      depth = shown.length + 1;
      begin(shown);
    };
    show(parent, (items.length > 0 || !error) && rows(id, columns, items, empty), error,
      shown.at(-1)?.next && html("p", { class: "more" }, button("Show more", more)));
    if (back && parent.isConnected) scrollTo(0, back.y);
    back = null;
  }
  parent.addEventListener("click", ({ target }) => {
    if (target.closest("a")) left = { place, id, depth, y: scrollY };
  });
  show(parent, note("Loading…"));
  // Each refusal is a line in the audit log.
  keepFresh(parent, () => (trouble ? trouble.status !== 403 : !still || newest === 0) && begin());
  return () => begin();
}

// Returns a function that shows what `load` gives. It asks no more after a refusal.
export function live(parent, load) {
  let [refused, begun, ended] = [false, 0, 0];
  return async (...given) => {
    if (refused) return;
    const number = ++begun;
    const content = await load(...given).catch((why) => {
      refused = why.status === 403;
      return failure(why);
    });
    if (number < ended) return; // a newer answer is shown
    ended = number;
    show(parent, content);
  };
}

// Like `live`, but it also runs by itself.
export function followed(parent, load, pauseMs = FRESH_MS) {
  const reload = live(parent, load);
  keepFresh(parent, reload, pauseMs);
  return reload;
}

// For `ask`: it takes the place of the form, so that nobody repeats the change. `copy` is a text to take along.
export const finalText = (text, copy) => html("div", { class: "final" }, html("p", {}, text), copy &&
  html("textarea", { rows: 7, readonly: "", "aria-label": text, onfocus: ({ target }) => target.select() }, copy));

// Runs `act` only after the user's yes. It stays open if that fails, or gives something to show. Without a `verb`,
// it only informs.
export function ask(question, content, verb, act) {
  const deletes = ["Delete", "Revoke", "Take away"].includes(verb);
  const outcome = html("div", { role: "alert" });
  const no = button(verb ? "Cancel" : "Close", () => dialog.close());
  const yes = verb && html("button", { class: deletes ? "main danger" : "main" }, verb);
  async function onsubmit(event) {
    event.preventDefault();
    // A call cannot be taken back, so the dialog stays until it can tell the outcome.
    yes.disabled = no.disabled = true;
    show(outcome, small("Waiting for the member…"));
    const result = await act().catch(({ status, message }) => html("p", { class: "error" }, linked(sentence(message)),
      [0, 503, 504].includes(status) && " It may still take effect."));
    yes.disabled = no.disabled = false;
    if (!(result instanceof Node)) return dialog.close();
    if (!dialog.open) dialog.showModal();
    outcome.replaceChildren(result);
    if (result.matches(".final")) [content, yes].flat().forEach((part) => part instanceof Node && part.remove());
    show(no, "Close");
    (outcome.querySelector("textarea") ?? no).focus();
  }
  function onclose() {
    if (no.disabled && !dialog.open) dialog.showModal(); // after Escape, or a step back
    if (dialog.open) return;
    dialog.remove();
    if (document.activeElement === document.body) byId("page").focus({ preventScroll: true });
  }
  const dialog = html("dialog", { class: "card padded", "aria-label": question, onclose },
    html("form", { onsubmit }, html("h2", {}, question), content, outcome, html("footer", {}, no, yes)));
  document.body.append(dialog);
  dialog.showModal();
}

export const askToDelete = (what, name, effect, act) =>
  ask(`Delete this ${what}?`, [html("strong", {}, bdi(name)), html("p", {}, effect)], "Delete", act);
export const deleteButton = (...given) => button("Delete", () => askToDelete(...given), "danger");
