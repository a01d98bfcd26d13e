#include "src/net/bridge/bridges.h"

#include <algorithm>
#include <cstdint>
#include <list>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "src/base/log.h"
#include "src/net/bridge/streams.h"
#include "src/net/tls/network.h"

namespace cairn::bridge {
namespace {

// Timeouts count ticks, so that a loop that was stopped does not blame the network.
constexpr env::Duration kTick = env::milliseconds(250);
constexpr int kSilentDialTicks = 2, kPauseTicks = 3, kProbeTicks = 16, kPipeTicks = 240;
// A direct probe gets this much more than twice the time that the bridge has needed.
constexpr int kDirectProbeTicks = 4;
// Without dials, a search ends after the first, and a bridge without connections after the second.
constexpr int kSearchTicks = 40, kUnusedTicks = 2400;
constexpr size_t kMostPipes = 512;

bool IsSecure(const env::Address& address) { return address.text.starts_with(tls::kPrefix); }

// Empty for a unix socket.
std::string HostOf(std::string_view address) {
  if (address.starts_with(tls::kPrefix)) address.remove_prefix(tls::kPrefix.size());
  return address.starts_with("unix:") ? "" : std::string(address.substr(0, address.rfind(':')));
}

bool Has(const std::vector<env::Address>& all, const env::Address& address) {
  return std::ranges::find(all, address) != all.end();
}

class Probe final : private env::StreamHandler {
 public:
  Probe(std::unique_ptr<env::Stream> stream, PortKind kind, std::string target)
      : stream_(std::move(stream), kind, std::move(target)) {
    stream_.Start(this);
  }
  bool answered() const { return stream_.heard(); }
  bool over() const { return answered() || stream_.ended(); }

 private:
  void OnData(std::string_view) override {}
  void OnWritable() override {}
  void OnClosed(const Status&) override {}

  Dialled stream_;
};

class BridgesImpl final : public Bridges {
 public:
  BridgesImpl(env::Executor& executor, env::Network& direct, PortKind kind)
      : executor_(executor), direct_(direct), kind_(kind) {}
  ~BridgesImpl() override {
    if (timer_ != env::TimerId()) executor_.Cancel(timer_);
  }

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
    Way& way = ways_[address.text];
    way.idle_ticks = 0;
    return std::make_unique<Dial>(*this, way, address);
  }

  void Follow(std::function<Routes()> routes) override { routes_ = std::move(routes); }

  bool IsBridged(const env::Address& address) const override {
    const auto way = ways_.find(address.text);
    return way != ways_.end() && way->second.bridged();
  }

 private:
  class Dial;
  enum class Step : uint8_t { kNone, kPause, kThroughThird, kDirectly };

  // To one address. It stays while it has dials.
  struct Way {
    bool bridged() const { return via.has_value() || bridged_dials > 0; }
    void Begin(Step next, int ticks) {
      probe.reset();
      step = next;
      ticks_left = ticks;
    }
    void Doubt() {
      if (step == Step::kNone) Begin(Step::kPause, kPauseTicks);
    }

    std::list<Dial*> dials;
    size_t bridged_dials = 0;
    std::optional<env::Address> via;    // for new dials
    std::optional<env::Address> third;  // is being probed, or has just reached the address
    std::unique_ptr<Probe> probe;
    Step step = Step::kNone;
    int ticks_left = 0, idle_ticks = 0;
    size_t tries = 0;
  };

  class Dial final : public Dialled {
   public:
    Dial(BridgesImpl& owner, Way& way, const env::Address& address)
        : Dialled(owner.direct_.Connect(way.via.value_or(address)), owner.kind_,
                  way.via ? std::optional(address.text) : std::nullopt),
          way_(way),
          place_(way.dials.insert(way.dials.end(), this)),
          bridged_(way.via.has_value()) {
      way_.bridged_dials += bridged_ ? 1 : 0;
    }
    ~Dial() override {
      if (!heard()) way_.Doubt();
      if (bridged_ && ended() && !heard()) way_.via.reset();
      way_.bridged_dials -= bridged_ ? 1 : 0;
      way_.dials.erase(place_);
    }

    bool bridged() const { return bridged_; }
    bool waits_directly() const { return !bridged_ && !heard(); }
    void Tick() {
      if (!heard() && !ended() && ++silent_ticks_ >= kSilentDialTicks) way_.Doubt();
    }

   private:
    Way& way_;
    const std::list<Dial*>::iterator place_;
    const bool bridged_;
    int silent_ticks_ = 0;
  };

  // A peer port knows only the machines of the members' data ports. No record has the ports of
  // workers, but each keeps a connection to some member.
  bool LeadsTo(PortKind kind, const env::Address& target) const {
    const std::vector<env::Address> known = routes_().targets;
    if (Has(known, target)) return kind == kind_;
    const std::string host = HostOf(target.text);
    if (kind != PortKind::kData || known.empty() || host.empty()) return false;
    const auto is_there = [&host](const std::string& address) { return HostOf(address) == host; };
    return kind_ == PortKind::kPeer ? std::ranges::any_of(known, is_there, &env::Address::text)
                                    : std::ranges::any_of(accepted_, is_there, &Accepted::PeerName);
  }

