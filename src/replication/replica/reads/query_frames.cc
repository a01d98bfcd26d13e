#include "src/replication/replica/reads/query_frames.h"

#include <utility>

#include "src/base/wire.h"
#include "src/replication/replica/frame_kind.h"

namespace cairn::replica {
namespace {

constexpr size_t kMaxControlBytes = 64 << 10;

// A count is accepted only if the remaining bytes can hold that many items.
bool Plausible(const WireReader& r, uint64_t count, size_t least_bytes) {
  return r.ok() && count <= r.rest().size() / least_bytes;
}

}  // namespace

void SendQueryFrame(transport::Sender& sender, NodeId to, transport::Frame frame) {
  const bool bulk = frame.head.size() > kMaxControlBytes;
  sender.Send(to, bulk ? transport::Channel::kBulk : transport::Channel::kControl,
              std::move(frame));
}

transport::Frame EncodeQueries(const QueryFrame& frame) {
  transport::Frame to;
  to.kind = static_cast<uint8_t>(FrameKind::kQuery);
  WireWriter w(&to.head);
  w.Varint(frame.group.value);
  w.U64(frame.incarnation);
  w.Varint(frame.queries.size());
  for (const QueryFrame::Query& query : frame.queries) {
    w.Varint(query.number);
    w.String(query.bytes);
  }
  return to;
}

transport::Frame EncodeAnswers(const AnswerFrame& frame) {
  transport::Frame to;
  to.kind = static_cast<uint8_t>(FrameKind::kAnswer);
  WireWriter w(&to.head);
  w.Varint(frame.group.value);
  w.U64(frame.incarnation);
  w.Varint(frame.answers.size());
  for (const AnswerFrame::Answer& answer : frame.answers) {
    w.Varint(answer.number);
    w.U8(static_cast<uint8_t>(answer.code));
    w.String(answer.bytes);
  }
  return to;
}

Result<QueryFrame> DecodeQueries(std::string_view payload) {
  WireReader r(payload);
  QueryFrame frame;
  frame.group = GroupId(r.Varint());
  frame.incarnation = r.U64();
  const uint64_t count = r.Varint();
  if (Plausible(r, count, 2)) {
    frame.queries.reserve(count);
    for (uint64_t i = 0; i < count; ++i) {
      const uint64_t number = r.Varint();
      frame.queries.push_back({number, r.String()});
    }
    if (r.done()) return frame;
  }
  return Status(StatusCode::kInvalidArgument, "malformed query frame");
}

Result<AnswerFrame> DecodeAnswers(std::string_view payload) {
  WireReader r(payload);
  AnswerFrame frame;
  frame.group = GroupId(r.Varint());
  frame.incarnation = r.U64();
  const uint64_t count = r.Varint();
  if (Plausible(r, count, 3)) {
    frame.answers.reserve(count);
    bool known = true;
    for (uint64_t i = 0; i < count; ++i) {
      const uint64_t number = r.Varint();
      const uint8_t code = r.U8();
      known = known && code <= static_cast<uint8_t>(StatusCode::kUnauthenticated);
      frame.answers.push_back({number, static_cast<StatusCode>(code), r.String()});
    }
    if (r.done() && known) return frame;
  }
  return Status(StatusCode::kInvalidArgument, "malformed answer frame");
}

}  // namespace cairn::replica
