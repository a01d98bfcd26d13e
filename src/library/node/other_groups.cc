#include "src/library/node/other_groups.h"

#include <vector>

#include "src/library/node/introduction.h"

namespace cairn::node {

void OtherGroups::OnCall(ClusterId cluster, NodeId node, const std::string& address, bool alone) {
  const auto listed = settings_.members.find(node.value);
  if (listed != settings_.members.end() && listed->second == address) groups_[node] = cluster;
  if (alone && !asking_) AskForCharter(node, address);
}

void OtherGroups::AskForCharter(NodeId node, const std::string& address) {
  const auto end = [this] { end_asking_.Soon([this] { asking_.reset(); }); };
  const auto judge = [this, node, end](std::string_view bytes) {
    end();
    const auto said = Introduction::Decode(bytes);
    if (!said || said->sender != node || !said->has_group) return;
    if (said->charter.name != charter_.name || said->charter.founders != charter_.founders) return;
    stop_({StatusCode::kInvalidArgument,
           "this node has founded a group alone, but " + NameOf(node) +
               " of another group knows it. If it has lost its data, start it with an empty "
               "directory and list all members; otherwise stop that node"});
  };
  asking_ = std::make_unique<transport::IntroductionClient>(
      env_, std::vector<env::Address>{{address}}, judge, [end](const Status&) { end(); });
}

std::string OtherGroups::Misplaced() const {
  std::map<ClusterId, size_t> sizes;
  for (const auto& [node, cluster] : groups_) {
    if (++sizes[cluster] <= settings_.members.size() / 2) continue;
    return settings_.directory +
           " belongs to another group than most of the nodes in `members`. Correct the option "
           "`directory` here or there. If this directory's group is abandoned, use an empty one";
  }
  return {};
}

}  // namespace cairn::node
