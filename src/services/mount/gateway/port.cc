#include "src/services/mount/gateway/port.h"

#include <deque>
#include <optional>
#include <utility>

#include "src/base/log.h"

namespace cairn::mount {
namespace {

constexpr env::Duration kGreetingTimeout = env::seconds(10);
// A mount that is silent for so many leases has lapsed long ago. It connects again if it returns.
constexpr int kSilentLeases = 3;
// Only a mount that asks without reading the answers gets this far.
constexpr size_t kMaxUnsentControlBytes = 64 << 20;
constexpr size_t kTicketSecretBytes = 16;
// A connection is read until it has so many changes that wait for one on another connection.
constexpr size_t kMaxEarlyChanges = 2;
// Further listings of a paused link do not wait, because the protocol has no way to refuse them.
constexpr size_t kMaxWaitingLists = 256;

bool IsControlRequest(const wire::Frame& frame) {
  return std::holds_alternative<wire::KeepAlive>(frame) ||
         std::holds_alternative<wire::LockRequest>(frame) ||
         std::holds_alternative<wire::Release>(frame) ||
         std::holds_alternative<wire::List>(frame) || std::holds_alternative<wire::Probe>(frame) ||
         std::holds_alternative<wire::Goodbye>(frame) ||
         std::holds_alternative<wire::Seek>(frame) ||
         std::holds_alternative<wire::Inspect>(frame) ||
         std::holds_alternative<wire::Flushed>(frame) ||
         std::holds_alternative<wire::Paused>(frame);
}

// Its time does not tell where they differ.
bool IsSameTicket(std::string_view a, std::string_view b) {
  if (a.size() != b.size()) return false;
  int difference = 0;
  for (size_t i = 0; i < a.size(); ++i) difference |= a[i] ^ b[i];
  return difference == 0;
}

}  // namespace

std::string MakeTicket(LinkId link, env::Executor& executor) {
  std::string ticket, secret(kTicketSecretBytes, '\0');
  executor.FillSecret(secret);
  WireWriter(&ticket).U64(link.value);
  return ticket + secret;
}

class MountPort::Connection final : public wire::FrameStream::Handler {
 public:
  Connection(MountPort& port, LinkId own, const DataLoops::Accepted& accepted)
      : id(own),
        address(accepted.address),
        common_name(accepted.common_name),
        heard(port.context_.writer.env.executor.Now()),
        channel(accepted.open(*this)),
        port_(port) {}

  void OnFrame(wire::Frame&& frame, SharedBytes data) override {
    heard = port_.context_.writer.env.executor.Now();
    Link* link = port_.Find(id);
    if (link == nullptr) return port_.OnGreeting(id, std::move(frame));
    const bool fits = link->control.get() == this
                          ? port_.OnControl(id, *link, std::move(frame))
                          : OnData(*link, *this, std::move(frame), std::move(data));
    if (!fits) port_.Drop(id);
  }
  void OnDrained() override {
    if (reads) reads->BeginMore();
  }
  void OnEnd(const Status&) override { port_.Drop(id); }

  LinkId id;  // after a Join, that of its link
  const std::string address, common_name;
  env::Time heard;
  bool reading = true;
  const std::unique_ptr<wire::FrameStream> channel;
  // Only a data connection has these.
  std::optional<Reads> reads;
  std::deque<std::pair<wire::Change, SharedBytes>> changes;  // not in the intake yet

  void SetReading(bool on) {
    if (std::exchange(reading, on) == on) return;
    channel->SetReading(on);
    const PortContext& all = port_.context_;
    if (!on && all.held_bytes >= all.intake_limit()) all.options.memory.CountWait();
  }

