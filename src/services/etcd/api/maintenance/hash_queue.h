// HashQueue: answers Hash and HashKV. A hash reads all versions at one revision, so it runs in
// slices and other work continues between them. Only one hash runs at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>

#include "src/net/http/server.h"
#include "src/services/etcd/api/api_stats.h"
#include "src/services/etcd/api/read_failures.h"
#include "src/services/etcd/api/this_member.h"
#include "src/services/frontend/sliced_work.h"
#include "src/store/mvcc/store.h"

namespace cairn::etcd {

class HashQueue final : private frontend::SlicedWork {
 public:
  // When this many calls wait, further calls are refused.
  static constexpr size_t kMaxWaiting = 1000;

  // `stats` counts how long the hashes take.
  HashQueue(mvcc::Store& store, const ThisMember& member, const ReadFailures& failures,
            ApiStats& stats, std::shared_ptr<frontend::SliceQueue> slices);

  // Maintenance.Hash: hashes the current revision.
  void Hash(http::UnaryCall call) { Add({Kind::kAll, 0, std::move(call)}); }
  // Maintenance.HashKV: hashes every version that a reader at `revision` or later can see. 0: the
  // current revision.
  void HashKv(int64_t revision, http::UnaryCall call) {
    Add({Kind::kRevision, revision, std::move(call)});
  }

 private:
  enum class Kind : uint8_t { kAll, kRevision };
  struct Request {
    Kind kind;
    int64_t revision;
    http::UnaryCall call;
  };

  void Add(Request request);
  bool RunSlice() override;
  // Returns false if the first request was answered with an error.
  bool Begin();
  void Answer();
  void Next();

  mvcc::Store& store_;
  const ThisMember& member_;
  const ReadFailures& failures_;
  ApiStats& stats_;
  std::deque<Request> waiting_;           // the first is being processed
  std::unique_ptr<mvcc::HashScan> scan_;  // for the first request, once started
  env::Time began_;
};

}  // namespace cairn::etcd
