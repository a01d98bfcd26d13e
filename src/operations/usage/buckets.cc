#include "src/operations/usage/buckets.h"

#include <algorithm>
#include <utility>

#include "src/objects/catalog/records.h"
#include "src/objects/node/store_kind.h"
#include "src/services/mount/machine/stored.h"

namespace cairn::usage {
namespace {

constexpr size_t kRecordsAtOnce = 200;
constexpr env::Duration kPageTimeout = env::seconds(2);
// That is 4,000 versions a second, however often anybody asks.
constexpr env::Duration kTimeForVersion = env::microseconds(250);
constexpr env::Duration kMostSavedTime = env::seconds(20);
constexpr env::Duration kLongestCount = env::milliseconds(500);  // a command may be waiting
constexpr size_t kVersionsForSeek = 20;                          // cost the same

struct SeenBucket {
  uint64_t id;
  int64_t revision;
  UsageRow row;
};

Result<SeenBucket> ParseBucket(const mvcc::KeyValue& kv) {
  catalogpb::Bucket bucket;
  if (!objects::ParseRecord(kv.value, &bucket)) return objects::DamagedCatalog();
  UsageRow row{.kind = std::string(kBucket),
               .name = bucket.name(),
               .used = bucket.bytes() + bucket.upload_bytes(),
               .quota = bucket.quota(),
               .uploads = bucket.upload_bytes()};
  if (bucket.account() != "default") row.owners.push_back("account:" + bucket.account());
  if (bucket.versions() > 0) row.versions.reset();
  return SeenBucket{bucket.id(), kv.mod_revision, std::move(row)};
}

Result<uint64_t> SizeOfVersion(const mvcc::KeyValue& kv) {
  catalogpb::ObjectRecord record;
  if (!objects::ParseRecord(kv.value, &record)) return objects::DamagedCatalog();
  return record.object().size();
}

template <class Item>
struct Page {
  std::vector<Item> items;
  std::string next;  // empty: this is the last one
};

// Reads on the loop of `files`. That store may close between two pages, so each has its own scan.
template <class Item>
env::Future<Result<Page<Item>>> ReadRecords(member::HostView& host, const std::string& prefix,
                                            const std::string& from,
                                            Result<Item> (*parse)(const mvcc::KeyValue&)) {
  const auto read = [from, end = objects::catalog_keys::Behind(prefix), parse](
                        member::StoreCopy& files,
                        const member::StoreHandle::Done<Page<Item>>& back) {
    if (!files.serves()) return back(Status(StatusCode::kUnavailable, "`files` does not serve"));
    Page<Item> page;
    Status damage;
    const auto visit = [&](const mvcc::KeyValue& kv) {
      Result<Item> item = parse(kv);
      if (item.ok()) return page.items.push_back(*std::move(item));
      damage = item.status();
    };
    const auto next = mount::ReadPage(files.store(), from, end, kRecordsAtOnce, visit);
    if (!next.ok() || !damage.ok()) return back(next.ok() ? damage : next.status());
    page.next = next->value_or("");
    back(std::move(page));
  };
  env::Future<Result<Page<Item>>> done;
  member::StoreHandle::OfKind(host, objects::kStoreName)
      .template Post<Page<Item>>(host.executor().Now() + kPageTimeout, read, done.Setter());
  return done;
}

}  // namespace

env::Routine<Status> BucketSurvey::AddRows(std::vector<UsageRow>* rows) {
  std::map<uint64_t, size_t> versioned;  // by id, the place in `rows`
  const std::string prefix = objects::catalog_keys::Bucket("");
  for (std::string next = prefix; !next.empty();) {
    Result<Page<SeenBucket>> page = co_await ReadRecords(host_, prefix, next, ParseBucket);
    if (!page.ok()) co_return page.status();
    next = page->next;
    for (SeenBucket& bucket : page->items) {
      rows->push_back(std::move(bucket.row));
      if (rows->back().versions) continue;
      versioned[bucket.id] = rows->size() - 1;
      Count& count = counts_[bucket.id];
      if (!count.next.empty() || count.revision == bucket.revision) continue;
      count = {bucket.revision, count.bytes, objects::catalog_keys::Versions(bucket.id, "")};
      turns_.push_back(bucket.id);
    }
  }
  std::erase_if(turns_, [&](uint64_t id) { return !versioned.contains(id); });
  std::erase_if(counts_, [&](const auto& each) { return !versioned.contains(each.first); });
  const Status counted = co_await CountVersions();
  for (const auto& [id, place] : versioned) {
    UsageRow& row = (*rows)[place];
    // The count may be older than the bucket's sum.
    if (const auto bytes = counts_[id].bytes) row.versions = std::min(*bytes, row.live());
  }
  co_return counted;
}

env::Routine<Status> BucketSurvey::CountVersions() {
  const env::Time began = host_.executor().Now();
  counted_at_ = std::max(counted_at_, began - kMostSavedTime);
  while (!turns_.empty() && counted_at_ < began && host_.executor().Now() < began + kLongestCount) {
    const uint64_t id = turns_.front();
    Count& count = counts_[id];
    const std::string prefix = objects::catalog_keys::Versions(id, "");
    const Result<Page<uint64_t>> page =
        co_await ReadRecords(host_, prefix, count.next, SizeOfVersion);
    turns_.pop_front();
    if (!page.ok() || !page->next.empty()) turns_.push_back(id);
    if (!page.ok()) co_return page.status();
    const auto cost = static_cast<int64_t>(kVersionsForSeek + page->items.size());
    counted_at_ = counted_at_ + cost * kTimeForVersion;
    for (const uint64_t size : page->items) count.so_far += size;
    count.next = page->next;
    if (count.next.empty()) count.bytes = count.so_far;
  }
  co_return OkStatus();
}

}  // namespace cairn::usage
