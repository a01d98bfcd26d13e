#include "src/services/jobs/core/counters.h"

#include <algorithm>
#include <array>

#include "src/base/quoted.h"

namespace cairn::jobs {
namespace {

bool IsBuiltInCounter(std::string_view group, std::string_view name) {
  static constexpr std::array kNames = {counter::kMapInput,      counter::kMapOutput,
                                        counter::kMapSkipped,    counter::kCombineInput,
                                        counter::kCombineOutput, counter::kReduceGroups,
                                        counter::kReduceInput,   counter::kReduceOutput,
                                        counter::kShuffleBytes,  counter::kSpilled};
  return group == counter::kGroup && std::find(kNames.begin(), kNames.end(), name) != kNames.end();
}

}  // namespace

Status Counters::Add(std::string_view group, std::string_view name, int64_t amount) {
  const auto [found, added] = all_.try_emplace(Name(group, name), 0);
  if (added && !IsBuiltInCounter(group, name)) {
    if (own_ == kMaxCounters) {
      all_.erase(found);
      return {StatusCode::kResourceExhausted,
              "a job may have " + std::to_string(kMaxCounters) + " counters, and " + Quoted(name) +
                  " in the group " + Quoted(group) +
                  " is one more; write such counts to stdout instead"};
    }
    ++own_;
  }
  found->second =
      static_cast<int64_t>(static_cast<uint64_t>(found->second) + static_cast<uint64_t>(amount));
  return OkStatus();
}

Status Counters::Add(const Counters& other) {
  Status first;
  for (const auto& [name, amount] : other.all_) {
    Status status = Add(name.first, name.second, amount);
    if (first.ok()) first = std::move(status);
  }
  return first;
}

void Counters::AddBuiltIn(std::string_view name, uint64_t amount) {
  CHECK(IsBuiltInCounter(counter::kGroup, name));
  (void)Add(counter::kGroup, name, static_cast<int64_t>(amount));
}

int64_t Counters::Get(std::string_view group, std::string_view name) const {
  const auto found = all_.find(Name(group, name));
  return found == all_.end() ? 0 : found->second;
}

}  // namespace cairn::jobs
