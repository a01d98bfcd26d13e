// OperatorCalls: a member's answers to `cairn fs`, and to a mount that looks for the gateways.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "src/base/lifetime.h"
#include "src/cluster/member/group_observer.h"
#include "src/env/routine.h"
#include "src/services/common/service.h"
#include "src/services/mount/cleaner/fsck.h"
#include "src/services/mount/wiring/calls.h"
#include "src/services/mount/wiring/disk_reading.h"

namespace cairn::objects {
class Node;
}

namespace cairn::mount {

std::string ScheduleText(const Schedule& schedule);

class OperatorCalls final : private member::GroupObserver {
 public:
  using Answer = frontend::RootCall::Answer;

  // All outlive it. Each check of a file system may take `check_bytes` of memory.
  OperatorCalls(env::Executor& executor, member::HostView& host, objects::Node& node, NodeId self,
                uint64_t check_bytes);
  OperatorCalls(const OperatorCalls&) = delete;
  OperatorCalls& operator=(const OperatorCalls&) = delete;
  ~OperatorCalls();

  // kOperatorCall.
  void Operate(std::string_view request, env::Time deadline, Answer answer);
  // wire::kGatewaysCall.
  void FindGateways(std::string name, env::Time deadline, Answer answer);

 private:
  struct Call {
    OperatorRequest request;
    env::Time began, deadline;
    Answer answer;

    void Reply(const OperatorAnswer& reply) const;
    void Refuse(std::string why) const { Reply({.refusal = std::move(why)}); }
  };
  using Handler = void (OperatorCalls::*)(const Call&, member::GroupMember&);
  struct Check {
    GroupId group;
    DiskReading disks;
    env::Time asked;                  // by its command, last
    std::unique_ptr<Fsck> fsck = {};  // once the disks have read
    Status failure = {};
    bool done = false;
  };

  void OnOpened(member::GroupMember&) override {}
  void OnClosing(member::GroupMember& group) override;

  void Refresh(const Call& call, std::function<void()> then);
  void Dispatch(const Call& call);
  // Runs `handler` on this member's copy, once that is recent. It runs alone, but on the copy's lane. So
  // it must not touch other file systems.
  void WithCopy(const Call& call, Handler handler);
  // Runs `again` in a moment, or fails the call with `why` if its deadline is near.
  void Postpone(const Call& call, const char* why, env::Task again);
  // For a command whose success is all that matters.
  std::function<void(const Status&)> Report(const Call& call, std::string output);
  bool IsReady(const Call& call, member::GroupMember& group) const;

  void List(const Call& call);
  void Create(const Call& call);
  void Await(const Call& call, member::GroupMember& group);
  void Show(const Call& call, member::GroupMember& group);
  void Evict(const Call& call, member::GroupMember& group);
  void Disarm(const Call& call, member::GroupMember& group);
  void RemoveIfUnused(const Call& call, member::GroupMember& group);
  void Remove(const Call& call);
  void ChangeSnapshots(const Call& call, member::GroupMember& group);
  env::Routine<> TakeSnapshot(Call call, member::GroupMember& group);
  void ListSnapshots(const Call& call, member::GroupMember& group);
  void ChangeSubtree(const Call& call, member::GroupMember& group);
  void ListSubtrees(const Call& call, member::GroupMember& group);
  void TellGateways(const Call& call, member::GroupMember& group);
  void BeginCheck(const Call& call, member::GroupMember& group);
  void CatchUp(uint64_t id);
  void CheckRecords(uint64_t id, Check& check);
  void StepCheck(uint64_t id);
  void PollCheck(const Call& call, uint64_t id);

  env::Executor& executor_;
  member::HostView& host_;
  objects::Node& node_;
  const NodeId self_;
  const uint64_t check_bytes_;
  std::map<uint64_t, Check> checks_;
  std::map<GroupId, env::RoutineSet<uint64_t>> takings_;  // of snapshots
  uint64_t last_taking_ = 0;
  Lifetime lifetime_;
};

}  // namespace cairn::mount
