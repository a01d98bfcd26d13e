// The reads of rules, webhooks and streams. Each poll of a stream is judged by the present permissions.
#include <algorithm>
#include <string>
#include <utility>

#include "src/base/checksum.h"
#include "src/objects/catalog/events.h"
#include "src/objects/catalog/keys.h"
#include "src/objects/catalog/preconditions.h"
#include "src/objects/catalog/records.h"

namespace cairn::objects {
namespace {

// These bound the work of a poll, and the memory of a stream whose client does not read.
constexpr uint64_t kEventsSeenInPoll = 256;
constexpr int kEventsOfPoll = 64;
constexpr size_t kBytesOfPoll = 16 << 10;

// A stream tells as much as a list. So a Deny that knows only of lists must stop it too.
bool MayListen(Preconditions& preconditions, std::string_view scope) {
  return preconditions.May(Action::ListenBucketNotification, scope) &&
         preconditions.May(Action::ListBucket, scope);
}

// Takes out what the caller could not read from the object. False: it may not know of the event.
bool ScreenEvent(CatalogRecords& records, Preconditions& preconditions, std::string_view prefix,
                 catalogpb::Event& event) {
  const catalogpb::Bucket& then = event.bucket();
  catalogpb::Bucket& bucket = preconditions.bucket;
  if (!records.FindBucket(then.name(), &bucket) || bucket.id() != then.id()) {
    // The bucket was removed, and nobody knows what its policy has denied.
    if (then.has_policy() && !event.key().empty()) return false;
    bucket = then;
    bucket.clear_has_policy();
  }
  if (!MayListen(preconditions, prefix) && !MayListen(preconditions, event.key())) return false;
  // A policy may go by tags, and only those of the present object are known.
  const bool judged = (!bucket.has_policy() && !HasPolicy(preconditions.access_key)) ||
                      (preconditions.FindObject(event.key()) &&
                       preconditions.object.object().id() == event.object().id());
  const auto may = [&](Action::Name action) {
    return judged && preconditions.May(action, event.key());
  };
  if (!may(Action::GetObject)) {
    event.clear_headers();
    event.set_screened(true);
  }
  if (event.object().has_lock() &&
      !(may(Action::GetObjectRetention) && may(Action::GetObjectLegalHold)))
    event.mutable_object()->clear_lock();
  if (preconditions.access_key.id().empty()) {
    event.clear_access_key();
    event.clear_address();
  }
  return true;
}

catalogpb::Outcome PollEvents(CatalogRecords& records, Preconditions& preconditions,
                              const catalogpb::Read& read, catalogpb::ReadReply* reply) {
  const catalogpb::EventQuery::Poll& poll = read.events().poll();
  const std::string& prefix = poll.filter().prefix();
  const catalogpb::Outcome outcome = AdmitListener(preconditions, read.bucket(), prefix);
  if (!poll.has_from() || (outcome != catalogpb::OK && outcome != catalogpb::NO_SUCH_BUCKET))
    return outcome;
  const catalogpb::EventQueue& queue =
      records.EventQueueAt(StreamQueueOf(preconditions, read.bucket()));
  uint64_t next = poll.from().position();
  if (queue.id() != poll.from().queue() || next < queue.begin() || next > queue.end())
    return catalogpb::CHANGED;
  // The stream of a removed bucket gets its last events first.
  if (next == queue.end() && outcome != catalogpb::OK) return outcome;

  const uint64_t end = std::min(queue.end(), next + kEventsSeenInPoll);
  for (size_t bytes = 0; next < end && bytes < kBytesOfPoll && reply->events_size() < kEventsOfPoll;
       ++next) {
    catalogpb::Event event;
    if (!records.Find(catalog_keys::Event(queue.id(), next), &event)) {
      records.Note(DamagedCatalog());
      break;
    }
    if (!Passes(poll.filter(), event.kind(), event.key()) ||
        !ScreenEvent(records, preconditions, prefix, event))
      continue;
    bytes += event.ByteSizeLong();
    *reply->add_events() = std::move(event);
  }
  catalogpb::EventCursor& cursor = *reply->mutable_event_answer()->mutable_next();
  cursor.set_queue(queue.id());
  cursor.set_position(next);
  reply->set_truncated(next < queue.end());
  return catalogpb::OK;
}

catalogpb::Outcome ReadEventRules(CatalogRecords& records, Preconditions& preconditions,
                                  const std::string& bucket, catalogpb::EventRules* rules) {
  const catalogpb::Outcome outcome =
      preconditions.Enter(bucket, std::nullopt, Action::GetBucketNotification);
  // The permission to list is enough to learn that there are none.
  if (outcome == catalogpb::ACCESS_DENIED && !preconditions.bucket.has_event_rules() &&
      preconditions.access_key.own_policies().empty())
    return preconditions.Enter(bucket, std::nullopt, Action::ListBucket);
  if (outcome == catalogpb::OK) *rules = records.EventRulesOf(preconditions.bucket.id());
  return outcome;
}

}  // namespace

catalogpb::Outcome AdmitListener(Preconditions& preconditions, std::string_view bucket,
                                 std::string_view prefix) {
  // No bucket has such a name, but the queue of an account does.
  if (bucket.starts_with('/')) return catalogpb::MALFORMED;
  if (bucket.empty()) {
    if (const catalogpb::Outcome known = preconditions.Identify(); known != catalogpb::OK)
      return known;
    const bool may = preconditions.MayReadAllBuckets() && !HasPolicy(preconditions.access_key);
    return may ? catalogpb::OK : catalogpb::ACCESS_DENIED;
  }
  const catalogpb::Outcome outcome = preconditions.Enter(bucket, prefix, Action::ListBucket);
  if (outcome != catalogpb::OK) return outcome;
  return MayListen(preconditions, prefix) ? catalogpb::OK : catalogpb::ACCESS_DENIED;
}

std::string StreamQueueOf(const Preconditions& preconditions, const std::string& bucket) {
  const catalogpb::AccessKey& key = preconditions.access_key;
  return kStreamQueues + (bucket.empty() && key.user().empty() ? "/" + key.account() : bucket);
}

catalogpb::Outcome AnswerEventQuery(mvcc::Store& store, CatalogRecords& records,
                                    Preconditions& preconditions, const catalogpb::Read& read,
                                    catalogpb::ReadReply* reply) {
  if (read.events().has_poll()) return PollEvents(records, preconditions, read, reply);
  catalogpb::EventAnswer& answer = *reply->mutable_event_answer();
  if (read.events().has_rules())
    return ReadEventRules(records, preconditions, read.bucket(), answer.mutable_rules());
  if (!read.caller().is_operator()) return catalogpb::ACCESS_DENIED;
  for (catalogpb::EventQueue& queue : ReadWebhooks(store)) {
    queue.mutable_webhook()->set_token(DigestOfToken(queue.webhook().token()));
    *answer.add_webhooks() = std::move(queue);
  }
  return catalogpb::OK;
}

std::vector<catalogpb::EventQueue> ReadWebhooks(const mvcc::Store& store) {
  std::vector<catalogpb::EventQueue> queues;
  store.VisitSystem(kWebhookQueues, [&queues](std::string_view, std::string_view value) {
    if (!ParseRecord(value, &queues.emplace_back())) queues.pop_back();
  });
  return queues;
}

std::string DigestOfToken(std::string_view token) {
  return token.empty() ? "" : std::to_string(static_cast<uint32_t>(Checksum(token)));
}

}  // namespace cairn::objects
