#include "src/objects/chain/served_disk.h"

#include <algorithm>
#include <iterator>
#include <optional>
#include <set>
#include <utility>

#include "src/base/log.h"
#include "src/objects/block_ranges.h"
#include "src/objects/disk/blocks.h"

namespace cairn::objects {
namespace {

constexpr env::Duration kHangsAfter = env::seconds(3);
// For any one job, whatever the others do. Deleting a large file may take seconds.
constexpr env::Duration kJobHangsAfter = env::seconds(30);
constexpr size_t kMaxVerifying = 256;
constexpr size_t kMaxReportedDamage = 1024;

}  // namespace

Status NoSuchDisk(DiskId disk) {
  return {StatusCode::kUnavailable, "the node does not serve the disk " + log::Hex(disk.value)};
}

void HomeDisk::Backlog::Add(uint32_t count, env::Time now) {
  if (blocks == 0) moved = now;
  blocks += count;
}

void HomeDisk::Backlog::Finish(uint32_t count, env::Time now) {
  blocks -= count;
  moved = now;
}

bool HomeDisk::Backlog::Hangs(env::Time now) const {
  return blocks > 0 && now - moved >= kHangsAfter;
}

ServedDisk::ServedDisk(Port& port, DiskId id, std::string path)
    : port_(port), id_(id), path_(std::move(path)), read_memory_(port, 0) {
  for (auto& memory : append_memory_) memory = std::make_unique<Budget>(port, 0);
}

HomeDisk::~HomeDisk() {
  for (auto& [copy, writing] : writing_) {
    if (writing.appender != nullptr) writing.appender->OnDiskFailed(NoSuchDisk(disk_.id()));
  }
}

DiskReport HomeDisk::Report() const {
  const env::Time now = port_.executor.Now();
  const DiskRoom room = disk_.room();
  const std::set<CopyId>& damaged = disk_.damaged();
  const size_t listed = std::min(damaged.size(), kMaxReportedDamage);
  return {.disk = disk_.id(),
          .total_bytes = room.total_bytes,
          .free_bytes = room.room_bytes,
          .stalled =
              writes_.Hangs(now) || reads_.Hangs(now) || disk_.busy_since() <= now - kJobHangsAfter,
          .damaged = {damaged.begin(), std::next(damaged.begin(), listed)},
          .errors = disk_.errors()};
}

void ServedDisk::SetMemory(size_t bytes) {
  for (auto& memory : append_memory_) memory->SetLimit(bytes / 2 / kMaxChainLength);
  read_memory_.SetLimit(bytes / 2);
}

Status HomeDisk::MayGrow(const Backlog& backlog) const {
  if (backlog.Hangs(port_.executor.Now())) {
    return {StatusCode::kUnavailable, "the disk " + disk_.path() + " hangs"};
  }
  return CheckLag(backlog.blocks - std::min(backlog.blocks, guest_blocks_));
}

// All who wait for the disk have a loan. Blocks beyond the loans are for those who have given up.
Status ServedDisk::CheckLag(uint32_t backlog) const {
  if (BytesOf(backlog) <= port_.counters.buffered_bytes + port_.options.memory_bytes / 4)
    return OkStatus();
  return {StatusCode::kUnavailable, "the disk " + path_ + " lags behind"};
}

Status ServedDisk::CopyWasBegun() {
  return {StatusCode::kAlreadyExists, "another connection has begun this copy"};
}

Status HomeDisk::Begin(CopyId copy, Appender& appender) {
  if (Status status = MayGrow(writes_); !status.ok()) return status;
  const auto [at, is_new] = writing_.try_emplace(copy);
  if (!is_new) return CopyWasBegun();
  at->second.appender = &appender;
  at->second.writer =
      disk_.Create(copy, [this, copy](const Result<uint32_t>& end) { OnProgress(copy, end); });
  return OkStatus();
}

void HomeDisk::Append(CopyId copy, uint32_t first, SharedBytes blocks) {
  const env::Time now = port_.executor.Now();
  const uint32_t count = BlocksIn(blocks.size());
  pacer_.BeginClient(count);
  writes_.Add(count, now);
  Writing& writing = writing_.at(copy);
  writing.appended += count;
  writing.writer->Append(first, std::move(blocks));
}

void HomeDisk::End(CopyId copy) {
  Writing& writing = writing_.at(copy);
  writing.appender = nullptr;
  if (writing.synced == writing.appended) writing_.erase(copy);
}

void HomeDisk::OnProgress(CopyId copy, const Result<uint32_t>& end) {
  Writing& writing = writing_.at(copy);
  Appender* const appender = writing.appender;
  const uint32_t settled = end.ok() ? *end : writing.appended;
  writes_.Finish(settled - writing.synced, port_.executor.Now());
  pacer_.EndClient(settled - writing.synced);
  ++syncs_;
  writing.synced = settled;
  if (!end.ok() || (appender == nullptr && settled == writing.appended)) writing_.erase(copy);
  if (appender == nullptr) return;
  if (end.ok()) return appender->OnSynced(settled);
  appender->OnDiskFailed(end.status());
}

// It passes all waiting appends on as one step, when the last one has ended and the pacer allows it.
class HomeDisk::PacedWriter final : public CopyWriter {
 public:
  PacedWriter(HomeDisk& disk, CopyId copy, OnProgress progress)
      : disk_(disk),
        progress_(std::make_shared<OnProgress>(std::move(progress))),
        writer_(disk.disk_.Receive(copy,
                                   [this](Result<uint32_t> end) { OnWritten(std::move(end)); })) {}

