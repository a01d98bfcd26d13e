#include "src/store/lease/entries.h"

#include "src/base/wire.h"

namespace cairn::lease {
std::string Encode(const Expire& expire) {
  std::string body;
  body.reserve(20 + expire.ids.size() * sizeof(int64_t));
  WireWriter w(&body);
  w.Varint(expire.term.value);
  w.Varint(expire.decided_at.value);
  for (const int64_t id : expire.ids) w.U64(static_cast<uint64_t>(id));
  return body;
}

std::string Encode(const Checkpoint& checkpoint) {
  std::string body;
  WireWriter w(&body);
  w.Varint(checkpoint.term.value);
  w.Varint(checkpoint.decided_at.value);
  for (const Checkpoint::Item& item : checkpoint.items) {
    w.U64(static_cast<uint64_t>(item.id));
    w.Varint(static_cast<uint64_t>(item.remaining));
  }
  return body;
}

std::optional<Expire> DecodeExpire(std::string_view body) {
  WireReader r(body);
  Expire expire;
  expire.term = Term(r.Varint());
  expire.decided_at = LogIndex(r.Varint());
  expire.ids.reserve(r.rest().size() / sizeof(int64_t));
  while (r.ok() && !r.rest().empty()) expire.ids.push_back(static_cast<int64_t>(r.U64()));
  if (!r.ok()) return std::nullopt;
  return expire;
}

std::optional<Checkpoint> DecodeCheckpoint(std::string_view body) {
  WireReader r(body);
  Checkpoint checkpoint;
  checkpoint.term = Term(r.Varint());
  checkpoint.decided_at = LogIndex(r.Varint());
  while (r.ok() && !r.rest().empty()) {
    const int64_t id = static_cast<int64_t>(r.U64());
    const auto remaining = static_cast<int64_t>(r.Varint());
    if (remaining < 0) return std::nullopt;
    checkpoint.items.push_back({id, remaining});
  }
  if (!r.ok()) return std::nullopt;
  return checkpoint;
}

}  // namespace cairn::lease
