// ZooKeeper's snapshot files. docs/reference/formats/backup.md has their layout.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "src/base/file_kind.h"

namespace cairn::zookeeper::snapshot_format {

inline constexpr std::string_view kMagic("ZKSN\0\0\0\2", 8);
inline constexpr int64_t kOpenAclNumber = -1;  // needs no entry in the table of ACLs
// Follows the last node, and each checksum. So the root's own path is written as "".
inline constexpr std::string_view kEnd = "/";
inline constexpr int32_t kDigestVersion = 2;
// Of a node or a transaction. That is more than any member takes in a request.
inline constexpr size_t kMaxRecordBytes = 64 << 20;

// The rest of a sentence about a file. `wanted` has its article.
inline std::string WrongKind(std::string_view wanted, const FileGuess& guess) {
  std::string text = "is not " + std::string(wanted) + " in ZooKeeper's format";
  if (guess.kind != FileKind::kUnknown) text.append("; it seems to be ").append(guess.name);
  if (!guess.advice.empty()) text.append("; ").append(guess.advice);
  return text;
}

// RFC 1950.
class Adler32 {
 public:
  void Add(std::string_view bytes) {
    constexpr uint64_t kModulus = 65521;
    constexpr size_t kRun = 1 << 20;  // too short for the sums to overflow
    for (size_t at = 0; at < bytes.size(); at += kRun) {
      for (const char byte : bytes.substr(at, kRun)) {
        low_ += static_cast<uint8_t>(byte);
        high_ += low_;
      }
      low_ %= kModulus;
      high_ %= kModulus;
    }
  }
  int64_t value() const { return static_cast<int64_t>(high_ << 16 | low_); }

 private:
  uint64_t low_ = 1, high_ = 0;
};

}  // namespace cairn::zookeeper::snapshot_format
