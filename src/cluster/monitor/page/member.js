// Asks the member that served this page, and nobody else.

const PATIENCE_MS = 5000;
const LOGIN_PATIENCE_MS = 60_000; // a busy member checks passwords last
const KEY = `cairn-session ${new URL(".", location).pathname}`;

// `status` is that of HTTP, or 0 if there was no answer.
class Failure extends Error {
  constructor(status, message) {
    super(message);
    this.status = status;
  }
}

// The session survives a reload of this tab, unless the browser forbids storage. The password is never kept.
const kept = (() => {
  try {
    return sessionStorage;
  } catch {
    return {};
  }
})();

async function call(method, path, authorization = kept[KEY]) {
  let answer, body;
  try {
    answer = await fetch(`status/${path}`, {
      method,
      headers: authorization ? { authorization } : {},
      cache: "no-store",
      signal: AbortSignal.timeout(method === "GET" ? PATIENCE_MS : LOGIN_PATIENCE_MS),
      keepalive: method === "DELETE", // the page may load again meanwhile
    });
    body = await answer.json();
  } catch {
    throw new Failure(0, "it does not answer");
  }
  if (!answer.ok) throw new Failure(answer.status, body.error);
  return body;
}

export const get = (path) => call("GET", path);
export const report = () => call("GET", "report");
export const history = (afterMs) => call("GET", `history?after=${afterMs}`);
export const hasSession = () => KEY in kept;

export async function logIn(user, password) {
  const bytes = new TextEncoder().encode(`${user}:${password}`);
  kept[KEY] = (await call("POST", "session", `Basic ${btoa(String.fromCharCode(...bytes))}`)).session;
}

export async function logOut() {
  const session = kept[KEY];
  delete kept[KEY];
  await call("DELETE", "session", session).catch(() => {}); // it also ends by itself
}
