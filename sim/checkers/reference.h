// Reference: replays the committed log on a simple model. It gives the answer of every command, the
// store at every revision, and the changes of each revision.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "proto/etcd/rpc.pb.h"
#include "src/raft/types.h"
#include "src/services/etcd/state/model.h"
#include "src/store/command/command.h"

namespace cairn::sim {

// A committed entry that holds a command.
struct Committed {
  raft::EntryId id;
  std::string command;
  // When some member first knew that the entry is committed, in nanoseconds.
  int64_t seen_at = 0;
};

// A command's answer in a comparable form. Of the header it keeps only the revision, because the
// other fields depend on the member.
std::string ComparableAnswer(command::Kind kind, const std::string& reply);

class Reference {
 public:
  // The commands of the committed log, in order.
  explicit Reference(const std::vector<Committed>& log);

  // The answer to log[i], in the form of ComparableAnswer, or the reason why it was refused.
  const Result<std::string>& answer(size_t i) const { return answers_[i]; }
  // The leases that log[i] ended.
  const std::vector<int64_t>& ended(size_t i) const { return ended_[i]; }

  // The store at any revision, even a compacted one.
  etcdserverpb::RangeResponse At(int64_t revision, const std::string& key,
                                 const std::string& range_end) const;
  // The changes of `revision`, sorted by key, each with the value that it replaced.
  std::vector<mvccpb::Event> Changes(int64_t revision) const;
  int64_t revision() const { return model_.revision(); }
  int64_t compacted() const { return model_.compacted_revision(); }

 private:
  Result<std::string> Do(const Committed& entry);
  Result<std::string> EndLeases(const std::vector<int64_t>& ids);

  etcd::Model model_;
  std::vector<Result<std::string>> answers_;
  std::vector<std::vector<int64_t>> ended_;
  // For each lease id, the entry that granted it last.
  std::map<int64_t, LogIndex> granted_;
};

}  // namespace cairn::sim
