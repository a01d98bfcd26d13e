#include "src/cluster/monitor/history.h"

#include <algorithm>
#include <string_view>

#include "src/base/log.h"
#include "src/cluster/monitor/json.h"
#include "src/cluster/monitor/words.h"

namespace cairn::monitor {
namespace {

using cairnpb::Calls;
using cairnpb::Work;

// An election may fail a request or two.
constexpr uint64_t kLeastFailures = 3;
// Failures are told for this long after the last, or for less once other requests succeed.
constexpr int kFailureTicks = 30, kOutlivedFailureTicks = 5;
// Those that something else explains are told only while they go on.
constexpr int kExplainedFailureTicks = 2;
// A request that began in an outage may time out this long after its end.
constexpr int kAftermathTicks = 12;
// A member's figures may be this old when they arrive.
constexpr int kLateTicks = 3;

// Lasting warnings that fail no request, such as `one_copy`, must not excuse any.
bool ExplainsFailures(const cairnpb::Problem& problem) {
  constexpr std::string_view kBeginnings[] = {
      "member_",           "broken_link",       "store_no_leader",   "store_alarm",
      "store_degraded",    "disk_nearly_full",  "objects_no_disk",   "objects_disk_away",
      "objects_disk_lost", "objects_disk_full", "objects_unreadable"};
  return problem.severity() == cairnpb::Problem::CRITICAL ||
         std::ranges::any_of(kBeginnings, [&](std::string_view beginning) {
           return problem.code().starts_with(beginning);
         });
}

void AddLeaders(const cairnpb::Store& store, std::map<uint64_t, std::string>* leaders) {
  (*leaders)[store.id()] = store.leader();
  for (const cairnpb::Store& shard : store.shards()) AddLeaders(shard, leaders);
}

// `sign` is 1 or -1.
void Add(const Calls& calls, int sign, Calls* to) {
  to->set_count(to->count() + sign * calls.count());
  to->set_failed(to->failed() + sign * calls.failed());
  to->set_seconds(to->seconds() + sign * calls.seconds());
}

void Add(const Work& work, int sign, Work* to) {
  to->set_seconds(to->seconds() + sign * work.seconds());
  Add(work.writes(), sign, to->mutable_writes());
  Add(work.reads(), sign, to->mutable_reads());
  Add(work.syncs(), sign, to->mutable_syncs());
  for (const auto& [name, calls] : work.requests())
    Add(calls, sign, &(*to->mutable_requests())[name]);
}

float MeanMs(const Calls& calls) {
  return static_cast<float>(1000 * calls.seconds() / static_cast<double>(calls.count()));
}

}  // namespace

Work WorkBetween(const Work& earlier, const Work& later) {
  Work between = later;
  Add(earlier, -1, &between);
  return between;
}

void History::AddWork(NodeId member, const Work& work) {
  const std::string id = log::Hex(member.value);
  Add(work, 1, &gathered_[id].work);
  for (const auto& [service, calls] : work.requests()) {
    if (calls.failed() > 0) {
      Failures& failures = failures_[{id, service}];
      failures = {.count = failures.count + calls.failed(), .explained = aftermath_ticks_ > 0};
    } else if (const auto known = failures_.find({id, service}); known != failures_.end()) {
      known->second.served_since |= calls.count() > 0;
    }
  }
}

void History::AddFailures(const cairnpb::Report& report, Risks* risks) const {
  for (const auto& [where, failures] : failures_) {
    if (failures.count < kLeastFailures) continue;
    if (failures.served_since && failures.quiet_ticks > kOutlivedFailureTicks) continue;
    const auto member = std::ranges::find(report.members(), where.first, &cairnpb::Member::id);
    if (member == report.members().end()) continue;
    if (member->role() == cairnpb::Member::LEARNER || learners_.contains(where.first)) continue;
    risks->push_back({"requests of a service fail",
                      where.second + " on " + member->name(),
                      {cairnpb::Problem::WARNING, "requests_fail",
                       "Clients of " + where.second + " get errors from " + member->name() + ": " +
                           Grouped(failures.count) + " requests have failed lately.",
                       "If no other problem explains it, read that member's log, and check its "
                       "disks for space and inodes."}});
  }
}

void History::AgeFailures(const cairnpb::Report& report) {
  // An election may begin and end between two ticks.
  std::map<uint64_t, std::string> leaders;
  for (const cairnpb::Store& store : report.stores()) AddLeaders(store, &leaders);
  const bool trouble = report.term() != term_ || leaders != leaders_ ||
                       std::ranges::any_of(report.problems(), ExplainsFailures);
  term_ = report.term();
  leaders_ = std::move(leaders);
  aftermath_ticks_ = trouble ? kAftermathTicks : std::max(aftermath_ticks_ - 1, 0);
  for (const cairnpb::Member& member : report.members()) {
    if (member.role() == cairnpb::Member::LEARNER) learners_[member.id()] = kLateTicks;
  }
  for (auto& [where, failures] : failures_) {
    // Clients notice a problem some seconds before the monitor does.
    failures.explained |= trouble && failures.quiet_ticks < kAftermathTicks;
    ++failures.quiet_ticks;
    // A learner sends clients elsewhere on purpose. Its promotion must not bring that up.
    if (learners_.contains(where.first)) failures.count = 0;
  }
  for (auto& [id, ticks] : learners_) --ticks;
  std::erase_if(learners_, [](const auto& learner) { return learner.second < 0; });
  std::erase_if(failures_, [](const auto& each) {
    const Failures& failures = each.second;
    return failures.quiet_ticks > (failures.explained ? kExplainedFailureTicks : kFailureTicks);
  });
}

void History::Tick(const cairnpb::Report& report) {
  AgeFailures(report);
  worst_ = std::max(worst_, report.health());
  for (const cairnpb::Member& member : report.members()) {
    uint64_t& highest = gathered_[member.id()].highest_lag;
    highest = std::max(highest, member.lag());
  }
  if (++ticks_ < kTicksPerSample) return;
  TakeSample(report);
  ticks_ = 0;
  worst_ = cairnpb::Report::UNKNOWN;
  gathered_.clear();
}

// Each member's rate is over its own seconds. So vitals that come late make no dip and no peak.
cairnpb::Load History::SumLoad() const {
  cairnpb::Load load;
  Work all;
  for (const auto& [id, gathered] : gathered_) {
    const Work& work = gathered.work;
    if (work.seconds() <= 0) continue;
    Add(work, 1, &all);
    const auto rate = [&work](uint64_t count) {
      return static_cast<float>(static_cast<double>(count) / work.seconds());
    };
    const Calls &writes = work.writes(), &reads = work.reads();
    load.set_writes_per_second(load.writes_per_second() + rate(writes.count() - writes.failed()));
    load.set_reads_per_second(load.reads_per_second() + rate(reads.count() - reads.failed()));
    load.set_failed_writes_per_second(load.failed_writes_per_second() + rate(writes.failed()));
    load.set_failed_reads_per_second(load.failed_reads_per_second() + rate(reads.failed()));
  }
  if (all.writes().count() > 0) load.set_write_ms(MeanMs(all.writes()));
  if (all.reads().count() > 0) load.set_read_ms(MeanMs(all.reads()));
  return load;
}

void History::SampleServices() {
  struct Sum {
    double per_second = 0, failed_per_second = 0;
    Calls calls;
  };
  std::map<std::string, Sum> sums;
  for (const auto& [id, gathered] : gathered_) {
    if (gathered.work.seconds() <= 0) continue;
    for (const auto& [service, calls] : gathered.work.requests()) {
      Sum& sum = sums[service];
      sum.per_second += static_cast<double>(calls.count()) / gathered.work.seconds();
      sum.failed_per_second += static_cast<double>(calls.failed()) / gathered.work.seconds();
      Add(calls, 1, &sum.calls);
    }
  }
  for (const auto& [name, sum] : sums) {
    cairnpb::Sample::OfService& service = *latest_.add_services();
    service.set_name(name);
    service.set_requests_per_second(static_cast<float>(sum.per_second));
    service.set_failed_per_second(static_cast<float>(sum.failed_per_second));
    if (sum.calls.count() > 0) service.set_request_ms(MeanMs(sum.calls));
  }
}

void History::TakeSample(const cairnpb::Report& report) {
  latest_.Clear();
  latest_.set_time_ms(report.time_ms());
  latest_.set_health(worst_);
  latest_.set_keys(report.keys());
  *latest_.mutable_load() = SumLoad();
  SampleServices();
  for (const cairnpb::Jobs::Worker& worker : report.jobs().workers())
    latest_.set_busy_slots(latest_.busy_slots() + worker.busy_slots());
  for (const cairnpb::Member& member : report.members()) {
    const Gathered& gathered = gathered_.at(member.id());
    cairnpb::Sample::OfMember* to = latest_.add_members();
    to->set_id(member.id());
    if (member.has_lag()) to->set_lag(gathered.highest_lag);
    if (member.has_data_bytes()) to->set_data_bytes(member.data_bytes());
    if (member.has_log_bytes()) to->set_log_bytes(member.log_bytes());
    if (gathered.work.syncs().count() > 0) to->set_sync_ms(MeanMs(gathered.work.syncs()));
  }
  // The clock may have been set back.
  while (!samples_.empty() && samples_.back().time_ms >= report.time_ms()) samples_.pop_back();
  if (samples_.size() == kMostSamples) samples_.pop_front();
  samples_.push_back({report.time_ms(), ToJson(latest_)});
  samples_.back().json.shrink_to_fit();
}

void History::Describe(cairnpb::Report* report) const {
  if (latest_.has_load()) *report->mutable_load() = latest_.load();
  for (cairnpb::Service& service : *report->mutable_services()) {
    for (const cairnpb::Sample::OfService& sampled : latest_.services()) {
      if (sampled.name() != service.name()) continue;
      service.set_requests_per_second(sampled.requests_per_second());
      if (sampled.has_request_ms()) service.set_request_ms(sampled.request_ms());
    }
  }
  for (cairnpb::Member& member : *report->mutable_members()) {
    if (member.has_unreached_seconds()) continue;
    for (const cairnpb::Sample::OfMember& sampled : latest_.members()) {
      if (sampled.id() == member.id() && sampled.has_sync_ms())
        member.set_sync_ms(sampled.sync_ms());
    }
  }
}

std::string History::Json(int64_t after_ms) const {
  std::string json = "[";
  for (const Kept& sample : samples_) {
    if (sample.time_ms <= after_ms) continue;
    if (json.size() > 1) json += ',';
    json += sample.json;
  }
  json += ']';
  return json;
}

}  // namespace cairn::monitor
