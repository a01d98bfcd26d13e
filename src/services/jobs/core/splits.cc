#include "src/services/jobs/core/splits.h"

#include <algorithm>
#include <bit>

#include "src/base/mutation.h"
#include "src/base/quoted.h"
#include "src/services/jobs/core/codec.h"
#include "src/services/jobs/core/lines.h"

namespace cairn::jobs {
namespace {

// Without a hint, a small input is cut finer, so that it too keeps several cores busy.
constexpr uint64_t kWantedSplits = 16;
constexpr uint64_t kMinWantedSplitBytes = uint64_t{8} << 20;
// A download first takes this much beyond the split.
constexpr uint64_t kSplitTailBytes = 64 << 10;
constexpr size_t kEdgeStepBytes = 4096;

uint64_t SplitBytes(const Spec& spec, std::span<const InputFile> files) {
  uint64_t total = 0;
  for (const InputFile& file : files) total += file.bytes;
  const uint64_t wanted =
      spec.maps_hint > 0 ? (total + spec.maps_hint - 1) / spec.maps_hint
                         : std::bit_ceil(std::max(total / kWantedSplits, kMinWantedSplitBytes));
  if (MUTATION("jobs-minimum-split-ignored")) return std::min(spec.max_split_bytes, wanted);
  return std::max(spec.min_split_bytes, std::min(spec.max_split_bytes, wanted));
}

Status TooManySplits(std::string_view property) {
  return {StatusCode::kInvalidArgument, "the job would have more than " +
                                            std::to_string(kMaxSplits) + " maps; raise " +
                                            std::string(property) + ", or give it fewer files"};
}

Status InputShrank(const InputFile& file) {
  return {StatusCode::kFailedPrecondition,
          Quoted(file.name) + " has become shorter since the job began; run the job again"};
}

bool IsOneSplit(const InputFile& file) {
  return file.bytes == 0 || CompressionOf(file.name) != Spec::Compression::kNone;
}

// The edges of NLineInputFormat are starts of records already. A finder for a file that ends at the
// edge leaves it there.
EdgeFinder FinderOf(const Spec& spec, const InputFile& file, uint64_t edge) {
  const bool exact = spec.input_format == Spec::InputFormat::kNLine;
  return {spec.record_delimiter, edge, exact ? edge : file.bytes};
}

}  // namespace

Result<std::vector<Split>> MakeSplits(const Spec& spec, std::span<const InputFile> files) {
  CHECK(spec.input_format != Spec::InputFormat::kNLine);
  const uint64_t split_bytes = SplitBytes(spec, files);
  std::vector<Split> splits;
  uint64_t room = 0;  // of the last split, for further files
  for (uint32_t index = 0; index < files.size(); ++index) {
    const InputFile& file = files[index];
    if (spec.combine_files && file.bytes < room &&
        splits.back().more_files + 1 < kMaxFilesInSplit) {
      ++splits.back().more_files;
      room -= file.bytes;
      continue;
    }
    room = split_bytes - std::min(split_bytes, file.bytes);
    const uint64_t step = IsOneSplit(file) ? file.bytes : split_bytes;
    uint64_t start = 0;
    do {
      if (splits.size() == kMaxSplits) {
        return TooManySplits("mapreduce.input.fileinputformat.split.minsize");
      }
      splits.push_back({index, start, std::min(step, file.bytes - start)});
      start += step;
    } while (start < file.bytes);
  }
  return splits;
}

struct LineSplitter::State {
  void Take(const RecordCutter::Cut& cut) {
    if (lines++ < lines_per_map) return;
    lines = 1;
    if (splits.size() > kMaxSplits) return;
    Split& last = splits.back();
    const Split next = {last.file, cut.offset, last.start + last.length - cut.offset};
    last.length -= next.length;
    splits.push_back(next);
  }
  void EndFile() {
    if (cutter) cutter->Finish([this](const RecordCutter::Cut& cut) { Take(cut); });
    cutter.reset();
    lines = 0;
  }
  Status status() const {
    if (splits.size() <= kMaxSplits) return OkStatus();
    return TooManySplits("mapreduce.input.lineinputformat.linespermap");
  }

