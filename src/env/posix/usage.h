// Measures what child processes use. All of it blocks. What cannot be read counts as nothing.
#pragma once

#include <cstdint>
#include <initializer_list>
#include <string>
#include <string_view>
#include <vector>

namespace cairn::env::posix {

// The children of the calling thread, and all their descendants.
class Descendants {
 public:
  Descendants();

  uint64_t threads() const { return threads_; }
  // Whether they have more memory than this, with their files in memory but without other files.
  // A shared page counts once.
  bool UseMoreThan(uint64_t bytes) const;
  // The space of the deleted files that they hold open, and whose real paths begin so.
  uint64_t NamelessBytes(const std::string& prefix) const;

 private:
  uint64_t OwnTmpfsBytes() const;
  uint64_t SumOfKib(const char* file, std::initializer_list<std::string_view> names) const;

  std::vector<std::string> folders_;  // in /proc
  uint64_t threads_ = 0;
};

// The space of the files below `folder`, or `most` + 1 if that is less. It follows no link. Each name
// counts as at least 4 KiB, which also bounds the time.
uint64_t TreeBytes(const std::string& folder, uint64_t most);

uint64_t MachineMemory();

// For files of the kernel with lines such as "NAME NUMBER".
uint64_t SumOfFigures(const std::string& path, std::initializer_list<std::string_view> names);

}  // namespace cairn::env::posix
