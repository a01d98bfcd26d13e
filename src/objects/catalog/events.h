// The events of buckets. The entry that changes an object adds its event to each queue that wants it,
// so no crash comes between the two. Each webhook has a queue, and so have the streams of each bucket.
// docs/internals/objects.md#events has the design.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "proto/cairn/objects.pb.h"
#include "src/store/mvcc/store.h"

namespace cairn::objects {

class CatalogRecords;
class Preconditions;

// These limits are part of the format.
inline constexpr uint32_t kMaxWebhooks = 32;
inline constexpr uint32_t kMaxStreamQueues = 1000;
inline constexpr uint32_t kDefaultQueueLimit = 100'000;
inline constexpr uint32_t kMaxQueueLimit = 10'000'000;
inline constexpr size_t kMaxWebhookBytes = 8 << 10;
inline constexpr int kMaxEventRules = 100;
inline constexpr uint64_t kTrimmedAtOnce = 1024;

// The system records of queues. A webhook's name follows. For streams it is a bucket's, or a slash
// and an account's, or nothing for all buckets.
inline constexpr char kWebhookQueues[] = "catalog/webhook/";
inline constexpr char kStreamQueues[] = "catalog/stream/";

inline uint64_t LengthOf(const catalogpb::EventQueue& queue) { return queue.end() - queue.begin(); }
inline uint32_t LimitOf(const catalogpb::Webhook& webhook) {
  return webhook.limit() != 0 ? webhook.limit() : kDefaultQueueLimit;
}
inline bool IsFull(const catalogpb::EventQueue& queue) {
  return LengthOf(queue) >= LimitOf(queue.webhook());
}

// Without a `key`: whether it lets any such event pass.
bool Passes(const catalogpb::EventFilter& filter, catalogpb::Event::Kind kind,
            std::optional<std::string_view> key);

// The kind of event that `write` causes. It is a put, or changes the tags or the lock of an object.
catalogpb::Event::Kind EventOf(const catalogpb::Write& write);
// The same for a deletion that names no version.
catalogpb::Event::Kind EventOfDelete(const catalogpb::Bucket& bucket);

// The events of one caller in one bucket. The references outlive it.
class BucketEvents {
 public:
  BucketEvents(CatalogRecords& records, const catalogpb::Bucket& bucket,
               const catalogpb::Caller& caller)
      : records_(records), bucket_(bucket), caller_(caller) {}

  // Ask before the first change. False: a webhook that wants the event is full, and drops nothing.
  bool HaveRoom(catalogpb::Event::Kind kind, std::optional<std::string_view> key) const;
  bool HaveRoom(const catalogpb::Delete& deletion) const;
  bool HaveRoom(const catalogpb::Expire& page) const;

  // In the entry of the change. These never refuse, so one entry may take a queue beyond its limit.
  void Add(catalogpb::Event::Kind kind, std::string_view key, const catalogpb::ObjectRecord& record,
           int64_t now) const;
  // `version` is the one that was removed, or the new delete marker.
  void AddRemoval(catalogpb::Event::Kind kind, std::string_view key,
                  const catalogpb::Object& version, int64_t now) const;

 private:
  std::vector<catalogpb::EventQueue*> WebhooksFor(catalogpb::Event::Kind kind,
                                                  std::optional<std::string_view> key) const;
  bool AreWanted() const;

  CatalogRecords& records_;
  const catalogpb::Bucket& bucket_;
  const catalogpb::Caller& caller_;
};

// ---- event_changes.cc

bool IsEventChange(const catalogpb::Write& write);  // within the limits
catalogpb::Outcome ApplyEventChange(CatalogRecords& records, Preconditions& preconditions,
                                    const catalogpb::Write& write, catalogpb::WriteReply* reply);

// ---- event_reads.cc

// Whether the caller may have a stream of `prefix`. An empty `bucket` means all of them.
catalogpb::Outcome AdmitListener(Preconditions& preconditions, std::string_view bucket,
                                 std::string_view prefix);
// After that: the key of its queue. No account makes the buckets of another queue their events.
std::string StreamQueueOf(const Preconditions& preconditions, const std::string& bucket);
catalogpb::Outcome AnswerEventQuery(mvcc::Store& store, CatalogRecords& records,
                                    Preconditions& preconditions, const catalogpb::Read& read,
                                    catalogpb::ReadReply* reply);
// The queues of all webhooks by name, with their tokens. It reads only memory.
std::vector<catalogpb::EventQueue> ReadWebhooks(const mvcc::Store& store);
// It stands for the token in a list, so that a command can tell whether its own differs.
std::string DigestOfToken(std::string_view token);

}  // namespace cairn::objects
