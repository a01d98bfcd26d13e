#include "src/replication/wal/segments.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "src/env/worker.h"
#include "src/replication/wal/format.h"
#include "src/replication/wal/reusable_segment.h"

namespace cairn::wal {
namespace {

// The pause after a failed preparation, unless the segment is needed earlier.
constexpr env::Duration kPrepareAgain = env::seconds(5);

Status WriteAndSync(env::FileSystem& files, const std::string& path, uint64_t offset,
                    std::string_view bytes, uint64_t limit) {
  auto file = OpenSegmentFile(files, path, env::OpenMode::kReadWrite);
  if (!file.ok()) return file.status();
  // A reusable segment shows a sector as fill until its edges are written.
  const uint64_t begin = offset / kSectorBytes * kSectorBytes;
  std::string sectors(RoundUp(offset + bytes.size()) - begin, '\0');
  const Result<size_t> read = (*file)->ReadAt(begin, sectors);
  if (read.ok() && *read == sectors.size()) {
    bytes = sectors.replace(offset - begin, bytes.size(), bytes);
    offset = begin;
  }
  const Status s = env::WriteOver(**file, offset, bytes, limit);
  return s.ok() ? (*file)->Sync() : s;
}

bool HasShortSegment(env::FileSystem& files, const Options& options, const SegmentInfo& active) {
  const uint64_t bytes = FirstSegmentBytes(options.segment_bytes);
  if (bytes == options.segment_bytes) return false;
  if (active.number == 1) return active.bytes == bytes;
  const auto file = files.Open(options.directory + "/" + SegmentName(1), env::OpenMode::kRead);
  if (!file.ok()) return false;
  const Result<uint64_t> size = (*file)->Size();
  return size.ok() && *size == bytes;
}

}  // namespace

Segments::Segments(env::Env env, const Options& options, const RecoveredLog& found,
                   std::unique_ptr<env::File> active, std::unique_ptr<env::File> next,
                   Done prepared, Done retire_failed)
    : env_(env),
      options_(options),
      log_id_(found.log_id),
      prepared_(std::move(prepared)),
      retire_failed_(std::move(retire_failed)),
      // A crash may have left older segments.
      lowest_file_(found.unneeded.empty() ? found.first_segment : found.unneeded.front()),
      first_(found.first_segment),
      began_short_(HasShortSegment(env.files, options, *found.active)),
      active_{*found.active, std::move(active)},
      upgrade_asked_(found.upgraded),
      upgraded_(found.upgraded),
      spares_(found.spares),
      // Even if the next one is not prepared, an attempt may have left a spare with its number.
      first_own_(found.active->number + 2),
      worker_(env.executor.NewWorker("wal-prepare", env::Priority::kOrdinary)) {
  if (found.prepared) next_ = OpenSegment{*found.prepared, std::move(next)};
  Retire();
}

std::string Segments::PathOf(uint64_t number) const {
  return options_.directory + "/" + SegmentName(number);
}

uint64_t Segments::BytesFrom(uint64_t number) const {
  const uint64_t count = active_.info.number - number;
  if (count == 0 || number > 1 || !began_short_) return count * options_.segment_bytes;
  return FirstSegmentBytes(options_.segment_bytes) + (count - 1) * options_.segment_bytes;
}

void Segments::PrepareNext(bool at_once) {
  const auto* missing = std::get_if<Missing>(&next_);
  if (missing == nullptr || (!at_once && env_.executor.Now() < missing->again_at)) return;
  next_ = Preparing();
  SegmentPlan plan{.directory = options_.directory,
                   .log_id = log_id_,
                   .number = active_.info.number + 1,
                   .generation = env_.executor.random().Next(),
                   .bytes = options_.segment_bytes,
                   .spare = {},
                   .upgraded = upgrade_asked_,
                   .reusable = upgraded_};
  if (!spares_.empty()) {
    const uint64_t was = ParseSpareName(spares_.back()).value_or(0);
    plan.spare_is_sound = was > damaged_ && was >= first_sound_ && was < plan.number;
    plan.spare_is_inherited = was < first_own_;
    plan.spare = std::move(spares_.back());
    spares_.pop_back();
  }
  env::OnWorker(
      *worker_, [&files = env_.files, plan] { return PrepareSegment(files, plan); },
      std::bind_front(&Segments::OnPrepared, this, plan));
}

void Segments::OnPrepared(const SegmentPlan& plan, Result<std::unique_ptr<env::File>> file) {
  if (file.ok()) {
    next_ = OpenSegment{{plan.number, plan.generation, plan.bytes}, std::move(*file)};
    return prepared_(OkStatus());
  }
  next_ = Missing{env_.executor.Now() + kPrepareAgain};
  if (!plan.spare.empty()) spares_.push_back(plan.spare);
  first_sound_ = std::max(first_sound_, plan.number + 1);
  prepared_(Status(file.status().code(), "log: " + PathOf(plan.number) +
                                             " could not be prepared: " + file.status().message()));
}

void Segments::Switch() { active_ = std::get<OpenSegment>(std::exchange(next_, Missing{})); }

void Segments::Upgrade(Done done) {
  if (upgraded_)
    return worker_->Run([] {}, [done = std::move(done)]() mutable { done(OkStatus()); });
  upgrade_asked_ = true;
  env::OnWorker(
      *worker_,
      [&files = env_.files, directory = options_.directory] {
        return UpgradeIdentity(files, directory);
      },
      [this, then = std::move(done)](const Status& outcome) mutable {
        upgraded_ = upgraded_ || outcome.ok();
        then(outcome);
      });
}

void Segments::Retire() {
  if (lowest_file_ >= first_) return;
  std::vector<uint64_t> numbers;
  for (; lowest_file_ < first_; ++lowest_file_) {
    if (env_.files.Exists(PathOf(lowest_file_))) numbers.push_back(lowest_file_);
  }
  // As a spare, the short segment would have to grow, which fails on a full disk. It goes last, so
  // it is not among those that are kept.
  const bool has_short = began_short_ && !numbers.empty() && numbers.front() == 1;
  if (has_short) std::rotate(numbers.begin(), numbers.begin() + 1, numbers.end());
  const size_t have = spares_.size() + coming_spares_;
  const size_t keep = options_.spare_segments > have ? options_.spare_segments - have : 0;
  const size_t coming = std::min(keep, numbers.size() - (has_short ? 1 : 0));
  coming_spares_ += coming;
  if (auto* missing = std::get_if<Missing>(&next_)) missing->again_at = {};  // there is room now
  const auto retire = [&files = env_.files, directory = options_.directory, numbers, coming] {
    return RetireSegments(files, directory, numbers, coming);
  };
  env::OnWorker(*worker_, retire, [this, coming](Result<std::vector<std::string>> names) {
    coming_spares_ -= coming;
    if (!names.ok()) {
      return retire_failed_(
          Status(names.status().code(),
                 "log: a segment could not be put aside: " + names.status().message()));
    }
    for (std::string& name : *names) spares_.push_back(std::move(name));
  });
}

bool Segments::MaybeLeave(uint64_t number) {
  if (number < first_ || number <= damaged_) return false;
  damaged_ = number;
  return true;
}

void Segments::Rewrite(uint64_t number, uint64_t offset, SharedBytes bytes, uint64_t limit,
                       Done done) {
  first_sound_ = std::max(first_sound_, number + 1);
  auto write = [&files = env_.files, path = PathOf(number), offset, data = std::move(bytes),
                limit] { return WriteAndSync(files, path, offset, data.view(), limit); };
  env::OnWorker(*worker_, std::move(write), std::move(done));
}

}  // namespace cairn::wal
