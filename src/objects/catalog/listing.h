// Listing: a list of records that is made in steps, at one revision. Use it on the store's loop,
// and destroy it before the store.
#pragma once

#include <absl/functional/any_invocable.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "src/base/status.h"
#include "src/store/mvcc/store.h"

namespace cairn::mvcc {
class SortedFiles;
}

namespace cairn::objects {

// The records that a listing will visit.
struct ListPlan {
  std::string prefix;
  std::string from;
  size_t count = 0;  // at most this many are needed
  // Not empty: of the keys that agree up to this delimiter after the prefix, only one is needed.
  std::string delimiter = {};
};

// The part of `key` up to and including the first delimiter after the prefix. Empty: it has none.
std::string_view RolledUp(std::string_view key, size_t prefix_bytes, std::string_view delimiter);

// Reads from the disk what the listing will need, so that its steps do not wait. On any thread.
void ReadAhead(mvcc::SortedFiles& files, const ListPlan& plan);

class Listing {
 public:
  enum class Verdict : uint8_t { kMore, kEnough, kDamaged };
  // Gets the records in order. It may set `skip_to` to the next key that it wants.
  using Taker = absl::AnyInvocable<Verdict(const mvcc::KeyValue& record, std::string* skip_to)>;

  static Result<std::unique_ptr<Listing>> Begin(mvcc::Store& store, ListPlan plan, Taker take);
  Listing(std::unique_ptr<mvcc::RangeScan> scan, ListPlan plan, Taker take);

  // Looks at a few hundred records. Returns true if there is more to do.
  Result<bool> Step();
  // Adds steps behind the last record. Unlike the Taker, they may use the store.
  void Then(absl::AnyInvocable<Result<bool>()> step) { then_ = std::move(step); }
  const ListPlan& plan() const { return plan_; }

 private:
  Result<bool> Scan();
  void Seek(size_t limit, bool probe);
  void Visit(const mvcc::KeyValue& record);

  const std::unique_ptr<mvcc::RangeScan> scan_;
  const ListPlan plan_;
  const std::string end_;
  Taker take_;
  absl::AnyInvocable<Result<bool>()> then_;
  bool scanned_ = false;
  std::string next_;  // no key before it is wanted
  Verdict verdict_ = Verdict::kMore;
  // Of the present piece of the scan:
  size_t limit_ = 0;
  size_t visited_ = 0;
  bool probing_ = false;   // it only looks for the next key that exists
  bool skipping_ = false;  // its last record was skipped, or has set `skip_to`
};

}  // namespace cairn::objects
