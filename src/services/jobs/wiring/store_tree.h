// StoreTree: the objects behind a gateway, as files and folders. Paths are "s3://BUCKET/KEY".
#pragma once

#include <functional>
#include <string>

#include "src/services/jobs/local/file_tree.h"
#include "src/services/s3/link/gateway_link.h"

namespace cairn::jobs {

// An empty folder is an object whose key ends with a slash. MakeFolder also makes a bucket, if that is
// all of the path. Remove leaves it.
class StoreTree final : public FileTree {
 public:
  explicit StoreTree(s3::GatewayLink& gateway) : gateway_(gateway) {}

  Result<std::optional<Entry>> Find(const std::string& path) override;
  Result<std::vector<Entry>> List(const std::string& folder) override;
  Result<int64_t> TimeOf(const std::string& path) override;
  Status Read(const std::string& path, const Sink& sink) override;
  Status Write(const std::string& path, const Source& source) override;
  Status MakeFolder(const std::string& path) override;
  Status RemoveOne(const std::string& path) override;
  Status Remove(const std::string& path) override;
  // Copies one object within the store, with its metadata and tags.
  Status Copy(const std::string& from, const std::string& to);

  // Whether a call has left something to clear up, which should go on after a first signal.
  bool aborting() const { return aborting_; }

 private:
  enum class Extent { kFirst, kFolder, kAll };

  // The objects whose paths begin so, each with the rest of its key. NotFound: no such bucket.
  Result<std::vector<Entry>> Keys(const std::string& prefix, Extent extent);
  Status VisitKeys(const std::string& prefix, Extent extent,
                   const std::function<void(Entry)>& visit);
  Result<s3::ClientAnswer> Call(const char* method, const std::string& path,
                                s3::NamedValues query = {}, std::string_view body = "",
                                s3::NamedValues headers = {});
  Result<std::string> BeginUpload(const std::string& path);

  s3::GatewayLink& gateway_;
  bool aborting_ = false;
};

}  // namespace cairn::jobs
