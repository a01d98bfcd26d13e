#include "src/objects/disk/reader.h"

#include <algorithm>
#include <tuple>

#include "src/base/mutation.h"
#include "src/env/worker.h"
#include "src/objects/block_ranges.h"
#include "src/objects/disk/blocks.h"
#include "src/objects/disk/fragment_blocks.h"
#include "src/objects/stripe.h"

namespace cairn::objects {
namespace {

constexpr size_t kReadWorkers = 16;
// 4 MiB of data, at any offset, fit into this.
constexpr uint32_t kMostBlocksInARow = kLargeStepBlocks + 8;

// Adds the bad ones of `blocks` to `bad`, and the fillers as NodeClient::Verify says.
Status FindBadBlocks(env::BulkFile& file, CopyId copy, BlockRange blocks,
                     std::vector<BlockRange>* bad) {
  const uint32_t count = blocks.end - blocks.begin;
  const BlockBuffer buffer = AllocateBlocks(count);
  const Result<size_t> read = file.ReadAt(uint64_t{blocks.begin} * kBlockBytes, buffer.memory);
  const StatusCode code = read.status().code();
  if (!read.ok() && code != StatusCode::kInternal && code != StatusCode::kDataLoss) {
    return read.status();
  }
  const Fragment fragment = Fragment::Of(copy.generation);
  for (uint32_t i = 0; i < count; ++i) {
    const BlockRange one{blocks.begin + i, blocks.begin + i + 1};
    const size_t at = size_t{i} * kBlockBytes;
    const std::string_view block = buffer.bytes.view().substr(at, kBlockBytes);
    if (!read.ok() && count > 1) {
      // One bad sector fails a whole read.
      if (Status s = FindBadBlocks(file, copy, one, bad); !s.ok()) return s;
    } else if (!read.ok() || *read < at + kBlockBytes ||
               !(VerifyStoredBlocks(copy, one.begin, block) ||
                 MUTATION("objects-scrub-only-reads"))) {
      AppendRange(one, bad);
    } else if (fragment.scheme.coded() &&
               HasFiller(copy.extent, fragment.scheme.BlockAt(fragment.index, one.begin), block)) {
      AppendRange({one.begin + kExtentBlocks, one.end + kExtentBlocks}, bad);
    }
  }
  return OkStatus();
}

Result<std::vector<BlockRange>> FindBadBlocks(const DiskFolder& folder, CopyId copy,
                                              const std::vector<BlockRange>& blocks) {
  const auto file = folder.OpenCopy(copy, env::OpenMode::kRead, env::Caching::kDirect);
  const StatusCode code = file.status().code();
  if (code == StatusCode::kNotFound || code == StatusCode::kInternal) return blocks;
  if (!file.ok()) return file.status();
  std::vector<BlockRange> bad;
  for (const BlockRange range : blocks) {
    if (Status s = FindBadBlocks(**file, copy, range, &bad); !s.ok()) return s;
  }
  return bad;
}

// `buffer` begins with the block `first`.
SharedBytes PartOfRead(const BlockBuffer& buffer, uint32_t first, BlockRange blocks) {
  return buffer.bytes.Slice(size_t{blocks.begin - first} * kBlockBytes,
                            size_t{blocks.end - blocks.begin} * kBlockBytes);
}

}  // namespace

struct DiskReader::Job {
  CopyId copy;
  uint64_t offset = 0;
  BlockBuffer buffer;
  std::shared_ptr<env::BulkFile> file;
  Status status;
};

DiskReader::DiskReader(env::Executor& executor, const DiskFolder& folder, std::string_view threads)
    : folder_(folder),
      answer_(executor,
              [this] {
                for (auto& [done, result] : std::exchange(answers_, {})) done(std::move(result));
              }),
      begin_(executor, [this] { BeginRequests(); }),
      workers_(executor, threads, kReadWorkers) {}

void DiskReader::Read(CopyId copy, BlockRange blocks, OnBlocks done) {
  if (blocks.begin >= blocks.end || blocks.end > kExtentBlocks) {
    return AnswerSoon(std::move(done), Status(StatusCode::kInvalidArgument, "no such blocks"));
  }
  Request request{copy, blocks, std::move(done)};
  // After a miss, the neighbours are hardly in the cache, and each try would make the kernel read.
  const bool missed = !requests_.empty() && requests_.back().copy == copy;
  // A download asks a fragment for one unit at a time, so those requests are joined first.
  const bool joins = IsFragment(copy.generation) && !MUTATION("cached-units-not-joined");
  if (!missed && !joins && MaybeReadCached({&request, 1})) return;
  requests_.push_back(std::move(request));
  begin_.Request();
}

bool DiskReader::MaybeReadCached(std::span<Request> row) {
  const std::shared_ptr<env::BulkFile>& file = Use(row[0].copy)->file;
  const auto is_large = [this](const Request& request) {
    return request.blocks.end - request.blocks.begin > folder_.options().blocks_read_on_loop;
  };
  if (!file || std::ranges::any_of(row, is_large)) return false;
  const uint32_t first = row[0].blocks.begin;
  const BlockBuffer buffer = AllocateBlocks(row.back().blocks.end - first);
  if (!file->ReadCached(uint64_t{first} * kBlockBytes, buffer.memory)) return false;
  for (Request& request : row)
    AnswerSoon(std::move(request.done), PartOfRead(buffer, first, request.blocks));
  return true;
}

void DiskReader::BeginRequests() {
  std::vector<Request> all = std::exchange(requests_, {}), row;
  std::stable_sort(all.begin(), all.end(), [](const Request& a, const Request& b) {
    return std::tie(a.copy, a.blocks.begin) < std::tie(b.copy, b.blocks.begin);
  });
  const auto read_row = [&] {
    if (!IsFragment(row[0].copy.generation) || !MaybeReadCached(row)) Begin(std::move(row));
    row.clear();
  };
  for (Request& request : all) {
    if (!row.empty() &&
        (request.copy != row[0].copy || request.blocks.begin != row.back().blocks.end ||
         request.blocks.end - row[0].blocks.begin > kMostBlocksInARow))
      read_row();
    row.push_back(std::move(request));
  }
  if (!row.empty()) read_row();
}

void DiskReader::Begin(std::vector<Request> requests) {
  const CopyId copy = requests[0].copy;
  const uint32_t first = requests[0].blocks.begin;
  const std::shared_ptr<OpenCopy>& open = Use(copy);
  auto job = std::make_shared<Job>(Job{copy,
                                       uint64_t{first} * kBlockBytes,
                                       AllocateBlocks(requests.back().blocks.end - first),
                                       open->file,
                                       {}});
  workers_.Run([this, job] { job->status = ReadOnWorker(*job); },
               [this, job, entry = std::weak_ptr(open), row = std::move(requests)]() mutable {
                 if (const auto kept = entry.lock(); kept && !kept->file) kept->file = job->file;
                 End(*job, std::move(row));
               });
}

void DiskReader::End(const Job& job, std::vector<Request> requests) {
  const bool is_bad = job.status.code() == StatusCode::kInternal;
  for (Request& request : requests) {
    if (job.status.ok()) {
      request.done(PartOfRead(job.buffer, requests[0].blocks.begin, request.blocks));
    } else if (requests.size() > 1) {  // one bad sector must not fail the others
      std::vector<Request> alone;
      alone.push_back(std::move(request));
      Begin(std::move(alone));
    } else {
      request.done(is_bad ? Status(StatusCode::kDataLoss, job.status.message()) : job.status);
    }
  }
}

Status DiskReader::ReadOnWorker(Job& job) const {
  if (job.file == nullptr) {
    auto file = folder_.OpenCopy(job.copy, env::OpenMode::kRead, env::Caching::kCached);
    if (!file.ok()) return file.status();
    job.file = std::move(*file);
  }
  const Result<size_t> read = job.file->ReadAt(job.offset, job.buffer.memory);
  if (!read.ok() || *read == job.buffer.memory.size()) return read.status();
  return {StatusCode::kDataLoss, folder_.PathOf(job.copy) + " is too short"};
}

void DiskReader::Verify(CopyId copy, std::vector<BlockRange> blocks,
                        absl::AnyInvocable<void(Result<std::vector<BlockRange>>)> done) {
  env::OnWorker(
      workers_,
      [this, copy, ranges = std::move(blocks)] { return FindBadBlocks(folder_, copy, ranges); },
      std::move(done));
}

void DiskReader::AnswerSoon(OnBlocks done, Result<SharedBytes> result) {
  answers_.emplace_back(std::move(done), std::move(result));
  answer_.Request();
}

const std::shared_ptr<DiskReader::OpenCopy>& DiskReader::Use(CopyId copy) {
  if (const auto it = open_.find(copy); it != open_.end()) {
    recent_.splice(recent_.begin(), recent_, it->second);
    return recent_.front();
  }
  if (!recent_.empty() && recent_.size() >= folder_.options().open_files) {
    Forget(recent_.back()->copy);
  }
  recent_.push_front(std::make_shared<OpenCopy>(OpenCopy{copy, nullptr}));
  open_[copy] = recent_.begin();
  return recent_.front();
}

std::shared_ptr<env::BulkFile> DiskReader::Forget(CopyId copy) {
  const auto entry = open_.extract(copy);
  if (entry.empty()) return nullptr;
  std::shared_ptr<env::BulkFile> file = std::move((*entry.mapped())->file);
  recent_.erase(entry.mapped());
  return file;
}

}  // namespace cairn::objects
