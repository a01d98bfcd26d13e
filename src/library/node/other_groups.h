// OtherGroups: what a node learns from the calls of other groups, which the transport refuses.
// Usually the caller has a wrong address, and nothing follows. In two cases this node is wrong:
//
//   - It is *misplaced*: most of the nodes in its options are in one other group. So it runs on a
//     directory that is not theirs.
//   - It has founded a group alone, and the caller's group began with the same lone founder. So it
//     has lost its data, and had nobody to ask.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "src/env/timer.h"
#include "src/library/node/settings.h"
#include "src/net/transport/introduction_client.h"

namespace cairn::node {

class OtherGroups {
 public:
  using Stop = std::function<void(const Status& why)>;

  OtherGroups(env::Env env, const Settings& settings, const Charter& charter, Stop stop)
      : env_(env),
        settings_(settings),
        charter_(charter),
        stop_(std::move(stop)),
        end_asking_(env.executor) {}

  // `alone`: this node has founded its group alone, and has added nobody since.
  void OnCall(ClusterId cluster, NodeId node, const std::string& address, bool alone);
  void OnConnected(NodeId node) { groups_.erase(node); }
  // Why the node is misplaced, and what to do. Empty: it is not.
  std::string Misplaced() const;

 private:
  void AskForCharter(NodeId node, const std::string& address);

  const env::Env env_;
  const Settings& settings_;
  const Charter& charter_;
  const Stop stop_;
  std::map<NodeId, ClusterId> groups_;  // of listed nodes that are in another group
  std::unique_ptr<transport::IntroductionClient> asking_;
  env::Timer end_asking_;
};

}  // namespace cairn::node
