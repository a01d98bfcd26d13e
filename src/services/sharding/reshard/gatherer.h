// Gatherer: makes the files of one plain store from a sharded one, for a backup. They have its history
// up to one revision, and the leases, users, alarms and request ids of that revision.
//
// For a backup that continues another, they have only the versions after that one, with all
// tombstones. Their leases then hold only the keys of these versions, and unchanged leases may be
// missing (saved_leases.h).
//
// It works at a copy of the root. Shards may be replaced meanwhile.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "src/base/lifetime.h"
#include "src/cluster/member/chained_gathering.h"
#include "src/env/routine.h"
#include "src/services/etcd/restore/backup_history.h"
#include "src/services/sharding/order/order.h"
#include "src/services/sharding/reshard/gathered_records.h"
#include "src/services/sharding/reshard/history_reader.h"
#include "src/services/sharding/reshard/options.h"
#include "src/services/sharding/reshard/saved_leases.h"

namespace cairn::sharding::reshard {

class Gatherer final : public member::ChainedGathering {
 public:
  // As member::Gather. `self` names this member. It may be destroyed after the referenced objects, if their group has closed.
  Gatherer(RootCopy& root, const ReshardOptions& options, std::shared_ptr<SavedLeases> saved,
           std::string folder, int64_t since, std::string self,
           std::function<void(const Status&)> done);
  Gatherer(const Gatherer&) = delete;
  Gatherer& operator=(const Gatherer&) = delete;
  // The loop waits here for the worker's job.
  ~Gatherer() override { stop_ = true; }

  uint64_t bytes() const override {
    return bytes_ + counted_ + (history_reader_ ? history_reader_->work() : 0);
  }
  bool partial() const override { return since_ != 0; }
  void Chain(uint64_t* leases) override { chained_leases_ = leases; }

 private:
  env::Routine<Status> Run();
  env::Routine<Status> ReadShards();
  env::Routine<Status> WriteChainedLeases();
  env::Routine<Status> ReadRequests();
  // Reads those of one shard, from the key `*from` on. Then `*from` is the shard's end.
  env::Routine<Status> ReadRequestsOfShard(std::string* from);
  // Begins anew if there is no reader.
  env::Routine<Status> Aim();
  env::Future<Result<Now>> AskNow();
  void ReadRoot(int64_t now);
  env::Time Deadline() const { return executor_.Now() + 5 * election_timeout_; }

  // On the worker.
  Status Open();
  Status Add(std::string_view versions);
  Status EndHistory();
  Status WriteRequests();
  Status Discard();
  Status WriteCompaction(int64_t compacted);

  RootCopy& root_;
  const ReshardOptions& options_;
  env::Executor& executor_;
  env::FileSystem& system_;
  const env::Duration election_timeout_;
  const std::function<Result<std::unique_ptr<mvcc::SortedFiles>>(env::FileSystem&,
                                                                 const std::string&)>
      open_;
  const std::shared_ptr<SavedLeases> saved_leases_;
  const std::string folder_, self_;
  const uint64_t seed_;
  int64_t since_;  // 0: it reads the whole history

  // The root's part.
  int64_t revision_ = 0;
  GatheredRecords records_;
  uint64_t* chained_leases_ = nullptr;

  std::optional<HistoryReader> history_reader_;
  uint64_t bytes_ = 0;
  uint64_t written_requests_ = 0;
  std::atomic<uint64_t> counted_ = 0;  // keys, at the end
  std::atomic<bool> stop_ = false;
  std::unique_ptr<mvcc::SortedFiles> files_;  // until the store owns them
  std::optional<etcd::restore::History> history_;
  env::Routine<Status> run_ = Run();
  const std::unique_ptr<env::Worker> worker_;  // ends before what its work uses
  Lifetime lifetime_;
};

}  // namespace cairn::sharding::reshard
