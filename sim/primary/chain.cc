#include "sim/primary/chain.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>
#include <sstream>
#include <utility>

#include "src/base/checksum.h"
#include "src/base/text.h"
#include "src/env/sim/world.h"

namespace cairn::sim::pair {
namespace {

using primary::Outcome;

class Chain final : public primary::Program {
 public:
  Chain(env::Executor& executor, const primary::Seed& seed, bool saves, Slowest slowest,
        OnAnswer on_answer)
      : executor_(executor),
        random_(Checksum({seed.data(), seed.size()})),
        awaits_state_(saves),
        slowest_(std::move(slowest)),
        on_answer_(std::move(on_answer)) {}
  Chain(const Chain&) = delete;
  Chain& operator=(const Chain&) = delete;
  ~Chain() override { executor_.Cancel(timer_); }

  void Send(std::string_view line, int64_t time, size_t) override {
    if (line.starts_with(kHang)) return;
    timer_ = executor_.Schedule(executor_.Now() + env::sim::Upto(executor_.random(), slowest_()),
                                [this, answer = Answer(line, time)] { on_answer_(answer); });
  }
  Status CheckReplayable() override { return OkStatus(); }

 private:
  Result<std::string> Answer(std::string_view line, int64_t time) {
    if (std::exchange(awaits_state_, false)) {
      std::istringstream(std::string(line)) >> hash_ >> list_;
      return std::string("loaded");
    }
    if (line == kSaveLine) return fmt::format("{} {}", hash_, list_);
    if (line == kListLine) return list_;
    if (line.starts_with(kCrash)) return Status(StatusCode::kAborted, "has crashed");
    const uint64_t before = hash_;
    hash_ = Checksum(fmt::format("{} {} {}", line, time, random_.Next()), before);
    const auto place = std::ranges::count(list_, ',');
    list_.append(line).push_back(',');
    return fmt::format("{} {} {}", place, before, hash_);
  }

  env::Executor& executor_;
  Random random_;
  bool awaits_state_;
  const Slowest slowest_;
  OnAnswer on_answer_;
  env::TimerId timer_;
  uint64_t hash_ = 0;
  std::string list_;  // each input has a comma behind it
};

struct Link {
  size_t place = 0;
  uint64_t before = 0, after = 0;
  env::Time first_answered = env::Time::Never();
};

// The outcomes of all tries of one input.
struct Input {
  env::Time first_sent = env::Time::Never();
  bool may_have_run = false;
  const primary::Reply* final_reply = nullptr;
};

void CheckOrder(const std::vector<std::string_view>& list, const std::map<size_t, Link>& links,
                const std::map<std::string_view, Input>& inputs, Violations& violations) {
  env::Time last_sent{};
  for (size_t place = 0; place < list.size(); ++place) {
    const auto input = inputs.find(list[place]);
    if (input == inputs.end() || !input->second.may_have_run ||
        (input->second.final_reply && input->second.final_reply->outcome == Outcome::kFailed)) {
      return violations.Report("refusals", fmt::format("{} was refused, but has run", list[place]));
    }
    last_sent = std::max(last_sent, input->second.first_sent);
    const auto link = links.find(place);
    if (link == links.end()) continue;
    if (link->second.first_answered < last_sent)
      violations.Report("order", fmt::format("{} ran after a later request", list[place]));
    const auto next = links.find(place + 1);
    if (next != links.end() && next->second.before != link->second.after)
      violations.Report("answers", fmt::format("the answer after {} contradicts it", list[place]));
  }
}

}  // namespace

primary::StartProgram ChainProgram(env::Executor& executor, bool saves, const Slowest& slowest) {
  return [&executor, saves, slowest](const primary::Seed& seed, int64_t,
                                     primary::Program::OnAnswer on_answer) {
    return std::unique_ptr<primary::Program>(
        std::make_unique<Chain>(executor, seed, saves, slowest, std::move(on_answer)));
  };
}

void CheckTries(const std::vector<Try>& tries, std::string_view text, Violations& violations) {
  std::vector<std::string_view> list = Split(text, ',');
  list.pop_back();
  std::set<std::string_view> seen;
  for (const std::string_view input : list) {
    if (!seen.insert(input).second)
      return violations.Report("exactly once", fmt::format("{} has run twice", input));
  }
  std::map<std::string_view, Input> inputs;
  std::map<size_t, Link> links;
  for (const Try& each : tries) {
    Input& input = inputs[each.input];
    const Outcome outcome = each.reply.outcome;
    input.first_sent = std::min(input.first_sent, each.begun);
    input.may_have_run |= outcome == Outcome::kAnswered || outcome == Outcome::kUnknown;
    if (outcome != Outcome::kAnswered && outcome != Outcome::kFailed) continue;
    if (input.final_reply != nullptr && input.final_reply->text != each.reply.text)
      return violations.Report("answers", fmt::format("{} has got two answers", each.input));
    input.final_reply = &each.reply;
    if (outcome == Outcome::kFailed) continue;
    Link link;
    std::istringstream(each.reply.text) >> link.place >> link.before >> link.after;
    if (link.place >= list.size() || list[link.place] != each.input)
      return violations.Report("answers", fmt::format("the answer to {} is lost", each.input));
    Link& kept = links.emplace(link.place, link).first->second;
    kept.first_answered = std::min(kept.first_answered, each.ended);
  }
  CheckOrder(list, links, inputs, violations);
}

}  // namespace cairn::sim::pair
