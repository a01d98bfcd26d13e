// The writes that make, trim and remove queues of events, and set the rules of a bucket.
#include <algorithm>
#include <string>

#include "src/objects/catalog/events.h"
#include "src/objects/catalog/keys.h"
#include "src/objects/catalog/limits.h"
#include "src/objects/catalog/preconditions.h"
#include "src/objects/catalog/records.h"

namespace cairn::objects {
namespace {

// Its events may be too many for one entry.
void RemoveEventQueue(CatalogRecords& records, catalogpb::EventQueue& queue) {
  catalogpb::State& state = records.state();
  queue.has_webhook() ? state.set_webhooks(state.webhooks() - 1)
                      : state.set_stream_queues(state.stream_queues() - 1);
  catalogpb::DeferredWork work;
  work.set_drop_events(queue.id());
  work.set_from(catalog_keys::Event(queue.id(), queue.begin()));
  if (LengthOf(queue) > 0) records.Defer(catalog_keys::Queue::kNow, work);
  queue.Clear();
}

catalogpb::Outcome ApplySetWebhook(CatalogRecords& records, const catalogpb::Webhook& webhook) {
  catalogpb::EventQueue& queue = records.EventQueueAt(kWebhookQueues + webhook.name());
  if (queue.id() == 0) {
    if (records.state().webhooks() >= kMaxWebhooks) return catalogpb::TOO_MANY_QUEUES;
    records.state().set_webhooks(records.state().webhooks() + 1);
    queue.set_id(records.NewId());
  }
  *queue.mutable_webhook() = webhook;
  return catalogpb::OK;
}

catalogpb::Outcome ApplyRemoveWebhook(CatalogRecords& records, const std::string& name) {
  catalogpb::EventQueue& queue = records.EventQueueAt(kWebhookQueues + name);
  if (queue.id() == 0) return catalogpb::NO_SUCH_WEBHOOK;
  RemoveEventQueue(records, queue);
  return catalogpb::OK;
}

// It names the queue's id and a position, so it may arrive late or twice.
catalogpb::Outcome ApplyTrim(CatalogRecords& records, const catalogpb::EventChange::Trim& trim) {
  catalogpb::EventQueue& queue = records.EventQueueAt(trim.name());
  if (queue.id() == 0 || queue.id() != trim.to().queue()) return catalogpb::CHANGED;
  if (trim.renewals() != 0 && trim.renewals() == queue.renewals()) {
    RemoveEventQueue(records, queue);
    return catalogpb::OK;
  }
  const uint64_t to = std::min({trim.to().position(), queue.end(), queue.begin() + kTrimmedAtOnce});
  for (; queue.begin() < to; queue.set_begin(queue.begin() + 1)) {
    records.Delete(catalog_keys::Event(queue.id(), queue.begin()));
    if (trim.skips()) queue.set_dropped(queue.dropped() + 1);
  }
  return catalogpb::OK;
}

catalogpb::Outcome ApplySetRules(CatalogRecords& records, Preconditions& preconditions,
                                 const std::string& bucket, const catalogpb::EventRules& rules) {
  const catalogpb::Outcome outcome = preconditions.Enter(bucket, "", Action::PutBucketNotification);
  if (outcome != catalogpb::OK) return outcome;
  for (const catalogpb::EventRules::Rule& rule : rules.rules()) {
    if (records.EventQueueAt(kWebhookQueues + rule.webhook()).id() == 0)
      return catalogpb::NO_SUCH_WEBHOOK;
  }
  records.SetEventRules(rules, &preconditions.bucket);
  return catalogpb::OK;
}

catalogpb::Outcome ApplyListen(CatalogRecords& records, Preconditions& preconditions,
                               const catalogpb::Write& write, catalogpb::EventCursor* cursor) {
  const catalogpb::Outcome outcome =
      AdmitListener(preconditions, write.bucket(), write.events().listen());
  if (outcome != catalogpb::OK) return outcome;
  catalogpb::EventQueue& queue = records.EventQueueAt(StreamQueueOf(preconditions, write.bucket()));
  if (queue.id() == 0) {
    if (records.state().stream_queues() >= kMaxStreamQueues) return catalogpb::TOO_MANY_QUEUES;
    records.state().set_stream_queues(records.state().stream_queues() + 1);
    queue.set_id(records.NewId());
  }
  queue.set_renewals(queue.renewals() + 1);
  cursor->set_queue(queue.id());
  cursor->set_position(queue.end());
  return catalogpb::OK;
}

}  // namespace

bool IsEventChange(const catalogpb::Write& write) {
  const catalogpb::EventChange& change = write.events();
  if (write.bucket().size() > kMaxNameBytes || change.ByteSizeLong() > kMaxSettingBytes)
    return false;
  if (change.has_trim()) {
    const std::string& name = change.trim().name();
    return name.starts_with(kWebhookQueues) || name.starts_with(kStreamQueues);
  }
  if (change.has_set_webhook()) {
    const catalogpb::Webhook& webhook = change.set_webhook();
    return !webhook.name().empty() && webhook.name().size() <= kMaxNameBytes &&
           webhook.limit() <= kMaxQueueLimit && webhook.ByteSizeLong() <= kMaxWebhookBytes;
  }
  return change.what_case() != catalogpb::EventChange::WHAT_NOT_SET &&
         change.listen().size() <= kMaxKeyBytes &&
         change.set_rules().rules_size() <= kMaxEventRules;
}

catalogpb::Outcome ApplyEventChange(CatalogRecords& records, Preconditions& preconditions,
                                    const catalogpb::Write& write, catalogpb::WriteReply* reply) {
  const catalogpb::EventChange& change = write.events();
  if (change.has_set_rules())
    return ApplySetRules(records, preconditions, write.bucket(), change.set_rules());
  if (change.has_listen())
    return ApplyListen(records, preconditions, write, reply->mutable_cursor());
  if (!write.caller().is_operator()) return catalogpb::ACCESS_DENIED;
  if (change.has_trim()) return ApplyTrim(records, change.trim());
  return change.has_set_webhook() ? ApplySetWebhook(records, change.set_webhook())
                                  : ApplyRemoveWebhook(records, change.remove_webhook().name());
}

}  // namespace cairn::objects
