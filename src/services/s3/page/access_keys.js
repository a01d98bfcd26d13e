// Access keys for S3: all of them at #/access-keys, and those of one user on that user's page.

import { html, show } from "./dom.js";
import { day } from "./format.js";
import { call, caller } from "./member.js";
import {
  ask, bdi, box, button, checkbox, code, deleteButton, field, finalText, link, pages, search, section, small,
  textInput, title,
} from "./parts.js";

// Without `user`, the dialog asks for one. With `own`, the key is the caller's.
function create({ user, own }, reload) {
  const [keyName, owner] = [textInput({ required: "" }), textInput({ required: "" })];
  const place = textInput({ placeholder: "Such as photos/2027/; empty for all" });
  const [readOnly, ownerless] = [checkbox("It may only read"),
    checkbox("No user: it opens all buckets of the account “default”, until it is deleted", owner)];
  ask("New access key", [
    field("Name", keyName), !user && [field("User whose permissions it has", owner), ownerless],
    field("Only this bucket, or prefix", place), readOnly,
  ].flat(), "Create", async () => {
    const { exports } = await call(own ? "me/access-key" : "access-keys/add", {
      key: keyName.value, target: user ?? (owner.disabled ? "" : owner.value), place: place.value,
      read_only: +readOnly.control.checked,
    });
    reload();
    return finalText("Copy the secret now. It is not shown again.", exports);
  });
}

function holder({ user, account }) {
  if (!user) return ["None", small("account ", bdi(account))];
  return user.endsWith(":removed") ? [bdi(user.split(":")[0]), small("an earlier user")] : link(["users", user]);
}

// Returns a function that loads the table again.
function keyTable(parent, { user, own }, filter = () => "") {
  const reload = pages(parent, {
    id: "access-keys",
    columns: {
      Name: (k) => [bdi(k.name), small(k.id.startsWith("console~") && "for the console's links and uploads")],
      Id: (k) => code(k.id),
      ...(!user && { User: holder }),
      May: (k) => [k.may.replaceAll(",", ", "), small(bdi(k.where === "*" ? "all buckets" : k.where))],
      Created: (k) => day(k.created_ms),
      Actions: (k) => deleteButton("access key", k.name, "Its clients and its links lose their access at once.",
        () => (own ? call("me/rm-access-key", { target: k.user, key: k.id })
          : call("access-keys/delete", { target: k.user, key: k.name, id: k.id })).then(reload)),
    },
    async load(after) {
      const { keys, more } = await call("access-keys", { target: user, filter: filter(), after });
      return { items: keys, next: more && keys.at(-1).name };
    },
    empty: "There are no access keys here.",
  });
  return reload;
}

// `whose` has the `user`, and `own` if that is the caller. Only a closed cluster has keys of users, and a
// user from a provider gets only temporary ones.
export function keysOf(whose) {
  const list = box("keys");
  const reload = keyTable(list, whose);
  const offered = caller.closed && !(whose.own && caller.signed_on);
  return [section("Access keys for S3", offered && button("New access key", () => create(whose, reload))), list];
}

export function open({ root }) {
  const list = box("keys");
  let filter = "";
  const reload = keyTable(list, {}, () => filter);
  show(root, title(null, "Access keys", search("Name, id or user", (text) => {
    filter = text;
    reload();
  }), caller.root && button("New access key", () => create({}, reload))), list);
}
