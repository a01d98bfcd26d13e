// For tests: a frame as its receiver gets it.
#pragma once

#include <string>

#include "src/base/bytes.h"
#include "src/raft/codec.h"
#include "src/replication/replica/frame_kind.h"
#include "src/replication/replica/replica.h"

namespace cairn::replica {

// Joins head and body of a transport::Frame or a raft::EncodedMessage.
template <class Sent>
SharedBytes PayloadOf(const Sent& sent) {
  std::string payload = sent.head;
  for (const SharedBytes& slice : sent.body) payload += slice.view();
  return SharedBytes::Copy(payload);
}

// The replica receives this message from m.from.
inline void Deliver(const raft::Message& m, Replica& replica) {
  replica.OnFrame(m.from, static_cast<uint8_t>(FrameKind::kRaft),
                  PayloadOf(raft::Encode(kFirstGroup, m)));
}

}  // namespace cairn::replica
