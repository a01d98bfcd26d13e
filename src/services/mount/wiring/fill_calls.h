// FillCalls: a member's part in `cairn fs clone` and `cairn fs create --from`.
//
// Each request may be repeated, at any member: the new file system's records say how far it is.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <variant>

#include "src/base/quoted.h"
#include "src/env/timer.h"
#include "src/services/frontend/call_table.h"
#include "src/services/mount/machine/origin.h"
#include "src/services/mount/wiring/copy_routines.h"
#include "src/services/mount/wiring/hosted_mounts.h"

namespace cairn::mount {

// Makes an incomplete file system, or finds the one that has this origin.
struct FillBegin {
  std::string name{};
  std::optional<int64_t> quota{};  // as in the map of stores; a clone may take its origin's
  std::string from{};              // the file system to clone; empty: the command has a backup
  std::string snapshot{};          // of that; empty: its present state
  std::string path{};
  uint64_t fingerprint = 0;  // of the saved records; random for a present state
};
void Fields(auto& io, Is<FillBegin> auto& v) {
  io(v.name, v.quota, v.from, v.snapshot, v.path, v.fingerprint);
}

// Adds the next part, or opens the file system if it has all. The member reads a clone's parts itself.
struct FillStep {
  GroupId group{};
  cmd::Fill part{};
  std::string bytes{};  // of the part's segments
};
void Fields(auto& io, Is<FillStep> auto& v) { io(v.group, v.part, v.bytes); }

using FillRequest = std::variant<FillBegin, FillStep>;

// Some bytes of a FillRequest, which may be larger than --max-request-bytes.
struct FillFragment {
  uint64_t request = 0;  // random
  uint64_t offset = 0;
  bool last = false;
  std::string bytes{};
};
void Fields(auto& io, Is<FillFragment> auto& v) { io(v.request, v.offset, v.last, v.bytes); }

// An error of the call itself means that the request should be repeated.
struct FillAnswer {
  std::string refusal{};  // not empty: the command fails with this
  bool resend = false;    // this member lacks the earlier fragments
  std::string warning{};
  GroupId group{};
  bool complete = false;
  FillNeed need{};
  uint64_t inodes = 0, data_bytes = 0;  // so far
};
void Fields(auto& io, Is<FillAnswer> auto& v) {
  io(v.refusal, v.resend, v.warning, v.group, v.complete, v.need, v.inodes, v.data_bytes);
  io.SkipRest();
}

// Only the first of its many calls counts as the change.
inline audit::Details DescribeFill(const FillFragment& fragment, const FillAnswer* answer) {
  uint8_t index = 0;
  FillBegin begin;
  if (fragment.offset != 0 || !codec::Decode(fragment.bytes, index, begin) || index != 0)
    return {.changes = false};
  return {true, "{\"name\":" + Quoted(begin.name) + ",\"from\":" + Quoted(begin.from) + '}',
          answer != nullptr ? answer->refusal : ""};
}

inline constexpr frontend::Call<FillFragment, FillAnswer> kFillCall{
    "/cairnpb.Mount/Fill", frontend::Permission::kRoot, DescribeFill};

// It lives on the first loop.
class FillCalls {
 public:
  using Work = env::Routine<Result<FillAnswer>>;

  // All outlive it.
  FillCalls(member::HostView& host, CopyRoutines& copies, objects::Node& node, HostedMounts& mounts)
      : host_(host), copies_(copies), node_(node), mounts_(mounts) {}

  Work Serve(const frontend::Incoming<kFillCall>& call);

 private:
  struct Plan;
  struct Upload {
    explicit Upload(env::Executor& executor) : expiry(executor) {}

    std::string bytes;
    env::Timer expiry;
  };
  struct ClonePart {
    cmd::Fill part;
    std::string warning;
  };

  Work Run(FillRequest& request, env::Time deadline);
  Work Begin(FillBegin& begin, env::Time deadline);
  // On the loop of the new file system.
  Work Step(FillStep& step, env::Time deadline, member::HostView& host, member::StoreCopy& group);
  env::Routine<Status> StoreBytes(FillStep& step, env::Time deadline, env::Executor& executor);
  env::Routine<Result<ClonePart>> NextOfClone(const Plan& plan, const FillAnswer& state,
                                              env::Time deadline, member::HostView& host);
  // On the loop of the origin.
  static env::Routine<Result<Plan>> PlanClone(Plan plan, const FillBegin& begin,
                                              member::HostView& host, member::StoreCopy& from);
  static env::Routine<Result<ClonePart>> ReadOrigin(const Plan& plan, const FillAnswer& state,
                                                    env::Time deadline, member::HostView& host,
                                                    member::StoreCopy& from);

  member::HostView& host_;
  CopyRoutines& copies_;
  objects::Node& node_;
  HostedMounts& mounts_;
  std::map<uint64_t, Upload> uploads_;
  size_t requests_ = 0;
};

}  // namespace cairn::mount
