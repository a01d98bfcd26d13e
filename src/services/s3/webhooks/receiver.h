// The checks of a webhook's settings, and the receiver that they name.
#pragma once

#include <string>

#include "proto/cairn/events.pb.h"
#include "src/base/status.h"
#include "src/cluster/membership/url.h"

namespace cairn::s3 {

struct Receiver {
  membership::Url server;
  std::string head;  // of each request, up to the value of Content-Length
};

// InvalidArgument says what is wrong with the URL or the token. It repeats no secret.
Result<Receiver> ReceiverOf(const catalogpb::Webhook& webhook);

// InvalidArgument says what is wrong with it.
Status CheckWebhook(const catalogpb::Webhook& webhook);
// Its error for a queue's limit that is out of range.
Status BadQueueLimit();

}  // namespace cairn::s3
