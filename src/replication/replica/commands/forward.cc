#include "src/replication/replica/commands/forward.h"

#include <utility>

#include "src/base/fixed_words.h"
#include "src/base/wire.h"
#include "src/replication/replica/command_tag.h"

namespace cairn::replica {
namespace {

// All four frames begin with the group, the term of the leader that they address or come from, and
// the incarnation that took the commands.
template <class T>
WireWriter WriteHead(FrameKind kind, const T& what, transport::Frame* frame) {
  frame->kind = static_cast<uint8_t>(kind);
  WireWriter w(&frame->head);
  w.Varint(what.group.value);
  w.Varint(what.term.value);
  w.U64(what.incarnation);
  return w;
}

template <class T>
void ReadHead(WireReader& r, T* what) {
  what->group = GroupId(r.Varint());
  what->term = Term(r.Varint());
  what->incarnation = r.U64();
}

}  // namespace

transport::Frame EncodeForward(const Forward& forward) {
  transport::Frame frame;
  WireWriter w = WriteHead(FrameKind::kForward, forward, &frame);
  w.Varint(forward.settled_below);
  w.Varint(forward.commands.size());
  for (const SharedBytes& command : forward.commands) w.Varint(command.size());
  frame.body = forward.commands;
  return frame;
}

Result<Forward> DecodeForward(const SharedBytes& payload) {
  WireReader r(payload.view());
  Forward forward;
  ReadHead(r, &forward);
  forward.settled_below = r.Varint();
  const uint64_t count = r.Varint();
  // A size takes at least one byte and a command at least its tag, so a higher count is invalid.
  if (!r.ok() || count > r.rest().size() / (1 + kCommandTagBytes)) {
    return Status(StatusCode::kInvalidArgument, "malformed forward frame");
  }
  std::vector<uint64_t> sizes;
  sizes.reserve(count);
  for (uint64_t i = 0; i < count; ++i) sizes.push_back(r.Varint());
  forward.commands.reserve(count);
  for (const uint64_t size : sizes) {
    const std::string_view command = r.Bytes(size);
    if (!r.ok() || size < kCommandTagBytes) {
      return Status(StatusCode::kInvalidArgument, "malformed forward frame");
    }
    forward.commands.push_back(
        payload.Slice(static_cast<size_t>(command.data() - payload.data()), command.size()));
  }
  if (!r.done()) return Status(StatusCode::kInvalidArgument, "malformed forward frame");
  return forward;
}

transport::Frame EncodeForwardRefused(const ForwardRefused& refused) {
  transport::Frame frame;
  WireWriter w = WriteHead(FrameKind::kForwardRefused, refused, &frame);
  w.Varint(refused.sequences.size());
  for (const uint64_t sequence : refused.sequences) w.Varint(sequence);
  return frame;
}

Result<ForwardRefused> DecodeForwardRefused(const SharedBytes& payload) {
  WireReader r(payload.view());
  ForwardRefused refused;
  ReadHead(r, &refused);
  const uint64_t count = r.Varint();
  if (r.ok() && count <= r.rest().size()) {
    refused.sequences.reserve(count);
    for (uint64_t i = 0; i < count; ++i) refused.sequences.push_back(r.Varint());
    if (r.done()) return refused;
  }
  return Status(StatusCode::kInvalidArgument, "malformed forward-refused frame");
}

transport::Frame EncodeConfForward(const ConfForward& forward) {
  transport::Frame frame;
  WireWriter w = WriteHead(FrameKind::kConfForward, forward, &frame);
  w.Varint(forward.settled_below);
  frame.body = {forward.command};
  return frame;
}

Result<ConfForward> DecodeConfForward(const SharedBytes& payload) {
  WireReader r(payload.view());
  ConfForward forward;
  ReadHead(r, &forward);
  forward.settled_below = r.Varint();
  const size_t bytes = r.rest().size();
  if (!r.ok() || bytes < kCommandTagBytes) {
    return Status(StatusCode::kInvalidArgument, "malformed conf-forward frame");
  }
  forward.command = payload.Slice(payload.size() - bytes, bytes);
  return forward;
}

transport::Frame EncodeConfRefused(const ConfRefused& refused) {
  transport::Frame frame;
  WireWriter w = WriteHead(FrameKind::kConfRefused, refused, &frame);
  w.Varint(refused.sequence);
  w.U8(static_cast<uint8_t>(refused.why.code()));
  w.String(refused.why.message());
  return frame;
}

Result<ConfRefused> DecodeConfRefused(const SharedBytes& payload) {
  WireReader r(payload.view());
  ConfRefused refused;
  ReadHead(r, &refused);
  refused.sequence = r.Varint();
  const uint8_t code = r.U8();
  refused.why = WithReason({static_cast<StatusCode>(code), std::string(r.String())});
  if (!r.done() || code == 0 || code > static_cast<uint8_t>(StatusCode::kUnauthenticated)) {
    return Status(StatusCode::kInvalidArgument, "malformed conf-refused frame");
  }
  return refused;
}

}  // namespace cairn::replica
