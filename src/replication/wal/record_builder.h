// RecordBuilder: builds one record for a single write call. It reuses its buffers for heads, metas
// and padding, and does not copy entry data.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "src/replication/wal/format.h"

namespace cairn::wal {

class RecordBuilder {
 public:
  void Start();
  void AddState(GroupId group, const raft::HardState& hard_state, raft::EntryId base,
                LogIndex last);
  void AddCut(GroupId group, raft::EntryId base);
  void AddEnd(GroupId group);
  // The entries' data must live until the record is written.
  void AddWrite(const Write& write);

  // The record's present size on the disk.
  uint64_t bytes() const { return RecordBytes(buffer_.size() - sizeof(RecordHead), data_bytes_); }
  // A write's share of that: see ShareOfRecord.
  uint64_t ShareOf(uint64_t write_bytes) const {
    return ShareOfRecord(write_bytes, buffer_.size() - sizeof(RecordHead), data_bytes_);
  }
  // Adds sizes, sections and checksums to the head, and lays out the pieces, which remain valid
  // until Start. Returns the checksum that the next record links to.
  uint64_t Finish(RecordHead head);
  std::span<const std::string_view> pieces() const { return pieces_; }

 private:
  std::string buffer_;  // head and meta
  std::string copy_;    // the second copy of the same, with padding
  std::vector<std::string_view> data_;
  std::vector<std::string_view> pieces_;
  uint64_t data_bytes_ = 0;
  uint32_t sections_ = 0;
};

}  // namespace cairn::wal