  void Append(uint32_t first, SharedBytes blocks) override {
    unbooked_ += BlocksIn(blocks.size());
    waiting_.emplace_back(first, std::move(blocks));
    advance_.Request();
  }
  void Publish() override {
    publishes_ = true;
    advance_.Request();
  }

 private:
  void Advance() {
    if (busy_) return;
    if (waiting_.empty()) {
      if (std::exchange(publishes_, false)) writer_->Publish();
      return;
    }
    busy_ = true;
    disk_.RunAt(disk_.pacer_.Book(std::exchange(unbooked_, 0)),
                lifetime_.Guard([this] { Pass(); }));
  }
  void Pass() {
    (void)disk_.pacer_.Book(std::exchange(unbooked_, 0));
    began_ = disk_.port_.executor.Now();
    for (auto& [first, blocks] : std::exchange(waiting_, {})) {
      passed_blocks_ += BlocksIn(blocks.size());
      writer_->Append(first, std::move(blocks));
    }
  }
  // The callback may destroy this object.
  void OnWritten(Result<uint32_t> end) {
    if (end.ok() && passed_blocks_ > 0) {
      disk_.pacer_.Charge(began_, std::exchange(passed_blocks_, 0));
      busy_ = false;
      advance_.Request();
    }
    const std::shared_ptr<OnProgress> progress = progress_;
    (*progress)(std::move(end));
  }

