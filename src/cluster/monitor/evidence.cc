#include "src/cluster/monitor/evidence.h"

#include <algorithm>
#include <utility>

#include "src/cluster/monitor/words.h"

namespace cairn::monitor {
namespace {

constexpr size_t kMostEvidenceBytes = 600;

double UsedShare(const cairnpb::Evidence& evidence) {
  if (evidence.limit() == 0) return 0;
  return static_cast<double>(evidence.used()) / static_cast<double>(evidence.limit());
}

}  // namespace

cairnpb::Evidence ToMessage(const Evidence& evidence) {
  const auto cut = [](const std::string& text) {
    return Printable(std::string_view(text).substr(0, kMostEvidenceBytes));
  };
  cairnpb::Evidence to;
  to.set_promise(PromiseRules()[static_cast<size_t>(evidence.promise)].name);
  to.set_state(evidence.state);
  to.set_subject(cut(evidence.subject));
  to.set_text(cut(evidence.text));
  to.set_age_seconds(static_cast<uint64_t>(std::max<int64_t>(evidence.age / env::seconds(1), 0)));
  if (evidence.fresh_seconds) to.set_fresh_seconds(*evidence.fresh_seconds);
  if (evidence.used) to.set_used(*evidence.used);
  if (evidence.limit) to.set_limit(*evidence.limit);
  to.set_code(evidence.code);
  to.set_advice(cut(evidence.advice));
  to.set_command(cut(evidence.command));
  to.set_page(evidence.page);
  return to;
}

bool IsWorse(const cairnpb::Evidence& a, const cairnpb::Evidence& b) {
  return std::pair(a.state(), UsedShare(a)) > std::pair(b.state(), UsedShare(b));
}

void AddEvidence(const Evidence& evidence, cairnpb::Vitals* vitals) {
  cairnpb::Evidence added = ToMessage(evidence);
  cairnpb::Evidence* best = nullptr;
  int count = 0;
  for (cairnpb::Evidence& other : *vitals->mutable_evidence()) {
    if (other.promise() != added.promise()) continue;
    ++count;
    if (best == nullptr || IsWorse(*best, other)) best = &other;
  }
  if (count < kMostEvidence) {
    *vitals->add_evidence() = std::move(added);
  } else if (IsWorse(added, *best)) {
    *best = std::move(added);
  }
}

}  // namespace cairn::monitor
