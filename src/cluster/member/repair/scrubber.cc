#include "src/cluster/member/repair/scrubber.h"

#include <algorithm>
#include <string>
#include <utility>

#include "src/base/log.h"
#include "src/cluster/background/report.h"
#include "src/cluster/member/snapshots/file_sets.h"
#include "src/env/loops.h"
#include "src/env/worker.h"

namespace cairn::member {
namespace {

// Comparing two families takes more processor time than disk. So after each piece it rests for this
// many times as long as the piece took, but not for long when the piece had to wait for a flush.
constexpr int kRestTimes = 20;
constexpr env::Duration kLongestRest = env::seconds(1);

}  // namespace

void Scrubber::Lead(wal::Wal& log, OnDamage on_log_damage, std::vector<Scrubber*> all) {
  if (options_.bytes_per_second == 0) return;
  rounds_.emplace(Rounds(log, std::move(on_log_damage), std::move(all))).Start();
}

void Scrubber::Add(GroupId group, mvcc::Store& store, mvcc::SortedFiles& files,
                   OnDamage on_damage) {
  stores_[group] = std::make_unique<Checked>(
      store, files, std::move(on_damage), executor_.NewWorker("scrub", env::Priority::kBackground));
}

void Scrubber::Remove(GroupId group) {
  if (stores_.erase(group) == 0 || group != current_) return;
  next_store_.After(PauseFor(0), [this] { CheckNextStore(); });
}

void Scrubber::CheckStoreNow(GroupId group) {
  const auto found = stores_.find(group);
  if (found == stores_.end() || std::exchange(found->second->checks_now, true)) return;
  Checked& checked = *found->second;
  const auto verify = [&files = checked.files, stop = checked.lifetime.ended()] {
    return VerifyParts(files, {}, *stop);
  };
  env::OnWorker(*checked.worker, verify, [this, &checked](const Status& verified) {
    checked.checks_now = false;
    if (verified.code() == StatusCode::kDataLoss) return Note(checked.on_damage, verified);
    background::LogFailure("check a store's files")(verified);
  });
}

env::Duration Scrubber::PauseFor(uint64_t bytes_read) {
  counters_.bytes += bytes_read;
  return env::Duration(
      static_cast<int64_t>(static_cast<double>(std::max<uint64_t>(bytes_read, 4096)) * 1e9 /
                           static_cast<double>(options_.bytes_per_second)));
}

env::Routine<> Scrubber::Rounds(wal::Wal& log, OnDamage on_log_damage, std::vector<Scrubber*> all) {
  co_await env::Sleep(executor_, PauseFor(options_.piece_bytes));  // a start has just read the log
  for (;;) {
    const Status found = co_await CheckLog(log);
    Note(on_log_damage, found);
    for (Scrubber* const each : all) {
      const auto check_stores = [each](const env::Reply<bool>& back) {
        each->stores_done_ = [back] { back(true); };
        each->CheckNextStore();
      };
      const env::Future<bool> checked = env::Ask<bool>(executor_, each->executor_, check_stores);
      co_await checked;
    }
    if (!counters_.skipped.exchange(false)) ++counters_.rounds;
    co_await env::Sleep(executor_, options_.pause);
  }
}

env::Routine<Status> Scrubber::CheckLog(wal::Wal& log) {
  for (wal::CheckPlace place;;) {
    const env::Future<Result<wal::CheckPlace>> checked;
    log.Check(place, options_.piece_bytes, checked.Setter());
    const Result<wal::CheckPlace> next = co_await checked;
    if (!next.ok()) co_return next.status();
    co_await env::Sleep(executor_, PauseFor(options_.piece_bytes));
    place = *next;
    if (place.segment == 0) co_return OkStatus();
  }
}

void Scrubber::CheckNextStore() {
  const auto next = stores_.upper_bound(current_);
  current_ = next != stores_.end() ? next->first : GroupId();
  if (next == stores_.end()) return std::exchange(stores_done_, nullptr)();
  Checked& checked = *next->second;
  checked.round.emplace(CheckStore(checked)).Start([this, &checked] {
    Note(checked.on_damage, checked.round->result());
    CheckNextStore();
  });
}

env::Routine<Status> Scrubber::CheckStore(Checked& checked) {
  mvcc::SortedFiles* const files = &checked.files;
  const auto listing = env::OnWorker(*checked.worker, [files] { return files->Parts(); });
  Result<std::vector<mvcc::SortedFiles::Part>> parts = co_await listing;
  if (!parts.ok()) co_return parts.status();
  for (; !parts->empty(); parts->pop_back()) {
    const auto verifying = env::OnWorker(
        *checked.worker, [files, part = parts->back()] { return files->VerifyPart(part); });
    const Status verified = co_await verifying;
    if (!verified.ok()) co_return verified;
    co_await env::Sleep(executor_, PauseFor(parts->back().bytes));
  }
  // Each block may be intact although their contents contradict each other.
  env::Duration pause = PauseFor(0);
  for (std::string from;;) {
    co_await env::Sleep(executor_, pause);
    const env::Time began = executor_.NowExact();
    const env::Future<Result<std::optional<std::string>>> compared;
    checked.store.CompareLatest(from, options_.piece_bytes, compared.Setter());
    const Result<std::optional<std::string>> rest = co_await compared;
    if (!rest.ok() || !rest->has_value()) co_return rest.status();
    from = **rest;
    const env::Duration took = executor_.NowExact() - began;
    pause = std::max(PauseFor(options_.piece_bytes), std::min(kRestTimes * took, kLongestRest));
  }
}

// After an error, the round skips the rest of the log, or of that store.
void Scrubber::Note(const OnDamage& tell, const Status& found) {
  if (found.ok()) return;
  if (found.code() == StatusCode::kResourceExhausted) {
    // Descriptors or memory are exhausted, which says nothing about the disk. The next round checks
    // it.
    log::Warn("the data on the disk could not be checked", {{"error", found}});
    counters_.skipped = true;
    return;
  }
  ++counters_.damages;
  log::Error("damage was found on the disk", {{"error", found}});
  tell(found);
}

}  // namespace cairn::member
