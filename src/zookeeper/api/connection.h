// Connection: the socket and the buffers of one client. Connections: all of them, and their limits.
// Neither knows what a frame means.
//
// All output of a turn leaves at its end, in one write for each connection. A closed connection is
// destroyed then too, so anybody may close one at any time.
#pragma once

#include <absl/container/btree_map.h>
#include <absl/container/flat_hash_map.h>

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "src/env/env.h"
#include "src/env/log_limit.h"
#include "src/zookeeper/api/facts.h"
#include "src/zookeeper/api/inbox.h"
#include "src/zookeeper/api/options.h"

namespace cairn::zookeeper {

// Serves the frames of one connection.
class Conversation {
 public:
  virtual ~Conversation() = default;
  // The client has sent bytes, or has made room for more output.
  virtual void OnHeard() = 0;
  // Runs every Connections::kTick.
  virtual void OnTick() = 0;
  // Does what can be done now.
  virtual void Work() = 0;
  // Asked right before each write. After a no, Connection::Send asks again.
  virtual bool MaySend() const = 0;
  virtual size_t bytes() const = 0;  // of memory
};

class Connections;

class Connection final : private env::StreamHandler {
 public:
  Connection(Connections& all, uint64_t id, std::unique_ptr<env::Stream> stream);

  const env::Stream& stream() const { return *stream_; }
  // The client's address without its port.
  std::string_view host() const { return std::string_view(peer_).substr(0, peer_.rfind(':')); }
  ConnectionFacts& facts() { return facts_; }
  Inbox& inbox() { return inbox_; }

  // Append frames to it, and then call Send.
  std::string& output() { return output_; }
  // Requests the write, and counts the memory. That may close the connection.
  void Send();
  // Enough output waits. Conversation::Work runs again when there is room.
  bool congested() const { return output_.size() - written_ >= kCongestedBytes; }
  // The output of all connections takes a good part of the memory.
  bool short_of_output() const;
  // Runs Conversation::Work in a later turn.
  void WorkLater();
  // Takes the first frames out of the inbox, and counts their replies.
  void Answered(size_t count);
  void CountUnasked();

  // Neither Finish nor Close has been called.
  bool open() const { return stage_ == Stage::kOpen; }
  // Closes after the output has left.
  void Finish();
  void Close();

 private:
  friend class Connections;
  enum class Stage : uint8_t { kOpen, kFinishing, kClosed };
  static constexpr size_t kCongestedBytes = 256 << 10;

  void OnData(std::string_view bytes) override;
  void OnWritable() override;
  void OnClosed(const Status&) override { Close(); }
  // A client that was refused may still be sending. A reset would keep it from reading why.
  bool lingers() const { return !open() && conversation_ != nullptr && facts_.session == 0; }
  void OnUnframed();
  void OnTick();
  void OnTurnEnd();
  void Flush();
  void Account();
  void Wake();

  Connections& all_;
  const uint64_t id_;
  const std::unique_ptr<env::Stream> stream_;
  const std::string peer_;
  const env::Time accepted_;
  Stage stage_ = Stage::kOpen;
  ConnectionFacts facts_;
  Inbox inbox_;
  bool reading_ = true;
  std::string output_;
  size_t written_ = 0;
  std::optional<env::Time> blocked_since_;  // the socket is full
  bool woken_ = false, work_posted_ = false;
  size_t charged_ = 0, charged_output_ = 0;
  std::shared_ptr<Conversation> conversation_;  // null before the first frame
};

class Connections {
 public:
  static constexpr env::Duration kTick = env::milliseconds(200);

  struct Handlers {
    std::function<std::string(std::string_view word)> word;
    // A connection has sent its first frame. Null closes it.
    std::function<std::shared_ptr<Conversation>(Connection&)> converse;
  };
  // `options` must outlive this object.
  Connections(env::Executor& executor, const Options& options, Handlers handlers);
  ~Connections();

  void Accept(std::unique_ptr<env::Stream> stream);
  // Destroys all connections that have a conversation, now.
  void EndConversations();

  // Visits in the order of arrival, until `visit` returns false.
  void Visit(absl::FunctionRef<bool(Connection&)> visit) const;
  size_t size() const { return by_id_.size(); }
  Traffic& traffic() { return traffic_; }
  const Traffic& traffic() const { return traffic_; }

 private:
  friend class Connection;

  void OnTick();
  void OnTurnEnd();
  void Destroy(Connection& connection);
  // Closes the largest connections until the rest fits.
  void FreeMemory();
  void Warn(std::string_view why, std::string_view peer, size_t limit);

  env::Executor& executor_;
  const Options& options_;
  const Handlers handlers_;
  absl::btree_map<uint64_t, std::unique_ptr<Connection>> by_id_;
  absl::flat_hash_map<std::string, size_t> by_host_;
  uint64_t last_id_ = 0;
  size_t bytes_ = 0, output_bytes_ = 0;
  Traffic traffic_;
  std::vector<Connection*> woken_;
  env::TurnTask turn_end_;
  env::TimerId tick_;
  env::LogLimit warnings_;
};

}  // namespace cairn::zookeeper
