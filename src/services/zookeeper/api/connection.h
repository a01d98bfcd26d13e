// Connection: the socket and the buffers of one client. It does not know what a frame means.
//
// All output of a turn leaves at its end, in one write. A closed connection is destroyed then too,
// so anybody may close one at any time.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "src/base/tally.h"
#include "src/env/env.h"
#include "src/services/zookeeper/api/facts.h"
#include "src/services/zookeeper/api/inbox.h"
#include "src/services/zookeeper/api/options.h"

namespace cairn::zookeeper {

// Serves the frames of one connection.
class Conversation {
 public:
  virtual ~Conversation() = default;
  // The client has sent bytes, or has made room for more output.
  virtual void OnHeard() = 0;
  // Runs every Connection::kTick.
  virtual void OnTick() = 0;
  // Does what can be done now.
  virtual void Work() = 0;
  // Asked right before each write. After a no, Connection::Send asks again.
  virtual bool MaySend() const = 0;
  virtual size_t bytes() const = 0;  // of memory
};

// All connections use these together.
struct ConnectionCommons {
  env::Executor& executor;
  const Options& options;
  Traffic traffic = {};
  size_t bytes = 0, output_bytes = 0;  // of memory; each connection keeps a Tally of its part
};

class Connection final : private env::StreamHandler {
 public:
  static constexpr env::Duration kTick = env::milliseconds(200);

  class Owner {
   public:
    // Asks for one call of EndTurn.
    virtual void OnWoken(Connection& connection) = 0;
    // The connections use more memory than they may. The owner closes some.
    virtual void OnMemoryExceeded() = 0;
    virtual void OnFrameTooLarge(const Connection& connection) = 0;
    virtual std::string AnswerWord(std::string_view word) = 0;
    // The connection has sent its first frame. Null closes it.
    virtual std::shared_ptr<Conversation> Converse(Connection& connection) = 0;

   protected:
    ~Owner() = default;
  };

  Connection(Owner& owner, ConnectionCommons& all, uint64_t id,
             std::unique_ptr<env::Stream> stream);

  uint64_t id() const { return id_; }
  const std::string& peer() const { return peer_; }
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
  // Closes because this member cannot serve a request. The protocol has no error for that.
  void Fail();

  // ---- For the owner
  void Start() { stream_->Start(this); }
  void OnTick();
  void EndTurn();
  bool closed() const { return stage_ == Stage::kClosed; }
  bool has_conversation() const { return conversation_ != nullptr; }
  size_t memory_bytes() const { return charged_.own(); }
  // Refreshes the facts that are computed on demand.
  void UpdateFacts() { facts_.queued = inbox_.received() - inbox_.popped(); }

 private:
  enum class Stage : uint8_t { kOpen, kFinishing, kClosed };
  static constexpr size_t kCongestedBytes = 256 << 10;

  void OnData(std::string_view bytes) override;
  void OnWritable() override;
  void OnClosed(const Status&) override { Close(); }
  // A client that was refused may still be sending. A reset would keep it from reading why.
  bool lingers() const { return !open() && conversation_ != nullptr && facts_.session == 0; }
  void OnUnframed();
  void SendAndListen();
  void Flush();
  void Account();
  void Wake();

  Owner& owner_;
  ConnectionCommons& all_;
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
  Tally charged_{&all_.bytes}, charged_output_{&all_.output_bytes};
  std::shared_ptr<Conversation> conversation_;  // null before the first frame
};

}  // namespace cairn::zookeeper
