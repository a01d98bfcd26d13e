// Invariants: checks the invariants.cc of each state machine after each entry. It looks only at the
// replica that applies the entry first, because ReplicaHashes compares the others with that one.
#pragma once

#include <map>

#include "sim/checkers/violations.h"
#include "src/cluster/apply/entry_auditor.h"
#include "src/cluster/member/group_member.h"
#include "src/env/sim/process.h"
#include "src/store/mvcc/audit.h"

namespace cairn::sim {

// Only one may exist at a time.
class Invariants final : private apply::EntryAuditor {
 public:
  explicit Invariants(Violations& violations);
  Invariants(const Invariants&) = delete;
  Invariants& operator=(const Invariants&) = delete;
  ~Invariants() override;

  void OnOpened(member::GroupMember& replica, env::sim::Process& process);
  void OnClosed(const member::GroupMember* replica);
  size_t entries() const { return entries_; }  // that were checked

 private:
  struct Group {
    mvcc::Audit audit;
    LogIndex checked;
  };

  void AfterEntry(const mvcc::Store& store) override;

  Violations& violations_;
  std::map<GroupId, Group> groups_;
  std::map<const mvcc::Store*, member::GroupMember*> replicas_;
  size_t entries_ = 0;
};

}  // namespace cairn::sim
