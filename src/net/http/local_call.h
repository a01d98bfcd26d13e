// LocalSession: a call from inside the process. It is a session of its own with only this call, so
// handlers cannot tell it from a call over a connection.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "src/env/executor.h"
#include "src/net/http/router.h"
#include "src/net/http/server.h"
#include "src/net/http/session.h"

namespace cairn::http {

class LocalSession final : public Session, public LocalCall {
 public:
  // `follower` is null, or the same as `receiver`. Any lane may construct it. All else happens on
  // the loop of `executor`.
  LocalSession(env::Executor& executor, const Options& options, Method& method,
               const CallInfo& info, LocalReceiver* receiver,
               FollowingReceiver* follower = nullptr);
  ~LocalSession() override;
  void Start();
  // The receiver's loop may call this. It gets no more events.
  void DropReceiver();

  bool streaming() const override { return streaming_; }
  void Send(std::string_view message) override;
  void HalfClose() override;
  void Drained() override;

  bool HasRoom(CallRef ref, size_t bytes) override;
  bool Reserve(CallRef ref, size_t bytes) override;
  void Reply(CallRef ref, std::string message) override;
  size_t Send(CallRef ref, std::string message) override;
  void Finish(CallRef ref, const Status& status) override;
  size_t UnsentBytes(CallRef ref) const override;
  bool Cancelled(CallRef ref) const override;
  void Attach(CallRef ref, std::unique_ptr<AnswerMaker> maker) override;
  void Begin(CallRef ref, uint64_t size, bool wrote) override;
  size_t SendPiece(CallRef ref, std::string piece) override;
  void HttpReply(CallRef, int, std::string_view, std::string) override {}
  void HttpBegin(CallRef, int, std::string_view) override {}
  size_t HttpSend(CallRef, std::string) override { return 0; }
  void HttpEnd(CallRef) override {}
  void HttpBreak(CallRef) override {}
  bool Holds(CallRef) const override { return true; }
  bool HandOver(CallRef ref) override;
  void Evict(CallRef ref, const Status& why) override;

 private:
  CallInfo Info() const;
  void Count(StatusCode code) { method_.stats.CountHandled(code, executor_.Now() - started_); }

  const env::Time started_;
  const size_t max_message_bytes_;
  Method& method_;  // may be gone once the call is done
  const bool streaming_ = method_.stats.stream;
  LocalReceiver* receiver_;
  FollowingReceiver* const follower_;
  // For the CallInfo. A unary handler only runs once its message has arrived.
  const std::string peer_, common_name_, site_;
  std::string resumed_;
  const std::shared_ptr<const void> known_;
  std::vector<std::string> metadata_;
  const env::Time deadline_;
  env::TimerId deadline_timer_;

  std::unique_ptr<StreamHandler> handler_;
  // Kept until the end, because one of its own calls may end this session.
  std::unique_ptr<AnswerMaker> maker_;
  uint64_t left_ = 0;  // for an answer in pieces
  bool half_closed_ = false;
  bool done_ = true;  // also before Start
};

// Starts local calls whose sessions are on the main loop, for callers on any loop. The handler may be
// on a lane, and another lane must neither run nor destroy it, even after Enter. So whatever a lane
// does with such a call is posted to the main loop. The receiver is called directly, and runs alone.
class LocalCalls {
 public:
  // The references must outlive this object.
  LocalCalls(env::Executor& main, const Options& options);

  // `method` must outlive this object.
  std::unique_ptr<LocalCall> Start(Method& method, const CallInfo& info, LocalReceiver* receiver);
  // Runs now what lanes have posted.
  void CatchUp();

 private:
  class Queue;
  class Call;

  env::Executor& main_;
  const Options& options_;
  const std::shared_ptr<Queue> queue_;
};

}  // namespace cairn::http
