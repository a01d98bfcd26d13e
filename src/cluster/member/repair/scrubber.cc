#include "src/cluster/member/repair/scrubber.h"

#include <algorithm>
#include <utility>

#include "src/base/log.h"
#include "src/cluster/member/snapshots/file_sets.h"
#include "src/env/lanes.h"

namespace cairn::member {
namespace {

// Comparing two families takes more processor time than disk. So after each piece it rests for this
// many times as long as the piece took, but not for long when the piece had to wait for a flush.
constexpr int kRestTimes = 20;
constexpr env::Duration kLongestRest = env::seconds(1);

}  // namespace

Scrubber::Scrubber(env::Env env, ScrubOptions options, wal::Wal& log, OnDamage on_log_damage)
    : executor_(env.executor),
      options_(options),
      log_(log),
      on_log_damage_(std::move(on_log_damage)) {
  // A start has just read the log.
  if (options_.bytes_per_second > 0) Then(options_.piece_bytes, [this] { CheckLog({}); });
}

void Scrubber::Add(GroupId group, mvcc::Store& store, mvcc::SortedFiles& files,
                   OnDamage on_damage) {
  stores_[group] = std::make_unique<Checked>(
      store, files, std::move(on_damage), executor_.NewWorker("scrub", env::Priority::kBackground));
}

void Scrubber::Remove(GroupId group) {
  if (stores_.erase(group) == 0 || group != current_) return;
  executor_.Cancel(timer_);
  Then(0, [this] { CheckNextStore(); });
}

void Scrubber::CheckStoreNow(GroupId group) {
  const auto found = stores_.find(group);
  if (found == stores_.end() || std::exchange(found->second->checks_now, true)) return;
  Checked& checked = *found->second;
  checked.work.Run([&files = checked.files](
                       const std::atomic<bool>& stop) { return VerifyParts(files, {}, stop); },
                   [this, &checked](const Status& verified) {
                     checked.checks_now = false;
                     if (verified.code() == StatusCode::kDataLoss)
                       Report(checked.on_damage, verified);
                   });
}

void Scrubber::Then(uint64_t bytes_read, env::Task step, env::Duration least_pause) {
  stats_.bytes += bytes_read;
  const auto pause = std::chrono::nanoseconds(
      static_cast<int64_t>(static_cast<double>(std::max<uint64_t>(bytes_read, 4096)) * 1e9 /
                           static_cast<double>(options_.bytes_per_second)));
  timer_ = executor_.Schedule(executor_.Now() + std::max<env::Duration>(pause, least_pause),
                              std::move(step));
}

void Scrubber::CheckLog(wal::CheckPlace from) {
  log_.Check(
      from, options_.piece_bytes, executor_.Guard([this](const Result<wal::CheckPlace>& next) {
        if (!next.ok()) return GiveUp(on_log_damage_, next.status());
        Then(options_.piece_bytes,
             [this, place = *next] { place.segment == 0 ? CheckNextStore() : CheckLog(place); });
      }));
}

void Scrubber::CheckNextStore() {
  const auto next = stores_.upper_bound(current_);
  if (next == stores_.end()) {
    if (!std::exchange(skipped_, false)) ++stats_.rounds;
    current_ = {};
    timer_ = executor_.Schedule(executor_.Now() + options_.pause, [this] { CheckLog({}); });
    return;
  }
  current_ = next->first;
  Checked& checked = *next->second;
  checked.work.Run([&files = checked.files](const std::atomic<bool>&) { return files.Parts(); },
                   [this, &checked](Result<Parts> parts) {
                     if (!parts.ok()) return GiveUp(checked.on_damage, parts.status());
                     CheckParts(checked, *std::move(parts));
                   });
}

void Scrubber::CheckParts(Checked& checked, Parts left) {
  if (left.empty()) return Then(0, [this, &checked] { CheckLatest(checked, {}); });
  const mvcc::SortedFiles::Part part = std::move(left.back());
  left.pop_back();
  checked.work.Run(
      [&files = checked.files, part](const std::atomic<bool>&) { return files.VerifyPart(part); },
      [this, &checked, bytes = part.bytes, left = std::move(left)](const Status& verified) mutable {
        if (!verified.ok()) return GiveUp(checked.on_damage, verified);
        Then(bytes, [this, &checked, left = std::move(left)]() mutable {
          CheckParts(checked, std::move(left));
        });
      });
}

// Each block may be intact although their contents contradict each other.
void Scrubber::CheckLatest(Checked& checked, std::string from) {
  const auto compared = [this, &checked, began = executor_.NowExact()](
                            const Result<std::optional<std::string>>& rest) {
    if (!rest.ok()) return GiveUp(checked.on_damage, rest.status());
    if (!rest->has_value()) return CheckNextStore();
    const env::Duration took = executor_.NowExact() - began;
    Then(
        options_.piece_bytes, [this, &checked, key = **rest] { CheckLatest(checked, key); },
        std::min(kRestTimes * took, kLongestRest));
  };
  checked.store.CompareLatest(std::move(from), options_.piece_bytes,
                              env::OnMain(checked.work.Guard(compared)));
}

// Skips the rest of the log, or of the current store.
void Scrubber::GiveUp(const OnDamage& tell, const Status& why) {
  if (why.code() == StatusCode::kResourceExhausted) {
    // Descriptors or memory are exhausted, which says nothing about the disk. The next round checks
    // it.
    log::Warn("the data on the disk could not be checked", {{"error", why}});
    skipped_ = true;
  } else {
    Report(tell, why);
  }
  CheckNextStore();
}

void Scrubber::Report(const OnDamage& tell, const Status& damage) {
  ++stats_.damages;
  log::Error("damage was found on the disk", {{"error", damage}});
  tell(damage);
}

}  // namespace cairn::member
