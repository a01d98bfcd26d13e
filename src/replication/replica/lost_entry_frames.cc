#include "src/replication/replica/lost_entry_frames.h"

#include <utility>

#include "src/base/wire.h"
#include "src/replication/replica/frame_kind.h"

namespace cairn::replica {
namespace {

Status Malformed() { return {StatusCode::kInvalidArgument, "malformed frame about lost entries"}; }

}  // namespace

transport::Frame EncodeEntriesWanted(const EntriesWanted& wanted) {
  std::string head;
  WireWriter w(&head);
  w.Varint(wanted.group.value);
  w.Varint(wanted.ids.size());
  for (const raft::EntryId id : wanted.ids) {
    w.Varint(id.term.value);
    w.Varint(id.index.value);
  }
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
  std::string head;
  WireWriter w(&head);
  w.Varint(found.group.value);
  w.Varint(found.entry.term.value);
  w.Varint(found.entry.index.value);
  w.U8(static_cast<uint8_t>(found.entry.type));
  w.U8(found.gone ? 1 : 0);
  transport::Frame frame{static_cast<uint8_t>(FrameKind::kEntryFound), std::move(head), {}};
  if (!found.entry.data.empty()) frame.body.push_back(found.entry.data);
  return frame;
}

Result<EntryFound> DecodeEntryFound(const SharedBytes& payload) {
  WireReader r(payload.view());
  EntryFound found;
  found.group = GroupId(r.Varint());
  found.entry.term = Term(r.Varint());
  found.entry.index = LogIndex(r.Varint());
  const uint8_t type = r.U8();
  const uint8_t gone = r.U8();
  if (!r.ok() || type > static_cast<uint8_t>(raft::EntryType::kConfChange) || gone > 1) {
    return Malformed();
  }
  found.entry.type = static_cast<raft::EntryType>(type);
  found.gone = gone == 1;
  const size_t bytes = r.rest().size();
  if (bytes > 0) found.entry.data = payload.Slice(payload.size() - bytes, bytes);
  return found;
}

}  // namespace cairn::replica
