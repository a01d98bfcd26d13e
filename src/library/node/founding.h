// Founding: how a node without data finds its group.
//
// Its directory is empty because it is new, or because it has lost its data, and with it votes and
// acknowledgements. It cannot know which, so it asks all nodes that its options list.
//
// It joins a group only if a listed node is in that group, and the group also calls this node. So
// both sides have the other's address, and one wrong address cannot lead into a foreign group.
//
//   - The group has begun: the node asks to rejoin. So it counts for nothing until a leader has
//     readmitted it (docs/internals/snapshots.md#damage).
//   - All answer that they have not begun: nobody relies on a promise, so nobody asks to rejoin. If
//     none of them has a group, the lowest id founds one with a random id. It saves that id before
//     anybody hears of it. Then it calls the others, and they join.
//   - Otherwise it waits. A majority would not do: two of three may have lost their data.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "src/env/env.h"
#include "src/env/timer.h"
#include "src/library/node/directory.h"
#include "src/library/node/introduction.h"
#include "src/library/node/settings.h"
#include "src/net/transport/introduction_client.h"

namespace cairn::node {

class Founding final : private transport::Receiver {
 public:
  // Runs once, and may destroy the object.
  using Done = std::function<void(const Identity&)>;

  Founding(env::Env env, const Settings& settings, Done done);
  // Listens, because the others ask too.
  Status Start();
  // Whom it waits for, and why.
  std::string Obstacles() const;

 private:
  struct Other {
    bool tried = false;                   // the first question has ended
    std::optional<Introduction> answer;   // the last one, if it fits the options
    std::string fault = "no answer yet";  // why there is none
    std::unique_ptr<transport::IntroductionClient> asking;
  };

  void OnFrame(NodeId, uint8_t, SharedBytes) override {}
  void OnPeerConnected(NodeId) override {}
  void OnPeerDisconnected(NodeId, const Status&) override {}
  void OnSought(ClusterId cluster, NodeId node, const std::vector<std::string>& urls) override;

  void Ask(NodeId node);
  void OnAnswer(NodeId node, std::string_view bytes);
  void OnFault(NodeId node, std::string fault);

  void Decide();
  std::optional<Identity> Join() const;
  std::optional<Identity> Found() const;
  bool Calls(const Introduction& said) const;
  bool IsCofounder(const Other& other) const;
  std::string ObstacleOf(const Other& other) const;
  void WarnLater();

  const env::Env env_;
  const Settings& settings_;
  Charter charter_;  // of the group that it would found, with the shared id
  Done done_;
  std::map<NodeId, Other> others_;
  std::vector<ClusterId> callers_;  // the groups that have called this node, oldest first
  bool in_grace_ = true;            // a second group may still answer or call
  std::unique_ptr<transport::Transport> transport_;
  env::Timer timer_;
  env::Timer grace_timer_;
};

}  // namespace cairn::node
