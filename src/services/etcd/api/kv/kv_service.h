// etcdserverpb.KV: Range, RangeStream, Put, DeleteRange, Txn and Compact.
//
// Writes go through the log, and the request's bytes are the command. Reads wait until all writes
// acknowledged before them are applied here (ReadIndex). `serializable` reads do not wait: they are
// answered from this member's current data. Reads of one key, and small transactions of such reads,
// are answered in one step. Ranges of any size are read in slices, at one revision.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/lifetime.h"
#include "src/cluster/apply/stats.h"
#include "src/net/http/server.h"
#include "src/replication/replica/replica.h"
#include "src/services/etcd/api/calls/callers.h"
#include "src/services/etcd/api/calls/methods.h"
#include "src/services/etcd/api/kv/delete_limit.h"
#include "src/services/etcd/api/kv/range_job.h"
#include "src/services/etcd/api/limits.h"
#include "src/services/etcd/api/read_failures.h"
#include "src/services/etcd/api/this_member.h"
#include "src/services/etcd/state/machine.h"
#include "src/services/etcd/state/requests.h"
#include "src/services/etcd/state/txn/txn_answer.h"
#include "src/services/etcd/state/view.h"
#include "src/services/frontend/freshness.h"
#include "src/services/frontend/quota.h"
#include "src/store/command/command.h"
#include "src/store/mvcc/store.h"

namespace cairn::etcd {

class KvService {
 public:
  // Registers the methods with the server. This object must outlive their use by the server and the
  // replica.
  KvService(Methods& methods, replica::Replica& replica, Machine& machine, frontend::Quota& quota,
            DeleteLimit& delete_limit, frontend::Freshness& freshness, RangeJobs jobs,
            const Limits& limits);
  KvService(const KvService&) = delete;
  KvService& operator=(const KvService&) = delete;

  // Call this when the store's removed_revision() has advanced.
  void OnRemoval();
  // Call this from the replica's observer.
  void OnReplicaChanged();

  // Counts the reads that did not go through the log.
  const apply::Operations& reads() const { return reads_; }

 private:
  class TxnJob;

  void Range(const http::CallInfo& info, std::string_view message, http::UnaryCall call);
  std::unique_ptr<http::StreamHandler> RangeStream(const http::CallInfo& info,
                                                   http::StreamCall call);
  void Put(const http::CallInfo& info, std::string_view message, http::UnaryCall call);
  void DeleteRange(const http::CallInfo& info, std::string_view message, http::UnaryCall call);
  void Txn(const http::CallInfo& info, std::string_view message, http::UnaryCall call);

  void Compact(const http::CallInfo& info, std::string_view message, http::UnaryCall call);
  void AwaitRemoval(int64_t revision, std::string answer, http::UnaryCall call);

  void Propose(command::Kind kind, const Conditions& conditions, env::Time deadline,
               std::string_view message, http::UnaryCall call);
  // Reads the ranges of the call's transaction, which has just been applied.
  void AnswerLate(http::UnaryCall& call);
  template <class Request>
  DeleteLimit::Work ToCount(const Request& request, const CallerPtr& caller);
  // Proposes the command after DeleteLimit has counted its keys.
  void ProposeCounted(DeleteLimit::Work work, command::Kind kind, Conditions conditions,
                      env::Time deadline, std::string_view message, http::UnaryCall call);
  // kNever: answers only if that needs no disk read. Otherwise the key is fetched first.
  void AnswerRange(const RangeRequest& request, const CallerPtr& caller, http::UnaryCall& call,
                   StoreView::Waits waits = StoreView::Waits::kNever);
  void FetchAndAnswer(const RangeRequest& request, const CallerPtr& caller, http::UnaryCall& call);
  // These read again when the call has room.
  void AwaitRoom(const RangeRequest& request, const CallerPtr& caller, http::UnaryCall& call);
  void AwaitRoomForTxn(std::string_view message, const CallerPtr& caller, http::UnaryCall& call);
  // `message`: the request's bytes. `fetched`: the keys have already been read from disk.
  void AnswerTxn(const TxnRequest& request, std::string_view message, const CallerPtr& caller,
                 http::UnaryCall& call, bool fetched = false);
  void FetchAndAnswerTxn(std::string_view message, const CallerPtr& caller, http::UnaryCall& call);
  void StartTxn(std::unique_ptr<TxnAnswer> answer, http::UnaryCall& call);

  const Methods& methods_;
  replica::Replica& replica_;
  Machine& machine_;
  frontend::Quota& quota_;
  DeleteLimit& delete_limit_;
  frontend::Freshness& freshness_;
  const RangeJobs jobs_;
  mvcc::Store& store_;
  const ThisMember& member_;
  const ReadFailures& failures_;
  const Callers& callers_;
  const uint64_t max_txn_ops_;
  const size_t max_request_bytes_;
  // The write that is being proposed. Kept to avoid an allocation for each request.
  std::string command_;
  apply::Operations reads_;
  // Later callbacks check it, because the service may be gone by then.
  Lifetime lifetime_;

  // Physical compactions that are applied. They are answered when the files are clean too.
  struct AwaitedRemoval {
    int64_t revision;
    std::string answer;
    http::UnaryCall call;
  };
  std::vector<AwaitedRemoval> awaited_removals_;
};

}  // namespace cairn::etcd
