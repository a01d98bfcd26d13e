// Downloads and shared links. The bytes come from an S3 gateway, so no stored page ever has the console's origin.

import { html, show } from "./dom.js";
import { call } from "./member.js";
import { ask, bdi, button, code, failure, field } from "./parts.js";

const LIVES = { "1 hour": 3600, "1 day": 86_400, "7 days": 604_800 };
let gateway;
let hint;

export function findGateway(report) {
  const url = report.members.find((m) => m.name === report.seen_from)?.s3_url;
  if (/^https?:/.test(url)) gateway ??= url.replace(/\/\/(0\.0\.0\.0|\[::\]):/, `//${location.hostname}:`);
}

// The place in which a download says where it comes from.
export const gatewayHint = () => (hint = html("p", { id: "gateway", class: "quiet", role: "status" }));

const gatewayInput = () => html("input", { type: "url", pattern: "https?://.+", required: "", value: gateway ?? "" });

async function signed(target, { key, version }, seconds) {
  const { origin, host } = new URL(gateway);
  const rest = (await call("objects/link", { target, key, version, seconds, host })).slice(1);
  // With its slashes encoded, the browser does not take a ".." in a key for a step back.
  return `${origin}/${/\/\.\.?[/?]/.test(rest) ? rest.replaceAll("/", "%2F") : rest}`;
}

export function share(target, object) {
  const life = html("select", {}, Object.entries(LIVES).map(([name, value]) => html("option", { value }, name)));
  const where = gatewayInput();
  ask("Share a link", [
    html("p", {}, "Whoever has it can download ", html("strong", {}, bdi(object.key)), "."),
    field("Valid for", life), field("Address of the gateway", where),
  ], "Sign", async () => {
    gateway = where.value;
    return field("Link", html("textarea", { rows: 6, readonly: "", onfocus: ({ target }) => target.select() },
      await signed(target, object, life.value)));
  });
}

// The page may not ask whether the browser reaches the gateway. So the download gets a tab of its own, which the
// browser closes again unless it fails.
async function begin(target, object) {
  const href = await signed(target, object, 300);
  html("a", { href, target: "_blank", rel: "noopener" }).click();
  show(hint, "The download of ", bdi(object.key), " comes from ", code(new URL(href).origin), ". ",
    button("Use another address", () => askWhere(target, object)));
}

function askWhere(target, object) {
  const where = gatewayInput();
  ask("Download", field("Address of the gateway, as your browser reaches it", where), "Download", () => {
    gateway = where.value;
    return begin(target, object);
  });
}

export async function download(target, object, reload) {
  if (!gateway) return askWhere(target, object);
  await begin(target, object).catch(async (why) => {
    ask("The download has failed", await failure(why));
    reload();
  });
}
