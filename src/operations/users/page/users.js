// Users and roles: #/users, #/users/NAME and #/users/role:NAME. And each user's own page, #/account.

import { keysOf } from "./access_keys.js";
import { html, show } from "./dom.js";
import { number, sentence } from "./format.js";
import { call, caller, withNewPassword } from "./member.js";
import {
  address, ask, bdi, box, button, checkbox, code, deleteButton, field, finalText, followed, link, live, manualLink,
  note, pages, rows, search, section, small, textInput, title,
} from "./parts.js";

const MANUAL = "docs/operating/users.md";
const ROLE = "role:";

const roleLink = (role) => (role === "root" ? "root" : link(["users", ROLE + role], role));
const visit = (who) => location.assign(address(["users", who]));
const withCommas = (items) => items.flatMap((item, i) => [i > 0 && ", ", item]);
const andMore = (count) => count > 0 && small(`and ${number(count)} more`);

// Runs `then` after the change. Gives what the dialog should show, if some store lacks the change yet.
async function change(verb, then, ...form) {
  const { warning } = await call(`users/${verb}`, ...form);
  if (warning) return finalText(sentence(warning));
  await then();
}

function passwordFields() {
  const input = () => html("input", { type: "password", autocomplete: "new-password", required: "" });
  const [first, second] = [input(), input()];
  first.oninput = second.oninput = () =>
    second.setCustomValidity(first.value === second.value ? "" : "The two passwords differ.");
  return { inputs: [first, second], fields: [field("New password", first), field("Once more", second)] };
}

function addUser() {
  const [user, { inputs, fields }] = [textInput({ required: "" }), passwordFields()];
  const none = checkbox("No password, ever: it has only certificates or access keys", ...inputs);
  ask("New user", [field("Name", user), ...fields, none], "Add", () =>
    change("add", () => visit(user.value),
      { target: user.value, ...(none.control.checked ? { no_password: 1 } : { password: inputs[0].value }) }));
}

function setPassword(target) {
  const { inputs: [input], fields } = passwordFields();
  ask("Set a new password", [html("p", {}, "All logins of ", html("strong", {}, bdi(target)), " end."), ...fields],
    "Set", async () => {
      const set = () => change("password", () => {}, { target, password: input.value });
      const own = caller.name === target;
      return await (own ? withNewPassword(target, input.value, set) : set()) ?? finalText("The password is set.");
    });
}

function changeOwnPassword(user) {
  const old = html("input", { type: "password", autocomplete: "current-password", required: "" });
  const { inputs: [input], fields } = passwordFields();
  ask("Change your password", [field("Present password", old), ...fields], "Change", async () => {
    const form = { old: old.value, password: input.value };
    const { warning } = await withNewPassword(user, form.password, () => call("me/password", form));
    return finalText(warning ? sentence(warning) : "Your password is changed, and your other logins have ended.");
  });
}

// Without `who`, it makes a role.
function grant(who, reload) {
  const [role, what] = [textInput({ required: "" }), textInput({ required: "", placeholder: "bucket:photos/2027/" })];
  const access = html("select", {}, ["read", "readwrite", "write", "objects"].map((each) => html("option", {}, each)));
  ask(who ? "Grant a permission" : "New role", [
    !who && field("Name", role), field(who ? "Permission" : "Its first permission", what),
    small("store:NAME[/PREFIX], bucket:NAME[/PREFIX], fs:NAME[/SUBTREE], volume:NAME, zookeeper:/PATH or jobs"),
    field("Access", access), small("objects reads and writes a bucket's objects, but cannot change the bucket."),
  ], who ? "Grant" : "Add", () => {
    const target = who ?? ROLE + role.value;
    return change("grant", reload ?? (() => visit(target)),
      { target, access: access.value, key: what.value, ...(!who && { only_new: 1 }) });
  });
}

async function join(target, reload) {
  const known = await call("users", { roles: 1 }).then((page) => page.rows.map((row) => row.name), () => []);
  const role = textInput({ required: "", list: "known-roles" });
  ask("Give a role", [
    field("Role", role), small("The role root may do everything."),
    html("datalist", { id: "known-roles" }, [...known, "root"].map((value) => html("option", { value }))),
  ], "Give", () => change("join", reload, { target, key: role.value }));
}

const takeButton = (verb, what, from, act) => button(verb, () => ask(`${verb} this?`,
  html("p", {}, html("strong", {}, bdi(from)), " loses ", code(what), " at once, also in open connections."),
  verb, act), "danger");

