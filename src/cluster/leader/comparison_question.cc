#include "src/cluster/leader/comparison_question.h"

#include "src/base/file_fields.h"
#include "src/store/command/query_kind.h"

namespace cairn::leader {
namespace {

constexpr auto kKind = static_cast<uint8_t>(command::QueryKind::kComparison);

}  // namespace

void Fields(auto& io, Is<ComparedState> auto& v) { io(v.revision, v.compacted_revision); }
void Fields(auto& io, Is<ComparisonQuestion> auto& v) {
  io(codec::Always(kKind), codec::Fixed(v.member), v.state, codec::Fixed(codec::Loose(v.hash)));
  io.Tail(!v.state.part.empty(), v.state.part);
}
void Fields(auto& io, Is<ComparisonAnswer> auto& v) {
  io(codec::Fixed(v.verdict), v.next);
  io.Tail(!v.next.part.empty(), v.next.part);
  io.Check(v.verdict <= ComparisonRound::Verdict::kDiffers);
}

bool IsComparisonQuestion(std::string_view query) {
  return !query.empty() && static_cast<uint8_t>(query.front()) == kKind;
}

std::string Encode(const ComparisonQuestion& question) { return codec::Encode(question); }

std::optional<ComparisonQuestion> DecodeComparisonQuestion(std::string_view bytes) {
  return codec::Parse<ComparisonQuestion>(bytes);
}

std::string Encode(const ComparisonAnswer& answer) { return codec::Encode(answer); }

std::optional<ComparisonAnswer> DecodeComparisonAnswer(std::string_view bytes) {
  return codec::Parse<ComparisonAnswer>(bytes);
}

}  // namespace cairn::leader
