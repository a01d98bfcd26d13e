#include "src/services/zookeeper/backup/log_reader.h"

#include <array>
#include <string>

#include "src/base/file_kind.h"
#include "src/services/zookeeper/backup/snapshot_format.h"

namespace cairn::zookeeper {
namespace {

constexpr std::string_view kLogMagic("ZKLG\0\0\0\2", 8);
constexpr size_t kLogHeaderBytes = kLogMagic.size() + sizeof(int64_t);
// A frame is a long with the checksum, an int with the length, the record, and the end mark.
constexpr size_t kFrameHeadBytes = sizeof(int64_t) + sizeof(int32_t);
constexpr char kEndMark = 'B';
constexpr size_t kLeastRecordBytes = 32;  // the header of a transaction
constexpr size_t kScanBytes = 512;
constexpr std::array<char, kScanBytes> kNothingWritten{};

}  // namespace

Result<const Transaction*> LogReader::Next() {
  if (next_ == 0) {
    if (Status s = SkipHeader(); !s.ok()) return s;
  }
  const Frame frame = FrameAt(next_);
  if (frame == Frame::kWrongChecksum) return Damage("the checksum of a record is wrong");
  if (frame == Frame::kUnfinished) {
    if (Status s = CheckTail(); !s.ok()) return s;
    return static_cast<const Transaction*>(nullptr);
  }
  transaction_ = ParseTransaction(record_);
  if (!transaction_) return Damage("a record is no transaction of ZooKeeper 3.4 to 3.9");
  next_ += kFrameHeadBytes + record_.size() + sizeof kEndMark;
  return &*transaction_;
}

uint64_t LogReader::OffsetOf(std::string_view view) const {
  return next_ - sizeof kEndMark - record_.size() + (view.data() - record_.data());
}

// A crash may come before the header is written. CheckTail then finds nothing.
Status LogReader::SkipHeader() {
  next_ = kLogHeaderBytes;
  const std::string_view begin = file_.At(0, kFileKindBytes);
  const FileGuess guess = GuessFileKind(begin);
  if (kLogMagic.starts_with(begin.substr(0, kLogMagic.size())) || guess.kind == FileKind::kZeros) {
    return file_.status();
  }
  return {StatusCode::kDataLoss,
          "the file " + snapshot_format::WrongKind("a transaction log", guess)};
}

LogReader::Frame LogReader::FrameAt(uint64_t offset) {
  JuteReader head(file_.At(offset, kFrameHeadBytes));
  const auto checksum = static_cast<uint64_t>(head.Long());
  const auto length = static_cast<uint32_t>(head.Int());
  if (length < kLeastRecordBytes || length > snapshot_format::kMaxRecordBytes) {
    return Frame::kUnfinished;
  }
  const std::string_view rest = file_.At(offset + kFrameHeadBytes, length + sizeof kEndMark);
  if (rest.size() <= length || rest.back() != kEndMark) return Frame::kUnfinished;
  record_ = rest.substr(0, length);
  snapshot_format::Adler32 sum;
  sum.Add(record_);
  return static_cast<uint64_t>(sum.value()) == checksum ? Frame::kWhole : Frame::kWrongChecksum;
}

// A damaged length hides where the next frame begins, so any place may be one.
Status LogReader::CheckTail() {
  constexpr std::string_view kUpperHalfOfChecksum("\0\0\0\0", 4);
  for (uint64_t at = next_;; ++at) {
    const std::string_view bytes = file_.At(at, kScanBytes);
    if (bytes.empty()) return file_.status();
    if (bytes == std::string_view(kNothingWritten.data(), kScanBytes)) {
      at += kScanBytes - kFrameHeadBytes;
      continue;
    }
    torn_ = torn_ || bytes.front() != '\0';
    if (bytes.starts_with(kUpperHalfOfChecksum) && FrameAt(at) == Frame::kWhole) {
      return Damage("a record is not whole, although others follow it");
    }
  }
}

Status LogReader::Damage(std::string_view what) const {
  return {StatusCode::kDataLoss,
          "the file is damaged at byte " + std::to_string(next_) + ": " + std::string(what)};
}

}  // namespace cairn::zookeeper
