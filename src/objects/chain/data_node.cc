#include "src/objects/chain/data_node.h"

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "src/base/audit.h"
#include "src/base/log.h"
#include "src/env/log_limit.h"
#include "src/env/timer.h"
#include "src/objects/chain/access.h"
#include "src/objects/chain/channel.h"
#include "src/objects/chain/guest_disk.h"
#include "src/objects/chain/input_reads.h"
#include "src/objects/chain/roster.h"
#include "src/objects/chain/served_calls.h"
#include "src/objects/chain/served_chain.h"
#include "src/objects/chain/ticker.h"

namespace cairn::objects {
namespace {

// Connections without a proof. The oldest makes way, so idle ones cannot lock members out.
constexpr size_t kMaxStrangers = 512;
constexpr size_t kMaxAwaitingPermits = 4096;  // calls of one connection

}  // namespace

class DataNode::Server {
 public:
  explicit Server(Port& port)
      : port_(port),
        mail_(port.executor),
        disks_(port),
        pull_parts_(port, disks_),
        reap_(port.executor, [this] { Reap(); }) {}

  ServedDisks& disks() { return disks_; }
  CallHandlers& handlers() { return handlers_; }
  static void Link(const std::vector<Server*>& all);
  Result<env::Address> Listen(const env::Address& address);
  void AddDisk(Disk& disk);
  void RemoveDisk(Disk& disk);

 private:
  class Visitor;

  // Has each other loop call `work` with its server.
  void TellGuests(const auto& work);
  Result<env::Address> ListenHere(const env::Address& address);
  void Serve(std::unique_ptr<ServedDisk> disk);
  void Withdraw(DiskId disk);
  void Accept(std::unique_ptr<env::Stream> stream);
  void Refused(const Status& why);
  void Reap();

  Port& port_;
  LoopMail mail_;
  std::vector<Server*> all_;  // only their own loops may use the others
  ServedDisks disks_;
  std::multimap<DiskId, std::unique_ptr<DiskHost>> hosts_;
  PullParts pull_parts_;
  InputServer inputs_{port_, disks_};
  Pullers pullers_;
  ServedOrders orders_{mail_, disks_, pullers_};
  CallHandlers handlers_;
  std::map<uint64_t, std::unique_ptr<Visitor>> visitors_;
  std::set<uint64_t> strangers_;
  std::vector<uint64_t> gone_;
  uint64_t last_visitor_ = 0;
  env::LogLimit log_limit_;
  env::TurnTask reap_;
  std::vector<std::unique_ptr<env::Listener>> listeners_;
};

// An accepted connection. Its first frame after the handshake says what it carries.
class DataNode::Server::Visitor final : private Channel::Handler {
 public:
  Visitor(Server& server, uint64_t number, std::unique_ptr<env::Stream> stream)
      : server_(server),
        number_(number),
        channel_(server.port_, *this, std::move(stream)),
        ticker_(server.port_.executor, [this] { return Tick(); }),
        idle_(server.port_.executor) {
    ticker_.Start();
  }

  bool carries_calls() const { return calls_.has_value(); }

  void Dismiss() {
    channel_.Close();
    if (chain_) chain_->Close();
    server_.strangers_.erase(number_);
    server_.gone_.push_back(number_);
    server_.reap_.Request();
  }

  void Refuse(const char* why) {
    server_.Refused({StatusCode::kUnavailable, channel_.peer() + why});
    Dismiss();
  }

 private:
  void OnTrusted() override {
    server_.strangers_.erase(number_);
    WatchForIdleness();
  }

  // A peer that has lost power never closes its connections.
  void WatchForIdleness() {
    used_ = false;
    idle_.After(std::max<env::Duration>(2 * server_.port_.options.seal_after, env::seconds(600)),
                [this] { used_ ? WatchForIdleness() : Dismiss(); });
  }

  bool OnBlocksAhead(const FrameHead& head) override {
    ticker_.Start();
    return !chain_ || chain_->OnBlocksAhead(head.blocks);
  }

  bool OnFrame(const FrameHead& head, std::string_view fields, SharedBytes blocks) override {
    used_ = true;
    if (chain_) {
      return head.type == FrameType::kAppend && chain_->OnAppend(head, fields, std::move(blocks));
    }
    if (!blocks.empty() && head.type != FrameType::kFillBlocks && head.type != FrameType::kPush)
      return false;
    const Deed deed(Deed::kFrame, head.type);
    const Access access = AccessOf(channel_.who(), deed);
    if (!calls_ && head.type == FrameType::kOpen && access != Access::kNo)
      return OnOpen(fields, access);
    if (!calls_) calls_.emplace(server_.disks_, server_.orders_, server_.handlers_, channel_);
    ticker_.Start();
    if (access == Access::kNo) {
      Answer(head.call, {Deny(channel_.who(), deed)});
      return head.type >= FrameType::kPing;
    }
    const bool reads = head.type == FrameType::kRead || head.type == FrameType::kReadInput;
    // A service checks its own calls.
    if (access == Access::kYes || !reads) return calls_->OnCall(head, fields, std::move(blocks));
    if (permitted_.size() >= kMaxAwaitingPermits) return false;
    if (head.type == FrameType::kReadInput) {
      InputRead read;
      if (!DecodeFields(fields, &read)) return false;
      permitted_.Start(++last_permitted_, ReadInput(head.call, std::move(read)));
    } else {
      permitted_.Start(++last_permitted_, ReadCopy(head, std::string(fields)));
    }
    return true;
  }

