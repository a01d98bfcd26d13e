// The kinds of frame between replicas. A number is never given a second meaning.
#pragma once

#include <cstdint>

namespace cairn::replica {

enum class FrameKind : uint8_t {
  kRaft = 1,              // raft/codec.h
  kForward = 2,           // Forward, forward.h
  kForwardRefused = 3,    // ForwardRefused, forward.h
  kQuery = 4,             // QueryFrame, query_frames.h
  kAnswer = 5,            // AnswerFrame, query_frames.h
  kSnapshotRequest = 6,   // snapshot::Request
  kSnapshotPiece = 7,     // snapshot::Piece
  kSnapshotWanted = 8,    // snapshot::Wanted
  kSnapshotOffered = 9,   // snapshot::Offered
  kEntriesWanted = 10,    // EntriesWanted, lost_entry_frames.h
  kEntryFound = 11,       // EntryFound, lost_entry_frames.h
  kSnapshotDamaged = 12,  // snapshot::Offered
  kConfForward = 16,      // ConfForward, forward.h
  kConfRefused = 17,      // ConfRefused, forward.h
};

}  // namespace cairn::replica
