#include "src/net/bridge/bridges.h"

#include <algorithm>
#include <cstdint>
#include <list>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <utility>

#include "src/base/log.h"
#include "src/env/timer.h"
#include "src/net/bridge/probes.h"
#include "src/net/bridge/streams.h"
#include "src/net/tls/network.h"

namespace cairn::bridge {
namespace {

// Timeouts count ticks, so that a loop that was stopped does not blame the network.
constexpr env::Duration kTick = env::milliseconds(250);
constexpr int kSilentTicks = 2, kPauseTicks = 3, kPipeTicks = 240;
// A check's first round includes three handshakes.
constexpr int kFirstRoundTicks = 4 * kSilentTicks;
// Between two checks of a link: after large messages, after small ones, and if it had no echo.
constexpr int kBusyCheckTicks = 4, kCalmCheckTicks = 40, kRefusedCheckTicks = 240;
constexpr size_t kLargeMessageBytes = 1200;
// A link with open connections is left after this many failed trials, each soon after the last.
constexpr int kMostFailures = 3, kFailureTicks = 240;
// Enough for heavy loss to show.
constexpr int kThoroughRounds = 32;
// A link that has half worked, or has broken again, must pass all trials for a time in this range.
constexpr int kLeastProbationTicks = 20, kMostProbationTicks = 80;
// Without dials, a search ends after the first, and the way is forgotten after the second.
constexpr int kSearchTicks = 40, kUnusedTicks = 2400;
constexpr size_t kMostPipes = 512, kMostEchoes = 512;

bool IsSecure(const env::Address& address) { return address.text.starts_with(tls::kPrefix); }

// Empty for a unix socket.
std::string HostOf(std::string_view address) {
  if (address.starts_with(tls::kPrefix)) address.remove_prefix(tls::kPrefix.size());
  return address.starts_with("unix:") ? "" : std::string(address.substr(0, address.rfind(':')));
}

bool Has(const std::vector<env::Address>& all, const env::Address& address) {
  return std::ranges::find(all, address) != all.end();
}

class BridgesImpl final : public Bridges {
 public:
  BridgesImpl(env::Executor& executor, env::Network& direct, PortKind kind)
      : executor_(executor), direct_(direct), kind_(kind) {}

  Result<std::unique_ptr<env::Listener>> Listen(const env::Address& address,
                                                AcceptHandler accept) override {
    return direct_.Listen(
        address, [this, pass = std::move(accept)](std::unique_ptr<env::Stream> stream) mutable {
          pass(std::make_unique<Accepted>(std::move(stream), kind_, accepted_,
                                          std::bind_front(&BridgesImpl::Join, this)));
        });
  }

  std::unique_ptr<env::Stream> Connect(const env::Address& address) override {
    if (!routes_) return direct_.Connect(address);
    TickLater();
    Way& way = ways_.try_emplace(address.text, Target{direct_, kind_, address}).first->second;
    way.idle_ticks = 0;
    return std::make_unique<Dial>(*this, way, address);
  }

  void Follow(std::function<Routes()> routes) override { routes_ = std::move(routes); }

  bool IsBridged(const env::Address& address) const override {
    const auto way = ways_.find(address.text);
    return way != ways_.end() && way->second.broken();
  }

  std::set<std::string> Callers() const override {
    std::set<std::string> hosts;
    for (const Accepted* accepted : accepted_) hosts.insert(HostOf(accepted->PeerName()));
    return hosts;
  }

 private:
  class Dial;

  // To one address. It stays while it has dials.
  struct Way {
    explicit Way(Target to) : target(std::move(to)) {}
    bool broken() const {
      return via.has_value() || bridged_dials > 0 || failures >= kMostFailures;
    }
    void Doubt(int pause) {
      if (!std::exchange(doubted, true)) pause_ticks = pause;
    }
    void OnSilentDial() {
      dial_failed = true;
      Doubt(kPauseTicks);
    }

    Target target;
    std::list<Dial*> dials;
    size_t bridged_dials = 0;
    std::optional<env::Address> via;  // for new dials
    int idle_ticks = 0;

    // While the link is trusted, a check repeats a round now and then.
    std::unique_ptr<Probe> check;
    int check_ticks = 0;         // since its last round began
    size_t largest_message = 0;  // of the dials since then

    // While it is doubted, trials and pauses alternate.
    bool doubted = false, dial_failed = false;
    std::unique_ptr<Trial> trial;
    int pause_ticks = 0;
    size_t failed_thirds = 0;
    bool third_was_better = false;  // at the last failure
    int failures = 0, probation_ticks = 0;
    int good_ticks = kUnusedTicks;  // since the last failure, up to this
  };

  class Dial final : public Dialled {
   public:
    Dial(BridgesImpl& owner, Way& way, const env::Address& address)
        : Dialled(owner.direct_.Connect(way.via.value_or(address)), owner.kind_,
                  way.via ? std::optional(address.text) : std::nullopt),
          way_(way),
          place_(way.dials.insert(way.dials.end(), this)),
          via_(way.via) {
      way_.bridged_dials += via_ ? 1 : 0;
    }
    ~Dial() override {
      if (!heard()) way_.OnSilentDial();
      if (ended() && !heard() && via_ == way_.via) way_.via.reset();
      way_.bridged_dials -= via_ ? 1 : 0;
      way_.dials.erase(place_);
    }

