// How members and witnesses record and compare their lineages:
// docs/internals/leadership.md#a-clusters-identity.
#pragma once

#include <string>
#include <string_view>

#include "src/base/status.h"
#include "src/env/env.h"
#include "src/env/log_limit.h"
#include "src/net/transport/gate.h"

namespace cairn::membership {

using transport::Lineage;

// Whether the member has entries for which no identity vouches.
inline bool PredatesIdentity(const Lineage& lineage) {
  return lineage.mixed && !lineage.settled && !lineage.blank;
}

// Whether the two identities cannot have come about in one cluster.
bool Conflict(const Lineage& a, const Lineage& b);

// The refusal of a peer.
Status DifferentClusters(const Lineage& own, const Lineage& theirs);

// The file `lineage` and its copy, in the folder of a member or witness.
class LineageFile {
 public:
  LineageFile(env::Env env, const std::string& folder) : env_(env), path_(folder + "/lineage") {}

  // Without a whole copy, the lineage is empty. One whole copy restores the other.
  Status Load();
  // Call this after Load, to say whether a member without an identity has entries.
  void SetHistory(bool has_history);
  const Lineage& get() const { return lineage_; }
  // Ok: `next` is durable. Otherwise get() is unchanged, and the error is logged.
  Status Record(const Lineage& next);
  // Records the identity of a peer.
  Status Adopt(const Lineage& theirs);

 private:
  Status Write(const Lineage& lineage);

  const env::Env env_;
  const std::string path_;
  Lineage lineage_;
  env::LogLimit failures_;
};

uint64_t DrawIdentity(Random& random);
// For a stopped member that goes on as a cluster of its own.
Status RenewIdentity(env::Env env, const std::string& folder);
// For a folder in which another member begins. The caller syncs the folder.
Status ForgetLineage(env::FileSystem& files, const std::string& folder);

}  // namespace cairn::membership
