#include "src/objects/disk/disk.h"

#include <algorithm>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "src/base/checksum.h"
#include "src/base/log.h"
#include "src/env/timer.h"
#include "src/env/worker.h"
#include "src/objects/disk/copy_file.h"
#include "src/objects/disk/folder.h"
#include "src/objects/disk/listing.h"
#include "src/objects/disk/reader.h"
#include "src/objects/disk/worker_pool.h"

namespace cairn::objects {
namespace {

constexpr uint64_t kMostReserveBytes = uint64_t{10} << 30;
constexpr uint64_t kLogReserveBytes = uint64_t{1} << 30;
// Repair and coding write a few new files before the old ones go.
constexpr uint64_t kWorkReserveBytes = uint64_t{256} << 20;
constexpr env::Duration kMeasureInterval = env::seconds(1);
// Others may fill the file system too, so a busy disk looks more often.
constexpr uint64_t kMeasureAfterBytes = uint64_t{32} << 20;
// A disk that was pulled keeps its folders in the kernel's cache, but no read succeeds.
constexpr int kUnreadableMeasures = 3;
constexpr size_t kWriteWorkers = 16;
// Beside the log, no large write begins while this much is being written.
constexpr uint64_t kBytesBesideLog = uint64_t{8} << 20;
constexpr uint64_t kLargeWriteBytes = uint64_t{128} << 10;

uint64_t LessOrZero(uint64_t a, uint64_t b) { return a > b ? a - b : 0; }

// Each disk has threads of its own, so one that hangs stops no other.
std::string DiskThreads(std::string_view kind, const std::string& path) {
  return std::string(kind) + "-" + log::Hex(Checksum(path));
}

// A copy from Create or Receive until its last job has ended, which may be after its CopyWriter.
struct CopyInProgress {
  CopyInProgress(const DiskFolder& folder, CopyId id, bool for_repair, CopyWriter::OnProgress tell)
      : copy(id), repair(for_repair), progress(std::move(tell)), file(folder, id) {}

  uint64_t WaitingBytes() const {
    uint64_t bytes = 0;
    for (const CopyFile::Run& run : waiting) bytes += run.blocks.size();
    return bytes;
  }

  const CopyId copy;
  const bool repair;
  CopyWriter::OnProgress progress;
  std::vector<CopyFile::Run> waiting;
  uint32_t end = 0;  // of the last Append
  bool created = false;
  bool publish = false;
  bool due = false;        // for the end of this turn
  bool busy = false;       // a worker has `file`
  bool held_back = false;  // until the disk has less to write
  bool abandoned = false;
  // The last call of `progress`. Once it is known, nothing more is written.
  std::optional<Result<uint32_t>> outcome;
  std::vector<env::Task> orders;  // they wait for the end
  CopyFile file;
};
using CopyInProgressPtr = std::shared_ptr<CopyInProgress>;

class FolderDisk final : public Disk {
 public:
  FolderDisk(env::Env env, DiskOptions options)
      : executor_(env.executor),
        folder_(env.files, std::move(options)),
        advance_(executor_, [this] { AdvanceAll(); }),
        reader_(executor_, folder_, DiskThreads("disk-read", path())),
        writes_(executor_, DiskThreads("disk-write", path()), kWriteWorkers),
        orders_(executor_, DiskThreads("disk-order", path()), 1),
        inspections_(executor_, DiskThreads("disk-order", path()), 2) {}

  void Open(OnStatus done) override;
  const std::string& path() const override { return folder_.options().path; }
  DiskId id() const override { return claim_.id; }
  DiskRoom room() const override;
  Status health() const override { return health_; }
  env::Time busy_since() const override {
    return std::min({reader_.busy_since(), writes_.busy_since(), orders_.busy_since(),
                     inspections_.busy_since()});
  }
  uint64_t errors() const override { return errors_; }
  const std::set<CopyId>& damaged() const override { return damaged_; }

  std::unique_ptr<CopyWriter> Create(CopyId copy, CopyWriter::OnProgress progress) override {
    return Begin(copy, /*repair=*/false, std::move(progress));
  }
  std::unique_ptr<CopyWriter> Receive(CopyId copy, CopyWriter::OnProgress progress) override {
    return Begin(copy, /*repair=*/true, std::move(progress));
  }
  void Read(CopyId copy, BlockRange blocks, DiskReader::OnBlocks done) override {
    reader_.Read(copy, blocks, std::move(done));
  }
  void Verify(CopyId copy, std::vector<BlockRange> blocks,
              absl::AnyInvocable<void(Result<std::vector<BlockRange>>)> done) override {
    reader_.Verify(copy, std::move(blocks), std::move(done));
  }
  void Punch(CopyId copy, std::vector<BlockRange> dead, OnStatus done) override;
  void Delete(CopyId copy, OnStatus done) override;
  void List(CopyId after, size_t most,
            absl::AnyInvocable<void(Result<std::vector<CopyId>>)> done) override;