    size_t Write(std::span<const std::string_view> pieces) override {
      const size_t taken = Dialled::Write(pieces);
      way_.largest_message = std::max(way_.largest_message, taken);
      return taken;
    }

    bool open() const { return heard() && !ended(); }
    bool goes_wrong_way() const { return !ended() && via_ != way_.via; }
    void Tick() {
      if (!heard() && !ended() && ++silent_ticks_ >= kSilentTicks) way_.OnSilentDial();
    }

   private:
    void OnData(std::string_view bytes) override {
      way_.largest_message = std::max(way_.largest_message, bytes.size());
      Dialled::OnData(bytes);
    }

    Way& way_;
    const std::list<Dial*>::iterator place_;
    const std::optional<env::Address> via_;
    int silent_ticks_ = 0;
  };

  // A peer port knows only the machines of the members' data ports. No record has the ports of
  // workers, but each keeps a connection to some member.
  bool LeadsTo(PortKind kind, const env::Address& target) const {
    const Routes routes = routes_();
    const std::vector<env::Address>& known = routes.targets;
    if (Has(known, target)) return kind == kind_;
    const std::string host = HostOf(target.text);
    if (kind != PortKind::kData || known.empty() || host.empty()) return false;
    const auto is_there = [&host](const std::string& address) { return HostOf(address) == host; };
    if (kind_ == PortKind::kPeer) return std::ranges::any_of(known, is_there, &env::Address::text);
    return routes.callers.contains(host) ||
           std::ranges::any_of(accepted_, is_there, &Accepted::PeerName);
  }

  // A caller without TLS must not borrow this member's certificate.
  void Join(std::unique_ptr<Socket> from, PortKind kind, const env::Address& target) {
    if (target.text == kEchoTarget) {
      if (kind == kind_ && echoes_.size() < kMostEchoes)
        echoes_.emplace_back(std::move(from), kind);
      return TickLater();
    }
    pipes_.remove_if([](const Pipe& pipe) { return pipe.closed(); });
    if (!routes_ || pipes_.size() >= kMostPipes || !LeadsTo(kind, target)) return;
    if (IsSecure(target) && !from->stream().IsEncrypted()) return;
    pipes_.emplace_back(std::move(from), direct_.Connect(target), kind, held_bytes_);
    TickLater();
  }

  void TickLater() {
    if (!timer_.waiting()) timer_.After(kTick, [this] { Tick(); });
  }

  void Tick() {
    for (Pipe& pipe : pipes_) pipe.Tick(kPipeTicks);
    pipes_.remove_if([](const Pipe& pipe) { return pipe.closed(); });
    for (Echo& echo : echoes_) echo.Tick(kPipeTicks);
    echoes_.remove_if([](const Echo& echo) { return echo.closed(); });
    for (auto at = ways_.begin(); at != ways_.end();) {
      Advance(at->second);
      at = at->second.idle_ticks > kUnusedTicks ? ways_.erase(at) : std::next(at);
    }
    if (!pipes_.empty() || !echoes_.empty() || !ways_.empty()) TickLater();
  }

  void Advance(Way& way) {
    for (Dial* dial : way.dials) dial->Tick();
    way.idle_ticks = way.dials.empty() ? way.idle_ticks + 1 : 0;
    way.good_ticks = std::min(way.good_ticks + 1, kUnusedTicks);
    if (way.good_ticks > kFailureTicks) way.failures = 0;
    if (way.good_ticks == kUnusedTicks) way.probation_ticks = 0;
    if (way.idle_ticks > kSearchTicks && !way.via) {
      way.check.reset();
      way.trial.reset();
      way.doubted = way.dial_failed = false;
      way.failures = 0;
    }
    if (!way.doubted) Check(way);
    if (!way.doubted) return;
    if (way.trial != nullptr) return Judge(way, way.trial->Tick());
    if (--way.pause_ticks <= 0) BeginTrial(way);
  }

  // Handshakes and heartbeats are small, so they pass a link that drops all full packets.
  void Check(Way& way) {
    way.check_ticks = std::min(way.check_ticks + 1, kCalmCheckTicks);
    if (way.check != nullptr && way.check->ended()) {
      if (!way.check->answered()) way.check_ticks = -kRefusedCheckTicks;
      if (way.check->answered() && !way.check->done()) return way.Doubt(0);
      way.check.reset();
    }
    if (way.check != nullptr && !way.check->done()) {
      const bool first = way.check->received() < kRoundBytes;
      if (way.check_ticks >= (first ? kFirstRoundTicks : kSilentTicks)) way.Doubt(0);
      return;
    }
    const bool busy = way.largest_message >= kLargeMessageBytes || way.good_ticks < kFailureTicks;
    if (way.check_ticks < (busy ? kBusyCheckTicks : kCalmCheckTicks)) return;
    if (way.largest_message == 0 || !std::ranges::any_of(way.dials, &Dial::open)) return;
    way.check_ticks = 0;
    way.largest_message = 0;
    if (way.check != nullptr) return way.check->SendRound();
    if (Covers(routes_(), way.target.address))
      way.check = std::make_unique<Probe>(way.target, std::nullopt, 1);
  }

