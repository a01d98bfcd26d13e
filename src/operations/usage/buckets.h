// BucketSurvey: reads the space of all buckets from this member's copy of the store `files`.
//
// No counter has the bytes of old versions, so it adds up their records. A bucket may have millions.
// So each survey counts only for a while, takes the changed buckets in turn, and leaves the rest to
// the next one.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "src/cluster/member/store_handle.h"
#include "src/env/routine.h"
#include "src/operations/usage/calls.h"

namespace cairn::usage {

// Use it on the loop of `host`, for one survey at a time.
class BucketSurvey {
 public:
  explicit BucketSurvey(member::HostView& host) : host_(host) {}

  // Adds a row for each bucket. Its only owner is its account, unless that is the default one.
  env::Routine<Status> AddRows(std::vector<UsageRow>* rows);

 private:
  struct Count {
    int64_t revision = 0;             // of the bucket's record, when the last count began
    std::optional<uint64_t> bytes{};  // by the last whole count
    std::string next{};               // the key at which it goes on; empty: it has ended
    uint64_t so_far = 0;
  };

  env::Routine<Status> CountVersions();

  member::HostView& host_;
  std::map<uint64_t, Count> counts_;  // by id, of the buckets with old versions
  std::deque<uint64_t> turns_;        // those whose count has not ended
  env::Time counted_at_;
};

}  // namespace cairn::usage
