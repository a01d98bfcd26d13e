#include "src/store/lease/entries.h"

#include "src/base/fields.h"

namespace cairn::lease {

void Fields(auto& io, Is<Expire> auto& v) {
  io(v.term, v.decided_at, codec::Fixed(codec::Rest(v.ids)));
}
void Fields(auto& io, Is<Checkpoint::Item> auto& v) {
  io(codec::Fixed(v.id), v.remaining);
  io.Check(v.remaining >= 0);
}
void Fields(auto& io, Is<Checkpoint> auto& v) { io(v.term, v.decided_at, codec::Rest(v.items)); }

std::string Encode(const Expire& expire) { return codec::Encode(expire); }

std::string Encode(const Checkpoint& checkpoint) { return codec::Encode(checkpoint); }

std::optional<Expire> DecodeExpire(std::string_view body) { return codec::Parse<Expire>(body); }

std::optional<Checkpoint> DecodeCheckpoint(std::string_view body) {
  return codec::Parse<Checkpoint>(body);
}

}  // namespace cairn::lease
