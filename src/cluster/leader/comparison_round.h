// ComparisonRound: the leader's knowledge about one comparison of the members' states, and the
// conclusions from it. A pure value: src/cluster/leader/state_comparison.h does the communication.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "src/base/types.h"
#include "src/cluster/membership/member.h"

namespace cairn::leader {

// The state to hash. Members must agree on both numbers, because the hash does not include
// compacted versions.
struct ComparedState {
  int64_t revision = 0;  // 0: no state
  int64_t compacted_revision = 0;
  std::string part = {};  // an encoded ComparedPart; empty: all keys
  friend bool operator==(const ComparedState&, const ComparedState&) = default;
};

class ComparisonRound {
 public:
  enum class Verdict : uint8_t {
    kOpen = 0,     // not enough is known yet
    kSame = 1,     // a majority of the voters has the same state
    kDiffers = 2,  // a majority of the voters has another state
  };

  explicit ComparisonRound(ComparedState state) : state_(std::move(state)) {}
  const ComparedState& state() const { return state_; }

  void Add(NodeId member, uint64_t hash) { hashes_[member] = hash; }
  const std::map<NodeId, uint64_t>& hashes() const { return hashes_; }
  Verdict Judge(NodeId member, const std::vector<membership::Member>& members) const;

  // Whether all members have reported a hash.
  bool Complete(const std::vector<membership::Member>& members) const;
  // Whether some members have reported different hashes and no majority agrees.
  bool Undecided(const std::vector<membership::Member>& members) const;

 private:
  // The hash that a majority of the voters has.
  std::optional<uint64_t> Majority(const std::vector<membership::Member>& members) const;

  ComparedState state_;
  std::map<NodeId, uint64_t> hashes_;
};

}  // namespace cairn::leader
