// Asks the member that served this page, and nobody else.

import { asText, percent, utf8 } from "./bytes.js";

const TIMEOUT_MS = 5000;
const LOGIN_TIMEOUT_MS = 60_000; // a busy member checks passwords last
const KEY = `cairn-session ${new URL(".", location).pathname}`;

// `status` is that of HTTP, or 0 if there was no answer.
class Failure extends Error {
  constructor(status, message) {
    super(message);
    this.status = status;
  }
}

// Whether the same call may succeed later.
export const isPassing = ({ status }) => [0, 429, 503, 504].includes(status);

// The session survives a reload of this tab, unless the browser forbids storage. The password is never kept.
export const kept = (() => {
  try {
    return sessionStorage;
  } catch {
    return {};
  }
})();

async function send(method, path, authorization = kept[KEY], form, keepalive = method === "DELETE") {
  let answer, body;
  try {
    answer = await fetch(`status/${path}`, {
      method,
      headers: { "client-api-version": "console", ...(authorization && { authorization }) },
      body: form,
      cache: "no-store",
      signal: AbortSignal.timeout(method === "GET" ? TIMEOUT_MS : LOGIN_TIMEOUT_MS),
      keepalive, // the page may load again meanwhile
    });
    body = await answer.json();
  } catch {
    throw new Failure(0, "the member does not answer");
  }
  if (!answer.ok) throw new Failure(answer.status, body.error);
  return body;
}

let renewal; // of the session, after a change of the password

export async function get(path) {
  const session = kept[KEY];
  try {
    return await send("GET", path);
  } catch (why) {
    await renewal;
    if (why.status === 401 && hasSession() && kept[KEY] !== session) return get(path);
    throw why;
  }
}

export const post = (path, form) => send("POST", path, "", new URLSearchParams(form));
export const hasSession = () => KEY in kept;

// A call of a service (console.h). `bytes` are parameters in the form of bytes.js. A `payload` goes as it is.
export function call(name, texts = {}, bytes = {}, { payload, keepalive } = {}) {
  const all = [...Object.entries(texts).map(([key, text]) => [key, utf8(text ?? "")]), ...Object.entries(bytes)];
  const form = all.map(([key, each]) => `${key}=${percent(each)}`).join("&");
  return send("POST", `call/${name}${hasSession() ? "" : "?own-host"}`, kept[KEY],
    payload ? new Blob([form, "\n", payload]) : form, keepalive);
}

export const me = () => call("me").catch(() => caller);

// The user, as the member has last described it. The rights are only hints: the member judges each call.
export let caller = { readable: [], writable: [] };

export async function learnCaller() {
  caller = await me();
}

// The user's rights to read below `root`.
export const readable = (root) => caller.readable.flatMap(({ key: encoded, end }) => {
  const [whole, key] = [atob(encoded), atob(encoded).slice(root.length)];
  const below = root ? whole.startsWith(root) : !whole.startsWith("/cairn/");
  return key && below ? { key, single: !end, text: asText(key) } : [];
});

const BEYOND = "\u0100"; // sorts behind every byte

// The first keys of the user's rights that allow a write of `key`, or with `below` of some key with that prefix.
export const rightsToWrite = (key, below = false) => caller.writable.flatMap((right) => {
  const [first, end] = [atob(right.key), atob(right.end)];
  const behind = end === "\0" ? BEYOND : end || `${first}\0`;
  return first <= key + (below ? BEYOND : "") && key < behind ? first : [];
});
export const mayWrite = (...keys) => caller.root || rightsToWrite(...keys).length > 0;

export async function logIn(user, password) {
  kept[KEY] = (await send("POST", "session", `Basic ${btoa(utf8(`${user}:${password}`))}`)).session;
}

// A new password ends the session, so this logs in again after `change`. Gives what that gives.
export function withNewPassword(user, password, change) {
  const done = change().then(async (result) => {
    if (hasSession()) await logIn(user, password);
    return result;
  });
  renewal = done.catch(() => {});
  return done;
}

export async function logOut() {
  const session = kept[KEY];
  delete kept[KEY];
  await send("DELETE", "session", session).catch(() => {}); // it also ends by itself
}
