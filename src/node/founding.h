// Founding: how a node without data finds its group.
//
// Its directory is empty because it is new, or because it has lost its data, and with it votes and
// acknowledgements. It cannot know which, so it asks all nodes that its options list:
//
//   - One has seen a term, or pleads itself: the group has begun. The node takes that one's charter
//     and pleads, so it counts for nothing until a leader has readmitted it (docs/damage.md).
//   - All answer that they have not: nobody relies on a promise, and they found the group.
//   - Otherwise it waits. A majority would not do: two of three may have lost their data.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "src/env/env.h"
#include "src/node/directory.h"
#include "src/node/settings.h"
#include "src/node/timer.h"
#include "src/transport/introduction_client.h"

namespace cairn::node {

// The answer to a node that asks.
std::string EncodeIntroduction(NodeId self, bool begun, const Charter& charter);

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
    std::string obstacle = "no answer yet";  // empty: it would found the same group
    std::unique_ptr<transport::IntroductionClient> asking;
  };

  void OnFrame(NodeId, uint8_t, SharedBytes) override {}
  void OnPeerConnected(NodeId) override {}
  void OnPeerDisconnected(NodeId, const Status&) override {}
  Stranger OnStranger(NodeId node, const std::vector<std::string>& urls) override;

  void Ask(NodeId node);
  void OnAnswer(NodeId node, std::string_view introduction);
  void Finish(Identity identity);
  void WarnLater();

  const env::Env env_;
  const Settings& settings_;
  const Charter charter_;  // of the group that it would found
  Done done_;
  std::map<NodeId, Other> others_;
  std::unique_ptr<transport::Transport> transport_;
  Timer timer_;
};

}  // namespace cairn::node
