#include "src/store/lease/query.h"

#include "src/base/wire.h"

namespace cairn::lease {

std::string Encode(const Query& query) {
  std::string bytes;
  WireWriter w(&bytes);
  w.U8(static_cast<uint8_t>(query.kind));
  if (query.kind == command::QueryKind::kNothing) return bytes;
  w.U64(static_cast<uint64_t>(query.id));
  return bytes;
}

std::optional<Query> DecodeQuery(std::string_view bytes) {
  WireReader r(bytes);
  Query query;
  query.kind = static_cast<command::QueryKind>(r.U8());
  if (query.kind > command::QueryKind::kTimeToLive) return std::nullopt;
  if (query.kind != command::QueryKind::kNothing) query.id = static_cast<int64_t>(r.U64());
  if (!r.done()) return std::nullopt;
  return query;
}

std::string EncodeKeepAliveAnswer(int64_t ttl) {
  std::string bytes;
  WireWriter(&bytes).Varint(static_cast<uint64_t>(ttl));
  return bytes;
}

std::optional<int64_t> DecodeKeepAliveAnswer(std::string_view bytes) {
  WireReader r(bytes);
  const auto ttl = static_cast<int64_t>(r.Varint());
  if (!r.done() || ttl < 0) return std::nullopt;
  return ttl;
}

std::string Encode(const TimeToLive& answer) {
  std::string bytes;
  WireWriter w(&bytes);
  w.Varint(static_cast<uint64_t>(answer.granted));
  if (answer.granted == 0) return bytes;
  w.Varint(static_cast<uint64_t>(answer.remaining));
  return bytes;
}

std::optional<TimeToLive> DecodeTimeToLive(std::string_view bytes) {
  WireReader r(bytes);
  TimeToLive answer;
  answer.granted = static_cast<int64_t>(r.Varint());
  if (answer.granted != 0) answer.remaining = static_cast<int64_t>(r.Varint());
  if (!r.done() || answer.granted < 0 || answer.remaining < 0) return std::nullopt;
  return answer;
}

}  // namespace cairn::lease
