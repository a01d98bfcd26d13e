// Program: the real session, driven by a model in place of SQLite. It reads, writes, grows and cuts
// the file, and compares each block with the ledger's.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>

#include "sim/counts.h"
#include "sim/excuses.h"
#include "sim/options.h"
#include "sim/volumes/ledger.h"
#include "src/env/sim/process.h"
#include "src/services/volumes/session/session.h"

namespace cairn::sim::volume {

class Program final : private volumes::DirtyBlocks {
 public:
  struct Setting {
    const RunOptions& options;
    Ledger& ledger;
    Violations& violations;
    Counts& counts;
    Excuses& excuses;
    std::function<void(size_t blocks)> committing;  // the best moment for a fault
  };

  Program(env::sim::Process& process, const Setting& setting,
          const volumes::SessionOptions& session);

  // Makes random transactions until Stop.
  void Work();
  void Stop() { working_ = false; }
  // Each of these needs an idle program, and makes one transaction.
  void ReadAll();
  void Write();
  void WriteEarly();
  void ReadSlowly(env::Duration length, env::Duration pause);
  void HoldLock();                 // it stays busy
  void CommitHeld() { Change(); }  // after HoldLock

  bool idle() const { return !busy_; }
  bool locked() const { return session_.locked(); }
  bool provisional() const { return session_.provisional(); }
  const Status& last() const { return last_; }  // the outcome of the last transaction

 private:
  enum class Plan : uint8_t { kRead, kWrite, kWriteEarly, kReadThenLock, kWriteWithoutLock, kHold };

  void Next();
  void Start(Plan plan, size_t reads);
  void OnBegun(const Status& status, env::Time since);
  void Step();
  void ReadBlock(uint64_t block);
  void Change();
  void Commit();
  void ChangeBlock(size_t block, bool much);
  void OnCommitted(const Status& status);
  void Finish(const Status& status);
  void After(env::Duration pause, env::Task task);
  env::Duration Moment();
  Random& random() { return process_.random(); }

  std::optional<uint64_t> Next(uint64_t from) const override;
  Result<const char*> Bytes(uint64_t block) override { return changed_.Block(block).data(); }

  env::sim::Process& process_;
  const Setting setting_;
  const env::Duration max_stale_;
  volumes::Session session_;
  bool working_ = false, busy_ = false;
  Status last_;

  Plan plan_ = Plan::kRead;
  env::Time started_;
  size_t reads_ = 0;  // that are left
  uint64_t next_block_ = 0;
  std::optional<env::Duration> read_pause_;  // otherwise random, as are the blocks
  const File* file_ = nullptr;               // at the snapshot
  File changed_;
  std::set<uint64_t> dirty_;
  uint64_t unsettled_ = 0;  // the id of a commit whose outcome is unknown
  env::TimerId impatience_;
};

}  // namespace cairn::sim::volume
