// Counters: what a task or a job has counted, by group and name.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "src/base/status.h"

namespace cairn::jobs {

// Of the programs' own counters. The built-in ones come on top.
inline constexpr size_t kMaxCounters = 120;

// The built-in counters, under Hadoop's names. A task has only those that concern it.
namespace counter {
inline constexpr std::string_view kGroup = "Map-Reduce Framework";
inline constexpr std::string_view kMapInput = "Map input records";
inline constexpr std::string_view kMapOutput = "Map output records";
inline constexpr std::string_view kMapSkipped = "Map skipped records";
inline constexpr std::string_view kCombineInput = "Combine input records";
inline constexpr std::string_view kCombineOutput = "Combine output records";
inline constexpr std::string_view kReduceGroups = "Reduce input groups";
inline constexpr std::string_view kReduceInput = "Reduce input records";
inline constexpr std::string_view kReduceOutput = "Reduce output records";
inline constexpr std::string_view kShuffleBytes = "Reduce shuffle bytes";
inline constexpr std::string_view kSpilled = "Spilled Records";
}  // namespace counter

class Counters {
 public:
  using Name = std::pair<std::string, std::string>;  // the group, and the name in it

  // Sums wrap around, so their order does not matter. ResourceExhausted: this would make more than
  // kMaxCounters. The counter is then left out, and the task or job should fail.
  Status Add(std::string_view group, std::string_view name, int64_t amount);
  Status Add(const Counters& other);
  // `name` is one of those above.
  void AddBuiltIn(std::string_view name, uint64_t amount);

  // 0 if there is no such counter.
  int64_t Get(std::string_view group, std::string_view name) const;
  const std::map<Name, int64_t>& all() const { return all_; }

  friend bool operator==(const Counters&, const Counters&) = default;

 private:
  std::map<Name, int64_t> all_;
  size_t own_ = 0;  // those that are not built in
};

}  // namespace cairn::jobs
