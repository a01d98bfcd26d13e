// SharedMapFile: one file for the map files of a slot, because a new file costs more than a small
// map's output. A task sees only its own part, which begins at the end of those that were kept.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "src/env/forwarding_file_system.h"

namespace cairn::jobs {

class SharedMapFile final : public env::ForwardingFileSystem {
 public:
  // The files are `prefix` with a number. One thread uses it, and it outlives its open files.
  SharedMapFile(env::FileSystem& files, std::string prefix)
      : ForwardingFileSystem(files), prefix_(std::move(prefix)) {}

  // For MapTask::output. All other paths are ordinary files.
  std::string path() const { return prefix_ + std::to_string(number_); }
  // The task has succeeded. Returns where its bytes begin in the real file. Changes path().
  uint64_t Keep(uint64_t bytes);

  Result<std::unique_ptr<env::File>> Open(const std::string& name, env::OpenMode mode) override;
  Status Remove(const std::string& name) override;

 private:
  const std::string prefix_;
  uint32_t number_ = 0;
  std::unique_ptr<env::File> file_;
  uint64_t kept_ = 0;
};

}  // namespace cairn::jobs
