#include "src/services/jobs/records/records.h"

#include <algorithm>
#include <charconv>
#include <memory>
#include <tuple>
#include <utility>

#include "src/base/mutation.h"
#include "src/base/ordered_key.h"
#include "src/base/text.h"
#include "src/objects/catalog/listing.h"
#include "src/objects/catalog/records.h"

namespace cairn::jobs {
namespace {

// Returns the counter of that name in `to`, after adding `amount` to it.
CounterList::iterator AddToCounter(const jobspb::Counter& named, uint64_t amount, CounterList* to) {
  const auto before = [](const jobspb::Counter& a, const jobspb::Counter& b) {
    return std::tie(a.group(), a.name()) < std::tie(b.group(), b.name());
  };
  const auto place = std::lower_bound(to->begin(), to->end(), named, before) - to->begin();
  if (place == to->size() || before(named, *(to->begin() + place))) {
    jobspb::Counter& added = *to->Add() = named;
    added.set_value(0);
    std::rotate(to->pointer_begin() + place, to->pointer_end() - 1, to->pointer_end());
  }
  const auto found = to->begin() + place;
  found->set_value(static_cast<int64_t>(static_cast<uint64_t>(found->value()) + amount));
  return found;
}

}  // namespace

namespace keys {

std::string Job(uint64_t job) { return OrderedKey("Jj", job); }
std::string Token(std::string_view account, std::string_view token) {
  return OrderedKey("Jt", static_cast<uint8_t>(account.size()), account, token);
}
std::string Description(uint64_t job) { return OrderedKey("Jd", job); }
std::string File(uint64_t job, uint32_t file) { return OrderedKey("Jf", job, file); }
std::string Task(uint64_t job, bool reduce, uint32_t index) {
  return OrderedKey(reduce ? "Jr" : "Jm", job, index);
}

}  // namespace keys

std::string JobIdText(uint64_t job, int64_t submitted) {
  std::string number = std::to_string(job);
  if (number.size() < 4) number.insert(0, 4 - number.size(), '0');
  return "job_" + std::to_string(submitted / 1000) + "_" + number;
}

std::optional<uint64_t> JobOfText(std::string_view text) {
  if (text.starts_with("job_")) text.remove_prefix(text.rfind('_') + 1);
  uint64_t job = 0;
  const char* const end = text.data() + text.size();
  const auto [stop, error] = std::from_chars(text.data(), end, job);
  if (error != std::errc() || stop != end) return std::nullopt;
  return job;
}

jobspb::Task::State StateOf(const jobspb::Job& job, bool reduce, const jobspb::Task& task) {
  return task.round() == RoundOf(job, reduce, task) ? task.state() : jobspb::Task::OPEN;
}

uint32_t RoundOf(const jobspb::Job& job, bool reduce, const jobspb::Task& task) {
  return reduce ? job.reduce_round() : task.round();
}

bool IsComplete(const jobspb::Job& job) {
  if (job.maps().done() < job.maps().tasks()) return false;
  if (MUTATION("jobs-output-before-end") && job.reduces().done() > 0) return true;
  return job.reduces().done() >= job.reduces().tasks();
}

uint32_t StepsToClean(const jobspb::Job& job) {
  const bool has_parts = job.state() == jobspb::Job::FAILED || job.state() == jobspb::Job::KILLED;
  return job.files() + 1 + (has_parts ? job.splits() + job.reduces().tasks() : 0);
}

jobspb::Trouble TroubleOf(jobspb::Trouble::Kind kind, std::string message) {
  jobspb::Trouble trouble;
  trouble.set_kind(kind);
  trouble.set_message(std::move(message));
  return trouble;
}

jobspb::Content ContentOf(const std::string& data, const objects::pb::SliceList& list,
                          uint64_t offset, uint64_t length) {
  const uint64_t size = data.size() + list.bytes();
  offset = std::min(offset, size);
  length = std::min(length, size - offset);
  jobspb::Content content;
  if (offset < data.size()) content.set_data(data.substr(offset, length));
  if (content.data().size() == length) return content;
  catalogpb::Range& range = *content.mutable_range();
  *range.mutable_list() = list;
  range.set_offset(offset + content.data().size() - data.size());
  range.set_length(length - content.data().size());
  return content;
}

catalogpb::ReadReply PartOfContent(const jobspb::Content& content, uint64_t offset,
                                   uint64_t length) {
  catalogpb::ReadReply found;
  found.set_length(length);
  const uint64_t skipped = std::min<uint64_t>(offset, content.data().size());
  found.set_data(content.data().substr(skipped, length));
  catalogpb::Range& range = *found.mutable_range() = content.range();
  range.set_offset(range.offset() + offset - skipped);
  range.set_length(length - found.data().size());
  return found;
}

bool StaysInFolder(std::string_view path) {
  return std::ranges::none_of(cairn::Split(path, '/'), [](std::string_view name) {
    return name.empty() || name == "." || name == ".." || name.find('\0') != std::string_view::npos;
  });
}

void AddCounters(const CounterList& from, CounterList* to) {
  for (const jobspb::Counter& counter : from) {
    AddToCounter(counter, static_cast<uint64_t>(counter.value()), to);
  }
}

void SubtractCounters(const CounterList& from, CounterList* to) {
  for (const jobspb::Counter& counter : from) {
    const auto sum = AddToCounter(counter, 0 - static_cast<uint64_t>(counter.value()), to);
    if (sum->value() == 0) to->erase(sum);
  }
}

Result<std::vector<jobspb::Job>> ReadJobs(mvcc::Store& store, uint64_t first, size_t limit) {
  using Verdict = objects::Listing::Verdict;
  std::vector<jobspb::Job> jobs;
  const auto take = [&](const mvcc::KeyValue& record, std::string*) {
    if (!objects::ParseRecord(record.value, &jobs.emplace_back())) return Verdict::kDamaged;
    return jobs.size() < limit ? Verdict::kMore : Verdict::kEnough;
  };
  const auto listing = objects::Listing::Begin(store, {"Jj", keys::Job(first), limit}, take);
  if (!listing.ok()) return listing.status();
  for (;;) {
    const Result<bool> more = (*listing)->Step();
    if (!more.ok()) return more.status();
    if (!*more) return jobs;
  }
}

Result<jobspb::Task> ReadTask(mvcc::Store& store, uint64_t job, bool reduce, uint32_t index) {
  objects::CatalogRecords records(store, /*waits=*/true);
  jobspb::Task task;
  records.Find(keys::Task(job, reduce, index), &task);
  if (!records.failure().ok()) return records.failure();
  return task;
}

}  // namespace cairn::jobs