  // A caller without TLS must not borrow this member's certificate.
  void Join(std::unique_ptr<Socket> from, PortKind kind, const env::Address& target) {
    pipes_.remove_if([](const Pipe& pipe) { return pipe.closed(); });
    if (!routes_ || pipes_.size() >= kMostPipes || !LeadsTo(kind, target)) return;
    if (IsSecure(target) && !from->stream().IsEncrypted()) return;
    pipes_.emplace_back(std::move(from), direct_.Connect(target), kind, held_bytes_);
    TickLater();
  }

  void TickLater() {
    if (timer_ == env::TimerId())
      timer_ = executor_.Schedule(executor_.Now() + kTick, [this] { Tick(); });
  }

  void Tick() {
    timer_ = {};
    for (Pipe& pipe : pipes_) pipe.Tick(kPipeTicks);
    pipes_.remove_if([](const Pipe& pipe) { return pipe.closed(); });
    bool busy = !pipes_.empty();
    for (auto at = ways_.begin(); at != ways_.end();) {
      Way& way = at->second;
      for (Dial* dial : way.dials) dial->Tick();
      if (way.step != Step::kNone) Advance({at->first}, way);
      busy = busy || way.step != Step::kNone || !std::ranges::all_of(way.dials, &Dial::heard);
      at = way.step == Step::kNone && way.dials.empty() ? ways_.erase(at) : std::next(at);
    }
    if (busy) TickLater();
  }

  void Advance(const env::Address& address, Way& way) {
    if (way.bridged_dials == 0 && ++way.idle_ticks > (way.via ? kUnusedTicks : kSearchTicks)) {
      way.via.reset();
      return way.Begin(Step::kNone, 0);
    }
    if (--way.ticks_left > 0 && (way.probe == nullptr || !way.probe->over())) return;
    if (way.step == Step::kPause) return ProbeThroughThird(address, way);
    const bool answered = way.probe->answered();
    if (way.step == Step::kThroughThird) {
      if (!answered) way.third = way.via = std::nullopt;
      return ProbeDirectly(address, way, answered ? kProbeTicks - way.ticks_left : 0);
    }
    answered ? GoDirectly(address, way) : UseThird(address, way);
  }

  void ProbeThroughThird(const env::Address& address, Way& way) {
    Routes routes = routes_();
    std::erase_if(routes.thirds, [&](const env::Address& third) {
      return third == address || (IsSecure(address) && !IsSecure(third)) || IsBridged(third);
    });
    if (routes.thirds.empty() || address.text.size() > kMostTargetBytes ||
        (!routes.targets.empty() && !Has(routes.targets, address))) {
      way.third = way.via = std::nullopt;
      return ProbeDirectly(address, way, 0);
    }
    const bool stays = way.via && Has(routes.thirds, *way.via);
    const env::Address third = stays ? *way.via : routes.thirds[way.tries++ % routes.thirds.size()];
    way.third = third;
    way.Begin(Step::kThroughThird, kProbeTicks);
    way.probe = std::make_unique<Probe>(direct_.Connect(third), kind_, address.text);
  }

  // It comes second, so that a process that has just started is not mistaken for a broken link.
  void ProbeDirectly(const env::Address& address, Way& way, int bridge_ticks) {
    if (!way.third && !way.bridged()) return way.Begin(Step::kPause, kPauseTicks);
    way.Begin(Step::kDirectly, kDirectProbeTicks + 2 * bridge_ticks);
    way.probe = std::make_unique<Probe>(direct_.Connect(address), kind_, "");
  }

  static void UseThird(const env::Address& address, Way& way) {
    way.Begin(Step::kPause, kPauseTicks);
    if (!way.third || way.via == way.third) return;
    log::Warn("a link is broken, so its connections go through a third member",
              {{"address", address.text}, {"through", way.third->text}});
    way.via = way.third;
    Abort(way, &Dial::waits_directly, "no answer; the next try goes through a third member");
  }

  static void GoDirectly(const env::Address& address, Way& way) {
    if (way.bridged()) log::Warn("a broken link works again", {{"address", address.text}});
    way.via.reset();
    way.Begin(Step::kNone, 0);
    Abort(way, &Dial::bridged, "the direct link works again");
  }

  // A handler may destroy other dials, and make new ones.
  static void Abort(Way& way, bool (Dial::*chosen)() const, const char* why) {
    for (size_t most = way.dials.size(); most > 0; --most) {
      const auto next = std::ranges::find_if(
          way.dials, [&](const Dial* dial) { return !dial->ended() && (dial->*chosen)(); });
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
  env::TimerId timer_;
};

}  // namespace

std::unique_ptr<Bridges> Bridges::Make(env::Executor& executor, env::Network& direct,
                                       PortKind kind) {
  return std::make_unique<BridgesImpl>(executor, direct, kind);
}

}  // namespace cairn::bridge
