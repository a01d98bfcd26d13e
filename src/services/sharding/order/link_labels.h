// LinkLabels: the id of a link says on which loops its two ends run. So frames reach them without a
// task of the main loop. Members may have different numbers of loops, so the id names the called one
// by a class of groups, which share a loop on every member.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>

#include "src/cluster/member/host_view.h"
#include "src/net/relay/links.h"
#include "src/services/sharding/order/call_link.h"

namespace cairn::sharding {

// It never changes, so any thread may use it.
class LinkLabels {
 public:
  using Label = relay::Links::Label;

  explicit LinkLabels(const member::HostView& host)
      : self_(host.self()), loops_(host.views().size()) {
    for (Label each = 0; each < kClasses; ++each) {
      lane_of_[each] = member::LaneById(GroupId(each), loops_);
      class_on_[lane_of_[each]] = each;
    }
  }

  static bool HasLabel(uint64_t id) { return relay::Links::LabelOf(id) >> 11 == kMark; }

  env::Lane LaneOf(GroupId group) const { return lane_of_[group.value % kClasses]; }

  // Within this member, all classes of a loop share a link. With one loop, all do.
  Label For(env::Lane caller, NodeId member, GroupId group) const {
    if (loops_ == 1) return 0;
    const auto its = static_cast<Label>(group.value % kClasses);
    return kMark << 11 | Label{caller} << 5 | (member == self_ ? class_on_[lane_of_[its]] : its);
  }

  env::Lane LaneOfFrame(uint8_t kind, std::string_view payload) const {
    return LaneOfLink(kind, WireReader(payload).U64());
  }
  // Of the end that gets the frames of this kind.
  env::Lane LaneOfLink(uint8_t kind, uint64_t id) const {
    if (!HasLabel(id)) return env::kMainLoop;
    const Label label = relay::Links::LabelOf(id);
    if (kind == kCallsFrame) return lane_of_[label % kClasses];
    // This member may have had more loops before it restarted.
    const auto caller = static_cast<env::Lane>(label >> 5 & 63);
    return caller < loops_ ? caller : env::kMainLoop;
  }

 private:
  static constexpr Label kMark = 0x1a9e, kClasses = 32;
  static_assert(kClasses == env::kMostLanes);

  const NodeId self_;
  const size_t loops_;
  std::array<env::Lane, kClasses> lane_of_;
  std::array<Label, env::kMostLanes + 1> class_on_{};  // any one of each loop
};

}  // namespace cairn::sharding