  // For CopyWriters. These two act at the end of the turn.
  void Wake(const CopyInProgressPtr& writing);
  void End(const CopyInProgressPtr& writing, Result<uint32_t> outcome);

 private:
  std::unique_ptr<CopyWriter> Begin(CopyId copy, bool repair, CopyWriter::OnProgress progress);
  uint64_t ReserveBytes(bool for_repair) const;
  void AdvanceAll();
  void Advance(const CopyInProgressPtr& writing);
  void WriteWaiting(const CopyInProgressPtr& writing);
  void WriteHeldBack();
  void Retire(const CopyInProgressPtr& writing);
  void CountError(const Status& status);
  void AfterWriter(CopyId copy, env::Task order);
  void NoteDamage(CopyId copy, const Status& why);
  void Measure();
  void KeepMeasuring();

  env::Executor& executor_;
  const DiskFolder folder_;
  DiskFolder::Claim claim_;
  Status health_{StatusCode::kUnavailable, "the disk is not open"};

  // Sums over all writes: those begun, those ended, and those that claim_.space includes.
  uint64_t begun_bytes_ = 0;
  uint64_t ended_bytes_ = 0;
  uint64_t measured_bytes_ = 0;
  bool measuring_ = false;
  int unreadable_measures_ = 0;  // in a row
  env::Timer measure_timer_{executor_};

  std::map<CopyId, CopyInProgressPtr> writing_;
  std::vector<CopyInProgressPtr> due_;
  std::deque<CopyInProgressPtr> held_back_;
  std::set<CopyId> damaged_;
  DiskListing listing_;
  uint64_t errors_ = 0;
  env::TurnTask advance_;

  // Last, so that their jobs end before the rest is destroyed.
  DiskReader reader_;
  WorkerPool writes_;
  WorkerPool orders_;
  WorkerPool inspections_;
};

class FolderCopyWriter final : public CopyWriter {
 public:
  FolderCopyWriter(FolderDisk& disk, CopyInProgressPtr writing)
      : disk_(disk), writing_(std::move(writing)) {}

  ~FolderCopyWriter() override {
    writing_->abandoned = true;
    writing_->progress = nullptr;
    disk_.End(writing_, Status(StatusCode::kCancelled, "the writer is gone"));
  }

  void Append(uint32_t first, SharedBytes blocks) override {
    CopyInProgress& w = *writing_;
    CHECK(!w.publish, "an append after Publish");
    if (w.outcome) return;
    const uint64_t end = first + blocks.size() / kBlockBytes;
    const bool in_order = w.repair ? first >= w.end : first == w.end;
    if (!in_order || blocks.empty() || blocks.size() % kBlockBytes != 0 || end > kExtentBlocks) {
      return disk_.End(writing_, Status(StatusCode::kInvalidArgument,
                                        "an append must be whole blocks at the end of its copy"));
    }
    w.end = static_cast<uint32_t>(end);
    w.waiting.push_back({first, std::move(blocks)});
    disk_.Wake(writing_);
  }

  void Publish() override {
    CHECK(writing_->repair, "only a repair is published");
    writing_->publish = true;
    disk_.Wake(writing_);
  }

