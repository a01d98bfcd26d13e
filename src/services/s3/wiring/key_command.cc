#include "src/services/s3/wiring/key_command.h"

#include <absl/strings/ascii.h>
#include <absl/strings/str_replace.h>

#include <algorithm>
#include <utility>

#include "src/env/posix/real_env.h"
#include "src/objects/catalog/commands.h"
#include "src/services/frontend/client/options.h"
#include "src/services/frontend/client/own_calls.h"
#include "src/services/objects/verbs.h"
#include "src/services/s3/config/s3_flags.h"
#include "src/services/s3/wiring/key_rows.h"

namespace cairn::s3 {
namespace {

using client::Printed;
using frontend::Invocation;
using frontend::RootClient;

using client::Identity;

// The size of `letters` divides 256, so all are equally likely.
std::string DrawText(env::Executor& executor, size_t length, std::string_view letters) {
  std::string text(length, '\0');
  executor.FillSecret(text);
  for (char& c : text) c = letters[static_cast<uint8_t>(c) % letters.size()];
  return text;
}

// An empty list must not pass for no limit: it may come from a variable that is not set.
Status ReadGrants(const Invocation& call, catalogpb::AccessKey* key) {
  const std::string buckets = Join(call.All("buckets"), ","),
                    prefixes = Join(call.All("prefixes"), ",");
  if (buckets.empty()) return prefixes.empty() ? OkStatus() : Invalid("--prefixes needs --buckets");
  const std::vector<std::string_view> parts =
      prefixes.empty() ? std::vector<std::string_view>{""} : SplitList(prefixes);
  for (const std::string_view bucket : SplitList(buckets)) {
    if (bucket.find_first_of("/*:") != std::string_view::npos)
      return Invalid(Quoted(bucket) + " is not a bucket's name; limit the keys with --prefixes");
    for (const std::string_view prefix : parts) {
      catalogpb::Grant& grant = *key->add_grants();
      grant.set_bucket(std::string(bucket));
      grant.set_prefix(std::string(prefix));
    }
  }
  if (!key->grants().empty() && key->grants_size() <= objects::kMaxGrants) return OkStatus();
  return Invalid("--buckets and --prefixes must make 1 to " + std::to_string(objects::kMaxGrants) +
                 " pairs");
}

Status ChooseIdAndSecret(const Invocation& call, catalogpb::AccessKey* key) {
  env::posix::RealEnv real;
  DrawIdAndSecret(real.loop(), key);
  const std::string id = call.Get("id"), path = call.Get("secret-file");
  key->set_chosen(!id.empty() || !path.empty());
  if (!id.empty()) key->set_id(id);
  if (!path.empty()) {
    const Result<std::string> secret = client::ReadPassword(path);
    if (!secret.ok()) return Invalid("--secret-file: " + secret.status().message());
    key->set_secret(*secret);
  }
  return config::CheckChosenKey(key->id(), key->secret());
}

std::string SecretForShell(const std::string& secret) {
  if (std::ranges::all_of(secret, [](char c) { return absl::ascii_isalnum(c); })) return secret;
  return "'" + absl::StrReplaceAll(secret, {{"'", "'\\''"}}) + "'";
}

Printed AddOwnKey(RootClient& cluster, const Invocation& call, const Identity& me,
                  catalogpb::AccessKey wanted) {
  wanted.clear_secret();  // the member draws it
  for (const std::string flag : {"account", "id", "secret-file", "for"}) {
    if (call.Has(flag) && (flag != "for" || call.Get(flag) != me.user))
      return Status(StatusCode::kPermissionDenied, "--" + flag + " needs the role root");
  }
  const auto key = objects::Change(cluster, kAddOwnKeyCall, wanted, kListKeysCall);
  return key.ok() ? Printed(ExportsOfKey(*key)) : key.status();
}

Result<catalogpb::AccessKey> ReadNewKey(const Invocation& call) {
  catalogpb::AccessKey key;
  key.set_name(call.operands[0]);
  key.set_account(call.Get("account"));
  key.set_read_only(call.On("read-only"));
  key.set_jobs(call.On("jobs"));
  key.set_keep_versions(call.On("keep-versions"));
  key.set_user(call.Get("for"));
  for (const Status& s : {objects::CheckOwnName("the name", key.name()),
                          objects::CheckOwnName("--account", key.account()), ReadGrants(call, &key),
                          ChooseIdAndSecret(call, &key)}) {
    if (!s.ok()) return s;
  }
  return key;
}

Printed AddAsOperator(RootClient& cluster, const catalogpb::AccessKey& key) {
  catalogpb::Write write;
  *write.mutable_add_access_key() = key;
  const Status added = objects::WriteAsOperator(
      cluster, write,
      {{catalogpb::ALREADY_EXISTS,
        "the key " + Quoted(key.name()) +
            " exists already, or its id does; choose another, or remove it first"},
       {catalogpb::NO_SUCH_USER, "--for needs a closed cluster with the user " +
                                     Quoted(key.user()) + "; see `cairn user ls`"},
       {catalogpb::MALFORMED, "a bucket's name or a prefix is too long"},
       {catalogpb::NO_SPACE, "there are too many keys, or the store `files` is full"}});
  return added.ok() ? Printed(ExportsOfKey(key)) : added;
}

Printed AddKey(RootClient& cluster, const Invocation& call) {
  const Result<catalogpb::AccessKey> key = ReadNewKey(call);
  if (!key.ok()) return key.status();
  const Result<Identity> me = cluster.Ask(client::kWhoamiCall);
  if (!me.ok()) return me.status();
  return me->root ? AddAsOperator(cluster, *key) : AddOwnKey(cluster, call, *me, *key);
}

// It shows only the keys' own limits.
Result<KeyList> KeysByLimits(RootClient& cluster) {
  catalogpb::Read read;
  read.set_list_access_keys(true);
  const auto reply = cluster.Ask(objects::calls::kRead, read);
  if (!reply.ok()) return reply.status();
  KeyList list;
  for (const catalogpb::AccessKey& key : reply->access_keys()) list.keys.push_back(RowOfKey(key));
  std::ranges::sort(list.keys, {}, &KeyRow::name);
  return list;
}

Result<KeyList> KeysOf(RootClient& cluster, const Identity& me) {
  // Without a name, there are no users whose permissions would matter.
  return me.user.empty() ? KeysByLimits(cluster) : cluster.Ask(kListKeysCall);
}

Printed ListKeys(RootClient& cluster, const Invocation& call, const Identity& me) {
  const Result<KeyList> list = KeysOf(cluster, me);
  if (!list.ok()) return list.status();
  std::vector<std::string> columns{"NAME", "ID", "ACCOUNT", "CREATED", "MAY", "WHERE"};
  const bool with_user = call.On("json") || std::ranges::any_of(list->keys, [](const KeyRow& key) {
                           return !key.user.empty();
                         });
  if (with_user) columns.emplace_back("USER");
  client::Listing keys(std::move(columns));
  const std::string own = me.user + "/";
  for (const KeyRow& key : list->keys) {
    const bool by_own_name = !me.root && key.name.starts_with(own) &&
                             objects::IsChosen(call, 0, key.name.substr(own.size()));
    if (!objects::IsChosen(call, 0, key.name) && !objects::IsChosen(call, 0, key.id) &&
        !by_own_name)
      continue;
    // Any user may have chosen these prefixes, and an operator's terminal shows them.
    const client::Listing::Cell where(monitor::Printable(key.where), Quoted(key.where));
    std::vector<client::Listing::Cell> cells{
        key.name, key.id, key.account, objects::DayOf(key.created_ms), key.may, where};
    if (with_user) cells.emplace_back(key.user);
    keys.Add(cells);
  }
  return objects::ShowChosen(call, keys.objects(), keys.Table());
}

Printed RemoveKey(RootClient& cluster, const Invocation& call, const Identity& me) {
  const std::string& name = call.operands[0];
  const auto show = [&] { return ListKeys(cluster, call, me); };
  if (Status s = client::Confirm(call, "Remove this key for good?", show); !s.ok()) return s;
  catalogpb::Write write;
  write.set_remove_access_key(name);
  const std::string unknown = "there is no key " + Quoted(name) + "; see `cairn key ls`";
  const Status removed =
      me.root ? objects::WriteAsOperator(
                    cluster, write,
                    {{catalogpb::NO_SUCH_ACCESS_KEY, unknown}, {catalogpb::MALFORMED, unknown}})
              : objects::Change(cluster, kRemoveOwnKeyCall, name, kListKeysCall).status();
  return removed.ok() ? Printed("removed the key " + name + "\n") : removed;
}

template <Printed (*Run)(RootClient&, const Invocation&, const Identity&)>
Result<int> WithIdentity(const Invocation& call) {
  const auto cluster = call.connect();
  if (!cluster.ok()) return cluster.status();
  const Result<Identity> me = (*cluster)->Ask(client::kWhoamiCall);
  return me.ok() ? client::Finish(Run(**cluster, call, *me)) : client::Failed(me.status());
}

}  // namespace

void DrawIdAndSecret(env::Executor& executor, catalogpb::AccessKey* key) {
  // Neither needs quotes in a shell, or escapes in a URL.
  key->set_id(DrawText(executor, 20, "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567"));
  key->set_secret(DrawText(executor, 40, "abcdefghijklmnopqrstuvwxyz234567"));
}

std::string ExportsOfKey(const catalogpb::AccessKey& key) {
  return "export AWS_ACCESS_KEY_ID=" + key.id() +
         "\nexport AWS_SECRET_ACCESS_KEY=" + SecretForShell(key.secret()) + "\n";
}

frontend::Command KeyCommand() {
  return {
      "key",
      frontend::Task::kObjects,
      "access keys for S3 (for etcd's keys, use etcdctl)",
      R"(The role root manages all keys. In a closed cluster, every other user manages its own, which
are named USER/NAME and never have more permissions than the user. See docs/operating/objects.md.)",
      {{"create|add", "NAME", "make an access key, and print it as AWS's variables",
        objects::AsRoot<AddKey>},
       {"ls", "", "list keys with what they can do, without their secrets", WithIdentity<ListKeys>},
       {"status", "NAME", "show one key", WithIdentity<ListKeys>},
       {"rm", "NAME", "remove a key; its buckets stay", WithIdentity<RemoveKey>}},
      {{"create",
        {{"account", "NAME", "who owns its buckets", "default"},
         {"for", "USER", "the key has this user's permissions, and works while the user exists"},
         {"id", "ID", "its id, instead of a random one"},
         {"secret-file", "FILE", "take its secret from the first line; it may be a pipe"},
         {"read-only", "", "the key may not write"},
         {"keep-versions", "",
          "the key may write only to versioned buckets, and may not delete versions"},
         {"jobs", "",
          "the key may run jobs, and thus any program on the workers; with --for, the user "
          "needs that permission, and a key without limits inherits it"},
         {"buckets", "NAMES", "only these buckets, with commas"},
         {"prefixes", "LIST", "only objects with these prefixes, in each of those buckets"}}},
       {"ls status", {client::kJsonFlag}},
       {"rm", {client::kYesFlag}},
       client::ConnectionFlags()},
      "cairn key create web --read-only --buckets=photos > web.env"};
}

}  // namespace cairn::s3
