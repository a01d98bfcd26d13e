// RangeRead: one try to read a range whose keys lie in several places. It asks all of them at once,
// and gives the keys in the order of the request, up to its limit.
//
// In key order, keys pass through as they come. With a limit, only the first place sends keys at once.
// The others count theirs, and are asked again while keys are missing. In any other order, each place
// sorts its own keys, and they are merged as they come.
#pragma once

#include <absl/functional/any_invocable.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "src/services/etcd/state/requests.h"
#include "src/services/sharding/gateway/job.h"

namespace cairn::sharding {

// What a call reserves for the keys that shards send before they hear that the client is slow.
inline constexpr size_t kScanReservation = 256 << 10;
inline bool MayReturnMany(const etcd::RangeRequest& request) {
  return !request.range_end.empty() && !request.count_only && request.limit != 1;
}

// Some adjacent keys of a range.
struct Segment {
  std::string key, range_end;  // as in mvcc::KeyRange
  GroupId shard = {};
  int64_t item = 0;  // as in ReadHead
  // Instead of a shard: the one key, which a transaction has just put. It must outlive the read.
  const mvcc::KeyValue* put = nullptr;
};
// Appends one for each owner of `keys`.
void AppendSegments(const Now& now, mvcc::KeyRange keys, std::vector<Segment>* to);

class RangeRead final : public Work {
 public:
  struct Spec {
    etcd::RangeRequest request;     // its keys are not used
    std::vector<Segment> segments;  // in key order; there may be none
    etcd::CallerPtr caller;
    bool judged = false;  // as in ReadHead
    env::Time deadline;   // for reaching a shard
  };
  struct Totals {
    int64_t revision = 0;  // the newest one of the shards
    bool more = false;
    int64_t count = 0;

    void AppendTo(std::string* response) const;
  };
  // Gets some keys, as fields of a RangeResponse. False pauses the read until Resume.
  using Sink = absl::AnyInvocable<Result<bool>(std::string_view fields)>;
  using Done = absl::AnyInvocable<void(const Result<Totals>&)>;

  // Neither callback runs within this call.
  static std::shared_ptr<RangeRead> Start(Context& context, Spec spec, Sink sink, Done done);
  RangeRead(Context& context, Spec spec, Sink sink, Done done);
  ~RangeRead() override;

  void Resume();

 private:
  class Source;
  enum class Mode : uint8_t { kInKeyOrder, kFindingEnd, kMerging };

  void AskAll();
  void Ask(Source& source, int64_t limit, bool count_only);
  void OnResponse(Source& source, std::string_view response);
  void Advance();
  // These return false if the read must wait, or has ended.
  bool Drain(Source& source);
  bool Settle(Source& source);
  bool Give(std::string_view fields);
  bool Before(const mvcc::KeyValue& a, const mvcc::KeyValue& b) const;
  void PlanMerge();
  void MergeUpToLastKey();
  // False: the source has none now.
  bool TakeKey(Source& source);
  void Merge();
  void End(const Status& status);

  Spec spec_;
  Sink sink_;
  Done done_;                 // null: it has ended
  etcd::RangeRequest asked_;  // the request for the shards
  Mode mode_ = Mode::kInKeyOrder;
  int64_t cut_ = 0;  // keys to take from the sources in their order; 0: all
  std::vector<std::unique_ptr<Source>> sources_;
  size_t head_ = 0;    // the source whose keys are next
  int64_t taken_ = 0;  // keys
  bool paused_ = false;
  Totals totals_;
  etcd::BudgetShare share_;
  std::string last_key_;                 // not empty: only the keys up to this one are sorted
  std::vector<Source*> heap_, awaited_;  // those whose next key is known, and the others
  int64_t given_ = 0;
  bool resting_ = false;  // until the next turn
};

}  // namespace cairn::sharding
