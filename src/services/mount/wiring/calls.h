// The call behind `cairn fs`. The member writes the text that is printed.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "src/base/fields.h"
#include "src/base/quoted.h"
#include "src/services/frontend/call.h"
#include "src/services/mount/machine/schedule.h"

namespace cairn::mount {

// In the map of stores, 0 would mean the members' default.
inline int64_t QuotaInMap(uint64_t bytes) {
  return bytes == 0 ? -1 : static_cast<int64_t>(std::min<uint64_t>(bytes, INT64_MAX));
}

using SubtreeOwner = std::pair<uint32_t, uint32_t>;  // user and group

struct OperatorRequest {
  // Their numbers never change.
  enum class Verb : uint8_t {
    kList,
    kCreate,
    kAwait,
    kStatus,
    kQuota,
    kEvict,
    kFsck,
    kDisarm,
    kRemove,
    kSnapshot,
    kSnapshots,
    kRemoveSnapshot,
    kSchedule,
    kSubtree,
    kSubtrees,
    kSubtreeQuota,
    kSetup
  };

  Verb verb = Verb::kList;
  std::string name{};
  // A quota (0: none), a session, the id of a check (0: a new one), seconds, or 1 for --force and --json.
  uint64_t number = 0;
  std::string text{};                   // a snapshot's name, a schedule's rule, or a subtree's path
  std::optional<SubtreeOwner> owner{};  // of a subtree
};
void Fields(auto& io, Is<OperatorRequest> auto& v) {
  io(v.verb, v.name, v.number);
  io.Tail(!v.text.empty(), v.text);
  io.Tail(v.owner.has_value(), v.owner);
}

struct SubtreeSetup {
  std::string path{};            // where it is now
  std::string permitted_path{};  // differs once a folder above it was renamed
  uint64_t quota = 0;            // 0: none
  SubtreeOwner owner{};
  bool incomplete = false;
};
void Fields(auto& io, Is<SubtreeSetup> auto& v) {
  io(v.path, v.permitted_path, v.quota, v.owner, v.incomplete);
}

// For `cairn apply`.
struct FileSystemSetup {
  Schedule schedule{};
  std::vector<SubtreeSetup> subtrees{};
};
void Fields(auto& io, Is<FileSystemSetup> auto& v) { io(v.schedule, v.subtrees); }

// An error of the call itself means that another member should be asked.
struct OperatorAnswer {
  std::string output{};
  std::string refusal{};    // not empty: the command fails with this
  uint64_t pending = 0;     // not 0: ask this member again, with this number
  bool incomplete = false;  // the refusal is only that a check could not read everything
  std::optional<FileSystemSetup> setup{};  // for Verb::kSetup
};
void Fields(auto& io, Is<OperatorAnswer> auto& v) {
  io(v.output, v.refusal, v.pending);
  io.Tail(v.incomplete || v.setup, v.incomplete);
  io.Tail(v.setup.has_value(), v.setup);
  io.SkipRest();
}

inline audit::Details DescribeOperation(const OperatorRequest& asked,
                                        const OperatorAnswer* answer) {
  // By OperatorRequest::Verb. Those without a name change nothing.
  constexpr auto kVerbs = std::to_array<std::string_view>(
      {"", "create", "", "", "quota", "evict", "", "disarm", "rm", "snapshot", "", "snapshot rm",
       "schedule", "subtree", "", "quota", ""});
  const auto index = static_cast<size_t>(asked.verb);
  const std::string_view verb = index < kVerbs.size() ? kVerbs[index] : "other";
  return {!verb.empty(),
          "{\"verb\":" + Quoted(verb) + ",\"name\":" + Quoted(asked.name) + ",\"number\":" +
              std::to_string(asked.number) + ",\"text\":" + Quoted(asked.text) + '}',
          answer != nullptr ? answer->refusal : ""};
}

inline constexpr frontend::Call<OperatorRequest, OperatorAnswer> kOperatorCall{
    "/cairnpb.Mount/Operate", frontend::Permission::kRoot, DescribeOperation};

}  // namespace cairn::mount
