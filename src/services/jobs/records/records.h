// The keys of the records of jobs, and how to read them. docs/reference/formats/records.md#jobs
// lists them.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "proto/cairn/jobs.pb.h"
#include "src/base/status.h"

namespace cairn::mvcc {
class Store;
}

namespace cairn::jobs {

namespace keys {

inline constexpr std::string_view kState = "Js";

std::string Job(uint64_t job);
std::string Token(std::string_view account, std::string_view token);
std::string Description(uint64_t job);
std::string File(uint64_t job, uint32_t file);
std::string Task(uint64_t job, bool reduce, uint32_t index);

}  // namespace keys

// Such as "job_1798292168_0003". The time tells apart the jobs before and after a restore.
std::string JobIdText(uint64_t job, int64_t submitted);
// Takes that text, or only its last number.
std::optional<uint64_t> JobOfText(std::string_view text);

inline bool HasEnded(const jobspb::Job& job) { return job.state() > jobspb::Job::RUNNING; }
inline const jobspb::Stage& StageOf(const jobspb::Job& job, bool reduce) {
  return reduce ? job.reduces() : job.maps();
}
// These two know that a new round opens all reduces.
jobspb::Task::State StateOf(const jobspb::Job& job, bool reduce, const jobspb::Task& task);
uint32_t RoundOf(const jobspb::Job& job, bool reduce, const jobspb::Task& task);
// Whether all tasks have the results that the output needs.
bool IsComplete(const jobspb::Job& job);
// Once Job.swept has reached this, an ended job has no bytes but its logs.
uint32_t StepsToClean(const jobspb::Job& job);

jobspb::Trouble TroubleOf(jobspb::Trouble::Kind kind, std::string message);
inline bool IsTrouble(const jobspb::Trouble& trouble) {
  return trouble.kind() != jobspb::Trouble::NONE;
}
// A range of the bytes that are `data`, and then those of `list`. It is cut at their end.
jobspb::Content ContentOf(const std::string& data, const objects::pb::SliceList& list,
                          uint64_t offset = 0, uint64_t length = UINT64_MAX);
inline uint64_t SizeOfContent(const jobspb::Content& content) {
  return content.data().size() + content.range().length();
}
// For an objects::RangeReader.
catalogpb::ReadReply PartOfContent(const jobspb::Content& content, uint64_t offset,
                                   uint64_t length);
// Whether a worker may make this path below one of its folders.
bool StaysInFolder(std::string_view path);
// Adds to counters that are sorted, and keeps them so. Sums wrap around.
using CounterList = google::protobuf::RepeatedPtrField<jobspb::Counter>;
void AddCounters(const CounterList& from, CounterList* to);
// Those that become 0 go.
void SubtractCounters(const CounterList& from, CounterList* to);

// ---- On the store's loop. Errors come from its files.

// Up to `limit` jobs in the order of their ids, from `first` on.
Result<std::vector<jobspb::Job>> ReadJobs(mvcc::Store& store, uint64_t first = 0,
                                          size_t limit = SIZE_MAX);
// A reduce that nothing has happened to has the empty record.
Result<jobspb::Task> ReadTask(mvcc::Store& store, uint64_t job, bool reduce, uint32_t index);

}  // namespace cairn::jobs
