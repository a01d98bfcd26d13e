// What the pages Activity and Trace share: the filter in their address, and the polls of the members.

import { html } from "./dom.js";
import { call } from "./member.js";
import { address, field, textInput } from "./parts.js";

// A user may have only a few watches, so all pages of this tab use one.
const WATCH = `${crypto.getRandomValues(new Uint32Array(1))[0]}`;
const FIELDS = { user: "User", service: "Service", target: "Target", slower: "Slower than" };
const EXAMPLES = { service: "s3", target: "bucket:photos", slower: "100ms" };

export function filterIn(path) {
  const given = [...new URLSearchParams(path.join("/"))];
  return Object.fromEntries(given.filter(([name, text]) => text && (name === "failed" || Object.hasOwn(FIELDS, name))));
}
export const filtered = (path, filter) => [...path, `${new URLSearchParams(filter)}`];

export function filterForm(path, filter) {
  function onsubmit(event) {
    event.preventDefault();
    const given = [...new FormData(event.target)].filter(([, text]) => text);
    location.assign(address(filtered(path, given)));
  }
  const input = (name) => textInput({ name, value: filter[name] ?? "", placeholder: EXAMPLES[name] ?? "" });
  return html("form", { id: "filter", onsubmit },
    Object.entries(FIELDS).map(([name, text]) => field(text, input(name))),
    html("label", { class: "check" },
      html("input", { type: "checkbox", name: "failed", value: "true", ...(filter.failed && { checked: "" }) }),
      "Failed"),
    html("button", {}, "Filter"));
}

// Returns a function that gives what has happened since its last call, and nothing at first.
export function watch(by, filter) {
  let round = 0;
  return () => call("activity", { watch: WATCH, round: `${round++}`, by, ...filter });
}

export const gaps = (texts) =>
  texts.map((text) => html("p", { class: "card padded error", role: "status" }, `The member ${text}.`));
