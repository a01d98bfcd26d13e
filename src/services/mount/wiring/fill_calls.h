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

#include "src/base/lifetime.h"
#include "src/cluster/member/group_observer.h"
#include "src/library/node/timer.h"
#include "src/services/common/service.h"
#include "src/services/mount/machine/origin.h"
#include "src/services/mount/wiring/hosted_mounts.h"

namespace cairn::mount {

// It needs the role root, takes a FillFragment, and answers with a FillAnswer.
inline constexpr char kFillCall[] = "/cairnpb.Mount/Fill";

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
  std::string_view bytes{};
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
}

class FillCalls final : private member::GroupObserver {
 public:
  // All outlive it.
  FillCalls(env::Executor& executor, member::HostView& host, objects::Node& node,
            HostedMounts& mounts, NodeId self);
  FillCalls(const FillCalls&) = delete;
  FillCalls& operator=(const FillCalls&) = delete;
  ~FillCalls();

  void Serve(std::string_view bytes, env::Time deadline, frontend::RootCall::Answer answer);

 private:
  using Work = env::Routine<Result<FillAnswer>>;
  struct Plan;
  struct Upload {
    std::string bytes;
    env::Time until;
  };
  struct Request {
    Work work;
    frontend::RootCall::Answer answer;
  };

  void OnOpened(member::GroupMember&) override {}
  // It cancels all requests. So they can keep references to groups while they wait.
  void OnClosing(member::GroupMember& group) override;

  void Finish(uint64_t id, const Result<FillAnswer>& result);
  Work Run(FillRequest request, env::Time deadline);
  env::Routine<Result<member::GroupMember*>> FreshCopy(GroupId id, const char* role,
                                                       env::Time deadline);
  env::Routine<Status> PlanClone(FillBegin& begin, Plan& plan, env::Time deadline);
  Work Begin(FillBegin& begin, env::Time deadline);
  Work Step(FillStep& step, env::Time deadline);
  env::Routine<Status> StoreBytes(FillStep& step);
  env::Routine<Result<cmd::Fill>> NextOfClone(const Plan& plan, FillAnswer& state,
                                              env::Time deadline);
  bool IsLeftOver(std::string_view snapshot) const;
  void Tidy();

  env::Executor& executor_;
  member::HostView& host_;
  objects::Node& node_;
  HostedMounts& mounts_;
  const NodeId self_;
  std::map<uint64_t, Upload> uploads_;
  std::map<uint64_t, Request> requests_;
  uint64_t last_request_ = 0;
  node::Timer tidy_;
  Lifetime lifetime_;
};

}  // namespace cairn::mount