  void Answer(uint32_t call, CallAnswer answer) {
    channel_.Send(FrameType::kAnswer, call, EncodeFields(answer.status), std::move(answer.blocks),
                  std::move(answer.loan));
  }

  // NOLINTBEGIN(performance-unnecessary-value-param): these routines outlast the frame
  env::Routine<> ReadInput(uint32_t call, InputRead read) {
    CallAnswer answer = co_await server_.inputs_.Serve(channel_.who(), read);
    Answer(call, std::move(answer));
  }

  env::Routine<> ReadCopy(FrameHead head, std::string fields) {
    WireReader in(fields);
    in.U64();  // the disk
    const PermitRequest request{channel_.who().token, PermitRequest::kCopy, {in.U64(), in.U64()}};
    const Authority::Granted permit = co_await server_.port_.authority->Obtain(request, false);
    if (channel_.closed()) co_return;
    if (!permit.ok()) co_return Answer(head.call, {permit.status()});
    if (!calls_->OnCall(head, fields)) Refuse(" sent a malformed read");
  }

  // The places are checked too, since this node connects to them in its own name.
  env::Routine<> OpenOwn(ExtentId extent, std::vector<Place> places) {
    const PermitRequest request{channel_.who().token, PermitRequest::kAppend, extent};
    const Authority::Granted permit = co_await server_.port_.authority->Obtain(request, true);
    if (channel_.closed()) co_return;
    for (const Place& place : places) {
      if (permit.ok() && std::ranges::count((*permit)->places, place) > 0) continue;
      const Status why =
          permit.ok() ? Deny(channel_.who(), {Deed::kFrame, FrameType::kOpen}) : permit.status();
      channel_.Send(FrameType::kBroken, 0, EncodeFields(place.disk, why));
      co_return channel_.IgnoreInput();
    }
    chain_.emplace(server_.port_, server_.disks_, channel_, extent, places);
    channel_.Resume();
  }
  // NOLINTEND(performance-unnecessary-value-param)

  bool OnOpen(std::string_view fields, Access access) {
    ExtentId extent;
    std::vector<Place> places;
    if (!DecodeFields(fields, &extent, &places)) return false;
    if (places.empty() || places.size() > kMaxChainLength) return false;
    if (access == Access::kOwn) {
      channel_.Pause();
      permitted_.Start(++last_permitted_, OpenOwn(extent, std::move(places)));
      return true;
    }
    chain_.emplace(server_.port_, server_.disks_, channel_, extent, places);
    return true;
  }

  void OnBlocksSent() override { calls_->BeginReads(); }

  void OnEnd(const Status& why) override {
    if (why.code() != StatusCode::kUnavailable) server_.Refused(why);
    if (why.code() == StatusCode::kUnauthenticated) {
      const Peer& who = channel_.who();
      audit::Write(audit::Kind::kRefusal, {.service = "data",
                                           .call = "Hello",
                                           .user = who.name,
                                           .peer = who.address,
                                           .error = why.message()});
    }
    Dismiss();
  }

  bool Tick() {
    if (channel_.closed()) return false;
    if (!channel_.trusted()) {
      if (++stranger_ticks_ >= kSilentTicks) Refuse(" sent no proof in time");
      return true;
    }
    starved_ticks_ = channel_.TakeReceived() || !channel_.mid_frame() ? 0 : starved_ticks_ + 1;
    clogged_ticks_ = channel_.TakeSent() || !channel_.has_unsent() ? 0 : clogged_ticks_ + 1;
    if (std::max(starved_ticks_, clogged_ticks_) >= kSilentTicks) {
      Dismiss();
      return false;
    }
    const bool has_work = chain_ ? chain_->Tick(starved_ticks_) : calls_ && calls_->has_work();
    return has_work || !permitted_.empty() || channel_.mid_frame() || channel_.has_unsent();
  }

