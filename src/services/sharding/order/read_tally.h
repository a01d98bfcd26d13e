// ReadTally: how much one copy of a shard is read, and where.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace cairn::sharding {

class ReadTally {
 public:
  // A read of `key`, or a slice of a range that begins there, with an answer of `bytes`.
  void Note(std::string_view key, size_t bytes) {
    constexpr size_t kBytesForAnEntry = 4 << 10;
    work_ += 1 + bytes / kBytesForAnEntry;
    if (room_ < sizeof(std::string) + key.size()) [[likely]]
      return;
    room_ -= sizeof(std::string) + keys_.emplace_back(key).size();
  }
  // So far, counted in entries that would take as long to apply.
  uint64_t work() const { return work_; }

  // Keeps the keys of the next reads, in this much memory.
  void BeginSample(size_t bytes) { room_ = bytes; }
  std::vector<std::string> EndSample() {
    room_ = 0;
    return std::exchange(keys_, {});
  }

 private:
  uint64_t work_ = 0;
  size_t room_ = 0;
  std::vector<std::string> keys_;
};

}  // namespace cairn::sharding
