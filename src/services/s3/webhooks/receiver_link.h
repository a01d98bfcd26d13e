// ReceiverLink: one keep-alive connection to a webhook's receiver, with one POST at a time.
#pragma once

#include <absl/functional/any_invocable.h>

#include <memory>
#include <string>
#include <string_view>

#include "proto/cairn/events.pb.h"
#include "src/base/status.h"
#include "src/cluster/membership/url.h"
#include "src/env/routine.h"
#include "src/services/s3/protocol/client.h"

namespace cairn::s3 {

struct Receiver {
  membership::Url server;
  std::string head;  // of each request, up to the value of Content-Length
};

// InvalidArgument says what is wrong with the URL or the token. It repeats no secret.
Result<Receiver> ReceiverOf(const catalogpb::Webhook& webhook);

class ReceiverLink final : private env::StreamHandler {
 public:
  // The references outlive it.
  ReceiverLink(env::Executor& executor, env::Network& network, const Receiver& receiver,
               env::Duration timeout)
      : executor_(executor), network_(network), receiver_(receiver), timeout_(timeout) {}
  ReceiverLink(const ReceiverLink&) = delete;
  ReceiverLink& operator=(const ReceiverLink&) = delete;
  ~ReceiverLink() override { executor_.Cancel(timer_); }

  // Ok: the receiver has answered with 2xx. Redirects are not followed.
  env::Future<Status> Post(std::string_view body);

 private:
  void Send();
  void OnConnected() override { OnWritable(); }
  void OnWritable() override;
  void OnData(std::string_view bytes) override;
  void OnClosed(const Status& why) override;
  void Finish(std::string_view why_unanswered);
  void CloseAfter(env::Duration time);

  env::Executor& executor_;
  env::Network& network_;
  const Receiver& receiver_;
  const env::Duration timeout_;
  std::unique_ptr<env::Stream> stream_;
  env::TimerId timer_;

  // Of the present POST.
  absl::AnyInvocable<void(Status)> done_;
  std::string request_;
  size_t written_ = 0, received_ = 0;
  bool reused_ = false;  // an earlier one has opened the connection
  bool closes_ = false;  // the answer is in HTTP/1.0
  AnswerReader reader_;
};

}  // namespace cairn::s3