  // Other addresses may belong to programs that warn of each probe.
  static bool Covers(const Routes& routes, const env::Address& address) {
    return !routes.thirds.empty() && address.text.size() <= kMostTargetBytes &&
           (routes.targets.empty() || Has(routes.targets, address));
  }

  void BeginTrial(Way& way) {
    const env::Address& address = way.target.address;
    Routes routes = routes_();
    const bool covered = Covers(routes, address);
    std::erase_if(routes.thirds, [&](const env::Address& third) {
      return !covered || third == address || (IsSecure(address) && !IsSecure(third)) ||
             IsBridged(third);
    });
    if (routes.thirds.empty() && !way.target.echoes && !way.broken()) {
      way.check.reset();
      way.doubted = way.dial_failed = false;
      return;
    }
    if (way.via && !Has(routes.thirds, *way.via)) way.via.reset();
    std::optional<env::Address> third = way.via;
    if (!third && !routes.thirds.empty())
      third = routes.thirds[way.failed_thirds % routes.thirds.size()];
    // Most dials fail because their target restarts.
    const bool brief = way.dial_failed && !way.target.echoes && way.failures == 0;
    way.trial = std::make_unique<Trial>(way.target, std::move(third), brief ? 1 : kThoroughRounds);
  }

  static void Judge(Way& way, Trial::Verdict verdict) {
    if (verdict == Trial::Verdict::kOpen) return;
    const std::unique_ptr<Trial> trial = std::move(way.trial);
    way.check.reset();
    way.pause_ticks = kPauseTicks;
    if (verdict == Trial::Verdict::kWorks) return GoDirectly(way);
    const std::optional<env::Address>& third = trial->third();
    if (!third) {
      way.via.reset();
      ++way.failed_thirds;
    }
    if (verdict == Trial::Verdict::kNoAnswer) {
      way.failures = 0;  // the target is down, and must not return as a broken link
      return;
    }
    const bool was_broken = way.broken();
    way.good_ticks = 0;
    way.third_was_better = third.has_value();
    way.failures =
        third && way.dial_failed ? kMostFailures : std::min(way.failures + 1, kMostFailures);
    if (!way.broken()) return;
    if (trial->answered_directly())
      way.probation_ticks = std::max(way.probation_ticks, kLeastProbationTicks);
    if (third) return UseThird(way, *third, trial->answered_directly());
    if (was_broken) return;
    log::Warn("a link drops large packets, and no third member leads around it",
              {{"address", way.target.address.text}});
  }

  static void UseThird(Way& way, const env::Address& third, bool half_works) {
    if (way.via == third) return;
    const std::string_view error =
        half_works ? "it connects, but then stalls; check its MTU and its packet loss"
                   : "no answer";
    log::Warn("a link is broken, so its connections go through a third member",
              {{"address", way.target.address.text}, {"through", third.text}, {"error", error}});
    way.via = third;
    Redial(way, "the link is broken; the next try goes through a third member");
  }

  static void GoDirectly(Way& way) {
    if (way.broken()) {
      if (way.good_ticks < way.probation_ticks) return;
      log::Warn("a broken link works again", {{"address", way.target.address.text}});
      way.probation_ticks =
          std::clamp(2 * way.probation_ticks, kLeastProbationTicks, kMostProbationTicks);
      way.failures = 0;
    }
    // Without a third, a pause of the target looks the same. So these failures must come in a row.
    if (!way.third_was_better) way.failures = 0;
    way.via.reset();
    way.doubted = way.dial_failed = false;
    way.check_ticks = 0;
    Redial(way, "the direct link works again");
  }

  // Ends the dials that go another way. A handler may destroy other dials, and make new ones.
  static void Redial(Way& way, const char* why) {
    for (size_t most = way.dials.size(); most > 0; --most) {
      const auto next = std::ranges::find_if(way.dials, &Dial::goes_wrong_way);
      if (next == way.dials.end()) return;
      (*next)->Abort(why);
    }
  }

  env::Executor& executor_;
  env::Network& direct_;
  const PortKind kind_;
  std::function<Routes()> routes_;
  std::map<std::string, Way> ways_;
  std::list<Accepted*> accepted_;
  size_t held_bytes_ = 0;
  std::list<Pipe> pipes_;
  std::list<Echo> echoes_;
  env::Timer timer_{executor_};
};

}  // namespace

std::unique_ptr<Bridges> Bridges::Make(env::Executor& executor, env::Network& direct,
                                       PortKind kind) {
  return std::make_unique<BridgesImpl>(executor, direct, kind);
}

}  // namespace cairn::bridge
