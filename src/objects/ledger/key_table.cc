#include "src/objects/ledger/key_table.h"

#include <absl/algorithm/container.h>

#include <algorithm>
#include <map>

#include "src/store/command/command.h"

namespace cairn::objects {

// Ledger::Open has checked the record.
pb::WrappedKeys ReadWrappedKeys(const mvcc::Store& store) {
  pb::WrappedKeys keys;
  ParseRecord(store.System(kLedgerKeysRecord).value_or(""), &keys);
  return keys;
}

// After a restart, a writer's earlier session lasts for a while.
std::vector<std::string> WritersLacking(const mvcc::Store& store, uint64_t master, bool as_last) {
  std::map<std::string, pb::KeyHolder> latest;
  store.VisitSystem(kKeyHolderPrefix, [&](std::string_view, std::string_view value) {
    pb::KeyHolder holder;
    if (ParseRecord(value, &holder) && holder.session() > latest[holder.name()].session())
      latest[holder.name()] = holder;
  });
  std::vector<std::string> names;
  for (const auto& [name, holder] : latest) {
    if (!absl::c_linear_search(holder.masters(), master) ||
        (as_last && *holder.masters().rbegin() != master))
      names.push_back(name);
  }
  return names;
}

Status ApplyAddKey(const mvcc::Store& store, LedgerTxn& txn, pb::WrappedKeys next) {
  if (next.keys().empty() || next.keys().rbegin()->id() == 0 || next.secrets().empty())
    return command::Malformed();
  const pb::WrappedKeys present = ReadWrappedKeys(store);
  const auto same = [](const auto& a, const auto& b) {
    return a.id() == b.id() && a.first_extent() == b.first_extent();
  };
  if (!std::equal(present.keys().begin(), present.keys().end(), next.keys().begin(),
                  next.keys().end() - 1, same)) {
    return {StatusCode::kUnavailable, Reason::kOther, "the keys have changed meanwhile"};
  }
  next.mutable_keys()->rbegin()->set_first_extent(txn.NextId());
  txn.ChangeState().set_encrypted_from(next.keys(0).first_extent());
  txn.raw().SetSystem(kLedgerKeysRecord, next.SerializeAsString());
  return OkStatus();
}

std::string KeyHolderRecord(SessionId session) {
  return std::string(kKeyHolderPrefix) + std::to_string(session.value);
}

}  // namespace cairn::objects