  Server& server_;
  const uint64_t number_;
  Channel channel_;
  std::optional<ServedChain> chain_;
  std::optional<ServedCalls> calls_;
  env::RoutineSet<uint64_t> permitted_;  // the calls that need a permit
  uint64_t last_permitted_ = 0;
  Ticker ticker_;
  env::Timer idle_;
  bool used_ = false;
  uint32_t stranger_ticks_ = 0;
  uint32_t starved_ticks_ = 0;  // the peer does not go on with a frame
  uint32_t clogged_ticks_ = 0;  // the peer does not read
};

void DataNode::Server::Link(const std::vector<Server*>& all) {
  std::vector<env::Executor*> loops;
  std::vector<ServedOrders*> orders;
  for (Server* server : all) {
    loops.push_back(&server->port_.executor);
    orders.push_back(&server->orders_);
  }
  for (size_t i = 0; i < all.size(); ++i) {
    all[i]->all_ = all;
    all[i]->mail_.Link(loops, i);
    all[i]->orders_.Link(orders);
  }
}

void DataNode::Server::TellGuests(const auto& work) {
  for (size_t i = kHomeLoop + 1; i < all_.size(); ++i)
    mail_.Send(i, [work, guest = all_[i]] { work(*guest); });
}

Result<env::Address> DataNode::Server::Listen(const env::Address& address) {
  Result<env::Address> bound = ListenHere(address);
  if (!bound.ok()) return bound;
  TellGuests([shared = *bound](Server& guest) {
    const Result<env::Address> joined = guest.ListenHere(shared);
    CHECK(joined.ok(), joined.status().message());
  });
  return bound;
}

Result<env::Address> DataNode::Server::ListenHere(const env::Address& address) {
  auto listener = port_.bridges->Listen(
      address, [this](std::unique_ptr<env::Stream> stream) { Accept(std::move(stream)); });
  if (!listener.ok()) return listener.status();
  return listeners_.emplace_back(*std::move(listener))->BoundTo();
}

void DataNode::Server::Accept(std::unique_ptr<env::Stream> stream) {
  const bool is_full = visitors_.size() >= port_.options.max_connections + gone_.size();
  if (is_full && strangers_.empty()) {
    return Refused({StatusCode::kResourceExhausted, "the data port has too many connections"});
  }
  if (is_full || strangers_.size() >= kMaxStrangers) {
    visitors_.at(*strangers_.begin())->Refuse(" has not authenticated, and other connections wait");
  }
  const uint64_t number = ++last_visitor_;
  strangers_.insert(number);
  visitors_.emplace(number, std::make_unique<Visitor>(*this, number, std::move(stream)));
}

void DataNode::Server::Refused(const Status& why) {
  ++port_.counters.refused_connections;
  if (const auto left_out = log_limit_.Allow(port_.executor.Now())) {
    log::Warn("the data port refused a connection", {{"error", why}, {"left_out", *left_out}});
  }
}

void DataNode::Server::Reap() {
  for (const uint64_t number : std::exchange(gone_, {})) visitors_.erase(number);
}

void DataNode::Server::AddDisk(Disk& disk) {
  auto home = std::make_unique<HomeDisk>(port_, disk);
  for (size_t i = kHomeLoop + 1; i < all_.size(); ++i) {
    const auto host = hosts_.emplace(disk.id(), DiskHost::Make(port_, mail_, *home, i));
    mail_.Send(i, [guest = all_[i], line = host->second->line()] {
      guest->Serve(NewGuestDisk(guest->port_, guest->mail_, line));
    });
  }
  Serve(std::move(home));
}

void DataNode::Server::Serve(std::unique_ptr<ServedDisk> disk) {
  ServedDisk& served = disks_.Add(std::move(disk));
  pullers_[served.id()] = std::make_unique<Puller>(pull_parts_, served);
}

void DataNode::Server::RemoveDisk(Disk& disk) {
  hosts_.erase(disk.id());
  Withdraw(disk.id());
  TellGuests([id = disk.id()](Server& guest) { guest.Withdraw(id); });
}

void DataNode::Server::Withdraw(DiskId disk) {
  // Reads that the disk has would never be answered.
  for (const auto& [number, visitor] : visitors_) {
    if (visitor->carries_calls()) visitor->Dismiss();
  }
  orders_.OnRemoved(disk);
  pullers_.erase(disk);
  disks_.Remove(disk);
}

DataNode::DataNode(Port& port) : server_(std::make_unique<Server>(port)) {}
DataNode::~DataNode() = default;

void DataNode::Link(const std::vector<DataNode*>& nodes) {
  std::vector<Server*> servers;
  servers.reserve(nodes.size());
  for (DataNode* node : nodes) servers.push_back(node->server_.get());
  Server::Link(servers);
}

Result<env::Address> DataNode::Listen(const env::Address& address) {
  return server_->Listen(address);
}

CallHandler DataNode::TakeHandler(FrameType type) {
  return std::exchange(server_->handlers()[type], nullptr);
}

void DataNode::Serve(FrameType type, CallHandler handler) {
  CHECK(type >= FrameType::kVisit, "the lower types are the port's own");
  server_->handlers()[type] = std::move(handler);
}

void DataNode::AddDisk(Disk& disk) { server_->AddDisk(disk); }
void DataNode::RemoveDisk(Disk& disk) { server_->RemoveDisk(disk); }
ServedDisks& DataNode::disks() { return server_->disks(); }

}  // namespace cairn::objects
