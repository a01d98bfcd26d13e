// StoreFetcher: gets the pieces of stores, from one copy after another, for a file or a repository.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <string_view>

#include "proto/cairn/backup.pb.h"
#include "src/operations/backups/transfer/cluster.h"

namespace cairn::backup {

class PieceSink {
 public:
  // Runs before the first piece, and again whenever another copy begins anew.
  virtual Status Begin(const cairnpb::BackupStore& store) = 0;
  // Runs instead if only changes follow. That needs a Fetch with `changes`.
  virtual Status BeginChanges(cairnpb::BackupPiece::Scope) {
    return {StatusCode::kInternal, "the member has sent only a part of the store"};
  }
  virtual Status Add(std::string_view piece) = 0;
  // A copy has failed after Begin, for this reason. All that was added is void.
  virtual Status Undo(const std::string& why) = 0;
  // Runs before each request.
  virtual Status Tick() { return OkStatus(); }

 protected:
  ~PieceSink() = default;
};

struct FetchedStore {
  enum Outcome : uint8_t { kSaved, kUnchanged, kRemoved, kUnreadable };
  Outcome outcome;
  std::string text = {};  // kSaved: its stamp. kUnreadable: why
};

// Whether the cluster has the store `files`.
bool HasBytes(const cairnpb::BackupPlan& plan);

class StoreFetcher {
 public:
  // `held`: as in cairnpb::BackupReadRequest.
  StoreFetcher(Cluster& cluster, bool held) : cluster_(cluster), held_(held), meter_(cluster, 0) {}

  Result<cairnpb::BackupPlan> Plan();
  // After an error, no other copy or store would fare better. `unless` and `changes` are as in
  // cairnpb::BackupReadRequest.
  Result<FetchedStore> Fetch(const cairnpb::BackupPlan& plan, int place, PieceSink& sink,
                             const std::string& unless = "", bool changes = false);
  // Tells the cluster that a whole backup is durable.
  void NoteDone();

 private:
  Result<FetchedStore> FetchFrom(const cairnpb::BackupStore& store,
                                 const cairnpb::BackupPlan::Holder& holder, PieceSink& sink,
                                 cairnpb::BackupReadRequest request);
  Result<cairnpb::BackupPiece> AwaitPiece(const cairnpb::BackupReadRequest& request,
                                          PieceSink& sink);

  Cluster& cluster_;
  const bool held_;
  Meter meter_;
  std::set<uint64_t> failed_;  // these members are tried last
  std::string label_;          // of the current store
};

}  // namespace cairn::backup
