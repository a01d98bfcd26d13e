// For tests: a model of the KV service, as simple as possible. It works on generated messages and a
// map that keeps every version. It is slow and deliberately unlike the real service. It expects
// requests that have passed the checks of the front end.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "proto/etcd/rpc.pb.h"
#include "src/base/status.h"

namespace cairn::etcd {

class Model {
 public:
  Result<etcdserverpb::RangeResponse> Range(const etcdserverpb::RangeRequest& request) const;
  Result<etcdserverpb::PutResponse> Put(const etcdserverpb::PutRequest& request);
  etcdserverpb::DeleteRangeResponse DeleteRange(const etcdserverpb::DeleteRangeRequest& request);
  Result<etcdserverpb::TxnResponse> Txn(const etcdserverpb::TxnRequest& request);

  Result<etcdserverpb::CompactionResponse> Compact(const etcdserverpb::CompactionRequest& request);
  // Leases have no time here: tests grant and end them. False: the lease exists already.
  bool GrantLease(int64_t id) { return leases_.insert(id).second; }
  bool HasLease(int64_t id) const { return leases_.contains(id); }
  // Ends the leases and deletes their keys, all in one step.
  void EndLeases(const std::set<int64_t>& ids);
  // Leaves a gap up to this revision, or forgets the changes after it.
  void MoveTo(int64_t revision);

  // All keys of the range at a revision, even a compacted one.
  etcdserverpb::RangeResponse At(int64_t revision, const std::string& key,
                                 const std::string& range_end) const;

  int64_t revision() const { return revision_; }
  int64_t compacted_revision() const { return compacted_; }

 private:
  // The state of all keys at one revision.
  using State = std::map<std::string, mvccpb::KeyValue>;

  static std::vector<mvccpb::KeyValue> Find(const State& state, const std::string& key,
                                            const std::string& range_end);
  bool Holds(const State& state, const etcdserverpb::TxnRequest& request) const;
  Status Check(const State& before, const etcdserverpb::TxnRequest& request) const;
  etcdserverpb::TxnResponse Do(const State& before, const etcdserverpb::TxnRequest& request,
                               State* now, bool* changed);
  static etcdserverpb::RangeResponse RangeOf(const State& state,
                                             const etcdserverpb::RangeRequest& request);
  etcdserverpb::PutResponse DoPut(const etcdserverpb::PutRequest& request, State* now,
                                  bool* changed) const;
  etcdserverpb::DeleteRangeResponse DoDelete(const etcdserverpb::DeleteRangeRequest& request,
                                             State* now, bool* changed) const;
  const State& StateAt(int64_t revision) const;
  void Keep(State now, bool changed);
  // Checks the revision of a range or a compaction.
  Status CheckRevision(int64_t revision) const;
  Status CheckRevisions(const State& before, const etcdserverpb::TxnRequest& request) const;
  bool Lacks(int64_t lease) const { return lease != 0 && !HasLease(lease); }

  int64_t revision_ = 1;
  int64_t compacted_ = 0;
  std::set<int64_t> leases_;
  std::map<int64_t, State> states_ = {{1, {}}};
};

}  // namespace cairn::etcd
