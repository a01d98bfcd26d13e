// The question that members ask their leader to compare their states, and its answer.
// docs/reference/formats/wire.md#comparison is the specification.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "src/base/fields.h"
#include "src/base/types.h"
#include "src/cluster/leader/comparison_round.h"

namespace cairn::leader {

// As for mvcc::HashScan::Limit.
struct ComparedPart {
  uint64_t versions = 0;
  std::string from;
};

void Fields(auto& io, Is<ComparedPart> auto& v) { io(v.versions, v.from); }

struct ComparisonQuestion {
  NodeId member;                 // the member that asks
  ComparedState state;           // the state that it hashes, or has hashed
  std::optional<uint64_t> hash;  // set once the state is hashed
};

struct ComparisonAnswer {
  ComparisonRound::Verdict verdict = ComparisonRound::Verdict::kOpen;
  ComparedState next;  // the state to hash next
};

// Whether this question to the leader is about a comparison.
bool IsComparisonQuestion(std::string_view query);

std::string Encode(const ComparisonQuestion& question);
std::string Encode(const ComparisonAnswer& answer);
// Nothing if the bytes are something else.
std::optional<ComparisonQuestion> DecodeComparisonQuestion(std::string_view bytes);
std::optional<ComparisonAnswer> DecodeComparisonAnswer(std::string_view bytes);

}  // namespace cairn::leader
