// Pipe: a file that is only read or written from front to back, such as the standard input. Its
// calls block.
#pragma once

#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "src/base/status.h"

namespace cairn::env::posix {

class Pipe {
 public:
  enum class Direction { kIn, kOut };

  // Whether `path` is "-", or names a pipe or a device for characters.
  static bool IsNamedBy(const std::string& path);
  // "-" is the standard input or output. InvalidArgument: it is a terminal.
  static Result<std::unique_ptr<Pipe>> Open(const std::string& path, Direction direction);
  Pipe(const Pipe&) = delete;
  Pipe& operator=(const Pipe&) = delete;
  ~Pipe();

  // Returns fewer bytes than there is room for only at the end.
  Result<size_t> Read(std::span<char> into);
  Status Write(std::string_view bytes);
  // Makes all writes durable, if they went to a disk.
  Status Sync();

 private:
  Pipe(int descriptor, std::string path) : descriptor_(descriptor), path_(std::move(path)) {}

  const int descriptor_;
  const std::string path_;
};

}  // namespace cairn::env::posix
