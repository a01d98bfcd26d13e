#include "src/cluster/leader/comparison_question.h"

#include "src/base/wire.h"
#include "src/store/command/query_kind.h"

namespace cairn::leader {
namespace {

constexpr auto kKind = static_cast<uint8_t>(command::QueryKind::kComparison);

void Append(const ComparedState& state, WireWriter* to) {
  to->Varint(static_cast<uint64_t>(state.revision));
  to->Varint(static_cast<uint64_t>(state.compacted_revision));
}

ComparedState ReadState(WireReader* from) {
  ComparedState state;
  state.revision = static_cast<int64_t>(from->Varint());
  state.compacted_revision = static_cast<int64_t>(from->Varint());
  return state;
}

}  // namespace

bool IsComparisonQuestion(std::string_view query) {
  return !query.empty() && static_cast<uint8_t>(query.front()) == kKind;
}

std::string Encode(const ComparisonQuestion& question) {
  std::string bytes;
  WireWriter w(&bytes);
  w.U8(kKind);
  w.U64(question.member.value);
  Append(question.state, &w);
  w.U8(question.hash.has_value() ? 1 : 0);
  if (question.hash.has_value()) w.U64(*question.hash);
  return bytes;
}

std::optional<ComparisonQuestion> DecodeComparisonQuestion(std::string_view bytes) {
  WireReader r(bytes);
  if (r.U8() != kKind) return std::nullopt;
  ComparisonQuestion question;
  question.member = NodeId(r.U64());
  question.state = ReadState(&r);
  if (r.U8() != 0) question.hash = r.U64();
  if (!r.done()) return std::nullopt;
  return question;
}

std::string Encode(const ComparisonAnswer& answer) {
  std::string bytes;
  WireWriter w(&bytes);
  w.U8(static_cast<uint8_t>(answer.verdict));
  Append(answer.next, &w);
  return bytes;
}

std::optional<ComparisonAnswer> DecodeComparisonAnswer(std::string_view bytes) {
  WireReader r(bytes);
  const uint8_t verdict = r.U8();
  if (verdict > static_cast<uint8_t>(ComparisonRound::Verdict::kDiffers)) return std::nullopt;
  ComparisonAnswer answer;
  answer.verdict = ComparisonRound::Verdict{verdict};
  answer.next = ReadState(&r);
  if (!r.done()) return std::nullopt;
  return answer;
}

}  // namespace cairn::leader
