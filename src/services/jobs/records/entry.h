// JobEntry: the records as one command of jobs sees them. After a failure of the store, nothing more
// is found or written, and Finish reports it.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "proto/cairn/jobs.pb.h"
#include "src/cluster/apply/context.h"
#include "src/objects/catalog/records.h"
#include "src/objects/ledger/ledger.h"
#include "src/services/jobs/records/machine.h"

namespace cairn::jobs {

// Whether it has nothing but a little data, and then slices.
bool IsPlainBody(const catalogpb::Body& body);
std::vector<objects::Slice> SlicesOfBody(const catalogpb::Body& body);

class JobEntry {
 public:
  // It adds to `changes` what it saves.
  JobEntry(apply::Context& context, objects::Ledger& of_store, int64_t time,
           std::vector<RecordChange>& changes);

  bool FindJob(uint64_t id, jobspb::Job* job);
  void SaveJob(const jobspb::Job& job);
  void DeleteJob(uint64_t id);
  jobspb::Task FindTask(uint64_t job, bool reduce, uint32_t index);
  void SaveTask(const jobspb::TaskId& id, const jobspb::Task& task);
  // Ends a job that has not ended. The caller saves it.
  void EndJob(jobspb::Job::State state, jobspb::Trouble trouble, jobspb::Job* job);
  void DropParts(jobspb::Task* task);
  // The end of the entry.
  void Finish();

  mvcc::Store& store;  // as it was before
  objects::CatalogRecords records;
  objects::Ledger& ledger;
  const int64_t now;

 private:
  apply::Context& context_;
  std::vector<RecordChange>& changes_;
};

}  // namespace cairn::jobs
