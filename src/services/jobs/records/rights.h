// A key's rights for jobs. Commands and inquiries are judged by the same code.
#pragma once

#include <string_view>

#include "proto/cairn/jobs.pb.h"
#include "src/objects/catalog/preconditions.h"

namespace cairn::jobs {

// Identifies the caller, who must have the right to use jobs.
jobspb::Trouble AdmitToJobs(objects::Preconditions& preconditions);
// Whether it has ever run. Nobody sees the others.
bool HasStarted(const jobspb::Job& job);
// After AdmitToJobs. Another account's job looks like none.
bool MaySee(const objects::Preconditions& preconditions, const jobspb::Job& job);
// For inquiries. A job's messages and logs may quote its input, so a narrow key sees only its own.
bool MayInspect(const objects::Preconditions& preconditions, const jobspb::Job& job);
// Whether the job's key may still run it.
jobspb::Trouble CheckSubmitter(objects::CatalogRecords& records, const jobspb::Job& job);
jobspb::Trouble NoSuchJob();

// For an outcome other than OK, when `path` is read.
jobspb::Trouble TroubleOfReading(catalogpb::Outcome outcome, std::string_view path);
// Whether the job may write its output now, and nothing is there. It sets the bucket of `preconditions`.
jobspb::Trouble CheckOutput(objects::Preconditions& preconditions, objects::CatalogRecords& records,
                            mvcc::Store& store, const jobspb::Job& job);
// Whether the parts that the job has so far fit.
jobspb::Trouble CheckQuota(const catalogpb::Bucket& bucket, const jobspb::Job& job);

std::string PathOf(std::string_view bucket, std::string_view key);  // "s3://BUCKET/KEY"
std::string OutputOf(const jobspb::Job& job);                       // without a slash at its end

}  // namespace cairn::jobs
