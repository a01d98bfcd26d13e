// Connections: owns the connections of all clients, and enforces their limits.
#pragma once

#include <absl/container/btree_map.h>
#include <absl/container/flat_hash_map.h>

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "src/env/log_limit.h"
#include "src/env/timer.h"
#include "src/services/zookeeper/api/connection.h"

namespace cairn::zookeeper {

class Connections final : private Connection::Owner {
 public:
  struct Handlers {
    std::function<std::string(std::string_view word)> word;
    // A connection has sent its first frame. Null closes it.
    std::function<std::shared_ptr<Conversation>(Connection&)> converse;
  };
  // `options` must outlive this object.
  Connections(env::Executor& executor, const Options& options, Handlers handlers);

  void Accept(std::unique_ptr<env::Stream> stream);
  // Destroys all connections that have a conversation, now.
  void EndConversations();

  // Visits in the order of arrival, until `visit` returns false.
  void Visit(absl::FunctionRef<bool(Connection&)> visit) const;
  size_t size() const { return by_id_.size(); }
  Traffic& traffic() { return all_.traffic; }
  const Traffic& traffic() const { return all_.traffic; }

 private:
  void OnWoken(Connection& connection) override;
  // Closes connections until the rest fits: stalled ones first, and the largest first.
  void OnMemoryExceeded() override;
  void OnFrameTooLarge(const Connection& connection) override;
  std::string AnswerWord(std::string_view word) override { return handlers_.word(word); }
  std::shared_ptr<Conversation> Converse(Connection& connection) override {
    return handlers_.converse(connection);
  }

  // Closes the oldest connection that has not sent a frame. False: there is none.
  bool CloseSilent();
  // Takes the memory of `queue` back from stalled clients, as far as others need it.
  void CloseStalled(const MemoryQueue& queue);
  void CloseForMemory(Connection& connection, std::string_view why);
  bool MayCallNext(const MemoryQueue& queue) const {
    return !queue.waiting.empty() && !all_.IsFull(queue);
  }
  void CallWaiting(MemoryQueue& queue);
  // Tells the pool what is used, and lets those who wait go on in the next turn.
  void ReviewMemory();
  void OnTick();
  void OnTurnEnd();
  void Destroy(Connection& connection);
  void Warn(std::string_view why, std::string_view peer, size_t limit);

  ConnectionContext all_;
  const Handlers handlers_;
  absl::btree_map<uint64_t, std::unique_ptr<Connection>> by_id_;
  absl::flat_hash_map<std::string, size_t> by_host_;
  uint64_t last_id_ = 0;
  uint64_t silent_after_ = 0;  // no connection up to this id is silent
  std::vector<Connection*> woken_;
  env::TurnTask turn_end_;
  env::Timer tick_{all_.executor}, call_{all_.executor};
  env::LogLimit warnings_;
};

}  // namespace cairn::zookeeper