 private:
  FolderDisk& disk_;
  const CopyInProgressPtr writing_;
};

// ---- The disk as a whole ----

void FolderDisk::Open(OnStatus done) {
  CHECK(claim_.lock == nullptr, "the disk is already open");
  uint64_t fresh = 0;
  executor_.FillSecret({reinterpret_cast<char*>(&fresh), sizeof fresh});
  env::OnWorker(
      orders_, [this, fresh] { return folder_.Open(DiskId(std::max<uint64_t>(fresh, 1))); },
      [this, then = std::move(done)](Result<DiskFolder::Claim> claim) mutable {
        health_ = claim.status();
        if (claim.ok()) {
          claim_ = std::move(*claim);
          KeepMeasuring();
        }
        then(health_);
      });
}

uint64_t FolderDisk::ReserveBytes(bool for_repair) const {
  const uint64_t total = claim_.space.total_bytes;
  const uint64_t usual = std::min(total / 20, kMostReserveBytes);
  const uint64_t for_log = claim_.beside_log ? kLogReserveBytes : 0;
  // A file system needs some room to punch holes.
  if (for_repair) return std::max(usual / 8, for_log);
  const bool holds_an_extent = total > uint64_t{kExtentBlocks} * kBlockBytes;
  return std::max(usual, for_log + (holds_an_extent ? std::min(total / 5, kWorkReserveBytes) : 0));
}

DiskRoom FolderDisk::room() const {
  const uint64_t free = LessOrZero(claim_.space.free_bytes, begun_bytes_ - measured_bytes_);
  return {claim_.space.total_bytes, free, LessOrZero(free, ReserveBytes(/*for_repair=*/false)),
          claim_.device};
}

void FolderDisk::KeepMeasuring() {
  measure_timer_.Every(kMeasureInterval, [this] {
    listing_.Expire(executor_.Now());
    Measure();
  });
}

void FolderDisk::Measure() {
  if (std::exchange(measuring_, true)) return;
  env::OnWorker(
      inspections_, [this, disk = id()] { return folder_.Measure(disk); },
      [this, ended = ended_bytes_](const Result<env::DiskSpace>& space) {
        measuring_ = false;
        const bool unreadable = space.status().code() == StatusCode::kInternal;
        unreadable_measures_ = unreadable ? unreadable_measures_ + 1 : 0;
        if (unreadable && unreadable_measures_ < kUnreadableMeasures) return;
        health_ = space.status();
        if (space.ok()) {
          claim_.space = *space;
          measured_bytes_ = ended;
          return;
        }
        for (const auto& [copy, writing] : writing_) End(writing, health_);
      });
}

void FolderDisk::List(CopyId after, size_t most,
                      absl::AnyInvocable<void(Result<std::vector<CopyId>>)> done) {
  std::set<CopyId> writing;
  for (const auto& each : writing_) writing.insert(each.first);
  env::OnWorker(inspections_,
                listing_.Plan(folder_, after, most, std::move(writing), executor_.Now()),
                std::move(done));
}

void FolderDisk::NoteDamage(CopyId copy, const Status& why) {
  if (!damaged_.insert(copy).second) return;
  log::Warn("A sync failed, so a copy of an extent counts as damaged",
            {{"file", folder_.PathOf(copy)}, {"error", why}});
}

void FolderDisk::CountError(const Status& status) {
  const StatusCode code = status.code();
  if (code == StatusCode::kInternal || code == StatusCode::kPermissionDenied) ++errors_;
}

// ---- Writing ----

std::unique_ptr<CopyWriter> FolderDisk::Begin(CopyId copy, bool repair,
                                              CopyWriter::OnProgress progress) {
  auto writing = std::make_shared<CopyInProgress>(folder_, copy, repair, std::move(progress));
  if (!health_.ok()) {
    End(writing, health_);
  } else if (!writing_.emplace(copy, writing).second) {
    End(writing, Status(repair ? StatusCode::kUnavailable : StatusCode::kAlreadyExists,
                        folder_.PathOf(copy) + " is being written"));
  }
  Wake(writing);
  return std::make_unique<FolderCopyWriter>(*this, std::move(writing));
}

void FolderDisk::Wake(const CopyInProgressPtr& writing) {
  if (std::exchange(writing->due, true)) return;
  due_.push_back(writing);
  advance_.Request();
}

void FolderDisk::End(const CopyInProgressPtr& writing, Result<uint32_t> outcome) {
  if (writing->outcome) return;
  writing->outcome = std::move(outcome);
  writing->waiting.clear();
  Wake(writing);
}

void FolderDisk::AdvanceAll() {
  for (const CopyInProgressPtr& writing : std::exchange(due_, {})) {
    writing->due = false;
    Advance(writing);
  }
}

void FolderDisk::Advance(const CopyInProgressPtr& writing) {
  CopyInProgress& w = *writing;
  if (w.busy) return;
  if (w.outcome) return Retire(writing);
  if (w.held_back || (w.created && w.waiting.empty() && !w.publish)) return;
  if (!claim_.beside_log || w.WaitingBytes() < kLargeWriteBytes) return WriteWaiting(writing);
  w.held_back = true;
  held_back_.push_back(writing);
  WriteHeldBack();
}

void FolderDisk::WriteHeldBack() {
  while (!held_back_.empty() && begun_bytes_ - ended_bytes_ < kBytesBesideLog) {
    const CopyInProgressPtr writing = std::move(held_back_.front());
    held_back_.pop_front();
    writing->held_back = false;
    if (!writing->outcome) WriteWaiting(writing);
  }
}

void FolderDisk::WriteWaiting(const CopyInProgressPtr& writing) {
  CopyInProgress& w = *writing;
  const uint64_t bytes = w.WaitingBytes();
  if (bytes > LessOrZero(room().free_bytes, ReserveBytes(w.repair))) {
    return End(writing, Status(StatusCode::kResourceExhausted, "the disk " + path() + " is full"));
  }
  begun_bytes_ += bytes;
  w.busy = true;
  auto work = [writing, runs = std::exchange(w.waiting, {}), create = !w.created,
               replace = damaged_.contains(w.copy), publish = w.publish] {
    CopyFile& file = writing->file;
    Status s;
    if (create) s = writing->repair ? file.CreatePart(replace) : file.Create();
    if (s.ok()) s = writing->repair ? file.Write(runs) : file.Append(runs);
    return s.ok() && publish ? file.Publish() : s;
  };
  w.created = true;
  auto done = [this, writing, bytes, end = w.end, publish = w.publish](const Status& status) {
    writing->busy = false;
    ended_bytes_ += bytes;
    if (ended_bytes_ - measured_bytes_ >= kMeasureAfterBytes) Measure();
    Wake(writing);
    WriteHeldBack();
    CountError(status);
    if (writing->file.sync_failed()) NoteDamage(writing->copy, status);
    if (!status.ok()) return End(writing, status);
    if (publish) {
      damaged_.erase(writing->copy);
      reader_.Forget(writing->copy);
      return End(writing, CopyWriter::kPublished);
    }
    if (writing->outcome || bytes == 0) return;
    CopyWriter::OnProgress progress = std::exchange(writing->progress, nullptr);
    progress(end);
    if (!writing->abandoned) writing->progress = std::move(progress);
  };
  env::OnWorker(writes_, std::move(work), std::move(done));
}

void FolderDisk::Retire(const CopyInProgressPtr& writing) {
  CopyInProgress& w = *writing;
  if (w.file.has_part()) {
    w.busy = true;
    return writes_.Run([writing] { writing->file.RemovePart(); },
                       [this, writing] {
                         writing->busy = false;
                         Wake(writing);
                       });
  }
  w.file.Close();
  listing_.NoteChange(w.copy);
  const auto it = writing_.find(w.copy);
  if (it != writing_.end() && it->second == writing) writing_.erase(it);
  for (env::Task& order : std::exchange(w.orders, {})) order();
  if (w.progress) std::exchange(w.progress, nullptr)(*w.outcome);
}

// ---- Orders ----

// Orders come only once no session holds the extent. Its former writer may not know that yet, and
// must not put dead blocks behind the order.
void FolderDisk::AfterWriter(CopyId copy, env::Task order) {
  const auto it = writing_.find(copy);
  if (it == writing_.end()) return order();
  it->second->orders.push_back(std::move(order));
  End(it->second, Status(StatusCode::kAborted, "the copy is being freed"));
}

void FolderDisk::Punch(CopyId copy, std::vector<BlockRange> dead, OnStatus done) {
  auto work = [this, copy, ranges = std::move(dead)] {
    CopyFile file(folder_, copy);
    Status status = file.Punch(ranges);
    return std::pair(std::move(status), file.sync_failed());
  };
  auto finish = [this, copy, then = std::move(done)](const std::pair<Status, bool>& end) mutable {
    CountError(end.first);
    if (end.second) NoteDamage(copy, end.first);
    then(end.first);
  };
  AfterWriter(copy, [this, job = std::move(work), then = std::move(finish)]() mutable {
    env::OnWorker(orders_, std::move(job), std::move(then));
  });
}

void FolderDisk::Delete(CopyId copy, OnStatus done) {
  AfterWriter(copy, [this, copy, tell = std::move(done)]() mutable {
    // Whoever closes a removed file last waits until its space is freed. That must be the worker.
    auto work = [this, copy, open = reader_.Forget(copy)]() mutable {
      open.reset();
      return CopyFile(folder_, copy).Delete();
    };
    env::OnWorker(orders_, std::move(work),
                  [this, copy, then = std::move(tell)](Status status) mutable {
                    reader_.Forget(copy);
                    CountError(status);
                    listing_.NoteChange(copy);
                    if (status.ok()) damaged_.erase(copy);
                    then(std::move(status));
                  });
  });
}

}  // namespace

std::unique_ptr<Disk> NewDisk(env::Env env, DiskOptions options) {
  return std::make_unique<FolderDisk>(env, std::move(options));
}

}  // namespace cairn::objects
