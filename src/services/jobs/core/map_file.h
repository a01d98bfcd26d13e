// Map files: sorted records on disk, in one range for each partition. Spills have the same form.
//
//     range   = block*
//     block   = u32 length of the records, u64 checksum, record*
//     record  = varint key length, varint value length, varint count, key, value
//
// A block's checksum has that of the block before it as its seed, and the last one is the range's.
// So a reader notices a block that is damaged, missing or from another run of the map. The index of
// the ranges is in the task's result, because the file is worth nothing without that result.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "src/base/wire.h"
#include "src/services/jobs/core/buffer.h"
#include "src/services/jobs/core/context.h"

namespace cairn::jobs {

struct SortedRun {
  std::string path;
  std::vector<MapRange> ranges;
  std::optional<size_t> input;  // its index in ReduceTask::inputs; none if the task has made it
};

class MapFileWriter final : public RecordSink {
 public:
  MapFileWriter(TaskContext& context, std::string path);

  void Add(const SortRecord& record) override;
  void EndPartition() override;
  SortedRun Finish();

 private:
  void EndBlock();

  TaskContext& context_;
  OutputFile file_;
  Buffer buffer_;
  std::optional<size_t> block_;  // where the open block starts in buffer_
  MapRange range_;
  std::vector<MapRange> ranges_;
  uint64_t records_ = 0;
};

class MapFileReader {
 public:
  // `run` must outlive it.
  MapFileReader(TaskContext& context, const SortedRun& run) : context_(context), run_(run) {}

  void Seek(uint32_t partition);
  // False at the end of the range, or after an error. The record is valid until the next call.
  bool Next(SortRecord& record) {
    if (records_.rest().empty() && !ReadBlock()) return false;
    const uint64_t key_bytes = records_.Varint();
    const uint64_t value_bytes = records_.Varint();
    record.count = records_.Varint();
    record.key = records_.Bytes(key_bytes);
    record.value = records_.Bytes(value_bytes);
    return records_.ok() || Damaged("a record is malformed");
  }

 private:
  bool ReadBlock();
  // Appends the next bytes of the range to buffer_.
  bool Read(size_t bytes);
  // These fail the task, and return false.
  bool Damaged(const std::string& why);
  bool Unreadable(const Status& why);

  TaskContext& context_;
  const SortedRun& run_;
  std::unique_ptr<env::File> file_;
  MapRange unread_;
  uint64_t checksum_ = 0;  // of the last block
  Buffer buffer_;          // a block, and the header of the next one
  size_t block_bytes_ = 0;
  WireReader records_{std::string_view()};
};

}  // namespace cairn::jobs
