// Gatherer: makes the files of one plain store from a sharded one, for a backup. They have its history
// up to one revision, and the leases, users and alarms of that revision.
//
// It works at a copy of the root. Shards may be replaced meanwhile.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "src/base/lifetime.h"
#include "src/cluster/member/gather.h"
#include "src/services/etcd/restore/backup_history.h"
#include "src/services/sharding/order/order.h"
#include "src/services/sharding/reshard/options.h"
#include "src/services/sharding/reshard/tap.h"

namespace cairn::sharding::reshard {

class Gatherer final : public member::Gathering {
 public:
  // As member::Gather. `self` names this member. It may be destroyed after the referenced objects, if their group has closed.
  Gatherer(RootCopy& root, Calls& calls, const ReshardOptions& options, std::string folder,
           std::string self, std::function<void(const Status&)> done);
  Gatherer(const Gatherer&) = delete;
  Gatherer& operator=(const Gatherer&) = delete;
  // The loop waits here for the worker's job.
  ~Gatherer() override { stop_ = true; }

  uint64_t bytes() const override { return bytes_ + counted_ + (tap_ ? tap_->work() : 0); }

 private:
  void Begin();
  void ReadRoot(int64_t now);
  void Aim();
  void NextPiece();
  void OnPiece(Result<Tap::Piece> piece);
  void WriteRecords();
  void Retry(const Status& why, void (Gatherer::*step)());
  void OnWorker(absl::AnyInvocable<Status()> work, void (Gatherer::*then)());
  void Finish(const Status& status);
  env::Time Deadline() const { return executor_.Now() + 5 * election_timeout_; }

  // On the worker.
  Status Open();
  Status Add(std::string_view versions);

  RootCopy& root_;
  Calls& calls_;
  const ReshardOptions& options_;
  env::Executor& executor_;
  env::FileSystem& system_;
  const env::Duration election_timeout_;
  const std::function<Result<std::unique_ptr<mvcc::SortedFiles>>(env::FileSystem&,
                                                                 const std::string&)>
      open_;
  const std::string folder_, self_;
  const uint64_t seed_;
  const std::function<void(const Status&)> done_;

  // The root's part.
  int64_t revision_ = 0;
  etcd::restore::BackupRecords records_;
  std::vector<std::pair<std::string, std::string>> settings_;  // users and alarms

  std::optional<Tap> tap_;
  uint64_t bytes_ = 0, seen_bytes_ = 0;
  std::atomic<uint64_t> counted_ = 0;  // keys, at the end
  std::atomic<bool> stop_ = false;
  env::Time progressed_;
  std::unique_ptr<mvcc::SortedFiles> files_;  // until the store owns them
  std::unique_ptr<mvcc::Store> store_;
  std::optional<etcd::restore::History> history_;
  const std::unique_ptr<env::Worker> worker_;  // ends before what its work uses
  Lifetime lifetime_;
};

}  // namespace cairn::sharding::reshard
