// ObjectTree: buckets and prefixes as folders, for FindInputs. That function cannot wait for the store.
// So the tree notes what it was asked and does not know, and pretends that it is an empty folder. Its
// user has it fetch those paths, and begins again until nothing is missing.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "proto/cairn/jobs.pb.h"
#include "src/services/jobs/spec/glob.h"
#include "src/services/s3/gateway/call.h"

namespace cairn::jobs {

// Of "s3://BUCKET/KEY", or of "s3://BUCKET".
struct ObjectName {
  explicit ObjectName(std::string_view path);
  std::string AsPrefix() const { return key.empty() ? key : key + "/"; }

  std::string bucket;
  std::string key;
};

class ObjectTree final : public InputTree {
 public:
  // It reads with the key of `call`, which outlives it.
  explicit ObjectTree(s3::Call& call) : call_(call) {}

  Result<std::optional<Entry>> Find(const std::string& path) override;
  Result<std::vector<Entry>> List(const std::string& folder) override;

  // Whether answers since the last Fetch were pretended.
  bool lacks() const { return !wanted_.empty(); }
  env::Routine<jobspb::Trouble> Fetch();
  // For a file that it has named.
  const jobspb::Prepare::Source& SourceOf(const std::string& path) const { return files_.at(path); }

 private:
  env::Routine<jobspb::Trouble> FetchFolder(const std::string& folder);
  void AddPage(const std::string& folder, const catalogpb::ReadReply& page);
  void AddFile(const std::string& bucket, const std::string& key, const catalogpb::Object& object);

  s3::Call& call_;
  std::map<std::string, jobspb::Prepare::Source> files_;
  // Nothing: there is no such folder.
  std::map<std::string, std::optional<std::vector<Entry>>> folders_;
  std::map<std::string, bool> wanted_;  // true: it may be a file
  size_t listed_ = 0;
};

}  // namespace cairn::jobs
