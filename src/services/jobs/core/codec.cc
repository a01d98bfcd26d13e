#include "src/services/jobs/core/codec.h"

#define ZLIB_CONST
#include <absl/strings/match.h>
#include <bzlib.h>
#include <lz4.h>
#include <snappy-c.h>
#include <zlib.h>
#include <zstd.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "src/base/quoted.h"
#include "src/services/jobs/core/buffer.h"

namespace cairn::jobs {

class Coder {
 public:
  Coder() = default;
  Coder(const Coder&) = delete;
  Coder& operator=(const Coder&) = delete;
  virtual ~Coder() = default;
  // Takes from the front of `in`, and fills the front of `out`. Both then become what is left.
  // `last` tells a packer that no more input follows. Returns whether the member has ended.
  virtual Result<bool> Step(std::string_view& in, std::span<char>& out, bool last) = 0;
};

namespace {

using Compression = Spec::Compression;
enum class Direction { kPack, kUnpack };

constexpr size_t kPackBytes = 128 << 10;

class ZlibCoder final : public Coder {
 public:
  ZlibCoder(Direction direction, bool gzip) : packs_(direction == Direction::kPack) {
    // 16 asks for gzip's header, and 32 accepts both headers.
    const int code = packs_ ? deflateInit2(&stream_, Z_DEFAULT_COMPRESSION, Z_DEFLATED,
                                           MAX_WBITS + (gzip ? 16 : 0), 8, Z_DEFAULT_STRATEGY)
                            : inflateInit2(&stream_, MAX_WBITS + 32);
    CHECK_EQ(code, Z_OK);
  }
  ~ZlibCoder() override { packs_ ? deflateEnd(&stream_) : inflateEnd(&stream_); }

  Result<bool> Step(std::string_view& in, std::span<char>& out, bool last) override {
    stream_.next_in = reinterpret_cast<const Bytef*>(in.data());
    stream_.avail_in = static_cast<uInt>(in.size());
    stream_.next_out = reinterpret_cast<Bytef*>(out.data());
    stream_.avail_out = static_cast<uInt>(out.size());
    const int code =
        packs_ ? deflate(&stream_, last ? Z_FINISH : Z_NO_FLUSH) : inflate(&stream_, Z_NO_FLUSH);
    in.remove_prefix(in.size() - stream_.avail_in);
    out = out.last(stream_.avail_out);
    if (code == Z_OK || code == Z_BUF_ERROR || code == Z_STREAM_END) return code == Z_STREAM_END;
    return Status(StatusCode::kInvalidArgument,
                  stream_.msg != nullptr ? stream_.msg : zError(code));
  }

 private:
  bool packs_;
  z_stream stream_ = {};
};

class Bzip2Coder final : public Coder {
 public:
  explicit Bzip2Coder(Direction direction) : packs_(direction == Direction::kPack) {
    const int code =
        packs_ ? BZ2_bzCompressInit(&stream_, 9, 0, 0) : BZ2_bzDecompressInit(&stream_, 0, 0);
    CHECK_EQ(code, BZ_OK);
  }
  ~Bzip2Coder() override { packs_ ? BZ2_bzCompressEnd(&stream_) : BZ2_bzDecompressEnd(&stream_); }

  Result<bool> Step(std::string_view& in, std::span<char>& out, bool last) override {
    stream_.next_in = const_cast<char*>(in.data());
    stream_.avail_in = static_cast<unsigned>(in.size());
    stream_.next_out = out.data();
    stream_.avail_out = static_cast<unsigned>(out.size());
    const int code =
        packs_ ? BZ2_bzCompress(&stream_, last ? BZ_FINISH : BZ_RUN) : BZ2_bzDecompress(&stream_);
    in.remove_prefix(in.size() - stream_.avail_in);
    out = out.last(stream_.avail_out);
    if (code >= 0) return code == BZ_STREAM_END;
    return Status(StatusCode::kInvalidArgument, code == BZ_DATA_ERROR_MAGIC ? "no header of bzip2"
                                                : code == BZ_MEM_ERROR      ? "out of memory"
                                                                            : "damaged data");
  }

