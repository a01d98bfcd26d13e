#include "src/services/account/own_keys.h"

#include <algorithm>
#include <utility>

#include "src/base/invalid.h"
#include "src/cluster/member/host_view.h"
#include "src/cluster/monitor/words.h"
#include "src/objects/catalog/commands.h"
#include "src/objects/catalog/limits.h"
#include "src/objects/catalog/reads.h"
#include "src/objects/node/node.h"
#include "src/objects/node/store_kind.h"
#include "src/services/s3/wiring/key_command.h"
#include "src/services/s3/wiring/key_rows.h"

namespace cairn::account {
namespace {

// From this version on, the store checks AccessKey::user_id when it adds a key.
constexpr version::Version kOwnKeysVersion = version::kSixth;
constexpr int kMostKeysOfUser = 20;
// The rest is left to operators.
constexpr size_t kMostKeysForUsers = objects::kMaxAccessKeys - 1000;

Status Impossible(std::string why) { return {StatusCode::kFailedPrecondition, std::move(why)}; }

Status CheckMayHaveKeys(const OwnCall& call) {
  if (call.user_id != 0) return OkStatus();
  return Impossible(call.root ? "users have keys of their own only after `cairn user close`"
                              : "this needs the role root of the default store, until the cluster "
                                "is closed");
}

// Operators' keys and those of all users share one set of names.
std::string FullName(const OwnCall& call, const std::string& name) {
  return call.user + "/" + name;
}

// Takes only what makes a key weaker than its user.
Result<catalogpb::AccessKey> KeyOfRequest(const OwnCall& call) {
  catalogpb::AccessKey asked, key;
  if (!asked.ParseFromString(call.request)) return Invalid("the request is malformed");
  key.set_name(FullName(call, asked.name()));
  if (asked.name().empty() || asked.name().find('/') != std::string::npos ||
      key.name().size() > objects::kMaxNameBytes ||
      monitor::Printable(asked.name()) != asked.name()) {
    return Invalid("the name of your key must be short and printable, and have no slash");
  }
  key.set_account("default");
  key.set_user(call.user);
  key.set_user_id(call.user_id);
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

void OwnKeys::List(const OwnCall& call) {
  if (Status s = call.root ? OkStatus() : CheckMayHaveKeys(call); !s.ok()) return call.answer(s);
  WithKeys(call, &OwnKeys::ListAmong);
}

void OwnKeys::Add(const OwnCall& call) {
  // Such a key would outlast the sign-on that has made it.
  if (call.signed_on) {
    return call.answer(Impossible(
        "you have signed on with a provider; use the temporary key that `cairn login` prints"));
  }
  Change(call, &OwnKeys::AddAmong);
}

void OwnKeys::Remove(const OwnCall& call) { Change(call, &OwnKeys::RemoveAmong); }

member::GroupMember* OwnKeys::Files() const {
  return objects_.node != nullptr ? objects_.node->store() : nullptr;
}

void OwnKeys::WithKeys(const OwnCall& call, Step step) {
  const Status away(StatusCode::kUnavailable,
                    host_.stores().Find(objects::kStoreName) == nullptr
                        ? "the cluster has no store `files`; upgrade all members, and start one "
                          "with --listen-s3-urls"
                        : "its replica of the store `files` does not serve; see `cairn status`");
  if (Files() == nullptr) return call.answer(away);
  const auto on_fresh = [this, call, step, away](const Status& fresh) {
    if (!fresh.ok() || Files() == nullptr) return call.answer(away);
    catalogpb::Read read;
    read.mutable_caller()->set_is_operator(true);
    read.set_list_access_keys(true);
    const Result<catalogpb::ReadReply> reply = objects::ReadAtOnce(Files()->store(), read);
    if (!reply.ok()) return call.answer(reply.status());
    (this->*step)(*Files(), Keys(reply->access_keys().begin(), reply->access_keys().end()), call);
  };
  Files()->replica().ReadIndex(call.deadline, lifetime_.Guard(on_fresh));
}

void OwnKeys::Change(OwnCall call, Step step) {
  if (Status s = CheckMayHaveKeys(call); !s.ok()) return call.answer(s);
  if (!changing_.insert(call.user).second)
    return call.answer(Impossible("another change of your keys is under way; try again"));
  // The turn ends with the last copy of the call, even if a closing store drops it unanswered.
  const std::shared_ptr<void> turn(
      nullptr, lifetime_.Guard([this, user = call.user](void*) { changing_.erase(user); }));
  call.answer = [turn, answer = call.answer](Result<std::string> reply) {
    answer(std::move(reply));
  };
  WithKeys(call, step);
}

void OwnKeys::ListAmong(member::GroupMember& files, const Keys& all, const OwnCall& call) {
  s3::KeyList list;
  for (const catalogpb::AccessKey& key : all) {
    if (call.root || key.user() == call.user)
      list.keys.push_back(s3::RowOfKey(key, files.directory().cluster()));
  }
  std::ranges::sort(list.keys, {}, &s3::KeyRow::name);
  call.answer(codec::Encode(list));
}

void OwnKeys::AddAmong(member::GroupMember& files, const Keys& all, const OwnCall& call) {
  if (Status s = files.versions().Check(kOwnKeysVersion); !s.ok()) return call.answer(s);
  Result<catalogpb::AccessKey> key = KeyOfRequest(call);
  if (!key.ok()) return call.answer(key.status());
  const auto is_own = [&](const catalogpb::AccessKey& other) {
    return other.user() == call.user && other.name().starts_with(FullName(call, ""));
  };
  if (std::ranges::count_if(all, is_own) >= kMostKeysOfUser) {
    return call.answer(Impossible("you have made " + std::to_string(kMostKeysOfUser) +
                                  " keys; remove one with `cairn key rm`"));
  }
  if (all.size() >= kMostKeysForUsers)
    return call.answer(Impossible("the cluster has too many keys; ask an operator"));
  s3::DrawIdAndSecret(executor_, &*key);
  catalogpb::Write write;
  *write.mutable_add_access_key() = *key;
  Propose(files, write, *key, call);
}

void OwnKeys::RemoveAmong(member::GroupMember& files, const Keys& all, const OwnCall& call) {
  // A name that an operator has chosen must not hide the user's own.
  for (const std::string& name : {FullName(call, call.request), call.request}) {
    for (const catalogpb::AccessKey& key : all) {
      if (key.user() != call.user || (key.name() != name && key.id() != name)) continue;
      catalogpb::Write write;
      write.set_remove_access_key(key.id());
      return Propose(files, write, key, call);
    }
  }
  call.answer(Status(StatusCode::kNotFound,
                     "you have no key " + Quoted(call.request.substr(0, objects::kMaxNameBytes)) +
                         "; see `cairn key ls`"));
}

void OwnKeys::Propose(member::GroupMember& files, const catalogpb::Write& write,
                      const catalogpb::AccessKey& key, const OwnCall& call) {
  const bool adds = write.has_add_access_key();
  catalogpb::Batch batch;
  batch.set_time(executor_.UnixNanos() / 1'000'000);
  batch.set_strict_rights(adds);
  (*batch.add_writes() = write).mutable_caller()->set_is_operator(true);
  const auto applied = [call, key, adds](const Result<std::string>& reply) {
    const Status outcome = OutcomeOfKey(reply, key.name());
    call.Audit(adds ? "Keys/Add" : "Keys/Remove",
               "{\"name\":" + Quoted(key.name()) + ",\"id\":" + Quoted(key.id()) + "}", outcome);
    if (!outcome.ok()) return call.answer(outcome);
    call.answer(adds ? key.SerializeAsString() : "");
  };
  files.replica().Propose(objects::EncodeBatch(batch), call.deadline, lifetime_.Guard(applied));
}

}  // namespace cairn::account
