// LogWriter: appends the primary's batches to the log, several at a time, and cuts the log.
//
// An append succeeds only if the key `primary` is still this primary's, and the batch follows the
// log's last one. So batches enter the log in order and once, however often and late they arrive.
// The log's last batch is never cut.
#pragma once

#include <absl/functional/any_invocable.h>

#include <cstdint>
#include <deque>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "src/services/primary/pair/options.h"
#include "src/services/primary/pair/records.h"
#include "src/services/primary/store.h"

namespace cairn::primary {

// One time of being the primary.
struct Reign {
  int64_t revision = 0;     // at which the key `primary` was created
  uint64_t last_batch = 0;  // of the log at that time
};

class LogWriter {
 public:
  enum class Fate : uint8_t { kCommitted, kUnknown, kNeverSent };
  using OnFate = absl::AnyInvocable<void(Fate)>;

  // `progress` runs after commits. `refused` is the last event; with the code Aborted, another copy
  // may be the primary. Neither may destroy the writer.
  LogWriter(Store& store, const PairOptions& options, Reign reign, env::Task progress,
            std::function<void(const Status&)> refused);

  bool idle() const { return batches_.empty(); }
  bool has_room() const { return bytes_ < options_.max_unlogged_bytes; }

  void Add(const Record& record);
  // Once it is committed, the older batches are deleted.
  void AddCheckpoint(std::string_view bytes);
  // Tells what became of all that was added so far, perhaps at once. `held_bytes` wait with it.
  void Await(size_t held_bytes, OnFate on_fate);
  // Stops writing, and tells all who wait.
  void Abandon();

 private:
  struct Unlogged {
    std::string bytes = {};
    bool open = false;  // takes further records
    bool sent = false;
    Pending call = nullptr;  // null: to be sent, perhaps again
    size_t held_bytes = 0;
    std::vector<OnFate> waiters = {};
  };

  void Send();
  void OnAppended(uint64_t number, bool was_first, Result<etcdserverpb::TxnResponse> answer);
  void Commit(uint64_t number);
  void Cut(uint64_t end);
  void Refuse(const Status& why);

  Store& store_;
  const PairOptions& options_;
  const Keys keys_;
  const int64_t revision_;
  env::Task progress_;
  const std::function<void(const Status&)> refused_;
  uint64_t committed_;  // the number of the batch before batches_
  std::deque<Unlogged> batches_;
  size_t bytes_ = 0;
  bool stopped_ = false;
  uint64_t needed_ = 0;  // the first batch of the last committed checkpoint
  Pending cut_;
};

}  // namespace cairn::primary
