// Calls: the way from any member to the leader of a group, or to one of its copies. The caller needs
// no copy itself. All calls of a turn to one member leave in one frame, and so do their answers.
// docs/reference/formats/wire.md#shards has the bytes.
//
// A call looks for its place until its deadline: it waits for a group that opens or elects, and
// follows leaders and moves. Calls to this member take the same way. Calls may overtake each other.
//
// Each loop has its own Calls, whose callbacks run there, and never inside the call that takes them.
// A handler, with its Reply and its Stream, belongs to the loop of its group.
#pragma once

#include <absl/functional/any_invocable.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "src/base/status.h"
#include "src/base/types.h"
#include "src/env/executor.h"

namespace cairn::sharding {

// 1 to 15 belong to this folder, 16 to 63 to the gateway, and 64 to 127 to the replacing of shards.
// Calls and streams share the numbers.
using CallKind = uint8_t;

enum class Place : uint8_t {
  kLeader,    // a member that believes that it leads; nobody has confirmed that
  kCopy,      // any copy that serves: this member's, else the one that it used last
  kFollower,  // the same, but another than the leader if one can be reached
};

struct Target {
  GroupId group;
  CallKind kind = 0;
  Place place = Place::kLeader;
  // The handler may see the call several times. It is then sent again when its link breaks, its
  // Reply is dropped or its member falls silent, and no error has an unknown outcome.
  bool repeatable = false;
};

// The error for a group that the map has removed. The call has had no effect.
Status GroupGone();
bool IsGroupGone(const Status& status);

struct ReplyPath;

// The duty to answer one call. It fits into a callback without an allocation, and may outlive
// everything. Destroying it without an answer tells the caller that the outcome is unknown.
class Reply {
 public:
  Reply() = default;
  Reply(ReplyPath* path, uint64_t call);
  Reply(Reply&& other) noexcept : path_(std::exchange(other.path_, nullptr)), call_(other.call_) {}
  Reply& operator=(Reply&& other) noexcept;
  ~Reply() {
    if (path_ != nullptr) Drop();
  }

  // Only the first of these counts. An error keeps its code, reason, text and outcome_unknown().
  void Send(std::string_view answer);
  void Fail(const Status& why);
  void Finish(const Result<std::string>& answer);
  // The call has had no effect, and this is no longer its place. The caller looks for another.
  void Decline();

 private:
  void Drop();

  ReplyPath* path_ = nullptr;
  uint64_t call_ = 0;
};

// One end of a stream: messages in both directions, once and in order. Destroying it ends the stream,
// and the other end gets Cancelled. A receiver may destroy its stream in any of its callbacks.
class Stream {
 public:
  class Receiver {
   public:
    virtual void OnMessage(std::string_view message) = 0;
    // unread_bytes() has fallen to 0.
    virtual void OnDrained() {}
    // The last callback. Unavailable: the link broke or the copy closed; open another stream.
    virtual void OnEnd(const Status& status) = 0;

   protected:
    ~Receiver() = default;
  };

  virtual ~Stream() = default;
  // Never refuses. A sender of many messages pauses at about 1 MiB of unread_bytes().
  virtual void Send(std::string_view message) = 0;
  virtual size_t unread_bytes() const = 0;
  // While held, messages still arrive but stay unread for their sender, who therefore pauses.
  virtual void Hold(bool held) = 0;
  // The other end gets this status after all messages. This end gets no more callbacks.
  virtual void Finish(const Status& status) = 0;
};

// The owner of an accepted stream. It is destroyed in a turn after the stream has ended, or when its
// group closes.
class StreamServer : public Stream::Receiver {
 public:
  virtual ~StreamServer() = default;
};

// Views are valid only during the callback that gets them.
struct Request {
  NodeId from;
  std::string_view body;
  env::Time deadline;
};
using CallHandler = absl::AnyInvocable<void(const Request& request, Reply reply)>;
// `stream` outlives the result. Null is allowed after Stream::Finish.
using StreamHandler =
    absl::AnyInvocable<std::unique_ptr<StreamServer>(const Request& request, Stream& stream)>;

class Calls {
 public:
  // Captures of up to 16 bytes cost no allocation.
  using Done = absl::AnyInvocable<void(Result<std::string_view>)>;

  virtual ~Calls() = default;

  // `done` runs once, about 50 ms after `deadline` at the latest, but not after this object is gone.
  // Errors: those of the handler; GroupGone; Reason::kTooManyRequests; Reason::kTimedOut or
  // kConnectionLost, with an unknown outcome if a handler may have seen the call.
  virtual void Call(const Target& target, std::string_view request, env::Time deadline,
                    Done done) = 0;
  // `deadline` limits only the search for a place. Messages sent meanwhile are kept. The stream stays
  // at its copy, also if that stops leading, until either end or the copy closes.
  virtual std::unique_ptr<Stream> Open(const Target& target, std::string_view request,
                                       env::Time deadline, Stream::Receiver* receiver) = 0;

  // For a group that is open on this loop. The handlers go when it closes.
  // Other kinds get Unimplemented.
  virtual void Handle(GroupId group, CallKind kind, CallHandler handler) = 0;
  virtual void HandleStream(GroupId group, CallKind kind, StreamHandler handler) = 0;
};

}  // namespace cairn::sharding