 private:
  bool packs_;
  bz_stream stream_ = {};
};

class ZstdCoder final : public Coder {
 public:
  ZstdCoder(Direction direction, uint64_t window_bytes) : window_bytes_(window_bytes) {
    if (direction == Direction::kPack) {
      packer_ = ZSTD_createCCtx();
      CHECK(packer_ != nullptr);
      ZSTD_CCtx_setParameter(packer_, ZSTD_c_checksumFlag, 1);
    } else {
      unpacker_ = ZSTD_createDCtx();
      CHECK(unpacker_ != nullptr);
      ZSTD_DCtx_setParameter(unpacker_, ZSTD_d_windowLogMax,
                             ZSTD_dParam_getBounds(ZSTD_d_windowLogMax).upperBound);
    }
  }
  ~ZstdCoder() override {
    ZSTD_freeCCtx(packer_);
    ZSTD_freeDCtx(unpacker_);
  }

  Result<bool> Step(std::string_view& in, std::span<char>& out, bool last) override {
    ZSTD_inBuffer from = {in.data(), in.size(), 0};
    ZSTD_outBuffer to = {out.data(), out.size(), 0};
    const bool packs = packer_ != nullptr;
    const size_t left =
        packs ? ZSTD_compressStream2(packer_, &to, &from, last ? ZSTD_e_end : ZSTD_e_continue)
              : ZSTD_decompressStream(unpacker_, &to, &from);
    if (ZSTD_isError(left) != 0) {
      return Status(StatusCode::kInvalidArgument, ZSTD_getErrorName(left));
    }
    in.remove_prefix(from.pos);
    out = out.subspan(to.pos);
    made_ += to.pos;
    if (Status s = packs ? OkStatus() : CheckWindow(); !s.ok()) return s;
    return left == 0 && (last || !packs);
  }

 private:
  // A stream of `zstd --long=31` asks for 2 GiB however short it is. But the window takes memory
  // only as far as it has been filled.
  Status CheckWindow() const {
    if (made_ <= window_bytes_) return OkStatus();
    const size_t mebibytes = ZSTD_sizeof_DCtx(unpacker_) >> 20;  // its other buffers are smaller
    if (mebibytes <= window_bytes_ >> 20) return OkStatus();
    return {StatusCode::kResourceExhausted,
            "its window of zstd needs more than " + std::to_string(window_bytes_ >> 20) +
                " MiB; add -D " + std::string(property::kWindow) + "=" + std::to_string(mebibytes)};
  }

  const uint64_t window_bytes_;
  uint64_t made_ = 0;
  ZSTD_CCtx* packer_ = nullptr;
  ZSTD_DCtx* unpacker_ = nullptr;
};

bool HasBlocks(Compression compression) {
  return compression == Compression::kSnappy || compression == Compression::kLz4;
}

// Hadoop's framing of Snappy and LZ4. A block is a member: its unpacked size, and then chunks until
// that size is reached. A chunk is its packed size and its bytes. Sizes are big-endian u32. Nothing
// has a checksum.
class BlockCoder final : public Coder {
 public:
  BlockCoder(Direction direction, bool snappy)
      : packs_(direction == Direction::kPack), snappy_(snappy) {}

  Result<bool> Step(std::string_view& in, std::span<char>& out, bool last) override {
    for (;;) {
      const size_t given = ready_.copy(out.data(), out.size());
      ready_.remove_prefix(given);
      out = out.subspan(given);
      if (!ready_.empty()) return false;
      if (packs_) {
        // An empty file has one empty block.
        if (in.empty() && (block_left_ || !last)) return last;
        PackBlock(std::exchange(in, {}));
      } else if (block_left_ == 0U) {
        return true;
      } else if (!Gather(in)) {
        return false;
      } else if (Status status = TakeField(); !status.ok()) {
        return status;
      }
    }
  }