 private:
  MountPort& port_;
};

MountPort::MountPort(const std::vector<DataLoops::Loop>& loops, const GatewayOptions& options,
                     Bridges<CoordinatorSide>& coordinator, env::Lane first)
    : loops_(loops, options.side_bytes, [this](const auto& accepted) { Accept(accepted); }),
      context_{loops_, loops_.first(), options},
      coordinator_(coordinator),
      first_(first),
      tick_(loops_.first().env.executor) {}

MountPort::~MountPort() = default;

void MountPort::Shut() {
  loops_.StopListening();
  greeting_.clear();
  while (!links_.empty()) {
    End(links_.begin()->first, {wire::Farewell::Cause::kElsewhere, "the member stops"});
  }
}

// The oldest stranger makes room, so silent connections cannot keep mounts out.
void MountPort::Accept(const DataLoops::Accepted& accepted) {
  const LinkId id(++last_id_);
  auto connection = std::make_unique<Connection>(*this, id, accepted);
  if (greeting_.size() + linked_connections() >= context_.options.max_connections) {
    if (greeting_.empty() && linked_connections() > context_.options.max_connections) return;
    if (!greeting_.empty()) greeting_.erase(greeting_.begin());
  }
  greeting_.emplace(id, std::move(connection));
  if (!std::exchange(ticking_, true)) Tick();
}

void MountPort::OnGreeting(LinkId id, wire::Frame frame) {
  std::unique_ptr<Connection> connection = std::move(greeting_.extract(id).mapped());
  if (const auto* join = std::get_if<wire::Join>(&frame)) {
    return Join(std::move(connection), join->ticket);
  }
  auto* hello = std::get_if<wire::Hello>(&frame);
  if (hello == nullptr) return;
  // Extra connections only add speed, so they leave most of the room to further mounts.
  if (hello->version == wire::kExtraConnectionsVersion &&
      linked_connections() + wire::kMaxExtraConnections < context_.options.max_connections / 4) {
    links_[id].extra_connections = wire::kMaxExtraConnections;
    extra_connections_ += wire::kMaxExtraConnections;
  }
  coordinator_[first_].Call(&CoordinatorSide::Open, id, std::move(*hello), connection->common_name,
                            connection->address);
  links_[id].control = std::move(connection);
  links_[id].lane = first_;
  if (const Status keys = context_.writer.session.CheckKeys(); !keys.ok())
    return End(id, {wire::Farewell::Cause::kElsewhere, keys.message()});
  if (linked_connections() > context_.options.max_connections) {
    End(id, {wire::Farewell::Cause::kElsewhere, "the member has too many mounts"});
  }
}

void MountPort::Join(std::unique_ptr<Connection> connection, const std::string& ticket) {
  const LinkId id(WireReader(ticket).U64());
  Link* link = Find(id);
  if (link == nullptr || !link->intake || !IsSameTicket(link->ticket, ticket)) return;
  if (link->data.size() > link->extra_connections) return;
  connection->id = id;
  connection->reads.emplace(context_, coordinator_[link->lane], id, *connection->channel,
                            *link->traffic, link->data.size());
  link->data.push_back(std::move(connection));
}

bool MountPort::OnControl(LinkId id, Link& link, wire::Frame frame) {
  if (!link.intake || !IsControlRequest(frame)) return false;
  if (link.traffic->paused() && std::holds_alternative<wire::List>(frame) &&
      link.lists.size() < kMaxWaitingLists) {
    link.lists.push_back(std::move(frame));
  } else {
    PassOn(id, link, std::move(frame));
  }
  return true;
}

void MountPort::PassOn(LinkId id, Link& link, wire::Frame request) {
  link.traffic->OnRequest(request);
  coordinator_[link.lane].Call(&CoordinatorSide::Serve, id, std::move(request),
                               link.intake->IsStuck());
}

// One of each kind goes first, so that a long copy does not keep a listing or a read waiting.
void MountPort::Resume(LinkId id) {
  Link& link = links_.at(id);
  for (bool first = true; !link.lists.empty() && (first || !link.traffic->paused());
       first = false) {
    PassOn(id, link, std::move(link.lists.front()));
    link.lists.pop_front();
  }
  for (const std::unique_ptr<Connection>& connection : link.data)
    connection->reads->BeginMore(/*due=*/true);
  if (!TakeChanges(link, /*due=*/true)) return Drop(id);
  FollowRoom(link);
}

bool MountPort::OnData(Link& link, Connection& from, wire::Frame frame, SharedBytes data) {
  if (const auto* read = std::get_if<wire::Read>(&frame)) return from.reads->Add(*read);
  auto* change = std::get_if<wire::Change>(&frame);
  if (change == nullptr) return false;
  // The state machine would refuse a reader's other items too, but only after their bytes are stored.
  if (!link.may_write && !std::holds_alternative<item::SetFileLock>(change->item.change))
    return false;
  from.changes.emplace_back(std::move(*change), std::move(data));
  if (!TakeChanges(link)) return false;
  FollowRoom(link);
  return true;
}

// Passes the changes of all connections on in the order of their numbers, up to the first gap.
bool MountPort::TakeChanges(Link& link, bool due) {
  for (bool took = true; std::exchange(took, false);) {
    for (const std::unique_ptr<Connection>& connection : link.data) {
      for (auto& changes = connection->changes; !changes.empty(); changes.pop_front()) {
        auto& [change, data] = changes.front();
        if (link.extra_connections > 0 && change.number > link.intake->next_number()) break;
        if (!std::exchange(due, false) && link.traffic->paused()) return true;
        link.traffic->OnChange(change, data.size());
        if (!link.intake->Add(std::move(change), std::move(data))) return false;
        took = true;
      }
    }
  }
  return true;
}

// The connection that brings the next change has no earlier one waiting, so a gap never pauses it.
void MountPort::FollowRoom(Link& link) {
  const bool room = link.intake->HasRoom();
  link.traffic->SetBehind(!room);
  for (const std::unique_ptr<Connection>& connection : link.data)
    connection->SetReading(room && connection->changes.size() < kMaxEarlyChanges);
}

MountPort::Link* MountPort::Find(LinkId id) {
  const auto found = links_.find(id);
  return found != links_.end() ? &found->second : nullptr;
}

void MountPort::Drop(LinkId id) {
  greeting_.erase(id);
  const auto left = links_.extract(id);
  if (left.empty()) return;
  extra_connections_ -= left.mapped().extra_connections;
  coordinator_[left.mapped().lane].Call(&CoordinatorSide::Close, id);
}

void MountPort::Admit(LinkId link, wire::Welcome welcome, Tenant tenant, env::Lane lane) {
  Link* found = Find(link);
  // Its Close has gone to the first loop, which may have passed the link on by then.
  if (found == nullptr) return coordinator_[lane].Call(&CoordinatorSide::Close, link);
  const auto progress = [found] { FollowRoom(*found); };
  const auto failed = [this, link](const Status& why) {
    log::Warn("the bytes of a mount cannot be stored; it will send them again", {{"error", why}});
    End(link, {wire::Farewell::Cause::kElsewhere, why.message()});
  };
  found->traffic.emplace(context_.writer.env.executor, context_.options.meter, context_.turns,
                         found->control->address, [this, link] { Resume(link); });
  found->lane = lane;
  found->ticket = welcome.ticket;
  found->may_write = !welcome.read_only;
  found->intake = std::make_unique<Intake>(context_, coordinator_[lane], link, tenant,
                                           welcome.applied, Intake::Hooks{progress, failed});
  welcome.extra_connections = found->extra_connections;
  found->control->channel->Send(std::move(welcome));
}

void MountPort::Identify(LinkId link, std::string user, std::string file_system) {
  if (Link* found = Find(link)) found->traffic->Identify(user, std::move(file_system));
}

void MountPort::SetUrgent(LinkId link, bool urgent) {
  if (Link* found = Find(link)) found->traffic->SetUrgent(urgent);
}

void MountPort::Send(LinkId link, wire::Frame frame) {
  Link* found = Find(link);
  if (found == nullptr) return;
  found->traffic->OnAnswer(frame);
  found->control->channel->Send(frame);
  if (found->control->channel->unsent_bytes() <= kMaxUnsentControlBytes) return;
  context_.options.memory.CountRefusal();
  Drop(link);
}

void MountPort::SetInlining(LinkId link, Inlining inlining) {
  if (Link* found = Find(link)) found->intake->SetInlining(inlining);
}

void MountPort::Fetch(LinkId link, uint64_t call, Result<std::vector<Source>> sources) {
  if (const Status keys = context_.writer.session.CheckKeys(); !keys.ok())
    return End(link, {wire::Farewell::Cause::kElsewhere, keys.message()});
  if (Link* found = Find(link))
    found->data.at(Reads::PlaceOf(call))->reads->Fetch(call, std::move(sources));
}

void MountPort::End(LinkId link, wire::Farewell farewell) {
  Link* found = Find(link);
  if (found == nullptr) return;
  found->control->channel->Send(std::move(farewell));
  found->control->channel->Flush();
  Drop(link);
}

void MountPort::Copy(std::vector<Source> sources, Tenant tenant, SegmentWrite::Done done) {
  const uint64_t id = ++last_id_;
  const auto finish = [this, id](Result<std::vector<NewSegment>> segments) {
    copies_.extract(id).mapped().done(std::move(segments));
  };
  Copying& copying = copies_[id];
  copying.done = std::move(done);
  copying.transfer = loops_.Read(
      std::move(sources), [this, &copying, tenant, finish](Result<std::vector<SharedBytes>> read) {
        if (!read.ok()) return finish(read.status());
        copying.transfer = loops_.Write(*std::move(read), tenant, finish);
      });
}

void MountPort::Tick() {
  const env::Time now = context_.writer.env.executor.Now();
  std::erase_if(greeting_,
                [now](const auto& each) { return now - each.second->heard >= kGreetingTimeout; });
  std::vector<LinkId> silent;
  for (const auto& [id, link] : links_) {
    if (now - link.control->heard >= kSilentLeases * context_.options.lease) silent.push_back(id);
  }
  for (const LinkId id : silent) Drop(id);
  context_.ReportMemory();
  ticking_ = !greeting_.empty() || !links_.empty();
  if (ticking_) tick_.After(env::seconds(1), [this] { Tick(); });
}

}  // namespace cairn::mount
