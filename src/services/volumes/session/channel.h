// Channel: a session's way to the members. It keeps one stream to one of them, logs in, and repeats
// requests until they have a final reply. It leaves a member that fails or is silent for the next.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "src/base/retry.h"
#include "src/base/rotation.h"
#include "src/base/status.h"
#include "src/env/env.h"
#include "src/env/timer.h"
#include "src/services/volumes/format/messages.h"
#include "src/services/volumes/session/options.h"

namespace cairn::volumes {

// Never 0.
uint64_t NewRandomId(env::Executor& executor);

class Channel {
 public:
  using What = decltype(Request::what);

  struct Question {
    What what;
    std::string blocks = {};  // of a Write, from AppendBlock
    uint32_t sends = 0;       // so many copies may have reached a member
    uint64_t tag = 0;         // 0: not sent on this stream
    bool wanted = true;
  };

  // Never called from inside a function of the channel.
  class Owner {
   public:
    // Not for kWorking, kUnavailable and kLogIn.
    virtual void OnReply(const Question& question, const Reply& reply) = 0;
    virtual void OnQueued() = 0;
    // The channel gives up, and the owner must call AbandonAll.
    virtual void OnFailure(const Status& why) = 0;

   protected:
    ~Owner() = default;
  };

  // All three must outlive it.
  Channel(const env::Env& env, const SessionOptions& options, SessionStats& stats, Owner& owner);
  Channel(const Channel&) = delete;
  Channel& operator=(const Channel&) = delete;
  ~Channel();

  void Ask(What what, std::string blocks = {});
  // In the order in which they were asked. Some are not wanted any more.
  const std::vector<Question>& unanswered() const { return questions_; }
  // They are not repeated, and their replies are ignored.
  void AbandonAll();

  bool holds_lock() const { return holds_lock_; }
  void set_holds_lock(bool holds);
  // Whether it holds the lock, and has no stream yet that could say so.
  bool reconnects() const;
  // Whether a member has last said that another writer has the lock.
  bool queued() const { return queued_; }
  // Returns whether a sign was due.
  bool ShowLife();
  void SendEnd();
  // Call it after a change of SessionOptions::endpoints.
  void StartOver();
  // Whether a request waits, and a member has failed it.
  bool fails() const { return rotation_.failures() > 0 && waits(); }
  // From now on the members take it for another session.
  void ChangeIdentity();

 private:
  class Connection;
  enum class Break : uint8_t {
    kPassing,
    kSilence,
    kRefusal,  // if all members say so, it is final
    kFinal,
  };

  bool waits() const;
  bool needs_stream() const { return holds_lock_ || waits(); }
  bool streams() const;
  void Connect();
  void Disconnect();
  void SendUnsent();
  uint64_t Send(const What& what, std::string_view blocks = {});
  void OnMessage(std::string_view message);
  void OnLogin(const Status& status, std::string_view answer);
  void OnEnd(const Status& status);
  void Leave(const Status& why, Break kind);
  void Tick();
  void TickLater();

  env::Env env_;
  const SessionOptions& options_;
  SessionStats& stats_;
  Owner& owner_;

  uint64_t session_ = 0;
  uint64_t last_tag_ = 0;
  std::optional<std::string> token_;  // nothing: must log in
  bool token_is_new_ = false;         // it is from this member, and has not served yet
  bool holds_lock_ = false;
  bool queued_ = false;
  env::Time last_sign_;

  std::vector<Question> questions_;
  std::string message_;
  Reply reply_;

  Rotation<env::Address> rotation_{options_.endpoints};  // failures since the last progress
  std::unique_ptr<Connection> connection_;
  std::vector<std::unique_ptr<Connection>> left_;  // we may be inside their callbacks
  env::TurnTask close_left_;
  env::Timer pause_{env_.executor};  // before the next connection
  bool ever_answered_ = false;
  size_t refusals_ = 0;  // in a row
  size_t silences_ = 0;  // likewise
  EndpointErrors errors_;

  // Time is counted in ticks. So it does not run while the program is stopped or busy elsewhere.
  env::Timer tick_{env_.executor};
  bool progress_ = false;  // since the last tick
  uint64_t signs_ = 0;     // of the connection, at the last tick
  env::Duration waited_{0};
  env::Duration quiet_{0};
};

}  // namespace cairn::volumes
