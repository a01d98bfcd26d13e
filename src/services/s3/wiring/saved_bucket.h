// SavedBucket: the records of one bucket in a backup, or of its keys with a prefix. All calls block.
#pragma once

#include <absl/functional/function_ref.h>

#include <cstdint>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "proto/cairn/objects.pb.h"
#include "src/cluster/archive/saved_records.h"
#include "src/objects/extent.h"
#include "src/services/frontend/saved_cluster.h"

namespace cairn::s3 {

class SavedBucket {
 public:
  // `folder` is as for SavedRecords. NotFound names the buckets that there are.
  static Result<SavedBucket> Load(frontend::SavedCluster& backup, const std::string& name,
                                  const std::string& prefix, env::FileSystem& files,
                                  const std::string& folder);

  // Its sums cover only the prefix.
  const catalogpb::Bucket& bucket() const { return bucket_; }
  const std::vector<catalogpb::Setting>& settings() const { return settings_; }
  // Of all its versions.
  uint64_t hash() const { return hash_; }

  // By key, and then from the oldest version to the latest. Each record has its key.
  using VisitVersion = absl::FunctionRef<Status(catalogpb::ObjectRecord record)>;
  Status Versions(VisitVersion visit) const;
  Status Slices(const objects::pb::SliceList& list,
                absl::FunctionRef<Status(objects::Slice)> visit) const;
  Result<catalogpb::PartChecksums> PartChecksums(const catalogpb::Object& object) const;
  // The Deny statements of its policy, for a bucket with this name. Perhaps there are none.
  // `present` lists today's access keys, with the ids of their users.
  Result<catalogpb::Policy> DenialsFor(const std::string& name,
                                       const catalogpb::ReadReply& present) const;

 private:
  bool Keep(std::string_view key, std::string_view value, const std::string& prefix);
  Status Read(std::string_view key, google::protobuf::MessageLite* record) const;
  Status OlderVersions(std::string_view key, VisitVersion visit) const;

  archive::SavedRecords records_;
  catalogpb::Bucket bucket_;
  std::vector<catalogpb::Setting> settings_;
  std::set<std::pair<std::string, uint64_t>> users_;  // of the saved access keys, with their ids
  uint64_t hash_ = 0;
  bool sound_ = true;
};

}  // namespace cairn::s3
