// DutyLog: the log and the revision as a leader's duties see them. It is for a kind of store that
// orders lease ends and compactions by itself. Without one, the duties use the replica and the store.
#pragma once

#include <cstdint>
#include <string_view>

#include "src/replication/replica/replica.h"

namespace cairn::leader {

class DutyLog {
 public:
  // As Replica::Propose.
  virtual void ProposeDuty(std::string_view command, env::Time deadline,
                           replica::Replica::ProposeDone done) = 0;
  // The newest revision that this member knows.
  virtual int64_t newest_revision() const = 0;

 protected:
  ~DutyLog() = default;
};

}  // namespace cairn::leader