  std::string delimiter;
  uint64_t lines_per_map = 1;
  std::vector<Split> splits;  // the last one reaches to the end of its file
  uint32_t files = 0;
  uint64_t lines = 0;  // in the last split
  std::optional<RecordCutter> cutter;
};

LineSplitter::LineSplitter(const Spec& spec) : state_(std::make_unique<State>()) {
  state_->delimiter = spec.record_delimiter;
  state_->lines_per_map = spec.lines_per_map;
}

LineSplitter::~LineSplitter() = default;

bool LineSplitter::Begin(const InputFile& file) {
  state_->EndFile();
  state_->splits.push_back({state_->files++, 0, file.bytes});
  if (IsOneSplit(file)) return false;
  state_->cutter.emplace(state_->delimiter, /*max_bytes=*/0, /*offset=*/0);
  return true;
}

Status LineSplitter::Feed(std::string_view bytes) {
  CHECK(state_->cutter.has_value());
  state_->cutter->Feed(bytes, [this](const RecordCutter::Cut& cut) { state_->Take(cut); });
  return state_->status();
}

Result<std::vector<Split>> LineSplitter::Finish() {
  state_->EndFile();
  if (Status status = state_->status(); !status.ok()) return status;
  return std::move(state_->splits);
}

Result<std::vector<Split>> MakeSplits(const Spec& spec, std::span<const InputFile> files,
                                      env::FileSystem& disk) {
  if (spec.input_format != Spec::InputFormat::kNLine) return MakeSplits(spec, files);
  LineSplitter splitter(spec);
  std::string piece;
  for (const InputFile& file : files) {
    if (!splitter.Begin(file)) continue;
    Result<std::unique_ptr<env::File>> opened = disk.Open(file.name, env::OpenMode::kRead);
    if (!opened.ok()) return opened.status();
    for (uint64_t offset = 0; offset < file.bytes; offset += piece.size()) {
      piece.resize(std::min<uint64_t>(Buffers().buffer_bytes, file.bytes - offset));
      if (Status status = ReadInputFile(**opened, file, offset, piece); !status.ok()) return status;
      if (Status status = splitter.Feed(piece); !status.ok()) return status;
    }
  }
  return splitter.Finish();
}

Status ReadInputFile(env::File& from, const InputFile& file, uint64_t offset,
                     std::span<char> into) {
  const Result<size_t> read = from.ReadAt(offset, into);
  if (!read.ok() || *read == into.size()) return read.status();
  return InputShrank(file);
}

// A delimiter can overlap itself, as "\n\n" does in "\n\n\n". Only a reader that comes from the start
// of the file knows which of such matches count. A match that no earlier one overlaps always counts,
// so edges move only to those. To see that, the finder looks back by twice the delimiter's length.
EdgeFinder::EdgeFinder(std::string_view delimiter, uint64_t edge, uint64_t file_bytes)
    : delimiter_(delimiter), edge_(edge), file_bytes_(file_bytes), offset_(edge) {
  if (edge == 0 || edge >= file_bytes) {
    found_ = std::min(edge, file_bytes);
  } else {
    offset_ -= std::min<uint64_t>(edge, delimiter.empty() ? 1 : 2 * delimiter.size() - 1);
  }
}

void EdgeFinder::Feed(uint64_t offset, std::string_view bytes) {
  if (found_ || offset + bytes.size() <= wanted()) return;
  CHECK_LE(offset, wanted());
  bytes.remove_prefix(wanted() - offset);
  // The record mostly ends soon, so a large piece is not copied at once.
  while (!found_ && !bytes.empty()) {
    const uint64_t searched = wanted();
    window_.append(bytes.substr(0, kEdgeStepBytes));
    bytes.remove_prefix(wanted() - searched);
    found_ = delimiter_.empty() ? FindLineStart() : FindRecordStart(std::max(edge_, searched + 1));
    const size_t kept = std::min(window_.size(), std::max<size_t>(1, 2 * delimiter_.size()));
    offset_ += window_.size() - kept;
    window_.erase(0, window_.size() - kept);
  }
  if (!found_ && wanted() >= file_bytes_) found_ = file_bytes_;
}

std::optional<uint64_t> EdgeFinder::FindLineStart() const {
  for (size_t at = 0; at < window_.size(); ++at) {
    const bool lone_cr = window_[at] == '\r' && at + 1 < window_.size() && window_[at + 1] != '\n';
    if (window_[at] == '\n' || lone_cr) return offset_ + at + 1;
  }
  return std::nullopt;
}

std::optional<uint64_t> EdgeFinder::FindRecordStart(uint64_t from) const {
  size_t last_end = 0;
  for (size_t at = window_.find(delimiter_); at != std::string::npos;
       at = window_.find(delimiter_, at + 1)) {
    const size_t end = at + delimiter_.size();
    if (at >= last_end && offset_ + end >= from) return offset_ + end;
    last_end = end;
  }
  return std::nullopt;
}

SplitDownload::SplitDownload(const Spec& spec, const InputFile& file, const Split& split)
    : file_bytes_(file.bytes),
      end_(split.start + split.length),
      start_edge_(FinderOf(spec, file, split.start)),
      end_edge_(FinderOf(spec, file, end_)),
      first_(std::min(start_edge_.wanted(), end_edge_.wanted())),
      next_(first_) {}

ByteRange SplitDownload::Next() const {
  // A split inside one long record has no records. It need not find that record's end.
  const bool has_no_start = start_edge_.found().value_or(start_edge_.wanted()) >= end_;
  if (next_ >= end_ && (end_edge_.found() || has_no_start)) return {next_, 0};
  const uint64_t beyond = next_ - std::min(next_, end_);
  const uint64_t tail = end_edge_.found() ? 0 : std::max(kSplitTailBytes, 4 * beyond);
  return {next_, std::min(file_bytes_, end_ + tail) - next_};
}

void SplitDownload::Got(std::string_view bytes) {
  start_edge_.Feed(next_, bytes);
  end_edge_.Feed(next_, bytes);
  next_ += bytes.size();
}

Result<ByteRange> FindRecords(const Spec& spec, const InputFile& file, const Split& split,
                              env::File& from, uint64_t from_offset) {
  const uint64_t end = split.start + split.length;
  EdgeFinder start_edge = FinderOf(spec, file, split.start);
  EdgeFinder end_edge = FinderOf(spec, file, end);
  const auto find = [&](EdgeFinder& finder, uint64_t limit) {
    std::string piece;
    while (!finder.found() && finder.wanted() < limit) {
      CHECK_GE(finder.wanted(), from_offset);
      // A download may end right behind the edge, so a short read is no error.
      piece.resize(std::min<uint64_t>(kEdgeStepBytes, limit - finder.wanted()));
      const Result<size_t> read = from.ReadAt(finder.wanted() - from_offset, piece);
      if (!read.ok()) return read.status();
      if (*read == 0) return InputShrank(file);
      finder.Feed(finder.wanted(), {piece.data(), *read});
    }
    return OkStatus();
  };
  if (Status status = find(start_edge, end); !status.ok()) return status;
  const uint64_t first = start_edge.found().value_or(end);
  if (first >= end) return ByteRange{end, 0};
  if (Status status = find(end_edge, file.bytes); !status.ok()) return status;
  return ByteRange{first, *end_edge.found() - first};
}

}  // namespace cairn::jobs
