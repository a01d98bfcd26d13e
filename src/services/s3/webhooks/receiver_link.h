// ReceiverLink: one keep-alive connection to a webhook's receiver, with one POST at a time.
#pragma once

#include <absl/functional/any_invocable.h>

#include <string>
#include <string_view>

#include "src/base/status.h"
#include "src/env/routine.h"
#include "src/net/http/client/http1_client.h"
#include "src/services/s3/webhooks/receiver.h"

namespace cairn::s3 {

class ReceiverLink {
 public:
  // The references outlive it.
  ReceiverLink(env::Executor& executor, env::Network& network, const Receiver& receiver,
               env::Duration timeout)
      : client_(executor), network_(network), receiver_(receiver), timeout_(timeout) {}

  // Ok: the receiver has answered with 2xx. Redirects are not followed.
  env::Future<Status> Post(std::string_view body);

 private:
  void Send();
  void Finish(const Status& why_unanswered);

  http::Http1Client client_;
  env::Network& network_;
  const Receiver& receiver_;
  const env::Duration timeout_;

  // Of the present POST.
  absl::AnyInvocable<void(Status)> done_;
  std::string request_;
};

}  // namespace cairn::s3