 private:
  static constexpr size_t kSizeBytes = 4;
  static constexpr size_t kMaxChunkBytes = 64 << 20;  // Hadoop's default is 256 KiB
  static constexpr size_t kMaxRatio = 255;            // of LZ4; Snappy's is lower
  static constexpr uint32_t kLz4ToolMagic = 0x04224d18;

  static Status Damaged() { return {StatusCode::kInvalidArgument, "damaged data"}; }

  void PutSize(size_t at, size_t size) {
    for (size_t i = 0; i < kSizeBytes; ++i)
      made_.data()[at + i] = static_cast<char>(size >> (24 - 8 * i));
  }

  void PackBlock(std::string_view plain) {
    size_t bytes = snappy_max_compressed_length(plain.size());  // enough for LZ4 too
    char* to = made_.Room(2 * kSizeBytes + bytes) + 2 * kSizeBytes;
    if (plain.empty()) {
      bytes = 0;
    } else if (snappy_) {
      CHECK(snappy_compress(plain.data(), plain.size(), to, &bytes) == SNAPPY_OK);
    } else {
      bytes = static_cast<size_t>(LZ4_compress_default(
          plain.data(), to, static_cast<int>(plain.size()), static_cast<int>(bytes)));
      CHECK(bytes > 0);
    }
    PutSize(0, plain.size());
    PutSize(kSizeBytes, bytes);
    ready_ = {made_.data(), plain.empty() ? kSizeBytes : 2 * kSizeBytes + bytes};
    block_left_ = 0;
  }

  // Whether the next size or chunk is whole.
  bool Gather(std::string_view& in) {
    const size_t wanted = chunk_bytes_ > 0 ? chunk_bytes_ : kSizeBytes;
    const std::string_view piece = in.substr(0, wanted - field_.size());
    field_.append(piece);
    in.remove_prefix(piece.size());
    return field_.size() == wanted;
  }

  Status TakeField() {
    const Status status = std::exchange(chunk_bytes_, 0) > 0 ? UnpackChunk() : TakeSize();
    field_.clear();
    return status;
  }

  Status TakeSize() {
    uint32_t size = 0;
    for (const char byte : field_) size = size << 8 | static_cast<uint8_t>(byte);
    if (block_left_) {
      chunk_bytes_ = size;
      return size == 0 || size > kMaxChunkBytes ? Damaged() : OkStatus();
    }
    block_left_ = size;
    // The other framings of Snappy begin with a byte above 127.
    if (size <= INT32_MAX && size != kLz4ToolMagic) return OkStatus();
    return {StatusCode::kInvalidArgument, "it has the framing of another tool, and not Hadoop's"};
  }

  Status UnpackChunk() {
    size_t bytes = std::min({*block_left_, kMaxChunkBytes, kMaxRatio * field_.size()});
    char* to = made_.Room(bytes);
    if (snappy_) {
      if (snappy_uncompress(field_.data(), field_.size(), to, &bytes) != SNAPPY_OK)
        return Damaged();
    } else {
      const int got = LZ4_decompress_safe(field_.data(), to, static_cast<int>(field_.size()),
                                          static_cast<int>(bytes));
      if (got < 0) return Damaged();
      bytes = static_cast<size_t>(got);
    }
    ready_ = {to, bytes};
    *block_left_ -= bytes;
    return OkStatus();
  }

