// Reader: fetches the bytes of files, and reads ahead of a handle that reads in order. The kernel's
// pages are the only cache, so a block is forgotten once it has been read.
//
// The gateway may lack the journal's items. So a fetch lays the writes and holes that were
// unconfirmed at its start over the answer.
#pragma once

#include <absl/container/btree_map.h>
#include <absl/container/flat_hash_map.h>
#include <absl/container/inlined_vector.h>

#include <cstdint>
#include <deque>
#include <memory>
#include <string_view>
#include <utility>
#include <vector>

#include "src/base/bytes.h"
#include "src/services/mount/client/calls.h"
#include "src/services/mount/client/link.h"

namespace cairn::mount {

class Reader {
  struct Block;

 public:
  // A file, under a lock that the call holds.
  struct File {
    Ino ino;
    uint64_t size;
    uint64_t tenure;   // changes when the lock was lost
    uint64_t version;  // also changes with the bytes
  };
  // The state of one read. Its call keeps it from one run to the next.
  struct Reading {
    uint64_t tenure = 0;
    uint64_t end = 0;
    absl::InlinedVector<std::shared_ptr<Block>, 2> blocks;
  };
  using Pieces = absl::InlinedVector<std::string_view, 2>;

  Reader(Context& context, GatewaySession& link, Calls& calls);

  // Returns 0, kLacking or EIO. The pieces end with the file, and live as long as `reading`. With
  // handle 0 it does not read ahead.
  int Read(Call& call, const File& file, HandleId handle, uint64_t offset, size_t size,
           Reading& reading, Pieces* pieces);

  // The item with this number writes the range. Without bytes it makes a hole.
  void OnChange(Ino ino, uint64_t number, uint64_t offset, uint64_t length, SharedBytes bytes);
  void OnSettled(uint64_t number);
  void OnClosed(HandleId handle) { streams_.erase(handle); }
  // Frees the blocks of readers that have stopped.
  void Sweep();

 private:
  struct Patch {
    uint64_t number;
    uint64_t offset;
    uint64_t length;
    SharedBytes bytes;
  };
  struct Block {
    uint64_t end() const { return offset + length; }

    uint64_t offset = 0;
    uint32_t length = 0;
    bool done = false;
    bool failed = false;
    SharedBytes bytes;
    std::vector<Patch> patches;  // each lies within the block
    Waiters waiters;
  };
  struct Stream {
    uint64_t version = 0;
    uint64_t next = 0;  // the end of the last read
    uint64_t run = 0;   // the bytes that were read in order
    bool idle = false;
    std::deque<std::shared_ptr<Block>> ahead;  // without gaps
  };

  std::shared_ptr<Block> Fetch(Ino ino, uint64_t offset, uint64_t end);
  static void Complete(Block& block, SharedBytes bytes);
  void Begin(const File& file, HandleId handle, uint64_t offset, Reading& reading);
  void ReadAhead(const File& file, Stream& stream);

  Context& context_;
  GatewaySession& link_;
  Calls& calls_;
  absl::flat_hash_map<Ino, std::vector<Patch>> patches_;
  std::deque<std::pair<uint64_t, Ino>> patched_;  // by the number of the item
  absl::btree_map<HandleId, Stream> streams_;
};

}  // namespace cairn::mount
