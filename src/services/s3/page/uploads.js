// Uploads files with the login. They go on while the user looks at other pages of the console.

import { byId, html, show } from "./dom.js";
import { counted, sentence, size } from "./format.js";
import { call, caller, isPassing, kept } from "./member.js";
import { ask, button, field } from "./parts.js";

const PART_BYTES = 16 * 2 ** 20; // a failure repeats no more than this
const MOST_PARTS = 10_000;
const PARTS_AT_ONCE = 3;
const TRIES = 4;
const LEAST_PIECE_BYTES = 125_000;
const MOST_PIECE_BYTES = 1_000_000; // each member takes a body of 1 MiB
const KEPT = `cairn-uploads ${new URL(".", location).pathname}`;

export const list = html("ul", { id: "uploads", class: "card", "aria-label": "Uploads" });
const running = new Set(); // their AbortControllers
const unstored = new Map(); // by row: the `target`, the `key`, and an `upload` whose parts may remain
let mayEnd = false;
let queue = Promise.resolve();
let pieceBytes = LEAST_PIECE_BYTES;

// One PUT, of an object or a part. Gives its ETag.
async function put(form, blob, signal, onSent) {
  for (let offset = 0, transfer; ;) {
    const [piece, began] = [await blob.slice(offset, offset + pieceBytes).arrayBuffer(), performance.now()];
    signal.throwIfAborted();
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
      if (tries === TRIES || signal.aborted || !isPassing(why)) throw why;
      await new Promise((resolve) => setTimeout(resolve, 1000 * 2 ** tries));
    }
  }
}

const abortParts = (form) => call("objects/abort", form, {}, { keepalive: true }).catch(() => {});

async function putInParts({ target, key, only_new, type }, file, stop, onSent, onBegun) {
  const partBytes = Math.max(PART_BYTES, Math.ceil(file.size / MOST_PARTS));
  const sent = Array(Math.ceil(file.size / partBytes)).fill(0);
  const { upload } = await call("objects/begin", { target, key, only_new, type });
  const [form, etags] = [{ target, key, upload }, []];
  const abort = () => abortParts(form);
  onBegun(form);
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
    stop.signal.throwIfAborted();
    await withRetries(stop.signal, () => call("objects/complete", { ...form, only_new, etags: etags.join(" ") }));
  } catch (why) {
    stop.abort(why);
    await abort();
    throw why;
  } finally {
    removeEventListener("pagehide", abort);
  }
}

const dismiss = (name, row) => button(name, () => {
  row.remove();
  unstored.delete(row);
  byId("page").focus({ preventScroll: true });
});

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
    dismiss("Skip", row),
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
      await (file.size > PART_BYTES ? putInParts(form, file, stop, onSent, (begun) => unstored.set(row, begun))
        : put(form, file, stop.signal, onSent));
      unstored.delete(row);
      tell("Stored", "stored");
      list.dispatchEvent(new CustomEvent("stored", { detail: target }));
    } catch ({ name: kind, status, message }) {
      if (status !== 401 && !isPassing({ status })) unstored.delete(row); // the login goes on, and the row stays
      if (kind === "AbortError") tell("Cancelled", "quiet", ...choices("Try again", replaces));
      else if (status === 409) tell(sentence(message), "quiet", ...choices("Replace", true));
      else tell(sentence(message), "error", ...choices("Try again", replaces));
    }
    state.role = "status"; // only now, or a screen reader would read each step
    running.delete(stop);
  }
  tell("Waiting", "quiet", button("Cancel", () => {
    stop.abort();
    show(state, "Cancelling");
  }));
  row.append(bar);
  running.add(stop);
  unstored.set(row, { target, key });
  queue = queue.then(run);
}

function forgetStored() {
  for (const row of list.querySelectorAll("li:has(.stored)")) row.remove();
}

export const add = (target, key, file) => enqueue(list.appendChild(html("li", { tabindex: -1 })), target, key, file);

export function choose(target, folder) {
  const files = html("input", { type: "file", multiple: "", required: "" });
  const where = html("input", { value: folder, placeholder: "The top of the bucket", spellcheck: false });
  ask(`Upload to ${target}`, [field("Files", files), field("Folder", where)], "Upload", async () => {
    forgetStored();
    for (const file of files.files) add(target, where.value.replace(/[^/]$/, "$&/") + file.name, file);
  });
}

// Runs `act` once no upload needs the login any more. It asks before it cancels them.
export function endThen(act) {
  if (running.size === 0) return act();
  const effect = html("p", {}, `That ends ${counted(running.size, "unfinished upload")}.`);
  ask("Log out now?", effect, "Log out", async () => {
    for (const stop of running) stop.abort();
    await queue;
    await act();
  });
}

// The login has ended, so it is no use to stay.
export function letPageEnd() {
  mayEnd = true;
}

// Tells the user about the uploads that ended with this tab's last page, and frees their parts.
export function reportInterrupted() {
  if (caller.name === undefined || !(KEPT in kept)) return;
  const { user, all } = JSON.parse(kept[KEPT]);
  delete kept[KEPT];
  for (const form of user === caller.name ? all : []) {
    if (form.upload) abortParts(form);
    const row = list.appendChild(html("li"));
    row.append(html("bdi", {}, `${form.target}/${form.key}`), html("span", {},
      html("span", { class: "error", role: "status" }, "Interrupted. Upload it again."), dismiss("Dismiss", row)));
  }
}

addEventListener("hashchange", forgetStored);
addEventListener("beforeunload", (event) => {
  if (running.size > 0 && !mayEnd) event.preventDefault();
});
// Not earlier, or a copy of this tab would take running uploads for its own.
addEventListener("pagehide", () => {
  if (unstored.size > 0) kept[KEPT] = JSON.stringify({ user: caller.name, all: [...unstored.values()] });
});
