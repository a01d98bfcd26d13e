// FileTree: local folders, or those of the store, for a command that copies files. All calls block.
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "src/services/jobs/spec/glob.h"

namespace cairn::jobs {

class FileTree : public InputTree {
 public:
  using Sink = std::function<Status(std::string_view piece)>;
  using Source = std::function<Status(const Sink&)>;

  // The time for an entry that has come without one, as in Entry::modified. It may take long.
  virtual Result<int64_t> TimeOf(const std::string& path) = 0;
  virtual Status Read(const std::string& path, const Sink& sink) = 0;
  // The file appears whole or not at all. These two make the folders above.
  virtual Status Write(const std::string& path, const Source& source) = 0;
  virtual Status MakeFolder(const std::string& path) = 0;
  // `path` is a file, or a folder with a slash at its end. Nothing below it goes.
  virtual Status RemoveOne(const std::string& path) = 0;
  // A folder, with all that is below it. Ok if there is none.
  virtual Status Remove(const std::string& path) = 0;

  Source SourceOf(const std::string& path) { return std::bind_front(&FileTree::Read, this, path); }
};

}  // namespace cairn::jobs
