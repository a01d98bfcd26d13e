// Rejoin: whether a group on this member has lost its promises. It then neither votes nor
// acknowledges until a leader has readmitted it (docs/internals/snapshots.md#damage,
// raft/rejoin.cc).
//
// The first group's rejoin request is recorded beside the log, because the member must know it
// before it trusts anything else. The rejoin requests of the other groups are in the catalog.
#pragma once

#include <functional>
#include <string>
#include <utility>

#include "src/base/status.h"
#include "src/cluster/member/group_scope.h"
#include "src/cluster/member/host_parts.h"

namespace cairn::member {

class Rejoin {
 public:
  // Reads the record of an earlier start.
  Rejoin(const HostParts& host, GroupId group)
      : host_(host),
        group_(group),
        active_(group == kFirstGroup ? host.log.rejoining() : host.map.Rejoins(group)) {}

  // True until its end is durable.
  bool active() const { return active_; }

  // The group has found at its start that the log has lost entries. The first group records that at
  // once, so the others find it when they start. Any other group must then restart the member.
  Status Begin(const std::string& why) {
    active_ = true;
    return group_ == kFirstGroup ? host_.log.BeginRejoin(why) : OkStatus();
  }
  // A leader has readmitted the group. `done` runs when that is durable, perhaps within this call,
  // unless `scope` closes first. After an error the next start asks to rejoin again.
  void End(const GroupScope& scope, std::function<void(const Status&)> done) {
    auto ended = [this, done = std::move(done)](const Status& recorded = OkStatus()) {
      active_ = !recorded.ok();
      done(recorded);
    };
    if (group_ == kFirstGroup) return ended(host_.log.EndRejoin());
    env::EnterMain();
    host_.map.EndRejoin(group_, scope.Guard(std::move(ended)));
  }

 private:
  const HostParts& host_;
  const GroupId group_;
  bool active_;
};

}  // namespace cairn::member
