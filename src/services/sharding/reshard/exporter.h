// Exporter: gives out the versions and request ids of one copy of a shard.
//
// A call says exactly where its reader is, so any copy can answer it. The copy that has answered
// keeps the history from there on, and reads a large backlog from a checkpoint, off the loop.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "src/env/timer.h"
#include "src/services/etcd/backup/backups.h"
#include "src/services/sharding/order/order.h"
#include "src/services/sharding/reshard/messages.h"
#include "src/services/sharding/reshard/options.h"

namespace cairn::sharding::reshard {

class Exporter {
 public:
  // All outlive it.
  Exporter(ShardCopy& copy, const ReshardOptions& options);

 private:
  struct Reader {
    env::Time asked;
    int64_t closed = 0;  // this copy has all versions up to here
    std::unique_ptr<mvcc::ChangesHold> hold;
    // While it reads a checkpoint:
    uint64_t bulk = 0;
    mvcc::Revision next;
    std::optional<Reply> waiting;  // for the piece that is being read
  };
  struct Bulk {
    etcd::backup::Source source;
    std::shared_ptr<etcd::backup::Backup> pieces;
  };

  void OnVersions(const AskVersions& ask, env::Time deadline, Reply reply);
  void OnKeep(const AskToKeep& ask, env::Time deadline, Reply reply);
  void OnRequests(const AskRequests& ask, env::Time deadline, Reply reply);
  void SendRequests(const AskRequests& ask, Reply reply);
  void OnSlow(const AskToSlow& ask, env::Time deadline, Reply reply);

  Reader& ReaderOf(uint64_t id);
  void Serve(const AskVersions& ask, Reply reply);
  Status Begin(const AskVersions& ask, Reader& reader);
  void BeginBulk(const AskVersions& ask, Reader& reader);
  void OnPiece(const AskVersions& ask, const Result<etcd::backup::Piece>& piece);
  Result<std::string> ReadChanges(const AskVersions& ask, const Reader& reader);
  void EndBulk(Reader& reader);
  void Forget(uint64_t id);
  void ForgetSilent();

  ShardCopy& copy_;
  mvcc::Store& store_;
  env::Executor& executor_;
  const ReshardOptions& options_;
  std::map<uint64_t, Bulk> bulks_;  // until their folders are removed
  uint64_t last_bulk_ = 0;
  std::map<uint64_t, Reader> readers_;
  env::Timer timer_{executor_};
};

}  // namespace cairn::sharding::reshard
