// Reads of many keys that leave most of the loop's time to others.
#pragma once

#include <absl/functional/function_ref.h>

#include <cstddef>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "src/env/routine.h"
#include "src/store/mvcc/store.h"

namespace cairn::background {

// Visits a range at one revision, in later turns, until `visit` returns false. That must not use
// the store.
env::Routine<Status> Scan(env::Executor& executor, mvcc::Store& store, mvcc::RangeSpec range,
                          absl::FunctionRef<bool(const mvcc::KeyValue&)> visit);

// Goes through [from, to) a page at a time. Each page is read at the revision that is newest then.
class Pages {
 public:
  struct Range {
    std::string from, to;
    size_t size = 0;  // of a page
    bool values = false;
  };
  struct Record {
    std::string key, value;
  };

  Pages(env::Executor& executor, mvcc::Store& store, Range range)
      : executor_(executor), store_(store), range_(std::move(range)) {}

  // Reads the next page. That is empty at the end, and after an error.
  env::Routine<> Next();
  // The next page begins there, and not behind this one.
  void MoveTo(std::string_view key);

  const Status& status() const { return status_; }
  bool empty() const { return page_.empty(); }
  size_t size() const { return page_.size(); }
  const Record& front() const { return page_.front(); }
  const Record& back() const { return page_.back(); }
  auto begin() const { return page_.begin(); }
  auto end() const { return page_.end(); }

 private:
  env::Executor& executor_;
  mvcc::Store& store_;
  Range range_;  // what is left
  bool ended_ = false;
  std::vector<Record> page_;
  Status status_;
};

}  // namespace cairn::background
