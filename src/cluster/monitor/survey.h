// Survey: joins what this member sees and what the others have told it into the facts of a report.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "src/cluster/monitor/contacts.h"
#include "src/cluster/monitor/observation.h"
#include "src/cluster/monitor/promises.h"

namespace cairn::monitor {

// How far the cluster had got at some moment. Members tell their indexes at different moments, so
// only the comparison with an earlier mark shows that one of them does not keep up.
struct Mark {
  uint64_t commit_index = 0;
  // Of the leader; 0 if unknown.
  uint64_t term = 0;
  uint64_t last_index = 0;
};

class Survey {
 public:
  // The references must outlive this object. `seen` has `reaches` and `misses`.
  Survey(const Observation& seen, const Contacts& contacts, Mark earlier);

  // A report without diagnosis, load and events.
  cairnpb::Report Facts() const;
  Mark mark() const;
  Tellers tellers() const;

 private:
  // The vitals of a member. Null if there are none.
  const cairnpb::Vitals* Fresh(NodeId id) const;
  const cairnpb::Vitals* Latest(NodeId id) const;

  bool Reached(NodeId id) const;
  bool ReachedOnlyByOthers(NodeId id) const;
  bool MayVote(NodeId id) const;
  uint32_t CountWorking(const std::vector<NodeId>& voters) const;
  bool HasMajority() const;
  NodeId FindLeader() const;

  std::string NameOf(NodeId id) const;
  std::optional<uint64_t> MatchOf(NodeId id) const;
  std::optional<uint64_t> LagOf(NodeId id) const;
  bool IsBehind(NodeId id) const;
  cairnpb::Member::State StateOf(const membership::Member& member) const;
  cairnpb::Member::Role RoleOf(const membership::Member& member) const;
  cairnpb::Member Describe(const membership::Member& member) const;
  void DescribeLinks(NodeId id, cairnpb::Member* to) const;

  const Observation& seen_;
  const Contacts& contacts_;
  const Mark earlier_;
  std::map<NodeId, const cairnpb::Vitals*> fresh_;  // includes this member
  uint64_t commit_index_ = 0, term_ = 0;            // the highest of these
  NodeId leader_;
};

}  // namespace cairn::monitor
