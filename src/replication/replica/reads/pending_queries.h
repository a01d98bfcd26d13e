// PendingQueries: this member's unanswered queries to the leader.
//
// A query may be asked and answered any number of times. So if it gets no answer, or its leader is
// gone, it is asked again until its deadline. The first answer counts.
#pragma once

#include <absl/container/btree_map.h>
#include <absl/functional/any_invocable.h>

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/ring.h"
#include "src/base/status.h"
#include "src/env/time.h"

namespace cairn::replica {

class PendingQueries {
 public:
  using Done = absl::AnyInvocable<void(Result<std::string>)>;

  // Adds a waiting query and returns its number.
  uint64_t Add(std::string_view query, env::Time deadline, Done done);

  // The waiting queries, in order. From now on they count as asked at `now`.
  std::vector<uint64_t> TakeWaiting(env::Time now);
  // Null once settled.
  const std::string* Find(uint64_t number) const;
  // All asked queries, or those asked longer than `timeout` ago, wait again.
  void AskAllAgain();
  void AskAgainIfOlder(env::Time now, env::Duration timeout);
  // Removes the query and returns its callback, which the caller runs. Null if it was settled
  // before.
  Done Settle(uint64_t number);
  // Removes the queries whose deadline has passed, or all of them.
  std::vector<Done> TakeExpired(env::Time now);
  std::vector<Done> TakeAll();

  bool waiting() const { return !waiting_.empty(); }
  size_t count() const { return queries_.size(); }
  size_t bytes() const { return bytes_; }

 private:
  struct Query {
    std::string bytes;
    Done done;
  };
  struct Asked {
    env::Time at;
    uint64_t number = 0;
  };

  uint64_t next_ = 1;
  size_t bytes_ = 0;
  absl::btree_map<uint64_t, Query> queries_;
  // May contain settled ones.
  std::vector<uint64_t> waiting_;
  Ring<Asked> asked_;  // times rise
  std::map<env::Time, std::vector<uint64_t>> deadlines_;
};

}  // namespace cairn::replica
