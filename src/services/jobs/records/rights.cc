#include "src/services/jobs/records/rights.h"

#include <string>

#include "src/base/quoted.h"
#include "src/objects/catalog/keys.h"
#include "src/objects/catalog/listing.h"
#include "src/services/jobs/records/records.h"

namespace cairn::jobs {
namespace {

jobspb::Trouble KeyIsGone() {
  return TroubleOf(jobspb::Trouble::DENIED,
                   "the access key has been removed, or its user; see `cairn key ls`");
}

jobspb::Trouble OutputIsDenied(const jobspb::Job& job) {
  return TroubleOf(jobspb::Trouble::DENIED, "the access key may not write to " +
                                                Quoted(OutputOf(job)) + "; see `cairn key ls`");
}

bool HasRecordBelow(objects::CatalogRecords& records, mvcc::Store& store,
                    const std::string& prefix) {
  bool found = false;
  const auto take = [&found](const mvcc::KeyValue&, std::string*) {
    found = true;
    return objects::Listing::Verdict::kEnough;
  };
  const auto listing = objects::Listing::Begin(store, {prefix, prefix, 1}, take);
  records.Note(listing.status());
  for (bool more = listing.ok(); more;) {
    const Result<bool> stepped = (*listing)->Step();
    records.Note(stepped.status());
    more = stepped.ok() && *stepped;
  }
  return found;
}

}  // namespace

jobspb::Trouble AdmitToJobs(objects::Preconditions& preconditions) {
  if (preconditions.Identify() != catalogpb::OK) return KeyIsGone();
  if (preconditions.MayUseJobs()) return {};
  if (!preconditions.access_key.own_policies().empty())
    return TroubleOf(jobspb::Trouble::DENIED, "a key with a policy may not use jobs; make another");
  if (preconditions.access_key.has_policy()) {
    return TroubleOf(jobspb::Trouble::DENIED,
                     "a temporary key with a policy may not use jobs; ask for one without");
  }
  if (const std::string& user = preconditions.access_key.user(); !user.empty()) {
    return TroubleOf(
        jobspb::Trouble::DENIED,
        "this key of " + Quoted(user) +
            " may not use jobs; see `cairn user ls`. A key with limits also needs --jobs");
  }
  return TroubleOf(jobspb::Trouble::DENIED,
                   "the access key " + Quoted(preconditions.access_key.name()) +
                       " may not use jobs; make one with `cairn key add NAME --jobs`");
}

bool HasStarted(const jobspb::Job& job) {
  return job.state() != jobspb::Job::PREPARING && job.state() != jobspb::Job::ABANDONED;
}

bool MaySee(const objects::Preconditions& preconditions, const jobspb::Job& job) {
  return job.account() == preconditions.access_key.account() && HasStarted(job);
}

bool MayInspect(const objects::Preconditions& preconditions, const jobspb::Job& job) {
  const catalogpb::AccessKey& key = preconditions.access_key;
  if (!MaySee(preconditions, job)) return false;
  if (job.user_id() != key.user_id())
    return key.user_id() != 0 && preconditions.MayReadAllBuckets();
  const uint64_t serial = job.caller().key_serial();
  return key.grants().empty() ||
         (job.caller().access_key() == key.id() && (serial == 0 || serial == key.serial()));
}

jobspb::Trouble CheckSubmitter(objects::CatalogRecords& records, const jobspb::Job& job) {
  objects::Preconditions preconditions(records, job.caller());
  jobspb::Trouble trouble = AdmitToJobs(preconditions);
  if (IsTrouble(trouble) ||
      preconditions.EnterBelow(job.bucket(), job.prefix()) != catalogpb::ACCESS_DENIED)
    return trouble;
  return OutputIsDenied(job);
}

jobspb::Trouble NoSuchJob() {
  return TroubleOf(jobspb::Trouble::NO_SUCH_JOB,
                   "this key's account has no such job; see `cairn job ls`");
}

jobspb::Trouble TroubleOfReading(catalogpb::Outcome outcome, std::string_view path) {
  if (outcome == catalogpb::NO_SUCH_ACCESS_KEY) return KeyIsGone();
  if (outcome == catalogpb::ACCESS_DENIED) {
    return TroubleOf(jobspb::Trouble::DENIED,
                     "the access key may not read " + Quoted(path) + "; see `cairn key ls`");
  }
  return TroubleOf(jobspb::Trouble::CHANGED, Quoted(path) + " has changed meanwhile");
}

jobspb::Trouble CheckOutput(objects::Preconditions& preconditions, objects::CatalogRecords& records,
                            mvcc::Store& store, const jobspb::Job& job) {
  using jobspb::Trouble;
  const std::string_view prefix = job.prefix();
  const catalogpb::Outcome outcome = preconditions.EnterBelow(job.bucket(), prefix);
  if (outcome == catalogpb::NO_SUCH_ACCESS_KEY) return KeyIsGone();
  if (outcome == catalogpb::NO_SUCH_BUCKET) {
    return TroubleOf(Trouble::DENIED, "there is no bucket " + Quoted(job.bucket()) +
                                          " for the output; make it first");
  }
  if (outcome != catalogpb::OK) return OutputIsDenied(job);
  if (!preconditions.MayUseJobs()) return AdmitToJobs(preconditions);
  const bool is_object =
      !prefix.empty() && preconditions.FindObject(prefix.substr(0, prefix.size() - 1));
  if (is_object ||
      HasRecordBelow(records, store,
                     objects::catalog_keys::Object(preconditions.bucket.id(), prefix))) {
    return TroubleOf(Trouble::OUTPUT_EXISTS, "the output " + Quoted(OutputOf(job)) +
                                                 " exists; remove it, or choose another");
  }
  // A job that has done its work is published beyond the limit.
  if (job.state() != jobspb::Job::RUNNING &&
      !preconditions.events().HaveRoom(catalogpb::Event::PUT, std::nullopt)) {
    return TroubleOf(Trouble::BUSY,
                     "a webhook of the output's bucket has a full queue; see `cairn webhook ls`");
  }
  return CheckQuota(preconditions.bucket, job);
}

jobspb::Trouble CheckQuota(const catalogpb::Bucket& bucket, const jobspb::Job& job) {
  const uint64_t bytes = job.maps().output_bytes() + job.reduces().output_bytes();
  if (bucket.quota() == 0 || bytes == 0 ||
      bucket.bytes() + bucket.upload_bytes() + bytes <= bucket.quota()) {
    return {};
  }
  return TroubleOf(jobspb::Trouble::FAILED,
                   "the output has at least " + std::to_string(bytes) +
                       " bytes, which would exceed the quota of the bucket " +
                       Quoted(bucket.name()) + "; see `cairn bucket ls`");
}

std::string PathOf(std::string_view bucket, std::string_view key) {
  return std::string("s3://").append(bucket).append("/").append(key);
}

std::string OutputOf(const jobspb::Job& job) {
  std::string path = PathOf(job.bucket(), job.prefix());
  path.pop_back();
  return path;
}

}  // namespace cairn::jobs
