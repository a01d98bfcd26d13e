// WebhookSender: the background job that posts one webhook's queue. An event leaves the queue only after
// the receiver has confirmed it, and is posted only after all earlier ones of its key are confirmed.
// That holds for each sender by itself. So two of them, on an old and a new leader, only repeat events.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <string>

#include "proto/cairn/objects.pb.h"
#include "src/cluster/background/runner.h"
#include "src/env/env.h"
#include "src/objects/node/node.h"
#include "src/services/s3/webhooks/receiver_link.h"

namespace cairn::s3 {

// The webhook's name follows.
inline constexpr char kWebhookJob[] = "post events to ";

// What the jobs for events work with. It outlives them.
struct EventStore {
  env::Env env;
  objects::Node& node;
  std::string region;
  env::Duration timeout;  // for each POST

  // The store `files`, if this member leads it. Valid in this turn.
  member::StoreCopy* Led() const;
  env::Future<Status> Trim(const catalogpb::EventChange::Trim& trim) const;
};

class WebhookSender {
 public:
  WebhookSender(const EventStore& store, background::Runner& runner,
                const catalogpb::EventQueue& queue);

  // False once the operator has changed the webhook, or made it anew.
  bool IsFor(const catalogpb::EventQueue& queue) const;

 private:
  struct Waiting {
    catalogpb::Event event;
    bool confirmed = false;
  };

  env::Routine<Status> Pass(background::Job& job);
  env::Routine<Status> PostWindow();
  env::Routine<> PostOnConnection(size_t connection, size_t connections, Status* failure);
  bool IsTrimDue() const;
  env::Future<Status> TrimConfirmed();
  Status Refill();
  Status OpenLinks();
  Status Explained(const Status& failure) const;
  env::Time Now() const { return store_.env.executor.Now(); }

  const EventStore& store_;
  const catalogpb::Webhook webhook_;
  const std::string record_;     // the key of the queue's
  catalogpb::EventQueue queue_;  // as Refill has last read it
  uint64_t next_ = 0;            // the position of the window's front; all before it are confirmed
  std::deque<Waiting> window_;
  env::Time trimmed_;
  bool failed_ = false;  // the last pass

  Receiver receiver_;
  std::unique_ptr<env::Network> tls_;
  std::deque<ReceiverLink> links_;
  background::Job job_;  // its pass uses all of the above, so it goes first
};

}  // namespace cairn::s3
