#include "src/objects/catalog/events.h"

#include <algorithm>

#include "src/objects/catalog/keys.h"
#include "src/objects/catalog/records.h"

namespace cairn::objects {
namespace {

bool DropsWhenFull(const catalogpb::EventQueue& queue) {
  return !queue.has_webhook() || queue.webhook().drops();
}

// It follows the clock, so it goes on rising after a restore has set the records back.
uint64_t NextSequencer(catalogpb::State& state, int64_t now) {
  constexpr int64_t kLatestMillis = int64_t{1} << 43;
  const auto nanos = static_cast<uint64_t>(std::clamp<int64_t>(now, 0, kLatestMillis)) * 1'000'000;
  state.set_last_sequencer(std::max(state.last_sequencer() + 1, nanos));
  return state.last_sequencer();
}

void PushEvent(CatalogRecords& records, const catalogpb::Event& event,
               catalogpb::EventQueue& queue) {
  if (IsFull(queue) && DropsWhenFull(queue)) {
    records.Delete(catalog_keys::Event(queue.id(), queue.begin()));
    queue.set_begin(queue.begin() + 1);
    queue.set_dropped(queue.dropped() + 1);
  }
  records.Put(catalog_keys::Event(queue.id(), queue.end()), event, /*fresh=*/true);
  queue.set_end(queue.end() + 1);
}

}  // namespace

bool Passes(const catalogpb::EventFilter& filter, catalogpb::Event::Kind kind,
            std::optional<std::string_view> key) {
  return (filter.kinds() >> kind & 1) != 0 &&
         (!key || (key->starts_with(filter.prefix()) && key->ends_with(filter.suffix())));
}

catalogpb::Event::Kind EventOf(const catalogpb::Write& write) {
  using catalogpb::Event;
  if (write.has_complete()) return Event::COMPLETE;
  if (write.has_set_lock()) return write.lock().has_mode() ? Event::RETENTION : Event::LEGAL_HOLD;
  if (write.has_set_tags()) return write.set_tags().tags().empty() ? Event::UNTAG : Event::TAG;
  if (write.put().from_form()) return Event::POST;
  const bool copies = std::ranges::any_of(write.caller().facts(), [](const auto& fact) {
    return fact.name() == "s3:x-amz-copy-source";
  });
  return copies ? Event::COPY : Event::PUT;
}

catalogpb::Event::Kind EventOfDelete(const catalogpb::Bucket& bucket) {
  return bucket.versioning() == catalogpb::UNVERSIONED ? catalogpb::Event::DELETE
                                                       : catalogpb::Event::MARKER;
}

// A rule whose webhook was removed has no effect, until the operator makes a namesake.
std::vector<catalogpb::EventQueue*> BucketEvents::WebhooksFor(
    catalogpb::Event::Kind kind, std::optional<std::string_view> key) const {
  std::vector<catalogpb::EventQueue*> queues;
  if (!bucket_.has_event_rules()) return queues;
  for (const catalogpb::EventRules::Rule& rule : records_.EventRulesOf(bucket_.id()).rules()) {
    if (!Passes(rule.filter(), kind, key)) continue;
    catalogpb::EventQueue* queue = &records_.EventQueueAt(kWebhookQueues + rule.webhook());
    if (queue->id() != 0 && std::ranges::count(queues, queue) == 0) queues.push_back(queue);
  }
  return queues;
}

bool BucketEvents::AreWanted() const {
  return bucket_.has_event_rules() || records_.state().stream_queues() > 0;
}

bool BucketEvents::HaveRoom(catalogpb::Event::Kind kind,
                            std::optional<std::string_view> key) const {
  return std::ranges::all_of(WebhooksFor(kind, key), [](const catalogpb::EventQueue* queue) {
    return !IsFull(*queue) || DropsWhenFull(*queue);
  });
}

bool BucketEvents::HaveRoom(const catalogpb::Delete& deletion) const {
  return std::ranges::all_of(deletion.targets(), [this](const catalogpb::Delete::Target& target) {
    return HaveRoom(target.has_version() ? catalogpb::Event::DELETE : EventOfDelete(bucket_),
                    target.key());
  });
}

bool BucketEvents::HaveRoom(const catalogpb::Expire& page) const {
  return std::ranges::all_of(page.targets(), [this](const catalogpb::Expire::Target& target) {
    return target.is_upload() || (HaveRoom(catalogpb::Event::DELETE, target.key()) &&
                                  HaveRoom(EventOfDelete(bucket_), target.key()));
  });
}

void BucketEvents::Add(catalogpb::Event::Kind kind, std::string_view key,
                       const catalogpb::ObjectRecord& record, int64_t now) const {
  if (!AreWanted()) return;
  std::vector<catalogpb::EventQueue*> queues = WebhooksFor(kind, key);
  if (records_.state().stream_queues() > 0) {
    for (const std::string& name : {bucket_.name(), "/" + bucket_.account(), std::string()}) {
      catalogpb::EventQueue& queue = records_.EventQueueAt(kStreamQueues + name);
      if (queue.id() != 0) queues.push_back(&queue);
    }
  }
  if (queues.empty()) return;
  catalogpb::Event event;
  event.set_kind(kind);
  event.set_time(now);
  event.set_sequencer(NextSequencer(records_.state(), now));
  event.set_access_key(caller_.access_key());
  event.set_address(caller_.address());
  catalogpb::Bucket& bucket = *event.mutable_bucket();
  bucket.set_id(bucket_.id());
  bucket.set_name(bucket_.name());
  bucket.set_account(bucket_.account());
  bucket.set_has_policy(bucket_.has_policy());
  event.set_key(std::string(key));
  *event.mutable_object() = record.object();
  event.mutable_object()->clear_checksum();
  *event.mutable_headers() = record.headers();
  for (catalogpb::EventQueue* queue : queues) PushEvent(records_, event, *queue);
}

void BucketEvents::AddRemoval(catalogpb::Event::Kind kind, std::string_view key,
                              const catalogpb::Object& version, int64_t now) const {
  if (!AreWanted()) return;
  catalogpb::ObjectRecord record;
  *record.mutable_object() = version;
  Add(kind, key, record, now);
}

}  // namespace cairn::objects