  HomeDisk& disk_;
  const std::shared_ptr<OnProgress> progress_;
  const std::unique_ptr<CopyWriter> writer_;
  std::vector<std::pair<uint32_t, SharedBytes>> waiting_;
  uint32_t unbooked_ = 0, passed_blocks_ = 0;
  env::Time began_;
  bool busy_ = false;  // a step waits, or is being written
  bool publishes_ = false;
  env::TurnTask advance_{disk_.port_.executor, [this] { Advance(); }};
  Lifetime lifetime_;
};

std::unique_ptr<CopyWriter> HomeDisk::Receive(CopyId copy, bool urgent,
                                              CopyWriter::OnProgress progress) {
  if (urgent) return disk_.Receive(copy, std::move(progress));
  return std::make_unique<PacedWriter>(*this, copy, std::move(progress));
}

Status HomeDisk::Read(CopyId copy, BlockRange blocks, bool for_repair,
                      absl::AnyInvocable<void(Result<SharedBytes>)> done) {
  if (Status status = MayGrow(reads_); !status.ok()) return status;
  if (for_repair) {
    const env::Time begin = pacer_.Book(blocks.end - blocks.begin);
    if (copy == paced_.copy && blocks.begin == paced_.blocks.end &&
        blocks.end - paced_.blocks.begin <= kLargeStepBlocks) {
      paced_.blocks.end = blocks.end;
    } else {
      paced_ = {copy, blocks, begin};
    }
    RunAt(paced_.begin, [this, copy, blocks, done = std::move(done)]() mutable {
      BeginRead(copy, blocks, /*for_repair=*/true, std::move(done));
    });
  } else {
    BeginRead(copy, blocks, /*for_repair=*/false, std::move(done));
  }
  return OkStatus();
}

void HomeDisk::RunAt(env::Time time, env::Task step) {
  if (time <= port_.executor.Now()) return step();
  port_.executor.Schedule(time, lifetime_.Guard(std::move(step)));
}

void HomeDisk::BeginRead(CopyId copy, BlockRange blocks, bool for_repair,
                         absl::AnyInvocable<void(Result<SharedBytes>)> done) {
  const env::Time began = port_.executor.Now();
  const uint32_t count = blocks.end - blocks.begin;
  reads_.Add(count, began);
  if (!for_repair) pacer_.BeginClient(count);
  auto finish = [this, count, began, for_repair,
                 done = std::move(done)](Result<SharedBytes> bytes) mutable {
    reads_.Finish(count, port_.executor.Now());
    for_repair ? pacer_.Charge(began, count) : pacer_.EndClientRead(began, count);
    done(std::move(bytes));
  };
  disk_.Read(copy, blocks, lifetime_.Guard(std::move(finish)));
}

void HomeDisk::Verify(CopyId copy, const std::vector<BlockRange>& live,
                      NodeClient::Answer<std::vector<BlockRange>> done) {
  if (Status status = MayGrow(reads_); !status.ok()) return done(std::move(status));
  if (verifying_.size() >= kMaxVerifying) {
    return done(Status(StatusCode::kUnavailable, "too many copies wait to be verified"));
  }
  verifying_.push_back({copy, {live.begin(), live.end()}, {}, std::move(done)});
  if (verifying_.size() == 1) VerifySome();
}

void HomeDisk::VerifySome() {
  Verifying& first = verifying_.front();
  std::vector<BlockRange> step;
  uint32_t count = 0;
  while (count < kLargeStepBlocks && !first.unread.empty()) {
    BlockRange& rest = first.unread.front();
    const uint32_t taken = std::min(rest.end - rest.begin, kLargeStepBlocks - count);
    AppendRange({rest.begin, rest.begin + taken}, &step);
    count += taken;
    rest.begin += taken;
    if (rest.begin == rest.end) first.unread.pop_front();
  }
  RunAt(pacer_.Book(count), [this, blocks = std::move(step)] { BeginVerify(blocks); });
}

void HomeDisk::BeginVerify(std::vector<BlockRange> step) {
  const env::Time began = port_.executor.Now();
  const uint32_t count = CountBlocks(step);
  reads_.Add(count, began);
  disk_.Verify(verifying_.front().copy, std::move(step),
               lifetime_.Guard([this, count, began](const Result<std::vector<BlockRange>>& bad) {
                 reads_.Finish(count, port_.executor.Now());
                 pacer_.Charge(began, count);
                 port_.counters.verified_bytes += BytesOf(count);
                 OnVerified(bad);
               }));
}

void HomeDisk::OnVerified(const Result<std::vector<BlockRange>>& bad) {
  Verifying& first = verifying_.front();
  if (bad.ok()) {
    for (const BlockRange range : *bad) AppendRange(range, &first.bad);
  }
  if (!bad.ok() || first.unread.empty()) {
    bad.ok() ? first.done(std::move(first.bad)) : first.done(bad);
    verifying_.pop_front();
  }
  if (!verifying_.empty()) VerifySome();
}

ServedDisk& ServedDisks::Add(std::unique_ptr<ServedDisk> disk) {
  disks_.push_back(std::move(disk));
  ShareMemory();
  return *disks_.back();
}

void ServedDisks::Remove(DiskId id) {
  std::erase_if(disks_, [id](const auto& served) { return served->id() == id; });
  ShareMemory();
}

// Each disk has its own, so one that hangs cannot hold that of the others.
void ServedDisks::ShareMemory() {
  for (const auto& disk : disks_) disk->SetMemory(port_.options.memory_bytes / 2 / disks_.size());
}

ServedDisk* ServedDisks::Find(DiskId id) const {
  for (const auto& served : disks_) {
    if (served->id() == id && served->healthy()) return served.get();
  }
  return nullptr;
}

std::vector<DiskReport> ServedDisks::Report() const {
  std::vector<DiskReport> reports;
  for (const auto& served : disks_) {
    const auto* home = dynamic_cast<const HomeDisk*>(served.get());
    if (home != nullptr && home->healthy()) reports.push_back(home->Report());
  }
  return reports;
}

}  // namespace cairn::objects
