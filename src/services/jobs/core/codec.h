// Compressed files, as streams: zlib, gzip, bzip2, zstd, and Snappy and LZ4 in Hadoop's blocks.
#pragma once

#include <absl/functional/any_invocable.h>
#include <absl/functional/function_ref.h>

#include <array>
#include <cstddef>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "src/base/status.h"
#include "src/services/jobs/spec/spec.h"

namespace cairn::jobs {

inline constexpr std::array kCompressions = {Spec::Compression::kDeflate, Spec::Compression::kGzip,
                                             Spec::Compression::kBzip2,   Spec::Compression::kZstd,
                                             Spec::Compression::kSnappy,  Spec::Compression::kLz4};

// By the suffix, in any case.
Spec::Compression CompressionOf(std::string_view name);
// ".gz"; empty for kNone.
std::string_view SuffixOf(Spec::Compression compression);

// One library's stream, in one direction.
class Coder;

// Reads all members of a file, as `cat a.gz b.gz` makes it. Zeros behind a member are padding.
class Unpacker {
 public:
  // Gives the next packed bytes, valid until its next call. Empty at the end.
  using Source = absl::AnyInvocable<Result<std::string_view>()>;

  // The suffix of `name` chooses the format.
  Unpacker(std::string name, Source source, uint64_t window_bytes = kUsualWindowBytes);
  ~Unpacker();

  // Fills `into`, except at the end. InvalidArgument: the file is damaged or cut short, or
  // needs more than `window_bytes` of memory.
  Result<size_t> Read(std::span<char> into);

 private:
  std::string name_;
  Source source_;
  uint64_t window_bytes_;
  std::string_view packed_;
  bool source_ended_ = false;
  bool may_pad_ = false;
  std::unique_ptr<Coder> coder_;  // null between members
};

// The output depends only on the bytes, and not on the pieces in which they come.
class Packer {
 public:
  using Sink = absl::FunctionRef<void(std::string_view)>;

  explicit Packer(Spec::Compression compression);
  ~Packer();

  Status Write(std::string_view bytes, Sink sink);
  Status Finish(Sink sink) { return Pack(true, sink); }

 private:
  Status Pack(bool last, Sink sink);

  std::unique_ptr<Coder> coder_;
  std::string plain_;
  std::string packed_;
};

}  // namespace cairn::jobs
