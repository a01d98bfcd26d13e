// RequestRecords: the writes that clients have given an id, so that a repetition changes nothing
// (docs/using/requests.md#request-ids). They are records in the store, and only entries add or end
// them.
#pragma once

#include <absl/container/btree_map.h>
#include <absl/functional/function_ref.h>

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <string_view>

#include "src/base/status.h"
#include "src/services/etcd/state/guard.h"
#include "src/services/etcd/state/requests.h"
#include "src/services/etcd/state/txn/late_txn.h"
#include "src/store/mvcc/observer_list.h"
#include "src/store/mvcc/store.h"

namespace cairn::etcd {

// For Guard::request_hash. `message` is the client's, and holds no password.
uint64_t HashOfRequest(command::Kind kind, std::string_view message);
// The lowest key that the transaction names on any branch. Empty: it names none.
std::string_view LowestKey(const TxnRequest& txn);
// Ends the records up to the number `last`.
std::string ForgetRequestsCommand(uint64_t last);
// The error for a repetition whose answer cannot be made again. It says that the write has happened.
Status AnswerIsLost(const Status& why);

class RequestRecords {
 public:
  // Longer answers are read from the history again.
  static constexpr size_t kMostAnswerBytes = 256;
  // While the records take more memory than this, a write with a new id is refused.
  static constexpr size_t kMostBytes = 256 << 20;

  struct Record {
    std::string_view key;  // the request's lowest, which decides about its shard
    Past past;
    std::optional<std::string_view> answer;  // without its header
  };

  Status Load(mvcc::Store& store);

  // The views are valid until the next change. Nothing: the id is new, and there is room for it.
  // Errors: the id belongs to another request or user, or there is no room.
  Result<std::optional<Record>> Find(const Guard& guard) const;
  void Add(mvcc::WriteTxn& txn, const Guard& guard, const Record& record);
  // Ends at most `most` of the records up to the number `last`. True: there are more of them.
  bool Forget(mvcc::WriteTxn& txn, uint64_t last, size_t most);

  // Records are numbered from 1 as they are added, in the same way on all members. If there are
  // none, first() is above last().
  uint64_t first() const { return next_ - records_.size(); }
  uint64_t last() const { return next_ - 1; }
  size_t size() const { return records_.size(); }
  // They run inside the entry that adds a record when there was none.
  mvcc::ObserverList<>& observers() { return observers_; }

  // Appends the records after the number `after` whose key is wanted, until it has seen about
  // `about_bytes`. Returns the `after` of the next call, which is last() at the end.
  uint64_t Export(uint64_t after, mvcc::KeyFilter wanted, size_t about_bytes,
                  std::string* to) const;
  // False: the bytes are malformed, and nothing has changed.
  bool Import(mvcc::WriteTxn& txn, std::string_view exported);

 private:
  using Id = std::array<char, kRequestIdBytes>;

  void Keep(std::string encoded);
  void Append(mvcc::WriteTxn& txn, std::string encoded);

  std::deque<std::string> records_;        // in the order of their numbers
  absl::btree_map<Id, uint64_t> numbers_;  // a hash table would block the loop whenever it grows
  uint64_t next_ = 1;
  size_t bytes_ = 0;
  mvcc::ObserverList<> observers_;
};

}  // namespace cairn::etcd
