// LogReader: gives a backup the batches of the log in their order, and knows who the primary is. It
// reads pages until it has caught up, and then watches. Its memory is bounded in both ways.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <string>

#include "src/services/primary/pair/options.h"
#include "src/services/primary/pair/records.h"
#include "src/services/primary/store.h"

namespace mvccpb {
class KeyValue;
}

namespace cairn::primary {

// The key `primary`.
struct Holder {
  int64_t revision = 0;  // of its creation; 0: there is no primary
  int64_t lease = 0;
  std::string url = {};
  std::string save_line = {};
  uint64_t cluster = 0;  // the id of the cluster in which this copy has read the key
};
// The value of that key for this copy.
std::string HolderValue(const PairOptions& options);

class LogReader {
 public:
  struct Item {
    uint64_t number = 0;
    bool after_gap = false;  // batches before it are missing, so only a checkpoint helps
    std::string bytes = {};
  };

  // `changed` runs when any of the facts below may have changed. Neither callback may destroy the
  // reader.
  LogReader(Store& store, const PairOptions& options, env::Task changed,
            std::function<void(const Status&)> refused);

  // Nothing if none has been received yet.
  std::optional<Item> Take();
  // The batches that were received are all those of some moment, and holder() is of the same one.
  bool caught_up() const { return watch_ != nullptr; }
  const Holder& holder() const { return holder_; }
  // The last batch that was received. The number is 0 if the log is empty.
  uint64_t last_number() const { return last_number_; }
  int64_t last_revision() const { return last_revision_; }
  // Call this if the facts have turned out to be old.
  void Refresh();

 private:
  void ReadIfRoom();
  void Read();
  void OnRead(Result<etcdserverpb::TxnResponse> answer);
  void OnEvents(etcdserverpb::WatchResponse& response);
  void Receive(mvccpb::KeyValue& kv);

  Store& store_;
  const PairOptions& options_;
  const Keys keys_;
  env::Task changed_;
  const std::function<void(const Status&)> refused_;
  Holder holder_;
  uint64_t last_number_ = 0;
  int64_t last_revision_ = -1;  // no key has this one
  std::deque<Item> items_;
  size_t bytes_ = 0;
  Pending read_;
  Pending watch_;
};

}  // namespace cairn::primary
