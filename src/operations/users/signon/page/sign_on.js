// The login page's buttons for identity providers, and the way back from one.

import { byId, html, show } from "./dom.js";
import * as member from "./member.js";

const FLOW = "cairn-sign-on";

const refuse = ({ message }) => show(byId("refusal"), `The sign-on failed: ${message}.`);

async function begin(provider) {
  const asked = { provider, redirect_uri: new URL("status", location).href };
  const { url, state, verifier } = await member.post("sign-on/begin", asked);
  sessionStorage[FLOW] = JSON.stringify({ form: { ...asked, verifier }, state, hash: location.hash });
  location.assign(url);
}

async function redeem(query) {
  const { form, state, hash = "" } = JSON.parse(sessionStorage[FLOW] ?? "{}");
  delete sessionStorage[FLOW];
  history.replaceState(null, "", location.pathname + hash);
  // Otherwise a link could sign this tab on as somebody else.
  if (query.get("state") !== state) throw new Error("it did not begin in this tab");
  if (query.has("error")) throw new Error(query.get("error_description") ?? query.get("error"));
  const returned = { code: query.get("code"), iss: query.get("iss") ?? "" };
  const { user, password } = await member.post("sign-on/finish", { ...form, ...returned });
  await member.logIn(user, password);
}

export async function offer() {
  const { providers = [] } = await member.post("sign-on/providers").catch(() => ({}));
  show(byId("providers"), providers.map((name) =>
    html("button", { type: "button", onclick: () => begin(name).catch(refuse) }, `Sign on with ${name}`)));
}

// Does nothing unless a provider has sent the browser here.
export async function finish() {
  const query = new URLSearchParams(location.search);
  if (query.has("state")) await redeem(query).catch(refuse);
}
