// LocalTree: the files of this machine.
#pragma once

#include <string>

#include "src/services/jobs/local/file_tree.h"

namespace cairn::jobs {

// Read and Write also take kStandardStream, pipes and devices. They end with Cancelled if a signal that
// would end the process is held back, or if the reader of a pipe has gone.
class LocalTree final : public FileTree {
 public:
  Result<std::optional<Entry>> Find(const std::string& path) override;
  Result<std::vector<Entry>> List(const std::string& folder) override;
  Result<int64_t> TimeOf(const std::string& path) override;
  Status Read(const std::string& path, const Sink& sink) override;
  Status Write(const std::string& path, const Source& source) override;
  Status MakeFolder(const std::string& path) override;
  Status RemoveOne(const std::string& path) override;
  Status Remove(const std::string& path) override;

  // Whether it is one of those, and so can be read only once.
  static bool IsStream(const std::string& path);
  static Status Rename(const std::string& from, const std::string& to);
  static Status MakeExecutable(const std::string& path);
};

}  // namespace cairn::jobs
