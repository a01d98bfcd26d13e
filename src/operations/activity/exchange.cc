#include "src/operations/activity/exchange.h"

#include <functional>
#include <utility>
#include <vector>

#include "src/base/log.h"
#include "src/operations/activity/locks.h"
#include "src/store/auth/limit_records.h"

namespace cairn::activity {
namespace {

constexpr transport::Method<traffic::Poll, traffic::Findings> kPollMethod{
    152, 153, transport::Channel::kBulk};
// It is only told, so its answer's kind is never sent.
constexpr transport::Method<traffic::Spending, bool> kSpendingMethod{154, 155,
                                                                     transport::Channel::kControl};

// A user may get ahead of its limit by what it spends elsewhere in this time, and pays that back.
constexpr env::Duration kSpendingInterval = env::milliseconds(100);
constexpr env::Duration kIdleInterval = env::seconds(1);
constexpr env::Duration kPollTimeout = env::seconds(1), kLocksTimeout = env::milliseconds(300);

}  // namespace

Exchange::Exchange(member::HostView& host, traffic::Meter& meter)
    : host_(host),
      meter_(meter),
      polls_(host.executor(), host.sender(), kPollMethod, std::bind_front(&Exchange::Answer, this)),
      spending_(host.executor(), host.sender(), kSpendingMethod,
                [this](const traffic::Spending& spending, const auto&) {
                  meter_.allowances()->AddSpending(spending, /*own=*/false, host_.executor().Now());
                }),
      tick_(host.executor()) {
  host.SetFrameHandler(kPollMethod.request_kind, kSpendingMethod.request_kind,
                       [this](NodeId from, uint8_t kind, const SharedBytes& payload) {
                         kind == kSpendingMethod.request_kind
                             ? spending_.OnFrame(from, kind, payload.view())
                             : polls_.OnFrame(from, kind, payload.view());
                       });
  tick_.Soon([this] { Tick(); });
}

Exchange::~Exchange() {
  host_.SetFrameHandler(kPollMethod.request_kind, kSpendingMethod.request_kind, nullptr);
}

void Exchange::ReadLimits() {
  member::StoreCopy& first = host_.group();
  if (!first.damage().ok()) return;  // the last known ones stay
  std::optional<std::string> changes = first.store().System(auth::kLimitChangesKey);
  if (changes == limit_changes_) return;
  limit_changes_ = std::move(changes);
  meter_.SetLimits(auth::ReadLimits(first.store()));
  tick_.Soon([this] { Tick(); });
}

void Exchange::Tick() {
  ReadLimits();
  meter_.DropExpired(host_.executor().Now());
  const traffic::Spending spent = meter_.allowances()->TakeSpending();
  for (const membership::Member& member : host_.cluster().members) {
    if (!spent.empty() && member.id != host_.self() && !member.is_witness)
      spending_.Tell(member.id, spent);
  }
  tick_.After(meter_.has_limits() ? kSpendingInterval : kIdleInterval, [this] { Tick(); });
}

void Exchange::Answer(const traffic::Poll& poll, const Polls::Reply& reply) {
  const env::Time now = host_.executor().Now();
  traffic::Findings found = meter_.Take(poll, now);
  if (!poll.reader.empty() || poll.view == traffic::View::kTrace || poll.round == 0)
    return reply(found);
  host_.AskAll<Locks>(
      now + kLocksTimeout,
      [&meter = meter_](member::HostView& view) { return FindLocks(view, meter); },
      [reply, all = std::move(found)](const std::vector<std::optional<Locks>>& of_loops) mutable {
        for (const std::optional<Locks>& locks : of_loops)
          all.Add({.locks = locks.value_or(Locks())});
        reply(all);
      });
}

env::Routine<traffic::Findings> Exchange::Gather(traffic::Poll poll) {
  std::vector<std::pair<std::string, env::Future<Result<traffic::Findings>>>> asked;
  for (const membership::Member& member : host_.cluster().members) {
    if (member.is_witness) continue;
    auto& [name, answer] = asked.emplace_back();
    name = member.name.empty() ? log::Hex(member.id.value) : member.name;
    if (member.id == host_.self()) {
      Answer(poll, answer.Setter());
    } else {
      polls_.Call(member.id, poll, host_.executor().Now() + kPollTimeout, answer.Setter());
    }
  }
  traffic::Findings all;
  for (const auto& each : asked) {
    const Result<traffic::Findings> answer = co_await each.second;
    traffic::Findings found;
    if (answer.ok()) found = *answer;
    if (!answer.ok()) found.gaps.emplace_back("does not answer, so its requests are missing");
    for (std::string& gap : found.gaps) gap.insert(0, each.first + " ");
    for (traffic::Line& line : found.lines) line.member = each.first;
    all.Add(std::move(found));
  }
  std::erase_if(all.locks, [](const auto& lock) { return lock.second.waiters == 0; });
  co_return all;
}

}  // namespace cairn::activity
