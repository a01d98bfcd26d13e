// Http1Client: sends one request of HTTP/1.1 at a time, and keeps the connection if the server allows
// that. Its owner dials, and decides whether to repeat a request. It follows no redirect.
#pragma once

#include <absl/functional/any_invocable.h>

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "src/base/status.h"
#include "src/env/network.h"
#include "src/env/timer.h"
#include "src/net/http/client/answer_reader.h"

namespace cairn::http {

class Http1Client final : private env::StreamHandler {
 public:
  // Ok: reader() has the whole answer. Unavailable: the connection has ended. Unknown: the answer is
  // not HTTP. ResourceExhausted: it is too large. DeadlineExceeded: see CloseAfter.
  using Done = absl::AnyInvocable<void(const Status&)>;

  struct Request {
    std::string bytes;  // the head, and a body that is at hand
    AnswerOptions answer = {};
    // A body that is read in pieces follows. An empty piece stops the sending.
    uint64_t body_bytes = 0;
    absl::AnyInvocable<std::string(uint64_t offset)> read_body = {};
  };

  explicit Http1Client(env::Executor& executor) : executor_(executor) {}
  Http1Client(const Http1Client&) = delete;
  Http1Client& operator=(const Http1Client&) = delete;
  ~Http1Client() override { Close(); }

  // `stream` is being opened, or it is null to use the open connection. `done` runs later, and may
  // destroy this object.
  void Send(std::unique_ptr<env::Stream> stream, Request request, Done done);
  // `done` no longer runs.
  void Close();
  // Closes the connection then, and fails a request that waits. It replaces an earlier call.
  void CloseAfter(env::Duration time);
  bool is_open() const { return stream_ != nullptr; }
  bool connected() const { return connected_; }

  // Of the present or last request.
  AnswerReader& reader() { return reader_; }
  bool sent() const { return request_.bytes.empty() && read_ == request_.body_bytes; }
  bool heard() const { return heard_; }       // any byte of an answer
  env::Time moved() const { return moved_; }  // when bytes last did

 private:
  void OnConnected() override;
  void OnWritable() override;
  void OnData(std::string_view bytes) override;
  void OnClosed(const Status& why) override;
  void Finish(const Status& outcome, bool keeps_connection = false);

  env::Executor& executor_;
  std::unique_ptr<env::Stream> stream_;
  bool connected_ = false;
  env::Timer timer_{executor_};

  Request request_;    // its bytes are those that have not gone out
  uint64_t read_ = 0;  // of its body
  Done done_;          // null between requests
  AnswerReader reader_;
  bool heard_ = false;
  env::Time moved_;
};

}  // namespace cairn::http
