#include "src/services/jobs/core/map_file.h"

#include <algorithm>
#include <utility>

#include "src/base/checksum.h"
#include "src/base/quoted.h"

namespace cairn::jobs {
namespace {

constexpr size_t kBlockHeaderBytes = sizeof(uint32_t) + sizeof(uint64_t);

}  // namespace

MapFileWriter::MapFileWriter(TaskContext& context, std::string path)
    : context_(context), file_(context, std::move(path)) {}

void MapFileWriter::Add(const SortRecord& record) {
  if (!block_) {
    block_ = buffer_.size();
    buffer_.Room(kBlockHeaderBytes);
    buffer_.Commit(kBlockHeaderBytes);
  }
  buffer_.AppendVarint(record.key.size());
  buffer_.AppendVarint(record.value.size());
  buffer_.AppendVarint(record.count);
  buffer_.Append(record.key);
  buffer_.Append(record.value);
  records_ += record.count;
  if (buffer_.size() - *block_ >= context_.buffers().block_bytes) EndBlock();
}

void MapFileWriter::EndBlock() {
  const std::string_view records = buffer_.view().substr(*block_ + kBlockHeaderBytes);
  range_.checksum = Checksum(records, range_.checksum);
  range_.bytes += kBlockHeaderBytes + records.size();
  StoreAs(buffer_.data() + *block_, static_cast<uint32_t>(records.size()));
  StoreAs(buffer_.data() + *block_ + sizeof(uint32_t), range_.checksum);
  block_.reset();
  if (buffer_.size() < context_.buffers().buffer_bytes) return;
  file_.Write(buffer_.view());
  buffer_.Clear();
}

void MapFileWriter::EndPartition() {
  if (block_) EndBlock();
  ranges_.push_back(range_);
  range_ = {range_.offset + range_.bytes, 0, 0};
}

SortedRun MapFileWriter::Finish() {
  file_.Write(buffer_.view());
  context_.Count(counter::kSpilled, records_);
  return {file_.path(), std::move(ranges_), std::nullopt};
}

void MapFileReader::Seek(uint32_t partition) {
  unread_ = run_.ranges[partition];
  checksum_ = 0;
  buffer_.Clear();
  block_bytes_ = 0;
  records_ = WireReader(std::string_view());
  Read(kBlockHeaderBytes);
}

bool MapFileReader::Read(size_t bytes) {
  bytes = std::min<uint64_t>(bytes, unread_.bytes);
  if (bytes == 0 || !context_.ok()) return context_.ok();
  if (file_ == nullptr) {
    auto opened = context_.tools().files.Open(run_.path, env::OpenMode::kRead);
    if (!opened.ok()) return Unreadable(opened.status());
    file_ = std::move(*opened);
  }
  const Result<size_t> read = file_->ReadAt(unread_.offset, {buffer_.Room(bytes), bytes});
  if (!read.ok()) return Unreadable(read.status());
  if (*read < bytes) return Damaged("it is cut short");
  buffer_.Commit(bytes);
  unread_.offset += bytes;
  unread_.bytes -= bytes;
  context_.Advance(bytes);
  return true;
}

bool MapFileReader::ReadBlock() {
  if (!context_.ok()) return false;
  buffer_.DropFront(std::exchange(block_bytes_, 0));
  if (buffer_.empty()) {
    if (checksum_ != unread_.checksum) Damaged("it is not the range that the map has written");
    return false;
  }
  WireReader header(buffer_.view());
  const size_t bytes = header.U32();
  const uint64_t checksum = header.U64();
  if (!header.ok() || bytes > unread_.bytes) return Damaged("a block has a wrong length");
  if (!Read(bytes + kBlockHeaderBytes)) return false;
  const std::string_view records = buffer_.view().substr(kBlockHeaderBytes, bytes);
  checksum_ = Checksum(records, checksum_);
  if (checksum_ != checksum) return Damaged("a block has a wrong checksum");
  block_bytes_ = kBlockHeaderBytes + bytes;
  records_ = WireReader(records);
  return true;
}

bool MapFileReader::Damaged(const std::string& why) {
  if (context_.ok()) context_.result().damaged_input = run_.input;
  return context_.Check(
      {StatusCode::kDataLoss, "cannot read the map output " + Quoted(run_.path) + ": " + why});
}

bool MapFileReader::Unreadable(const Status& why) {
  // Running out of descriptors or memory is not the file's fault.
  if (why.code() == StatusCode::kResourceExhausted) return context_.Check(why);
  return Damaged(why.message());
}

}  // namespace cairn::jobs
