// LeaderSpread: spreads the leaders of the named stores over the members. Each member regularly
// tells the others how many stores it leads. One that leads at least two more than another hands
// some over. The first group is neither counted nor moved.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "src/cluster/member/host_loop.h"

namespace cairn::member {

class LeaderSpread {
 public:
  // `host` is the first group's, and outlives it.
  explicit LeaderSpread(HostLoop& host) : host_(host) {}

  // Run it about once in an election timeout.
  env::Routine<Status> Pass();
  void OnReport(NodeId from, uint64_t leads) { reports_[from] = leads; }
  // As Host::HandOverStores.
  void HandOverAll(env::Task done);

 private:
  struct Led {
    GroupId group;
    Term term;
    std::vector<NodeId> able;  // to take it over now
  };
  struct Survey {
    std::vector<Led> led;
    std::set<NodeId> peers;  // that have copies of the same stores
    bool whole = true;       // no copy is damaged, and all loops have answered
  };

  static Survey SurveyOf(HostView& loop);
  env::Future<Survey> SurveyAll();
  void Transfer(GroupId group, NodeId to, env::Reply<Status> done);
  void Give(std::vector<Led> led);
  env::Routine<> TransferAll();

  HostLoop& host_;
  const replica::Settings& settings_ = host_.options().replica;
  std::map<NodeId, uint64_t> reports_;  // since the last poll
  env::Time rest_until_;
  std::optional<env::Routine<>> stopping_;
};

}  // namespace cairn::member
