// RunningChecksum: Checksum (checksum.h) of bytes that come piece by piece.
#pragma once

#include <cstdint>
#include <memory>
#include <string_view>

namespace cairn {

class RunningChecksum {
 public:
  RunningChecksum();
  ~RunningChecksum();

  void Add(std::string_view bytes);
  uint64_t value() const;

 private:
  struct State;
  std::unique_ptr<State> state_;
};

}  // namespace cairn
