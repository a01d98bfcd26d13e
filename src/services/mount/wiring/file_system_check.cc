#include "src/services/mount/wiring/file_system_check.h"

#include <algorithm>
#include <deque>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "src/cluster/background/proposal.h"
#include "src/objects/check/checks.h"
#include "src/services/mount/wiring/copy_routines.h"

namespace cairn::mount {
namespace {

constexpr size_t kSegmentsPerStep = 256;
constexpr size_t kExtentsAtOnce = 8;
// The segments of an extent have nearly the same age, so few extents are read twice.
constexpr size_t kRememberedWholeExtents = 1 << 16;
constexpr env::Duration kCatchUpTimeout = env::seconds(30), kLongestRest = env::seconds(1);

// Those of the extents that the disks have read by now. It runs on the loop of `files`.
Result<objects::AuditOutcomes> PollExtents(objects::Node& node, uint64_t check,
                                           const std::vector<uint64_t>& extents) {
  if (node.checks() == nullptr) return FilesDoNotServe();
  objects::AuditOutcomes read;
  for (const uint64_t extent : extents) {
    auto outcome = node.checks()->PollExtent(check, extent);
    if (!outcome.ok()) return outcome.status();
    if (*outcome) read[extent] = std::move(**outcome);
  }
  return read;
}

class FileSystemCheck {
 public:
  FileSystemCheck(const CheckOrder& order, member::HostView& host, member::StoreCopy& copy)
      : order_(order), executor_(host.executor()), copy_(copy), files_(executor_, order.node) {}

  env::Routine<Result<LostBlocks>> ReadDisks();
  env::Routine<Status> CheckRecords(Fsck& fsck);
  uint64_t partly_read_extents() const { return partly_read_extents_; }

 private:
  env::Routine<Status> AskForSegments(Fsck& fsck);
  // `files` must have all claims that came before the segments that the check sees.
  env::Routine<Status> CatchUp() {
    if (std::exchange(caught_up_, true)) co_return OkStatus();
    co_return co_await files_.CatchUp(executor_.Now() + kCatchUpTimeout);
  }
  // For as long as the step has taken, but at least for `least`.
  env::Routine<Status> Rest(env::Time began, env::Duration least) {
    const env::Time now = executor_.NowExact();
    const env::Duration rest = std::clamp(now - began, least, kLongestRest);
    co_await env::Sleep(executor_, now - executor_.Now() + rest);
    if (*order_.abandoned) co_return Status(StatusCode::kCancelled, "its command has left");
    co_return OkStatus();
  }

  const CheckOrder& order_;
  env::Executor& executor_;
  member::StoreCopy& copy_;
  const FilesHandle files_;
  bool caught_up_ = false;
  uint64_t partly_read_extents_ = 0;
};

env::Routine<Result<LostBlocks>> FileSystemCheck::ReadDisks() {
  LostBlocks lost;
  std::deque<uint64_t> unread, whole;  // the latter are those in `lost` that lack nothing
  const auto note_extent = [&](const mvcc::KeyValue& kv) {
    Segment segment;
    if (!DecodeRecord(kv.value, &segment)) return;
    const uint64_t extent = segment.slice.extent.number;
    if (lost.try_emplace(extent).second) unread.push_back(extent);
  };
  for (std::optional<std::string> next = KeyOf(Table::kSegments); next || !unread.empty();) {
    const env::Time began = executor_.NowExact();
    if (next && unread.size() < kExtentsAtOnce) {
      const auto rest =
          ReadPage(copy_.store(), *next, EndOf(Table::kSegments), kSegmentsPerStep, note_extent);
      if (!rest.ok()) co_return rest.status();
      next = *rest;
    }
    env::Duration pause{0};
    if (!unread.empty()) {
      const Status fresh = co_await CatchUp();
      if (!fresh.ok()) co_return fresh;
      const auto count = static_cast<ptrdiff_t>(std::min(unread.size(), kExtentsAtOnce));
      const auto polled = files_.ReadStore<objects::AuditOutcomes>(
          [&node = order_.node, check = order_.id,
           extents = std::vector<uint64_t>(unread.begin(), unread.begin() + count)](mvcc::Store&) {
            return PollExtents(node, check, extents);
          });
      Result<objects::AuditOutcomes> read = co_await polled;
      if (!read.ok()) co_return read.status();
      if (read->empty()) pause = kRoutinePollInterval;
      for (auto& [extent, outcome] : *read) {
        if (outcome.unanswered) ++partly_read_extents_;
        if (outcome.lost.empty()) whole.push_back(extent);
        lost[extent] = std::move(outcome.lost);
        std::erase(unread, extent);
      }
    }
    for (; whole.size() > kRememberedWholeExtents; whole.pop_front()) lost.erase(whole.front());
    const Status wanted = co_await Rest(began, pause);
    if (!wanted.ok()) co_return wanted;
  }
  co_return lost;
}

env::Routine<Status> FileSystemCheck::CheckRecords(Fsck& fsck) {
  for (;;) {
    const env::Time began = executor_.NowExact();
    const Result<bool> more = fsck.Step();
    if (!more.ok() || !*more) co_return more.status();
    if (fsck.chose_revision()) caught_up_ = false;
    Status status = co_await AskForSegments(fsck);
    if (status.ok()) status = co_await Rest(began, env::Duration(0));
    if (!status.ok()) co_return status;
  }
}

env::Routine<Status> FileSystemCheck::AskForSegments(Fsck& fsck) {
  using Numbers = std::vector<uint64_t>;
  std::vector<std::pair<NewSegment, bool>> segments;  // with whether the disks have read its extent
  for (const NewSegment& segment : fsck.TakeSegments())
    segments.emplace_back(segment, fsck.lost().contains(segment.slice.extent.number));
  if (segments.empty()) co_return OkStatus();
  Status status = co_await CatchUp();
  if (!status.ok()) co_return status;
  const auto asked = files_.ReadStore<Numbers>(
      [tenant = copy_.id(), all = std::move(segments)](mvcc::Store& files) -> Result<Numbers> {
        Numbers numbers;
        for (const auto& [segment, was_read] : all) {
          const Result<bool> kept = IsKept(files, tenant, segment, was_read);
          if (!kept.ok()) return kept.status();
          if (!*kept) numbers.push_back(segment.number);
        }
        return numbers;
      });
  const Result<Numbers> missing = co_await asked;
  if (!missing.ok() || missing->empty()) co_return missing.status();
  // The cleaner may have given them back, after an entry that this copy has not applied yet.
  status = co_await background::ReadIndex(copy_.replica(), executor_.Now() + kCatchUpTimeout);
  for (const uint64_t number : *missing) {
    if (status.ok()) status = fsck.NoteNotKept(number);
  }
  co_return status;
}

}  // namespace

env::Routine<Result<FsckReport>> CheckFileSystem(const CheckOrder& order, member::HostView& host,
                                                 member::StoreCopy& copy) {
  FileSystemCheck check(order, host, copy);
  Result<LostBlocks> lost = co_await check.ReadDisks();
  if (!lost.ok()) co_return lost.status();
  Fsck fsck(copy.store(), *std::move(lost), Fsck::PartsFor(copy.store(), order.memory_bytes));
  const Status checked = co_await check.CheckRecords(fsck);
  if (!checked.ok()) co_return checked;
  FsckReport report = fsck.report();
  report.partly_read_extents = check.partly_read_extents();
  co_return report;
}

}  // namespace cairn::mount
