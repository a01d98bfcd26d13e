#include "src/operations/users/account/own_keys.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "src/base/invalid.h"
#include "src/base/json.h"
#include "src/cluster/member/store_handle.h"
#include "src/cluster/monitor/words.h"
#include "src/objects/catalog/commands.h"
#include "src/objects/catalog/default_key.h"
#include "src/objects/catalog/limits.h"
#include "src/objects/catalog/reads.h"
#include "src/objects/node/node.h"
#include "src/objects/node/store_kind.h"
#include "src/services/s3/wiring/key_command.h"
#include "src/services/s3/wiring/key_rows.h"

namespace cairn::account {
namespace {

constexpr int kMostKeysOfUser = 20;
// The rest is left to operators.
constexpr size_t kMostKeysForUsers = objects::kMaxAccessKeys - 1000;

Status Impossible(std::string why) { return {StatusCode::kFailedPrecondition, std::move(why)}; }

Status CheckMayHaveKeys(const CallingUser& me) {
  if (me.user_id != 0) return OkStatus();
  if (me.root) return Impossible("users have keys of their own only after `cairn user close`");
  return {StatusCode::kPermissionDenied,
          "this needs the role root of the default store, until the cluster is closed"};
}

// Operators' keys and those of all users share one set of names.
std::string FullName(const CallingUser& me, const std::string& name) {
  return me.user + "/" + name;
}

// Takes only what makes a key weaker than its user.
Result<catalogpb::AccessKey> KeyOfRequest(const CallingUser& me,
                                          const catalogpb::AccessKey& asked) {
  catalogpb::AccessKey key;
  key.set_name(FullName(me, asked.name()));
  if (asked.name().empty() || asked.name().find('/') != std::string::npos ||
      key.name().size() > objects::kMaxNameBytes ||
      monitor::Printable(asked.name()) != asked.name()) {
    return Invalid("the name of your key must be short and printable, and have no slash");
  }
  key.set_account("default");
  key.set_user(me.user);
  key.set_user_id(me.user_id);
  key.set_read_only(asked.read_only());
  key.set_keep_versions(asked.keep_versions());
  key.set_jobs(asked.jobs());
  for (const catalogpb::Grant& wanted : asked.grants()) {
    catalogpb::Grant& grant = *key.add_grants();
    grant.set_bucket(wanted.bucket());
    grant.set_prefix(wanted.prefix());
  }
  return key;
}

// The keys of a removed user stay until somebody removes them, and its name may be in use again.
bool IsKeyOf(const CallingUser& me, const catalogpb::AccessKey& key) {
  return key.user() == me.user && key.user_id() == me.user_id;
}

// A name that an operator has chosen must not hide the user's own.
const catalogpb::AccessKey* FindOwnKey(const std::vector<catalogpb::AccessKey>& all,
                                       const CallingUser& me, const std::string& name_or_id) {
  for (const std::string& name : {FullName(me, name_or_id), name_or_id}) {
    for (const catalogpb::AccessKey& key : all) {
      if (IsKeyOf(me, key) && (key.name() == name || key.id() == name)) return &key;
    }
  }
  return nullptr;
}

Status OutcomeOfKey(const Result<std::string>& applied, const std::string& name) {
  if (!applied.ok()) return applied.status();
  catalogpb::BatchReply batch;
  CHECK(batch.ParseFromString(*applied) && batch.replies_size() == 1, "one reply for one write");
  switch (const catalogpb::Outcome outcome = batch.replies(0).outcome()) {
    case catalogpb::OK:
      return OkStatus();
    case catalogpb::ALREADY_EXISTS:
      return {StatusCode::kAlreadyExists,
              "the key " + Quoted(name) + " exists already; choose another name, or remove it"};
    case catalogpb::NO_SUCH_USER:
      return Impossible("the store `files` does not know your user; if that is new, try again");
    case catalogpb::NO_SPACE:
      return Impossible("the store `files` is full; ask an operator");
    default:
      return Impossible("it is refused: " + catalogpb::Outcome_Name(outcome));
  }
}

}  // namespace

struct OwnKeys::Keys {
  Status failure;
  std::vector<catalogpb::AccessKey> all = {};
  std::vector<s3::KeyRow> rows = {};  // one for each
};

OwnKeys::OwnKeys(const frontend::Process& process)
    : executor_(process.env.executor), host_(process.host), objects_(process.objects) {
  process.calls.Add(s3::kListKeysCall, this, &OwnKeys::List);
  process.calls.Add(s3::kAddOwnKeyCall, this, &OwnKeys::Add);
  process.calls.Add(s3::kRemoveOwnKeyCall, this, &OwnKeys::Remove);
}

OwnKeys::Answer<s3::KeyList> OwnKeys::List(const frontend::OpenCall& call) {
  const Result<CallingUser> me = UserOfCall(host_.group().directory(), call);
  if (!me.ok()) co_return me.status();
  if (Status s = me->root ? OkStatus() : CheckMayHaveKeys(*me); !s.ok()) co_return s;
  const Result<Keys> keys = co_await ReadKeys(call.deadline);
  if (!keys.ok()) co_return keys.status();
  s3::KeyList list;
  for (size_t i = 0; i < keys->all.size(); ++i) {
    if (me->root || IsKeyOf(*me, keys->all[i])) list.keys.push_back(keys->rows[i]);
  }
  std::ranges::sort(list.keys, {}, &s3::KeyRow::name);
  co_return list;
}

OwnKeys::Answer<catalogpb::AccessKey> OwnKeys::Add(
    const frontend::Incoming<s3::kAddOwnKeyCall>& call) {
  const Result<CallingUser> me = UserOfCall(host_.group().directory(), call);
  if (!me.ok()) co_return me.status();
  // Such a key would outlast the sign-on that has made it.
  if (me->signed_on) {
    co_return Impossible(
        "you have signed on with a provider; use the temporary key that `cairn login` prints");
  }
  const auto turn = TakeTurn(*me);
  if (!turn.ok()) co_return turn.status();
  const Result<Keys> keys = co_await ReadKeys(call.deadline);
  if (!keys.ok()) co_return keys.status();
  Result<catalogpb::AccessKey> key = KeyOfRequest(*me, call.request);
  if (!key.ok()) co_return key;
  const auto is_own = [&me](const catalogpb::AccessKey& other) {
    return IsKeyOf(*me, other) && other.name().starts_with(FullName(*me, ""));
  };
  if (std::ranges::count_if(keys->all, is_own) >= kMostKeysOfUser) {
    co_return Impossible("you have made " + std::to_string(kMostKeysOfUser) +
                         " keys; remove one with `cairn key rm`");
  }
  if (keys->all.size() >= kMostKeysForUsers)
    co_return Impossible("the cluster has too many keys; ask an operator");
  s3::DrawIdAndSecret(executor_, &*key);
  catalogpb::Write write;
  *write.mutable_add_access_key() = *key;
  write.set_replaces_key(std::ranges::any_of(keys->all, [&](const catalogpb::AccessKey& other) {
    return other.name() == key->name() && other.user() == me->user && other.user_id() < me->user_id;
  }));
  const Status added = co_await Propose(write, *key, *me, call.deadline);
  if (!added.ok()) co_return added;
  if (const auto known = std::ranges::find_if(keys->all, objects::IsDefaultKey);
      known != keys->all.end()) {
    write = objects::RemovalOfDefaultKey();
    const Status removed = co_await Propose(write, *known, *me, call.deadline);
    if (!removed.ok()) co_return removed;
  }
  co_return key;
}

OwnKeys::Answer<frontend::Empty> OwnKeys::Remove(
    const frontend::Incoming<s3::kRemoveOwnKeyCall>& call) {
  const Result<CallingUser> me = UserOfCall(host_.group().directory(), call);
  if (!me.ok()) co_return me.status();
  const auto turn = TakeTurn(*me);
  if (!turn.ok()) co_return turn.status();
  const Result<Keys> keys = co_await ReadKeys(call.deadline);
  if (!keys.ok()) co_return keys.status();
  const catalogpb::AccessKey* const key = FindOwnKey(keys->all, *me, call.request);
  if (key == nullptr) {
    co_return Status(StatusCode::kNotFound,
                     "you have no key " + Quoted(call.request.substr(0, objects::kMaxNameBytes)) +
                         "; see `cairn key ls`");
  }
  catalogpb::Write write;
  write.set_remove_access_key(key->id());
  const Status removed = co_await Propose(write, *key, *me, call.deadline);
  if (!removed.ok()) co_return removed;
  co_return frontend::Empty();
}

OwnKeys::Answer<OwnKeys::Keys> OwnKeys::ReadKeys(env::Time deadline) {
  const auto list = [node = objects_.node.get()](member::StoreCopy& files) -> Result<Keys> {
    if (node == nullptr || node->store() == nullptr)
      return Status(StatusCode::kUnavailable, "its ledger has not started");
    catalogpb::Read read;
    read.mutable_caller()->set_is_operator(true);
    read.set_list_access_keys(true);
    const Result<catalogpb::ReadReply> reply = objects::ReadAtOnce(files.store(), read);
    Keys keys{.failure = reply.status()};
    if (reply.ok()) keys.all.assign(reply->access_keys().begin(), reply->access_keys().end());
    const auth::Directory* const users = files.directory().cluster();
    for (const catalogpb::AccessKey& key : keys.all) {
      s3::KeyRow& row = keys.rows.emplace_back(s3::RowOfKey(key, users));
      const auth::User* const namesake = users != nullptr ? users->FindUser(key.user()) : nullptr;
      if (namesake != nullptr && namesake->id != key.user_id()) row.user += ":removed";
    }
    return keys;
  };
  const env::Future<Result<Keys>> listed;
  member::StoreHandle::OfKind(host_, objects::kStoreName)
      .Read<Keys>(deadline, list, listed.Setter());
  Result<Keys> found = co_await listed;
  if (found.ok() && !found->failure.ok()) co_return found->failure;
  if (found.ok()) co_return found;
  co_return Status(StatusCode::kUnavailable,
                   host_.stores().Find(objects::kStoreName) == nullptr
                       ? "the cluster has no store `files`; start a member "
                         "with --listen-s3-urls"
                       : "its replica of the store `files` does not serve; see `cairn status`");
}

Result<std::shared_ptr<void>> OwnKeys::TakeTurn(const CallingUser& me) {
  if (Status s = CheckMayHaveKeys(me); !s.ok()) return s;
  if (!changing_.insert(me.user).second)
    return Impossible("another change of your keys is under way; try again");
  return std::shared_ptr<void>(nullptr, [this, user = me.user](void*) { changing_.erase(user); });
}

env::Routine<Status> OwnKeys::Propose(const catalogpb::Write& write,
                                      const catalogpb::AccessKey& key, const CallingUser& me,
                                      env::Time deadline) {
  const bool adds = write.has_add_access_key();
  catalogpb::Batch batch;
  batch.set_time(executor_.UnixNanos() / 1'000'000);
  batch.set_strict_rights(true);
  (*batch.add_writes() = write).mutable_caller()->set_is_operator(true);
  const env::Future<Result<std::string>> applied;
  member::StoreHandle::OfKind(host_, objects::kStoreName)
      .Propose(objects::EncodeBatch(batch), deadline, applied.Setter());
  const Result<std::string> reply = co_await applied;
  const Status outcome = OutcomeOfKey(reply, key.name());
  me.Audit(adds ? "Keys/Add" : "Keys/Remove",
           JsonObject().Text("name", key.name()).Text("id", key.id()).End(), outcome);
  co_return outcome;
}

}  // namespace cairn::account