// `revoke` gives the button for one of the subject's own permissions.
function rightsTable({ root, rights, more }, revoke) {
  if (root) return note("All, by the role root.");
  return [rows("rights", {
    Permission: (right) => code(bdi(right.text)),
    "From the role": ({ role }) => (!role ? "–" : revoke ? roleLink(role) : bdi(role)),
    ...(revoke && { Actions: (right) => !right.role && revoke(right) }),
  }, rights), andMore(more)];
}

const userPages = (parent, form, table) => pages(parent, {
  async load(after) {
    const page = await call("users", { ...form(), after });
    return { items: page.rows, next: page.more && page.rows.at(-1).name };
  },
  ...table,
});
const userLink = (user) => [link(["users", user.name]), small(!user.password && "no password")];

function usersOf(role) {
  const list = box("holders");
  userPages(list, () => ({ target: role }), { columns: { User: userLink }, empty: "No user has this role." });
  return [section("Users"), list];
}

function openSubject(root, target) {
  const isRole = target.startsWith(ROLE);
  const [details, theirs] = [box("details"), box("theirs")];
  const revoke = ({ text, key, end }) => takeButton("Revoke", text, target,
    () => change("revoke", reload, { target }, { key: atob(key), end: atob(end) }));
  const leave = (role) => takeButton("Take away", ROLE + role, target,
    () => change("leave", reload, { target, key: role }));
  const effect = isRole ? "Its users lose its permissions at once."
    : "Its logins and access keys stop working at once. Its data stays.";
  const reload = live(details, async () => {
    const subject = await call("user", { target });
    const fixed = subject.name === "root";
    if (!caller.root) return [title(null, target), section("Permissions"), rightsTable(subject)].flat();
    return [
      title(link(["users"], "Users and roles"), target,
        subject.password && button("Set a password", () => setPassword(target)),
        !fixed && deleteButton(isRole ? "role" : "user", subject.name, effect,
          () => change("delete", () => location.replace(address(["users"])), { target }))),
      section("Permissions", !subject.root && button("Grant", () => grant(target, reload))),
      rightsTable(subject, revoke),
      !isRole && [section("Roles", button("Give a role", () => join(target, reload))),
        rows("roles", { Role: roleLink, Actions: (role) => (!fixed || role !== "root") && leave(role) },
          subject.roles)],
    ].flat();
  });
  show(root, details, theirs);
  return async (report) => {
    await reload();
    if (!caller.root || theirs.hasChildNodes()) return;
    show(theirs, isRole ? usersOf(target.slice(ROLE.length)) : report.objects && keysOf({ user: target }));
  };
}

function openLists(root) {
  const [users, roles] = [box("users"), box("roles")];
  let filter = "";
  const Permissions = ({ root: all, rights, more }) =>
    (all ? "All" : rights.length === 0 ? "–" : [...rights.map(({ text }) => code(bdi(text))), andMore(more)]);
  const reloads = [
    userPages(users, () => ({ filter }), {
      columns: {
        User: userLink,
        Roles: (user) => (user.roles.length === 0 ? "–" : withCommas(user.roles.map(roleLink))),
        Permissions,
      },
      empty: "There are no users here.",
    }),
    userPages(roles, () => ({ filter, roles: 1 }), {
      id: "role-rows",
      columns: { Role: (role) => roleLink(role.name), Permissions },
      empty: "There are no roles here.",
    }),
  ];
  show(root, title(null, "Users and roles", search("Name contains", (text) => {
    filter = text;
    reloads.forEach((reload) => reload());
  })), caller.closed === false && note("The cluster is not closed, so most services ignore these permissions. ",
    manualLink(MANUAL)),
  section("Users", caller.root && button("New user", addUser)), users,
  section("Roles", caller.root && button("New role", () => grant())), roles);
}

export const open = ({ root, path }) => (path[0] ? openSubject(root, path.join("/")) : openLists(root));

export const account = {
  open({ root, report }) {
    const head = (...actions) => title(null, "Your account", ...actions);
    if (!report.users) return show(root, head(), note("Users are off, so nobody has an account. ", manualLink(MANUAL)));
    const details = box("details");
    followed(details, async () => {
      const user = await call("user");
      return [head(user.password && button("Change your password", () => changeOwnPassword(user.name))),
        section("Permissions"), rightsTable(user)].flat();
    });
    show(root, details, report.objects && caller.name && keysOf({ user: caller.name, own: true }));
  },
};
