#include "src/services/zookeeper/machine/sessions.h"

namespace cairn::zookeeper {
namespace {

// This decides how often a parent's counters are written. So it is part of the format.
constexpr size_t kEphemeralsAtOnce = 32;

}  // namespace

std::optional<SessionRecord> Sessions::Find(int64_t id) {
  std::optional<SessionRecord> found;
  tree_.txn().Get<SessionRecord>(SessionKey(id, &key_),
                                 [&](const SessionRecord& session) { found = session; });
  return found;
}

Status Sessions::Open(const SessionCommand& command) {
  const env::Duration timeout = env::milliseconds(command.timeout_ms);
  const env::seconds ttl = std::chrono::ceil<env::seconds>(timeout + LeaseMargin(timeout));
  if (Status s = lessor_.Grant(tree_.txn().raw(), command.session, ttl.count()); !s.ok()) return s;
  tree_.txn().Put(SessionKey(command.session, &key_), /*exists=*/false,
                  Encode(SessionRecord{command.owner, command.timeout_ms}, &value_));
  return OkStatus();
}

int32_t Sessions::Attach(const SessionCommand& command) {
  std::optional<SessionRecord> session = Find(command.session);
  if (!session) return 0;
  session->owner = command.owner;
  tree_.txn().Put(SessionKey(command.session, &key_), /*exists=*/true, Encode(*session, &value_));
  moves_.push_back({command.session, command.owner});
  return session->timeout_ms;
}

bool Sessions::EndSome(int64_t id) {
  if (tree_.WriteSome()) return true;
  RecordTxn& txn = tree_.txn();
  if (!txn.failure().ok()) return false;
  // The lease lets go of each key when its deletion is written.
  const std::vector<std::string> keys = lessor_.Keys(id, kEphemeralsAtOnce);
  for (const std::string& key : keys) tree_.DeleteEphemeral(PathOfNodeKey(key), id);
  if (!keys.empty()) return true;
  txn.Note(lessor_.Remove(txn.raw(), id).status());
  txn.Delete(SessionKey(id, &key_));
  moves_.push_back({id, 0});
  return false;
}

}  // namespace cairn::zookeeper
