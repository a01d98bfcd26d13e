// How a process finds out whether a link works. Both classes only collect facts, which their owner
// reads at its ticks.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>

#include "src/net/bridge/streams.h"

namespace cairn::bridge {

struct Target {
  env::Network& network;
  PortKind kind;
  env::Address address;
  bool echoes = false;  // it has answered a probe before
};

// A connection that sends kRoundBytes and awaits their echo, for some rounds.
class Probe final : private env::StreamHandler {
 public:
  // It notes in `target` if that echoes.
  Probe(Target& target, const std::optional<env::Address>& third, int rounds);

  bool answered() const { return answered_; }
  bool done() const { return answered_ && received_ >= sent_; }
  bool ended() const { return ended_; }
  size_t received() const { return received_; }
  void SendRound();

 private:
  void OnConnected() override;
  void OnData(std::string_view bytes) override;
  void OnWritable() override {}
  void OnClosed(const Status& why) override;

  Target& target_;
  const size_t all_bytes_;
  std::unique_ptr<Socket> socket_;
  size_t sent_ = 0, received_ = 0;
  bool answered_ = false, ended_ = false;
};

// Compares the direct link with the way through a third member.
//
// A timeout cannot tell a bad link from a starved or restarting process. So the third member is the
// clock: the link *stalls* when a whole round passes through the third while no byte comes directly.
class Trial {
 public:
  enum class Verdict : uint8_t {
    kOpen,
    kWorks,
    kThirdIsBetter,
    // No third has helped:
    kDropsLargePackets,
    kNoAnswer,
  };

  // The direct link must carry `rounds`, or as many as it has time for.
  Trial(Target& target, std::optional<env::Address> third, int rounds);
  // Not after a verdict.
  Verdict Tick();

  // Nothing once it has failed.
  const std::optional<env::Address>& third() const { return third_; }
  bool answered_directly() const { return direct_ != nullptr && direct_->answered(); }

 private:
  void BeginRoundThroughThird();
  Verdict TickBesideThird();
  Verdict TickAlone();
  void DialDirectly();

  Target& target_;
  std::optional<env::Address> third_;
  const int rounds_;
  std::unique_ptr<Probe> bridged_, direct_;
  size_t received_ = 0;  // directly, when the third's round began
  int round_ticks_ = 0, direct_ticks_ = 0, stalls_ = 0;
};

}  // namespace cairn::bridge
