// Guesses from its first bytes what a file is, for the message about a file of the wrong kind.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

namespace cairn {

enum class FileKind : uint8_t {
  kUnknown,
  kEmpty,
  kZeros,
  kCompressed,
  kArchive,
  kClusterBackup,
  kCairnLog,
  kEtcdBackup,
  kEtcdLog,
  kZooKeeperSnapshot,
  kZooKeeperLog,
  kPem,
  kDer,
  kJavaKeyStore,
  kText,
};

// For a message such as: "x.gz" seems to be NAME, not a backup; ADVICE.
struct FileGuess {
  FileKind kind;
  std::string_view name;    // with its article: "a file compressed with gzip"
  std::string_view advice;  // what to do with such a file; may be empty
};

// GuessFileKind looks at no more than this.
inline constexpr size_t kFileKindBytes = 512;

FileGuess GuessFileKind(std::string_view first_bytes);

}  // namespace cairn
