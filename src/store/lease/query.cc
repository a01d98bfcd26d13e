#include "src/store/lease/query.h"

#include "src/base/fields.h"

namespace cairn::lease {

void Fields(auto& io, Is<Query> auto& v) {
  io(codec::Fixed(v.kind));
  if (v.kind != command::QueryKind::kNothing) io(codec::Fixed(v.id));
  io.Check(v.kind <= command::QueryKind::kTimeToLive);
}

void Fields(auto& io, Is<TimeToLive> auto& v) {
  io(v.granted);
  if (v.granted != 0) io(v.remaining);
  io.Check(v.granted >= 0 && v.remaining >= 0);
}

std::string Encode(const Query& query) { return codec::Encode(query); }

std::optional<Query> DecodeQuery(std::string_view bytes) { return codec::Parse<Query>(bytes); }

std::string EncodeKeepAliveAnswer(int64_t ttl) { return codec::Encode(ttl); }

std::optional<int64_t> DecodeKeepAliveAnswer(std::string_view bytes) {
  const std::optional<int64_t> ttl = codec::Parse<int64_t>(bytes);
  return ttl >= 0 ? ttl : std::nullopt;
}

std::string Encode(const TimeToLive& answer) { return codec::Encode(answer); }

std::optional<TimeToLive> DecodeTimeToLive(std::string_view bytes) {
  return codec::Parse<TimeToLive>(bytes);
}

}  // namespace cairn::lease
