#include "src/services/s3/wiring/bucket_room.h"

#include <functional>
#include <utility>

#include "src/cluster/member/host_view.h"
#include "src/objects/catalog/records.h"

namespace cairn::s3 {
namespace {

// A pass over 10,000 buckets takes about a second, and the job then rests for four.
constexpr size_t kBucketsAtOnce = 200;
constexpr env::Duration kBetweenBuckets = env::milliseconds(20);

}  // namespace

BucketRoom::BucketRoom(objects::Node& node)
    : node_(node),
      runner_(node.host().executor(), "", env::seconds(1)),
      job_(runner_, "check the buckets' quotas", "", std::bind_front(&BucketRoom::Survey, this),
           [this] { return node_.store() != nullptr; }) {}

void BucketRoom::Describe(cairnpb::Vitals* vitals) const {
  if (!quotas_ || node_.store() == nullptr) return;
  for (monitor::Evidence& evidence : quotas_->ToEvidence()) {
    evidence.age = node_.host().executor().Now() - began_;
    monitor::AddEvidence(evidence, vitals);
  }
}

env::Routine<Status> BucketRoom::Survey(background::Job& job) {
  job.Rest();
  const env::Time began = node_.host().executor().Now();
  monitor::Quotas quotas(monitor::Promise::kBucketRoom, "the buckets");
  std::string next = objects::catalog_keys::Bucket("");
  while (true) {
    const Result<bool> more = ReadSome(&next, &quotas);
    if (!more.ok()) co_return more.status();
    if (!*more) break;
    co_await env::Sleep(node_.host().executor(), kBetweenBuckets);
  }
  quotas_ = std::move(quotas);
  began_ = began;
  co_return OkStatus();
}

// A scan must not outlive its store, which may close between two turns. So each piece has its own.
Result<bool> BucketRoom::ReadSome(std::string* next, monitor::Quotas* quotas) {
  member::StoreCopy* const files = node_.store();
  if (files == nullptr) return Status(StatusCode::kUnavailable, "the store `files` has closed");
  const std::string first = *next, end = objects::catalog_keys::Bucket("\xff");
  const auto scan = files->store().Scan({.keys = {first, end}});
  if (!scan.ok()) return scan.status();
  bool damaged = false;
  catalogpb::Bucket bucket;
  const auto visit = [&](const mvcc::KeyValue& kv) {
    *next = std::string(kv.key) + '\0';
    damaged = damaged || !objects::ParseRecord(kv.value, &bucket);
    quotas->Add(bucket.bytes() + bucket.upload_bytes(), bucket.quota(),
                [&] { return "the bucket " + bucket.name(); });
  };
  Result<bool> more = true;
  while (more.ok() && *more && *next == first)
    more = (*scan)->Step(kBucketsAtOnce, SIZE_MAX, visit);
  if (damaged) return Status(StatusCode::kDataLoss, "the record of a bucket is damaged");
  return more;
}

}  // namespace cairn::s3