  const bool packs_;
  const bool snappy_;
  std::optional<size_t> block_left_;  // unpacked bytes; nothing before the first block
  size_t chunk_bytes_ = 0;            // 0: a size comes next
  std::string field_;                 // the start of that size or chunk
  Buffer made_;                       // only its room is used
  std::string_view ready_;            // the part of it that the caller has not got yet
};

std::unique_ptr<Coder> MakeCoder(Compression compression, Direction direction,
                                 uint64_t window_bytes = 0) {
  CHECK(compression != Compression::kNone);
  if (HasBlocks(compression))
    return std::make_unique<BlockCoder>(direction, compression == Compression::kSnappy);
  if (compression == Compression::kBzip2) return std::make_unique<Bzip2Coder>(direction);
  if (compression == Compression::kZstd)
    return std::make_unique<ZstdCoder>(direction, window_bytes);
  return std::make_unique<ZlibCoder>(direction, compression == Compression::kGzip);
}

Status CannotUnpack(std::string_view name, const Status& why) {
  const bool damaged = why.code() == StatusCode::kInvalidArgument;
  return {StatusCode::kInvalidArgument,
          "cannot unpack " + Quoted(name) + ": " + why.message() +
              (damaged ? ". Replace the file, or rename it if its suffix is wrong" : "")};
}

}  // namespace

std::string_view SuffixOf(Compression compression) {
  switch (compression) {
    case Compression::kDeflate:
      return ".deflate";
    case Compression::kGzip:
      return ".gz";
    case Compression::kBzip2:
      return ".bz2";
    case Compression::kZstd:
      return ".zst";
    case Compression::kSnappy:
      return ".snappy";
    case Compression::kLz4:
      return ".lz4";
    case Compression::kNone:
      break;
  }
  return "";
}

Compression CompressionOf(std::string_view name) {
  for (const Compression compression : kCompressions) {
    const std::string_view suffix = SuffixOf(compression);
    if (absl::EndsWithIgnoreCase({name.data(), name.size()}, {suffix.data(), suffix.size()})) {
      return compression;
    }
  }
  return Compression::kNone;
}

Unpacker::Unpacker(std::string name, Source source, uint64_t window_bytes)
    : name_(std::move(name)), source_(std::move(source)), window_bytes_(window_bytes) {}

Unpacker::~Unpacker() = default;

Result<size_t> Unpacker::Read(std::span<char> into) {
  std::span<char> out = into;
  while (!out.empty()) {
    if (packed_.empty() && !source_ended_) {
      const Result<std::string_view> next = source_();
      if (!next.ok()) return next.status();
      packed_ = *next;
      source_ended_ = packed_.empty();
    }
    if (coder_ == nullptr) {
      if (source_ended_) break;
      while (may_pad_ && packed_.starts_with('\0')) packed_.remove_prefix(1);
      if (packed_.empty()) continue;
      coder_ = MakeCoder(CompressionOf(name_), Direction::kUnpack, window_bytes_);
      may_pad_ = !HasBlocks(CompressionOf(name_));  // a block begins with zeros
    }
    const size_t before = packed_.size() + out.size();
    const Result<bool> ended = coder_->Step(packed_, out, false);
    if (!ended.ok()) return CannotUnpack(name_, ended.status());
    if (*ended) {
      coder_.reset();
    } else if (packed_.size() + out.size() == before) {
      return CannotUnpack(name_, {StatusCode::kInvalidArgument, "it is cut short"});
    }
  }
  return into.size() - out.size();
}

Packer::Packer(Compression compression)
    : coder_(MakeCoder(compression, Direction::kPack)), packed_(kPackBytes, '\0') {}

Packer::~Packer() = default;

Status Packer::Write(std::string_view bytes, Sink sink) {
  while (!bytes.empty()) {
    const std::string_view piece = bytes.substr(0, kPackBytes - plain_.size());
    plain_.append(piece);
    bytes.remove_prefix(piece.size());
    if (plain_.size() < kPackBytes) break;
    if (Status status = Pack(false, sink); !status.ok()) return status;
  }
  return OkStatus();
}

Status Packer::Pack(bool last, Sink sink) {
  std::string_view in = plain_;
  for (bool done = false; !done;) {
    std::span<char> out = packed_;
    const Result<bool> ended = coder_->Step(in, out, last);
    if (!ended.ok()) return {StatusCode::kInternal, "cannot compress: " + ended.status().message()};
    sink({packed_.data(), packed_.size() - out.size()});
    done = last ? *ended : in.empty();
  }
  plain_.clear();
  return OkStatus();
}

}  // namespace cairn::jobs
