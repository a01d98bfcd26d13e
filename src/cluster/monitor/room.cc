#include "src/cluster/monitor/room.h"

#include <algorithm>
#include <set>
#include <utility>

#include "src/cluster/monitor/words.h"

namespace cairn::monitor {
namespace {

// Stores make room by themselves from 75% on.
constexpr uint64_t kNearlyFullPercent = 80;
// A bucket refuses an upload that does not fit, so it never gets quite full.
constexpr uint64_t kFullPercent = 95;
constexpr size_t kMostNamedQuotas = 8;
constexpr char kFileSystemKind[] = "file_system";

uint64_t PercentOf(uint64_t used, uint64_t limit) {
  return static_cast<uint64_t>(
      std::min(100 * static_cast<double>(used) / static_cast<double>(limit), 1e9));
}

// A full store raises an alarm that stops all its writers, so it gets a warning at once.
void WarnEarly(const char* code, const char* advice, const char* page, Evidence* evidence) {
  if (evidence->state == cairnpb::Promise::KEPT) return;
  evidence->state = cairnpb::Promise::BROKEN;
  evidence->code = code;
  evidence->advice = advice;
  evidence->page = page;
}

void AddDefaultStore(const cairnpb::Report& report, std::vector<Evidence>* found) {
  const auto percent = [](const cairnpb::Member& member) {
    return PercentOf(member.data_bytes(), member.quota_bytes());
  };
  const cairnpb::Member* fullest = nullptr;
  for (const cairnpb::Member& member : report.members()) {
    if (member.quota_bytes() == 0) continue;
    if (fullest == nullptr || percent(member) > percent(*fullest)) fullest = &member;
  }
  if (fullest == nullptr) return;
  Evidence& evidence = found->emplace_back(RoomOf(Promise::kStoreRoom, "the default store",
                                                  fullest->data_bytes(), fullest->quota_bytes()));
  const bool alarm = std::ranges::count(report.alarms(), "NOSPACE", &cairnpb::Alarm::type) > 0;
  if (evidence.state != cairnpb::Promise::KEPT)
    evidence.text = "The quota is nearly used up on " + fullest->name() + ". " + evidence.text;
  WarnEarly(alarm ? "no_space" : "nearly_full",
            "Delete keys and compact, or raise the setting quota-backend-bytes, before puts fail.",
            "docs/operating/capacity.md#make-room", &evidence);
}

}  // namespace

Evidence RoomOf(Promise promise, const std::string& subject, uint64_t used, uint64_t limit) {
  const uint64_t percent = PercentOf(used, limit);
  return {.promise = promise,
          .state = percent >= kFullPercent         ? cairnpb::Promise::BROKEN
                   : percent >= kNearlyFullPercent ? cairnpb::Promise::AT_RISK
                                                   : cairnpb::Promise::KEPT,
          .subject = subject,
          .text = "T" + subject.substr(1) + " uses " + Grouped(percent) + "% of its quota of " +
                  Size(limit) + ".",
          .used = used,
          .limit = limit};
}

void Quotas::Add(uint64_t used, uint64_t limit, absl::FunctionRef<std::string()> subject) {
  if (limit == 0) return;
  const uint64_t percent = PercentOf(used, limit);
  ++count_;
  highest_percent_ = std::max(highest_percent_, percent);
  if (percent < kNearlyFullPercent) return;
  ++nearly_full_;
  const auto place = std::ranges::find_if(fullest_, [percent](const Evidence& other) {
    return PercentOf(*other.used, *other.limit) < percent;
  });
  if (place == fullest_.end() && fullest_.size() == kMostNamedQuotas) return;
  fullest_.insert(place, RoomOf(promise_, subject(), used, limit));
  if (fullest_.size() > kMostNamedQuotas) fullest_.pop_back();
}

std::vector<Evidence> Quotas::ToEvidence() const {
  std::string text = "Of " + subject_ + ", ";
  if (count_ == 0) {
    text += "none has a quota.";
  } else {
    text += Counted(count_, "has", "have") + " a quota. " +
            (nearly_full_ > 0 ? Counted(nearly_full_, "is", "are") + " nearly full."
                              : "The fullest uses " + Grouped(highest_percent_) + "%.");
  }
  std::vector<Evidence> all = fullest_;
  all.push_back({.promise = promise_, .subject = subject_, .text = std::move(text)});
  return all;
}

std::vector<Evidence> RoomOfStores(const cairnpb::Report& report) {
  Quotas quotas(Promise::kStoreRoom, "the named stores and volumes");
  std::set<std::string> alarmed;
  const auto add = [&](const cairnpb::Store& store, const char* noun) {
    quotas.Add(store.data_bytes(), store.quota_bytes(), [&] {
      std::string subject = noun + store.name();
      if (!store.alarms().empty()) alarmed.insert(subject);
      return subject;
    });
  };
  for (const cairnpb::Store& store : report.stores()) {
    if (store.kind() == kFileSystemKind) continue;
    add(store, store.kind() == "volume" ? "the volume " : "the store ");
    for (const cairnpb::Store& shard : store.shards()) add(shard, "the shard ");
  }
  std::vector<Evidence> found = quotas.ToEvidence();
  for (Evidence& evidence : found) {
    const bool volume = evidence.subject.starts_with("the volume ");
    WarnEarly(alarmed.contains(evidence.subject) ? "store_alarm" : "store_nearly_full",
              volume ? "Delete rows, or raise the quota."
                     : "Delete keys and compact, or use cairn store quota.",
              volume ? "docs/operating/volumes.md#space" : "docs/operating/stores.md", &evidence);
  }
  AddDefaultStore(report, &found);
  return found;
}

bool HasFileSystems(const cairnpb::Report& report) {
  return std::ranges::count(report.stores(), kFileSystemKind, &cairnpb::Store::kind) > 0;
}

}  // namespace cairn::monitor
