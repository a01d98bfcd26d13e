#include "src/replication/replica/log/lost_entry_frames.h"

#include <utility>

#include "src/base/fields.h"
#include "src/replication/replica/frame_kind.h"

namespace cairn::replica {
namespace {

Status Malformed() { return {StatusCode::kInvalidArgument, "malformed frame about lost entries"}; }

}  // namespace

// The entry's data follows.
void Fields(auto& io, Is<EntryFound> auto& v) {
  io(v.group, v.entry.term, v.entry.index, codec::Fixed(v.entry.type), v.gone);
  io.Check(v.entry.type <= raft::EntryType::kConfChange);
}

transport::Frame EncodeEntriesWanted(const EntriesWanted& wanted) {
  std::string head = codec::Encode(wanted.group, wanted.ids.size());
  for (const raft::EntryId id : wanted.ids) codec::Append(&head, id.term, id.index);
  return {static_cast<uint8_t>(FrameKind::kEntriesWanted), std::move(head), {}};
}

Result<EntriesWanted> DecodeEntriesWanted(std::string_view payload) {
  WireReader r(payload);
  EntriesWanted wanted;
  wanted.group = GroupId(r.Varint());
  const uint64_t count = r.Varint();
  if (!r.ok() || count > kMaxEntriesWanted) return Malformed();
  for (uint64_t i = 0; i < count; ++i) {
    const Term term(r.Varint());
    wanted.ids.push_back({term, LogIndex(r.Varint())});
  }
  if (!r.done()) return Malformed();
  return wanted;
}

transport::Frame EncodeEntryFound(const EntryFound& found) {
  transport::Frame frame{static_cast<uint8_t>(FrameKind::kEntryFound), codec::Encode(found), {}};
  if (!found.entry.data.empty()) frame.body.push_back(found.entry.data);
  return frame;
}

Result<EntryFound> DecodeEntryFound(const SharedBytes& payload) {
  WireReader r(payload.view());
  EntryFound found;
  if (!codec::Read(r, found)) return Malformed();
  const size_t bytes = r.rest().size();
  if (bytes > 0) found.entry.data = payload.Slice(payload.size() - bytes, bytes);
  return found;
}

}  // namespace cairn::replica
