// The wrapped keys of an encrypted store, and which writers can unwrap them.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "src/objects/extent.h"
#include "src/objects/ledger/records.h"

namespace cairn::objects {

inline constexpr std::string_view kLedgerKeysRecord = "ledger/keys";
inline constexpr std::string_view kKeyHolderPrefix = "ledger/holder/";

// Without keys if the store is not encrypted.
pb::WrappedKeys ReadWrappedKeys(const mvcc::Store& store);
// The names of the writers whose files lack this master key, sorted. With `as_last`, it must be
// their last one.
std::vector<std::string> WritersLacking(const mvcc::Store& store, uint64_t master,
                                        bool as_last = false);

// Unavailable: `next` was made from another record than the present one.
Status ApplyAddKey(const mvcc::Store& store, LedgerTxn& txn, pb::WrappedKeys next);
// The system record with the session's pb::KeyHolder.
std::string KeyHolderRecord(SessionId session);

}  // namespace cairn::objects
