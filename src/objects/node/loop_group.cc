#include "src/objects/node/loop_group.h"

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "src/net/tls/network.h"
#include "src/objects/chain/loop_mail.h"

namespace cairn::objects {

// The network of the first loop.
class LoopGroup::Dealer final : public env::Network {
 public:
  explicit Dealer(LoopGroup& group) : group_(group), real_(group.first_.network) {}

  Result<std::unique_ptr<env::Listener>> Listen(const env::Address& address,
                                                AcceptHandler accept) override {
    const auto port = std::make_shared<OpenPort>(OpenPort{std::move(accept)});
    auto listener = real_.Listen(address, [this, port](std::unique_ptr<env::Stream> stream) {
      Deal(*port, std::move(stream));
    });
    if (listener.ok()) port->address = (*listener)->BoundTo().text;
    return listener;
  }
  std::unique_ptr<env::Stream> Connect(const env::Address& address) override {
    return real_.Connect(address);
  }

  void SetListens(const std::string& address, size_t loop, bool listens) {
    ++changes_;
    listening_[address].erase(loop);
    if (listens) listening_[address].insert(loop);
  }

 private:
  struct OpenPort {
    AcceptHandler accept;
    std::string address = {};
    std::vector<size_t> order = {};  // of the loops
    size_t dealt = 0;                // in this order
    uint64_t changes = 0;            // that it knows of
  };

  void Deal(OpenPort& port, std::unique_ptr<env::Stream> stream);

  LoopGroup& group_;
  env::Network& real_;
  std::map<std::string, std::set<size_t>> listening_;  // the other loops, by address
  uint64_t changes_ = 0;                               // of that
};

// A further loop, and its network.
class LoopGroup::Receiver final : public env::Network {
 public:
  Receiver(LoopGroup& group, size_t number, std::unique_ptr<env::SideLoop> loop)
      : group_(group), number_(number), loop_(std::move(loop)) {}

  env::SideLoop& loop() const { return *loop_; }

  Result<std::unique_ptr<env::Listener>> Listen(const env::Address& address,
                                                AcceptHandler accept) override {
    if (!ports_.emplace(address.text, std::make_shared<AcceptHandler>(std::move(accept))).second)
      return Status(StatusCode::kAlreadyExists,
                    "this loop listens on " + address.text + " already");
    TellDealer(address.text, true);
    return std::unique_ptr<env::Listener>(std::make_unique<Share>(*this, address));
  }
  std::unique_ptr<env::Stream> Connect(const env::Address& address) override {
    return loop_->env().network.Connect(address);
  }

  // On the first loop. The connection is closed if this loop listens no more.
  void Hand(const std::string& address, std::unique_ptr<env::Stream> stream) {
    loop_->Hand(std::move(stream), [this, address](std::unique_ptr<env::Stream> arrived) {
      const auto port = ports_.find(address);
      if (port == ports_.end()) return;
      const std::shared_ptr<AcceptHandler> accept = port->second;  // it may destroy its listener
      (*accept)(std::move(arrived));
    });
  }

 private:
  class Share final : public env::Listener {
   public:
    Share(Receiver& owner, env::Address address) : owner_(owner), address_(std::move(address)) {}
    ~Share() override {
      owner_.ports_.erase(address_.text);
      owner_.TellDealer(address_.text, false);
    }
    env::Address BoundTo() const override { return address_; }

   private:
    Receiver& owner_;
    const env::Address address_;
  };

  void TellDealer(const std::string& address, bool listens) {
    group_.first_.executor.Post([dealer = group_.dealer_.get(), address, loop = number_, listens] {
      dealer->SetListens(address, loop, listens);
    });
  }

  LoopGroup& group_;
  const size_t number_;
  const std::unique_ptr<env::SideLoop> loop_;
  std::map<std::string, std::shared_ptr<AcceptHandler>> ports_;
};

// The loops take turns, so a burst of connections spreads evenly. Their order changes now and then,
// because callers have patterns: one may follow each busy connection with an idle one.
void LoopGroup::Dealer::Deal(OpenPort& port, std::unique_ptr<env::Stream> stream) {
  constexpr size_t kRoundsInOneOrder = 16;
  std::vector<size_t>& order = port.order;
  if (std::exchange(port.changes, changes_) != changes_ ||
      port.dealt == kRoundsInOneOrder * order.size()) {
    const std::set<size_t>& others = listening_[port.address];
    order.assign(others.begin(), others.end());
    if (others.empty() || FirstBusyLoop(group_.size()) == 0) order.push_back(0);
    for (size_t i = 1; i < order.size(); ++i)
      std::swap(order[i], order[group_.first_.executor.random().Below(i + 1)]);
    port.dealt = 0;
  }
  const size_t loop = order[port.dealt++ % order.size()];
  if (loop == 0) return port.accept(std::move(stream));
  group_.others_[loop - 1]->Hand(port.address, std::move(stream));
}

LoopGroup::LoopGroup(env::Env first, env::Loops& source, size_t count) : first_(first) {
  if (count > 1) dealer_ = std::make_unique<Dealer>(*this);
  for (size_t i = 1; i < count; ++i) {
    others_.push_back(
        std::make_unique<Receiver>(*this, i, source.NewLoop("data-" + std::to_string(i))));
  }
}

LoopGroup::~LoopGroup() { Stop(); }

env::Env LoopGroup::env(size_t loop) const {
  if (loop == 0) return {first_.executor, first_.files, dealer_ ? *dealer_ : first_.network};
  Receiver& other = *others_[loop - 1];
  const env::Env own = other.loop().env();
  return {own.executor, own.files, other};
}

void LoopGroup::Start() {
  for (const auto& other : others_) other->loop().Start();
}

void LoopGroup::Stop() {
  for (const auto& other : others_) other->loop().Stop();
}

namespace {

// A part never exceeds the whole.
size_t PartOfLimit(size_t whole, size_t loops, size_t least) {
  return std::max(whole / loops, std::min(whole, least));
}

}  // namespace

PortOptions PartOf(PortOptions whole, size_t loops) {
  whole.memory_bytes /= loops;
  whole.max_connections = PartOfLimit(whole.max_connections, loops - FirstBusyLoop(loops), 8);
  whole.max_own_extents = PartOfLimit(whole.max_own_extents, loops, 32);
  return whole;
}

ClientOptions PartOf(ClientOptions whole, size_t loops) {
  whole.max_open_requests = PartOfLimit(whole.max_open_requests, loops, 256);
  whole.max_open_bytes = PartOfLimit(whole.max_open_bytes, loops, 1 << 20);
  whole.max_listings = PartOfLimit(whole.max_listings, loops, 2);
  return whole;
}

std::unique_ptr<env::Network> TlsLike(const env::Network* first, const env::Env& env,
                                      size_t connections) {
  if (first == nullptr) return nullptr;
  tls::Limits limits;
  limits.handshakes = std::clamp<size_t>(connections / 4, 1, limits.handshakes);
  return tls::WrapLike(*first, env, limits);
}

}  // namespace cairn::objects
