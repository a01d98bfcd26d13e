// LogEnd: where in its segment the next record goes, and what links it to the previous one.
#pragma once

#include <cstdint>

#include "src/replication/wal/format.h"

namespace cairn::wal {

class LogEnd {
 public:
  LogEnd(uint64_t offset, uint64_t sequence, uint64_t link)
      : next_{offset, sequence}, durable_(next_), link_(link) {}

  // After the record that is being written, which already has its place.
  uint64_t offset() const { return next_.offset; }
  uint64_t durable_offset() const { return durable_.offset; }
  bool OpensSegment() const { return next_.offset == kFirstRecord; }

  // Place, sequence and link of the next record; the caller fills in the rest.
  RecordHead NextHead() const {
    RecordHead head;
    head.prefix.flags = OpensSegment() ? kOpensSegment : 0;
    head.sequence = next_.sequence;
    head.durable = durable_.sequence - 1;
    head.previous = link_;
    head.offset = static_cast<uint32_t>(next_.offset);
    return head;
  }
  // The writing of a record with this size and head checksum begins.
  void Advance(uint64_t bytes, uint64_t checksum) {
    next_ = {next_.offset + bytes, next_.sequence + 1};
    link_ = checksum;
  }
  void SetDurable() { durable_ = next_; }
  // The next record is the first of another segment. Everything before it is durable.
  void EnterSegment() { next_.offset = durable_.offset = kFirstRecord; }

 private:
  struct Position {
    uint64_t offset;    // of the next record
    uint64_t sequence;  // and its number
  };
  Position next_;
  Position durable_;  // next_ as of the last sync
  uint64_t link_;
};

}  // namespace cairn::wal
