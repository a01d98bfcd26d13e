#include "src/services/s3/wiring/webhook_command.h"

#include <string>
#include <utility>

#include "src/base/invalid.h"
#include "src/objects/catalog/events.h"
#include "src/objects/catalog/limits.h"
#include "src/services/frontend/client/options.h"
#include "src/services/objects/verbs.h"
#include "src/services/s3/protocol/encoding.h"
#include "src/services/s3/webhooks/receiver.h"

namespace cairn::s3 {
namespace {

using client::Printed;
using frontend::Invocation;
using frontend::RootClient;

std::string ArnOfWebhook(const std::string& name) { return "arn:minio:sqs::" + name + ":webhook"; }

Status NoSuchWebhook(const std::string& name) {
  return {StatusCode::kNotFound,
          "there is no webhook " + Quoted(name) + "; see `cairn webhook ls`"};
}

Result<catalogpb::EventAnswer> AskForWebhooks(RootClient& cluster) {
  catalogpb::Read read;
  read.mutable_events()->set_webhooks(true);
  const auto reply = cluster.Ask(objects::calls::kRead, read);
  if (!reply.ok()) return reply.status();
  return reply->event_answer();
}

// Its id is 0 if there is none.
Result<catalogpb::EventQueue> AskForWebhook(RootClient& cluster, const std::string& name) {
  const Result<catalogpb::EventAnswer> all = AskForWebhooks(cluster);
  if (!all.ok()) return all.status();
  for (const catalogpb::EventQueue& queue : all->webhooks()) {
    if (queue.webhook().name() == name) return queue;
  }
  return catalogpb::EventQueue();
}

Status ChangeWebhook(RootClient& cluster, const std::string& name, const catalogpb::Write& write) {
  const auto reply = objects::Change(cluster, objects::calls::kWrite, write);
  if (!reply.ok() || reply->outcome() == catalogpb::OK) return reply.status();
  if (reply->outcome() != catalogpb::TOO_MANY_QUEUES) return NoSuchWebhook(name);
  return {StatusCode::kFailedPrecondition, "a cluster has at most " +
                                               std::to_string(objects::kMaxWebhooks) +
                                               " webhooks; remove one first"};
}

Printed CreateWebhook(RootClient& cluster, const Invocation& call) {
  catalogpb::Webhook webhook;
  webhook.set_name(call.operands[0]);
  webhook.set_url(call.operands[1]);
  webhook.set_ca_file(call.Get("receiver-ca"));
  if (call.Has("token-file")) {
    const Result<std::string> token = client::ReadPassword(call.Get("token-file"));
    if (!token.ok()) return Invalid("--token-file: " + token.status().message());
    webhook.set_token(*token);
  }
  const uint64_t limit = ParseNumber(call.Get("queue-limit")).value_or(0);
  if (limit == 0 || limit > objects::kMaxQueueLimit) return BadQueueLimit();
  webhook.set_limit(static_cast<uint32_t>(limit));
  webhook.set_drops(call.Get("when-full") == "drop");
  if (!webhook.drops() && call.Get("when-full") != "refuse")
    return Invalid("--when-full must be refuse or drop");
  if (Status s = SetWebhook(cluster, webhook); !s.ok()) return s;
  return ArnOfWebhook(webhook.name()) + "\n";
}

Printed ListWebhooks(RootClient& cluster, const Invocation& call) {
  const Result<catalogpb::EventAnswer> all = AskForWebhooks(cluster);
  if (!all.ok()) return all.status();
  client::Listing listing({"NAME", "ARN", "URL", "WAITING", "LIMIT", "WHEN-FULL", "DROPPED"});
  for (const catalogpb::EventQueue& queue : all->webhooks()) {
    const catalogpb::Webhook& webhook = queue.webhook();
    if (!objects::IsChosen(call, 0, webhook.name())) continue;
    // Some receivers take their secret as a parameter.
    std::string url = webhook.url().substr(0, webhook.url().find('?'));
    if (url != webhook.url()) url += "?...";
    listing.Add(
        {webhook.name(), ArnOfWebhook(webhook.name()), url,
         client::CountCell(objects::LengthOf(queue)), client::CountCell(objects::LimitOf(webhook)),
         std::string(webhook.drops() ? "drop" : "refuse"), client::CountCell(queue.dropped())});
  }
  return objects::ShowChosen(call, listing.objects(), listing.Table());
}

// The position is read before the question, so a later event is never taken in its place.
Printed SkipEvent(RootClient& cluster, const Invocation& call) {
  const std::string& name = call.operands[0];
  const Result<catalogpb::EventQueue> queue = AskForWebhook(cluster, name);
  if (!queue.ok()) return queue.status();
  if (queue->id() == 0) return NoSuchWebhook(name);
  if (objects::LengthOf(*queue) == 0) return "no event waits for " + name + "\n";
  if (Status s = client::ConfirmAlways(call, "Drop the oldest waiting event?"); !s.ok()) return s;
  catalogpb::Write write;
  catalogpb::EventChange::Trim& trim = *write.mutable_events()->mutable_trim();
  trim.set_name(objects::kWebhookQueues + name);
  trim.mutable_to()->set_queue(queue->id());
  trim.mutable_to()->set_position(queue->begin() + 1);
  trim.set_skips(true);
  if (Status s = ChangeWebhook(cluster, name, write); !s.ok()) return s;
  return "dropped the oldest event of " + name + "\n";
}

Printed RemoveWebhook(RootClient& cluster, const Invocation& call) {
  const std::string& name = call.operands[0];
  const std::string question = "Remove the webhook " + name + ", and drop its waiting events?";
  if (Status s = client::ConfirmAlways(call, question); !s.ok()) return s;
  catalogpb::Write write;
  write.mutable_events()->mutable_remove_webhook()->set_name(name);
  if (Status s = ChangeWebhook(cluster, name, write); !s.ok()) return s;
  return "removed the webhook " + name + "\n";
}

}  // namespace

Result<WebhookState> CompareWebhook(RootClient& cluster, const catalogpb::Webhook& webhook) {
  const Result<catalogpb::EventQueue> queue = AskForWebhook(cluster, webhook.name());
  if (!queue.ok()) return queue.status();
  if (queue->id() == 0) return WebhookState::kMissing;
  const catalogpb::Webhook& present = queue->webhook();
  const bool same = present.url() == webhook.url() && present.ca_file() == webhook.ca_file() &&
                    present.token() == objects::DigestOfToken(webhook.token()) &&
                    objects::LimitOf(present) == objects::LimitOf(webhook) &&
                    present.drops() == webhook.drops();
  return same ? WebhookState::kSame : WebhookState::kDiffers;
}

Status SetWebhook(RootClient& cluster, const catalogpb::Webhook& webhook) {
  if (Status s = CheckWebhook(webhook); !s.ok()) return s;
  catalogpb::Write write;
  *write.mutable_events()->mutable_set_webhook() = webhook;
  return ChangeWebhook(cluster, webhook.name(), write);
}

frontend::Command WebhookCommand() {
  static_assert(objects::kDefaultQueueLimit == 100'000, "the flag's default names it");
  return {
      "webhook",
      frontend::Task::kObjects,
      "the receivers of buckets' events",
      R"(A bucket's owner chooses its events with an S3 client, and names the webhook by its ARN.
With authentication on, this needs the role root of the default store. See docs/using/s3-events.md.)",
      {{"create", "NAME URL", "make a webhook or replace its settings, and print its ARN",
        objects::AsRoot<CreateWebhook>},
       {"ls", "", "list all webhooks, without their tokens", objects::AsRoot<ListWebhooks>},
       {"status", "NAME", "show one webhook", objects::AsRoot<ListWebhooks>},
       {"skip", "NAME", "drop the oldest event, which the receiver keeps refusing",
        objects::AsRoot<SkipEvent>},
       {"rm", "NAME", "remove a webhook, and drop its waiting events",
        objects::AsRoot<RemoveWebhook>}},
      {{"create",
        {{"token-file", "FILE", "send its first line as the bearer token; it may be a pipe"},
         {"receiver-ca", "PATH", "a file on each member, with the CA of an https:// receiver"},
         {"queue-limit", "N", "how many events may wait", "100000"},
         {"when-full", "ACTION", "refuse changes with 503, or drop the oldest events", "refuse"}}},
       {"ls status", {client::kJsonFlag}},
       {"skip rm", {{"yes", "", "do not ask; scripts need this"}}},
       client::ConnectionFlags()},
      "cairn webhook create thumbs http://127.0.0.1:8000/events"};
}

}  // namespace cairn::s3
