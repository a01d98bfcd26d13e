#include "src/services/zookeeper/backup/unpacker.h"

#include <snappy-c.h>
#include <zlib.h>

#include <algorithm>

#include "src/services/zookeeper/backup/file_window.h"
#include "src/services/zookeeper/wire/jute.h"

namespace cairn::zookeeper {
namespace {

constexpr size_t kPieceBytes = 1 << 20;
constexpr std::string_view kGzipMagic = "\x1f\x8b";
constexpr std::string_view kSnappyMagic("\x82SNAPPY\0", 8);

Status CannotUnpack() {
  return {StatusCode::kDataLoss, "the compressed file is damaged, or its end is missing"};
}

class Plain final : public Unpacker {
 public:
  explicit Plain(env::File& file) : file_(file) {}

  Status AppendSome(std::string* to) override {
    const size_t had = to->size();
    to->resize(had + kPieceBytes);
    const Result<size_t> read = file_.ReadAt(offset_, std::span(*to).subspan(had));
    to->resize(had + (read.ok() ? *read : 0));
    offset_ += to->size() - had;
    return read.status();
  }

 private:
  env::File& file_;
  uint64_t offset_ = 0;
};

class Gzip final : public Unpacker {
 public:
  explicit Gzip(env::File& file) : file_(file) {
    constexpr int kWithGzipHeader = 16;
    CHECK(inflateInit2(&stream_, MAX_WBITS + kWithGzipHeader) == Z_OK);
  }
  Gzip(const Gzip&) = delete;
  Gzip& operator=(const Gzip&) = delete;
  ~Gzip() override { inflateEnd(&stream_); }

  Status AppendSome(std::string* to) override {
    const size_t had = to->size();
    to->resize(had + kPieceBytes);
    stream_.next_out = reinterpret_cast<Bytef*>(to->data() + had);
    stream_.avail_out = kPieceBytes;
    Status status;
    while (status.ok() && stream_.avail_out > 0 && !ended_) status = Inflate();
    to->erase(had + kPieceBytes - stream_.avail_out);
    return status;
  }

 private:
  Status Inflate() {
    const std::string_view packed = file_.At(offset_, 64 << 10);
    stream_.next_in = reinterpret_cast<Bytef*>(const_cast<char*>(packed.data()));
    stream_.avail_in = static_cast<uInt>(packed.size());
    const int outcome = inflate(&stream_, Z_NO_FLUSH);
    offset_ += packed.size() - stream_.avail_in;
    if (outcome == Z_STREAM_END) {
      // A file may have several members, one after another.
      ended_ = file_.At(offset_, kGzipMagic.size()) != kGzipMagic;
      inflateReset(&stream_);
    }
    if (!file_.status().ok()) return file_.status();
    return outcome == Z_OK || outcome == Z_STREAM_END ? OkStatus() : CannotUnpack();
  }

  FileWindow file_;
  uint64_t offset_ = 0;
  z_stream stream_{};
  bool ended_ = false;
};

// The stream of snappy-java: the magic, two ints with versions, and then blocks as jute's buffers.
class Snappy final : public Unpacker {
 public:
  explicit Snappy(env::File& file) : file_(file) {}

  Status AppendSome(std::string* to) override {
    const size_t enough = to->size() + kPieceBytes;
    bool sound = true;
    while (sound && to->size() < enough && !file_.At(offset_, 1).empty()) sound = AppendBlock(to);
    if (!file_.status().ok()) return file_.status();
    return sound ? OkStatus() : CannotUnpack();
  }

 private:
  static constexpr size_t kMaxBlockBytes = 16 << 20;  // ZooKeeper's have 32 KiB

  bool AppendBlock(std::string* to) {
    const auto length = static_cast<uint32_t>(JuteReader(file_.At(offset_, sizeof(int32_t))).Int());
    const std::string_view block =
        file_.At(offset_ + sizeof length, std::min<size_t>(length, kMaxBlockBytes));
    offset_ += sizeof length + block.size();
    size_t bytes = 0;
    if (block.size() != length ||
        snappy_uncompressed_length(block.data(), block.size(), &bytes) != SNAPPY_OK ||
        bytes > kMaxBlockBytes) {
      return false;
    }
    const size_t had = to->size();
    to->resize(had + bytes);
    return snappy_uncompress(block.data(), block.size(), to->data() + had, &bytes) == SNAPPY_OK;
  }

  FileWindow file_;
  uint64_t offset_ = kSnappyMagic.size() + 2 * sizeof(int32_t);
};

}  // namespace

Result<std::unique_ptr<Unpacker>> Unpacker::For(env::File& file) {
  std::string begin(kSnappyMagic.size(), '\0');
  const Result<size_t> read = file.ReadAt(0, begin);
  if (!read.ok()) return read.status();
  if (begin.starts_with(kGzipMagic)) return {std::make_unique<Gzip>(file)};
  if (begin == kSnappyMagic) return {std::make_unique<Snappy>(file)};
  return {std::make_unique<Plain>(file)};
}

}  // namespace cairn::zookeeper
