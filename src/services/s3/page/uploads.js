// Uploads files with the login. They go on while the user looks at other pages of the console.

import { byId, html, show } from "./dom.js";
import { sentence, size } from "./format.js";
import { call } from "./member.js";
import { ask, button, field } from "./parts.js";

const PART_BYTES = 16 * 2 ** 20; // a failure repeats no more than this
const MOST_PARTS = 10_000;
const PARTS_AT_ONCE = 3;
const TRIES = 4;
const LEAST_PIECE_BYTES = 125_000;
const MOST_PIECE_BYTES = 1_000_000; // each member takes a body of 1 MiB

export const list = html("ul", { id: "uploads", class: "card", "aria-label": "Uploads" });
const unfinished = new Set();
let queue = Promise.resolve();
let pieceBytes = LEAST_PIECE_BYTES;

// One PUT, of an object or a part. Gives its ETag.
async function put(form, blob, signal, onSent) {
  for (let offset = 0, transfer; ;) {
    signal.throwIfAborted();
    const [piece, began] = [await blob.slice(offset, offset + pieceBytes).arrayBuffer(), performance.now()];
    const last = offset + piece.byteLength === blob.size;
    const answer = await call(last && !form.upload ? "objects/put" : "objects/send",
      { ...form, size: blob.size, offset, transfer }, {}, { payload: piece });
    // The gateway ends a PUT that pauses, so a slow network needs small pieces.
    pieceBytes = performance.now() - began < 2000 ? Math.min(2 * pieceBytes, MOST_PIECE_BYTES) : LEAST_PIECE_BYTES;
    [offset, transfer] = [offset + piece.byteLength, answer.transfer];
    onSent(offset);
    if (last) return answer.etag;
  }
}

async function withRetries(signal, act) {
  for (let tries = 1; ; ++tries) {
    try {
      return await act();
    } catch (why) {
      if (tries === TRIES || signal.aborted || ![0, 429, 503].includes(why.status)) throw why;
      await new Promise((resolve) => setTimeout(resolve, 1000 * 2 ** tries));
    }
  }
}

async function putInParts({ target, key, only_new, type }, file, stop, onSent) {
  const partBytes = Math.max(PART_BYTES, Math.ceil(file.size / MOST_PARTS));
  const sent = Array(Math.ceil(file.size / partBytes)).fill(0);
  const { upload } = await call("objects/begin", { target, key, only_new, type });
  const [form, etags] = [{ target, key, upload }, []];
  const abort = () => call("objects/abort", form, {}, { keepalive: true }).catch(() => {});
  let next = 0;
  async function sendParts() {
    while (next < sent.length) {
      const i = next++;
      const part = file.slice(i * partBytes, (i + 1) * partBytes);
      etags[i] = await withRetries(stop.signal, () => put({ ...form, part: i + 1 }, part, stop.signal, (bytes) => {
        sent[i] = bytes;
        onSent(sent.reduce((sum, each) => sum + each));
      }));
    }
  }
  addEventListener("pagehide", abort); // or the parts would keep their space
  try {
    await Promise.all(Array.from({ length: PARTS_AT_ONCE }, sendParts));
    await withRetries(stop.signal, () => call("objects/complete", { ...form, only_new, etags: etags.join(" ") }));
  } catch (why) {
    stop.abort(why);
    await abort();
    throw why;
  } finally {
    removeEventListener("pagehide", abort);
  }
}

// Replaces an object only after the user's yes.
function enqueue(row, target, key, file, replaces = false) {
  const stop = new AbortController();
  const [state, bar] = [html("span"), html("progress", { value: 0, "aria-label": key })];
  const name = html("bdi", {}, `${target}/${key}`);
  function tell(text, style, ...buttons) {
    show(Object.assign(state, { className: style }), text);
    const focused = row.contains(document.activeElement);
    row.replaceChildren(name, html("span", {}, state, buttons));
    if (focused) row.focus();
  }
  const choices = (verb, replace) => [
    button(verb, () => enqueue(row, target, key, file, replace), replace ? "danger" : ""),
    button("Skip", () => {
      row.remove();
      byId("page").focus({ preventScroll: true });
    }),
  ];
  function onSent(bytes) {
    if (stop.signal.aborted) return; // another part has failed
    bar.value = bytes / (file.size || 1);
    show(state, `${size(bytes)} of ${size(file.size)}`);
  }
  async function run() {
    const form = { target, key, only_new: +!replaces, type: file.type };
    try {
      stop.signal.throwIfAborted();
      await (file.size > PART_BYTES ? putInParts(form, file, stop, onSent) : put(form, file, stop.signal, onSent));
      tell("Stored", "stored");
      list.dispatchEvent(new CustomEvent("stored", { detail: target }));
    } catch ({ name: kind, status, message }) {
      if (kind === "AbortError") tell("Cancelled", "quiet", ...choices("Try again", replaces));
      else if (status === 409) tell(sentence(message), "quiet", ...choices("Replace", true));
      else tell(sentence(message), "error", ...choices("Try again", replaces));
    }
    state.role = "status"; // only now, or a screen reader would read each step
    unfinished.delete(row);
  }
  tell("Waiting", "quiet", button("Cancel", () => {
    stop.abort();
    show(state, "Cancelling");
  }));
  row.append(bar);
  unfinished.add(row);
  queue = queue.then(run);
}

export function choose(target, folder) {
  const files = html("input", { type: "file", multiple: "", required: "" });
  const where = html("input", { value: folder, placeholder: "The top of the bucket", spellcheck: false });
  ask(`Upload to ${target}`, [field("Files", files), field("Folder", where)], "Upload", async () => {
    for (const row of list.querySelectorAll("li:has(.stored)")) row.remove();
    for (const file of files.files) {
      const row = list.appendChild(html("li", { tabindex: -1 }));
      enqueue(row, target, where.value.replace(/[^/]$/, "$&/") + file.name, file);
    }
  });
}

addEventListener("beforeunload", (event) => unfinished.size > 0 && event.preventDefault());
