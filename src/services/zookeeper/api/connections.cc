#include "src/services/zookeeper/api/connections.h"

#include <utility>

#include "src/base/log.h"

namespace cairn::zookeeper {
namespace {

constexpr std::string_view kClientHasStalled =
    "it has stopped reading or sending, and others need its memory";
constexpr std::string_view kClientHasMost =
    "the memory for clients is used up, and this one has the most requests, replies or watches";

}  // namespace

Connections::Connections(env::Executor& executor, const Options& options, Handlers handlers)
    : all_{executor, options},
      handlers_(std::move(handlers)),
      turn_end_(executor, [this] { OnTurnEnd(); }) {}

void Connections::Accept(std::unique_ptr<env::Stream> stream) {
  Connection::Owner& owner = *this;
  auto made = std::make_unique<Connection>(owner, all_, ++last_id_, std::move(stream));
  Connection& connection = *made;
  if (size() >= all_.options.max_connections && !CloseSilent()) {
    return Warn("there are too many connections; raise maxCnxns or the limit of open files",
                connection.peer(), all_.options.max_connections);
  }
  size_t& of_host = by_host_[std::string(connection.host())];
  if (const size_t most = all_.options.max_connections_per_address; most != 0 && of_host >= most) {
    return Warn("its address has too many connections; raise maxClientCnxns", connection.peer(),
                most);
  }
  ++of_host;
  by_id_.emplace(last_id_, std::move(made));
  if (!tick_.waiting()) OnTick();
  connection.Start();
}

bool Connections::CloseSilent() {
  for (auto at = by_id_.upper_bound(silent_after_); at != by_id_.end(); ++at) {
    silent_after_ = at->first;
    Connection& connection = *at->second;
    if (!connection.open() || connection.has_conversation()) continue;
    Warn("it has sent no request, and there are too many connections", connection.peer(),
         all_.options.max_connections);
    // Its descriptor is freed now. Many may arrive in one turn, and the log needs the spare ones.
    connection.Close();
    std::erase(woken_, &connection);
    Destroy(connection);
    return true;
  }
  return false;
}

void Connections::OnTick() {
  if (by_id_.empty()) return;
  tick_.After(Connection::kTick, [this] { OnTick(); });
  for (const auto& [id, connection] : by_id_) connection->OnTick();
  CloseStalled(all_.replies);
  CloseStalled(all_.requests);
  ReviewMemory();
}

// Each keeps its connection while nobody waits, unless it fills the memory for replies by itself.
void Connections::CloseStalled(const MemoryQueue& queue) {
  if (!all_.IsFull(queue)) return;
  const size_t most = queue.waiting.empty() ? all_.LimitOf(all_.replies) : Connection::kSmallBytes;
  for (const auto& [id, connection] : by_id_) {
    if (!connection->stalled() || connection->BytesIn(queue) <= most) continue;
    CloseForMemory(*connection, kClientHasStalled);
  }
}

void Connections::CloseForMemory(Connection& connection, std::string_view why) {
  Warn(why, connection.peer(), all_.limit());
  all_.options.memory.CountRefusal();
  connection.Close();
}

void Connections::CallWaiting(MemoryQueue& queue) {
  // One that queues again waits for the next turn.
  for (size_t left = queue.waiting.size(); left > 0 && MayCallNext(queue); --left) {
    const auto found = by_id_.find(queue.waiting.front());
    queue.waiting.pop_front();
    if (found != by_id_.end()) found->second->OnRoom(queue);
  }
}

void Connections::ReviewMemory() {
  all_.options.memory.SetUsed(all_.bytes);
  if (call_.waiting() || !(MayCallNext(all_.requests) || MayCallNext(all_.replies))) return;
  call_.Soon([this] {
    CallWaiting(all_.requests);
    CallWaiting(all_.replies);
  });
}

void Connections::OnWoken(Connection& connection) {
  woken_.push_back(&connection);
  turn_end_.Request();
}

void Connections::OnFrameTooLarge(const Connection& connection) {
  Warn("its request is larger than jute.maxbuffer, or it speaks another protocol",
       connection.peer(), all_.options.max_frame_bytes);
}

// No connection wakes another one here.
void Connections::OnTurnEnd() {
  for (Connection* connection : woken_) {
    connection->EndTurn();
    if (connection->closed()) Destroy(*connection);
  }
  woken_.clear();
  ReviewMemory();
}

void Connections::Destroy(Connection& connection) {
  const auto host = by_host_.find(std::string(connection.host()));
  if (--host->second == 0) by_host_.erase(host);
  by_id_.erase(by_id_.find(connection.id()));
}

void Connections::EndConversations() {
  OnTurnEnd();  // replies that are ready still leave
  for (const auto& [id, connection] : by_id_) {
    if (connection->has_conversation()) connection->Close();
  }
  OnTurnEnd();
}

void Connections::OnMemoryExceeded() {
  const auto rank = [](const Connection& c) {
    return std::pair(c.stalled() && c.memory_bytes() > Connection::kSmallBytes, c.memory_bytes());
  };
  while (all_.bytes > all_.highest_limit) {
    Connection* first = by_id_.begin()->second.get();
    for (const auto& [id, connection] : by_id_) {
      if (rank(*connection) > rank(*first)) first = connection.get();
    }
    CloseForMemory(*first, rank(*first).first ? kClientHasStalled : kClientHasMost);
  }
}

void Connections::Visit(absl::FunctionRef<bool(Connection&)> visit) const {
  for (const auto& [id, connection] : by_id_) {
    connection->UpdateFacts();
    if (!visit(*connection)) return;
  }
}

void Connections::Warn(std::string_view why, std::string_view peer, size_t limit) {
  const std::optional<uint64_t> left_out = warnings_.Allow(all_.executor.Now());
  if (!left_out) return;
  log::Warn("closed the connection of a ZooKeeper client",
            {{"reason", why}, {"client", peer}, {"limit", limit}, {"left-out", *left_out}});
}

}  // namespace cairn::zookeeper
