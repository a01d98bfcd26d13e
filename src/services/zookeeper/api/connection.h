// Connection: the socket and the buffers of one client. It does not know what a frame means.
//
// All output of a turn leaves at its end, in one write. A closed connection is destroyed then too,
// so anybody may close one at any time.
//
// After an event, thousands may read or write large nodes at once. So large requests and large replies
// each have a part of the memory, and wait in a queue when that is full. Small ones never wait.
#pragma once

#include <cstdint>
#include <deque>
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

// The memory for large requests, or that for replies.
struct MemoryQueue {
  const size_t divisor;  // it is full beyond this fraction of all memory
  size_t bytes = 0;
  std::deque<uint64_t> waiting = {};  // ids of connections, which may be gone
};

// All connections use these together.
struct ConnectionContext {
  size_t limit() const { return options.memory_bytes + options.memory.credit(); }
  size_t LimitOf(const MemoryQueue& queue) const { return limit() / queue.divisor; }
  bool IsFull(const MemoryQueue& queue) const { return queue.bytes > LimitOf(queue); }

  env::Executor& executor;
  const Options& options;
  Traffic traffic = {};
  size_t bytes = 0;  // of memory; each connection keeps a Tally of its part
  // Connections are closed only beyond this. A limit that falls, because a lender needs its part,
  // slows the queues down, but costs no healthy client its watches.
  size_t highest_limit = 0;
  // A buffer may take twice its contents, and watches need room too.
  MemoryQueue requests{8}, replies{4};
};

class Connection final : private env::StreamHandler {
 public:
  static constexpr env::Duration kTick = env::milliseconds(200);
  static constexpr size_t kSmallBytes = 16 << 10;  // of a request or a reply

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

  Connection(Owner& owner, ConnectionContext& all, uint64_t id,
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
  // Whether the next reply may be large. If it has to be, call AwaitRoomForReply after a no.
  // Conversation::Work then runs when the answer is yes.
  bool MaybeTakeRoomForReply() { return MaybeTakeRoom(replies_); }
  void AwaitRoomForReply() { AwaitRoom(replies_); }
  // Keeps room for a reply that takes several turns to make. 0 gives it back.
  void ReserveForReply(size_t bytes) { reserved_reply_bytes_ = bytes; }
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
  // The owner has taken the connection from the front of `queue`, which has room.
  void OnRoom(const MemoryQueue& queue);
  size_t BytesIn(const MemoryQueue& queue) const {
    return (&queue == &all_.requests ? requests_ : replies_).charged.own();
  }
  // For seconds, the client has not read its replies, or not gone on with a large request.
  bool stalled() const { return stalled_ticks_ >= kStalledTicks; }
  bool closed() const { return stage_ == Stage::kClosed; }
  bool has_conversation() const { return conversation_ != nullptr; }
  size_t memory_bytes() const { return charged_.own(); }
  // Refreshes the facts that are computed on demand.
  void UpdateFacts() { facts_.queued = inbox_.received() - inbox_.popped(); }

 private:
  enum class Stage : uint8_t { kOpen, kFinishing, kClosed };
  static constexpr size_t kCongestedBytes = 256 << 10;
  // Ticks do not come while the member stands still, so that does not count against a client.
  static constexpr int kStalledTicks = 10;

  // This connection's part in a MemoryQueue.
  struct Place {
    explicit Place(MemoryQueue& in) : queue(in), charged(&in.bytes) {}
    MemoryQueue& queue;
    Tally charged;
    bool waits = false;
    bool called = false;  // within OnRoom, until it has taken the room
  };

  void OnData(std::string_view bytes) override;
  void OnWritable() override;
  void OnClosed(const Status&) override { Close(); }
  // A client that was refused may still be sending. A reset would keep it from reading why.
  bool lingers() const { return !open() && conversation_ != nullptr && facts_.session == 0; }
  void OnUnframed();
  void SendAndListen();
  void UpdateReading();
  // Whether the rest of the request that is arriving may be read. If not, OnRoom follows.
  bool MaybeAdmitRequest();
  bool receives_admitted() const { return inbox_.received() < admitted_frames_; }
  bool MaybeTakeRoom(Place& place) const;
  void AwaitRoom(Place& place);
  void RetryWrite();
  void CountStall();
  void Flush();
  void Account();
  void Wake();

  Owner& owner_;
  ConnectionContext& all_;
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
  uint64_t admitted_frames_ = 0;  // up to and with the last large request that has got room
  size_t reserved_reply_bytes_ = 0;
  int stalled_ticks_ = 0;
  size_t moved_bytes_ = 0;  // in either direction, during those ticks
  Tally charged_{&all_.bytes};
  Place requests_{all_.requests}, replies_{all_.replies};
  std::shared_ptr<Conversation> conversation_;  // null before the first frame
};

}  // namespace cairn::zookeeper
