// DamageReports: tells the ledger of the copies in which this process's readers have met bad blocks.
//
// A disk cannot tell a freed block from a lost write. So a read that outlasts the trash, say in a
// process that was paused, finds the blocks of a deleted object bad in every copy. Its report would
// leave the other objects of that extent without a good copy. Therefore a report goes out only if
// the blocks that the reader wanted still have references. Dead blocks stay dead, so they were live
// during the read too. If the member cannot tell, the report goes out unchecked.
#pragma once

#include <deque>
#include <set>
#include <string>
#include <utility>

#include "src/base/lifetime.h"
#include "src/env/executor.h"
#include "src/objects/client/client.h"

namespace cairn::objects {

class DamageReports {
 public:
  // The references outlive it. It repeats a request that has failed after `retry`.
  DamageReports(env::Executor& executor, Client& client, env::Duration retry)
      : executor_(executor), client_(client), retry_(retry) {}

  // As LedgerClient::ReportDamage.
  void Add(CopyId copy, DiskId disk, BlockRange wanted);

 private:
  struct Suspect {
    CopyId copy;
    DiskId disk;
    BlockRange wanted;
  };

  void CheckNext();
  void Ask(const std::string& question);
  void EndCheck(bool counts);
  void Send(CopyId copy, DiskId disk);
  void Later(env::Task task);

  env::Executor& executor_;
  Client& client_;
  const env::Duration retry_;
  std::set<std::pair<CopyId, DiskId>> open_;  // being checked or sent
  // One is checked at a time, or a wiped disk would keep the store's loop busy with searches.
  std::deque<Suspect> unchecked_;
  Lifetime lifetime_;
};

}  // namespace cairn::objects
