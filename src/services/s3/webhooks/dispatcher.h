// EventDispatcher: while this member leads the store `files`, it runs a sender for each webhook, and
// clears the queues of streams. Every member has one, also without a gateway. Use it on that store's loop.
#pragma once

#include <map>
#include <string>

#include "src/cluster/background/runner.h"
#include "src/services/s3/webhooks/sender.h"

namespace cairn::s3 {

class EventDispatcher {
 public:
  explicit EventDispatcher(EventStore store);

 private:
  using Queues = std::map<std::string, catalogpb::EventQueue>;  // by the key of their records

  void FollowWebhooks();
  env::Routine<Status> ClearStreams(background::Job& job);

  const EventStore store_;
  background::Runner runner_;
  Queues streams_;  // at the last pass of this leadership
  background::Job clear_streams_;
  std::map<std::string, WebhookSender> senders_;
};

}  // namespace cairn::s3
