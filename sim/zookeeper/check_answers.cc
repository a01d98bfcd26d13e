#include <absl/strings/escaping.h>

#include <algorithm>

#include "sim/zookeeper/checkers.h"

namespace cairn::sim::zk {
namespace {

std::string Show(const Model::Answer& answer) {
  return fmt::format("error {} and body {}", static_cast<int>(answer.error),
                     absl::BytesToHexString(answer.body));
}

}  // namespace

void CheckAnswers(const Dialogue& dialogue, const Replay& replay, Violations& violations,
                  Excuses& excuses) {
  if (!replay.sessions().contains(dialogue.welcome.session)) return;
  const auto& writes = replay.sessions().at(dialogue.welcome.session).writes;
  int64_t seen = dialogue.hello.last_zxid;  // the state that the last request has met or left
  bool gap = false;                         // an earlier write was not applied
  for (const Exchange& e : dialogue.exchanges) {
    const auto report = [&](std::string_view checker, const std::string& what) {
      violations.Report(checker, dialogue.Describe(e) + ": " + what);
    };
    Model::Answer expected;
    if (!e.is_write()) {
      if (!e.answer) continue;
      if (e.zxid < std::exchange(seen, e.zxid)) return report("order", "it goes back in time");
      expected = replay.model().Read(e.request, e.zxid);
    } else if (const auto found = writes.find(e.request.xid); found != writes.end()) {
      const Replay::Outcome& outcome = found->second;
      if (outcome.zxid_before < seen) return report("order", "it has overtaken an earlier request");
      seen = outcome.zxid_after;
      expected = outcome.answer;
    } else {
      // The refusal may be lost, as any other error may.
      const bool adds = e.request.op != Op::kDelete && e.request.op != Op::kCloseSession;
      if (adds && !e.answer && excuses.MayLackSpace(e.asked, env::Time::Never())) continue;
      if (adds && e.answer && e.answer->error == Error::kSystemError &&
          excuses.MaybeExcuseNoSpace(e.asked, e.answered))
        continue;
      if (e.answer) return report("answers", "it is answered, but the log does not apply it");
      gap = true;
      continue;
    }
    if (gap) return report("order", "an earlier write of its connection was skipped");
    if (!e.answer) continue;
    if (e.zxid != seen || seen > replay.model().zxid()) {
      return report("answers", fmt::format("its zxid is {}, and the model's is {}", e.zxid,
                                           std::min(seen, replay.model().zxid())));
    }
    if (*e.answer != expected)
      return report("answers", Show(*e.answer) + ", and the model has " + Show(expected));
  }
}

void CheckFreshness(std::span<const Dialogue> dialogues, bool linearizable,
                    Violations& violations) {
  std::map<env::Time, int64_t> told{{env::Time(), 0}};  // the highest zxid in any reply so far
  for (const Dialogue& dialogue : dialogues) {
    for (const Exchange& e : dialogue.exchanges) {
      if (e.answer) told[e.answered] = std::max(told[e.answered], e.zxid);
    }
  }
  int64_t highest = 0;
  for (auto& [at, zxid] : told) zxid = highest = std::max(highest, zxid);
  for (const Dialogue& dialogue : dialogues) {
    for (const Exchange& e : dialogue.exchanges) {
      const bool shows_data = e.request.xid > 0 && e.request.op != Op::kAddWatch;
      if (!e.answer || !(linearizable ? shows_data : e.request.op == Op::kSync)) continue;
      // A refusal shows no data.
      if (e.is_write() && e.answer->error == Error::kSystemError) continue;
      const int64_t least = std::prev(told.lower_bound(e.asked))->second;
      if (e.zxid >= least) continue;
      return violations.Report("linearizability",
                               fmt::format("{}: it shows zxid {}, after a client was told of {}",
                                           dialogue.Describe(e), e.zxid, least));
    }
  }
}

}  // namespace cairn::sim::zk
