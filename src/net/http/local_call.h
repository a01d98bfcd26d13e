// LocalSession: a call from inside the process. It is a session of its own with only this call, so
// handlers cannot tell it from a call over a connection.
//
// A handler of plain HTTP can answer it too. The receiver then gets a stream of messages: first an
// HttpHead, and then the pieces of the body.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "src/env/timer.h"
#include "src/net/http/router.h"
#include "src/net/http/server.h"
#include "src/net/http/session.h"

namespace cairn::http {

struct HttpHead {
  static HttpHead Decode(std::string_view message);
  std::string Encode() const;

  int status = 0;
  std::string_view type;
  std::optional<std::string_view> body = {};  // if the answer is whole
};

class LocalSession final : public Session, public LocalCall {
 public:
  // `follower` is null, or the same as `receiver`.
  static std::unique_ptr<LocalSession> Start(env::Executor& executor, const Options& options,
                                             Method& method, const CallInfo& info,
                                             LocalReceiver* receiver,
                                             FollowingReceiver* follower = nullptr);
  ~LocalSession() override;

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
  void HttpReply(CallRef ref, int status, std::string_view type, std::string body) override;
  void HttpBegin(CallRef ref, int status, std::string_view type) override;
  size_t HttpSend(CallRef ref, std::string piece) override;
  void HttpEnd(CallRef ref) override;
  void HttpBreak(CallRef ref) override;
  bool Holds(CallRef) const override { return true; }
  bool HandOver(CallRef ref) override;
  void Evict(CallRef ref, const Status& why) override;

 private:
  LocalSession(env::Executor& executor, const Options& options, Method& method,
               const CallInfo& info, LocalReceiver* receiver, FollowingReceiver* follower);
  void Open();
  CallInfo Info() const;
  void Count(StatusCode code) { method_.stats.CountHandled(code, executor_.Now() - started_); }

  const env::Time started_;
  const size_t max_message_bytes_;
  Method& method_;  // may be gone once the call is done
  const bool streaming_ = method_.stats.stream;
  LocalReceiver* const receiver_;
  FollowingReceiver* const follower_;
  // For the CallInfo. A unary handler only runs once its message has arrived.
  const std::string peer_, common_name_, site_;
  std::string resumed_;
  const std::shared_ptr<const void> known_;
  std::vector<std::string> metadata_;
  const env::Time deadline_;
  env::Timer deadline_timer_{executor_};

  std::unique_ptr<StreamHandler> handler_;
  // Kept until the end, because one of its own calls may end this session.
  std::unique_ptr<AnswerMaker> maker_;
  uint64_t left_ = 0;  // for an answer in pieces
  bool half_closed_ = false;
  bool http_begun_ = false;
  bool done_ = false;
};

}  // namespace cairn::http
