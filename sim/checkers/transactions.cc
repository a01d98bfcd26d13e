#include "sim/checkers/transactions.h"

#include <algorithm>
#include <string>

#include "sim/checkers/operation_tag.h"
#include "src/base/check.h"

namespace cairn::sim {
namespace {

class Checker {
 public:
  Checker(const History& history, const Reference& reference, Violations& violations)
      : ops_(history.operations()),
        reference_(reference),
        violations_(violations),
        places_(ops_.size(), kNowhere) {}

  void CheckAnswer(size_t place, const Committed& entry);
  void CheckRead(const Operation& op);
  void CheckReads() {
    for (const Operation& op : ops_) {
      if (op.reads()) CheckRead(op);
    }
  }
  void CheckRealTime();
  const std::map<size_t, int>& applied() const { return applied_; }

 private:
  static constexpr size_t kNowhere = SIZE_MAX;

  void Report(const std::string& what) { violations_.Report("transactions", what); }

  const std::vector<Operation>& ops_;
  const Reference& reference_;
  Violations& violations_;
  std::vector<size_t> places_;  // positions of the operations in the log
  std::map<size_t, int> applied_;
};

void Checker::CheckAnswer(size_t place, const Committed& entry) {
  const std::optional<size_t> number = TaggedOperation(entry.command);
  if (!number.has_value()) return;
  CHECK_LT(*number, ops_.size());
  const Operation& op = ops_[*number];
  const Result<std::string>& right = reference_.answer(place);
  if (right.ok()) ++applied_[*number];
  if (places_[*number] == kNowhere) places_[*number] = place;
  if (op.outcome == Outcome::kOk) {
    const auto kind = static_cast<command::Kind>(entry.command[0]);
    if (!right.ok()) {
      Report("should have been refused with " + right.status().ToString() + ": " + op.ToString());
    } else if (const std::string told = ComparableAnswer(kind, op.reply); told != *right) {
      Report("wrong answer: " + op.ToString() + "\n--- answer\n" + told + "--- expected\n" +
             *right);
    }
  } else if (op.outcome == Outcome::kFailed && !right.ok() &&
             op.error.find(right.status().message()) == std::string::npos) {
    Report("refused for a different reason than " + right.status().ToString() + ": " +
           op.ToString());
  }
}

void Checker::CheckRead(const Operation& op) {
  if (op.outcome == Outcome::kFailed && op.kind == OpKind::kPast) {
    // A client had already heard of the requested revision, so it cannot be in the future. It can
    // only be compacted after a compaction.
    const bool future = op.error.find("future revision") != std::string::npos;
    const bool compacted = op.error.find("has been compacted") != std::string::npos;
    if (future || (compacted && op.at >= reference_.compacted())) {
      Report("refused without a reason: " + op.ToString());
    }
  }
  if (op.outcome != Outcome::kOk) return;
  if (op.kind == OpKind::kPast) {
    for (const Operation& compact : ops_) {
      if (compact.kind != OpKind::kCompact || compact.outcome != Outcome::kOk) continue;
      if (compact.returned < op.invoked && compact.at > op.at) {
        Report("should have been refused since " + compact.ToString() + ": " + op.ToString());
        return;
      }
    }
  }
  const int64_t revision = op.kind == OpKind::kPast ? op.at : op.revision;
  if (revision > reference_.revision()) {
    Report("read of a revision that never existed: " + op.ToString());
    return;
  }
  std::map<std::string, Found> right;
  const etcdserverpb::RangeResponse state = reference_.At(revision, op.key, op.range_end);
  for (const auto& kv : state.kvs()) {
    right[kv.key()] = {ParseValue(kv.value()), kv.mod_revision(), kv.version()};
  }
  if (right == op.found) return;
  Operation shown;
  shown.found = right;
  shown.outcome = Outcome::kOk;
  Report("wrong data at this revision: " + op.ToString() + "; expected " + shown.ToString());
}

void Checker::CheckRealTime() {
  std::vector<size_t> by_place;
  for (size_t i = 0; i < ops_.size(); ++i) {
    if (places_[i] != kNowhere && ops_[i].outcome != Outcome::kFailed) by_place.push_back(i);
  }
  std::sort(by_place.begin(), by_place.end(),
            [&](size_t a, size_t b) { return places_[a] > places_[b]; });
  const Operation* first = nullptr;  // of the operations later in the log, the first to return
  for (const size_t i : by_place) {
    const Operation& op = ops_[i];
    if (first != nullptr && first->returned < op.invoked) {
      Report("comes in the log before an operation that had ended when it started: " +
             op.ToString() + ", followed by " + first->ToString());
      return;
    }
    if (first == nullptr || op.returned < first->returned) first = &op;
  }
}

}  // namespace

std::map<size_t, int> CheckTransactions(const History& history, const std::vector<Committed>& log,
                                        const Reference& reference, Violations& violations) {
  Checker checker(history, reference, violations);
  for (size_t i = 0; i < log.size(); ++i) checker.CheckAnswer(i, log[i]);
  checker.CheckReads();
  checker.CheckRealTime();
  return checker.applied();
}

}  // namespace cairn::sim
