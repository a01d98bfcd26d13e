// Target: hands any bytes to a parser, and checks what comes out. docs/internals/testing.md#fuzzing
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace cairn::fuzz {

struct Target {
  // Stops the process if it finds a fault. It uses no real file, socket or clock.
  void (*read)(std::string_view input);
  // Valid inputs, from which the search starts.
  std::vector<std::string> (*seeds)();
};

// By name.
inline std::map<std::string, Target>& Targets() {
  static std::map<std::string, Target> targets;
  return targets;
}

// Each target's file calls this once, before main.
inline bool AddTarget(const std::string& name, Target target) {
  return Targets().emplace(name, target).second;
}

// The first bytes of an input often choose a parser or a setting. Missing ones count as 0.
inline uint8_t TakeByte(std::string_view& input) {
  if (input.empty()) return 0;
  const auto byte = static_cast<uint8_t>(input.front());
  input.remove_prefix(1);
  return byte;
}

template <class Choice>
std::string WithByte(Choice first, std::string_view rest) {
  return static_cast<char>(first) + std::string(rest);
}

// The bytes as a stream may deliver them. Size 0 means one piece.
inline std::vector<std::string_view> Pieces(std::string_view bytes, size_t size) {
  if (size == 0) size = bytes.size();
  std::vector<std::string_view> pieces;
  for (size_t at = 0; at < bytes.size(); at += size) pieces.push_back(bytes.substr(at, size));
  return pieces;
}

}  // namespace cairn::fuzz
