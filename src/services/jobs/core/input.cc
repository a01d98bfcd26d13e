#include "src/services/jobs/core/input.h"

#include <algorithm>
#include <cstring>
#include <optional>
#include <utility>

#include "src/base/mutation.h"
#include "src/base/quoted.h"
#include "src/services/jobs/core/codec.h"
#include "src/services/jobs/core/formats.h"
#include "src/services/jobs/core/lines.h"

namespace cairn::jobs {
namespace {

constexpr std::string_view kByteOrderMark = "\xef\xbb\xbf";
// The first read takes at least this much, to see what kind of file it is.
constexpr size_t kFileHeadBytes = 32;

struct FileOfSplit {
  const InputFile& file;
  Split split;
  const std::string& path;  // these two as in MapTask
  uint64_t path_offset;
  double progress;  // of the task, at its end
};

// The bytes of a split's records: unpacked, and without a byte order mark.
class SplitBytesReader {
 public:
  SplitBytesReader(TaskContext& context, const FileOfSplit& part) : context_(context), part_(part) {
    if (part.split.length == 0) return;
    auto opened = context.tools().files.Open(part.path, env::OpenMode::kRead);
    if (!context.Check(opened.status())) return;
    file_ = std::move(*opened);
    const Result<ByteRange> range =
        FindRecords(context.spec(), part.file, part.split, *file_, part.path_offset);
    if (!context.Check(range.status())) return;
    unread_ = *range;
    first_ = unread_.offset;
    context.BeginStage(part.progress, unread_.bytes);
    if (CompressionOf(part.file.name) == Spec::Compression::kNone) return;
    if (MUTATION("jobs-packed-input-as-text")) return;
    if (!HasWholeFile()) {
      context.Check({StatusCode::kUnimplemented, "a member of version 0.3 has split " +
                                                     Quoted(part.file.name) +
                                                     ", which is compressed; run the job again"});
    } else if (context.spec().input_format == Spec::InputFormat::kNLine) {
      context.Warn(Quoted(part.file.name) +
                   " is compressed, so NLineInputFormat gives all its lines to one map");
    }
    const auto next = [this]() -> Result<std::string_view> {
      const size_t bytes = context_.buffers().buffer_bytes;
      char* room = packed_.Room(bytes);
      const Result<size_t> read = ReadFile({room, bytes});
      if (!read.ok()) return read.status();
      return std::string_view(room, *read);
    };
    unpacker_.emplace(part.file.name, next, context.spec().window_bytes);
  }

  size_t piece_bytes() const {
    return std::max(context_.buffers().buffer_bytes, started_ ? 1 : kFileHeadBytes);
  }
  // `into` has piece_bytes(). Returns 0 at the end, or after an error.
  size_t Read(std::span<char> into) {
    if (!context_.ok()) return 0;
    const Result<size_t> read = unpacker_ ? unpacker_->Read(into) : ReadFile(into);
    if (!context_.Check(read.status())) return 0;
    if (std::exchange(started_, true) || part_.split.start > 0) return *read;
    const std::string_view head(into.data(), *read);
    if (!context_.Check(CheckKind(head))) return 0;
    if (!head.starts_with(kByteOrderMark)) return *read;
    first_ = kByteOrderMark.size();
    std::memmove(into.data(), into.data() + first_, *read - first_);
    return *read - first_;
  }
  // After the first Read: where in the file its bytes were.
  uint64_t first() const { return first_; }

 private:
  Result<size_t> ReadFile(std::span<char> into) {
    into = into.first(std::min<uint64_t>(into.size(), unread_.bytes));
    if (into.empty()) return size_t{0};
    Status status = ReadInputFile(*file_, part_.file, unread_.offset - part_.path_offset, into);
    if (!status.ok()) return status;
    unread_ = {unread_.offset + into.size(), unread_.bytes - into.size()};
    context_.Advance(into.size());
    return into.size();
  }

  bool HasWholeFile() const { return part_.split.length == part_.file.bytes; }

  Status CheckKind(std::string_view head) {
    if (context_.spec().binary_input || MUTATION("jobs-binary-input-as-text")) return OkStatus();
    const std::string format = UnreadableFormat(part_.file.name, head);
    if (format.empty()) {
      if (context_.spec().record_delimiter.empty() && LooksBinary(head)) {
        context_.Warn(Quoted(part_.file.name) +
                      " does not seem to be text, and is read as lines; if it is compressed, it "
                      "needs its codec's suffix");
      }
      return OkStatus();
    }
    // The maps of the other splits see no head, and pass their bytes on.
    return {HasWholeFile() ? StatusCode::kInvalidArgument : StatusCode::kUnimplemented,
            Quoted(part_.file.name) + " seems to be " + format +
                ". A job reads only text. To give the mapper these bytes as lines, add -D " +
                std::string(property::kBinaryInput) + "=true"};
  }

  TaskContext& context_;
  const FileOfSplit& part_;
  std::unique_ptr<env::File> file_;
  ByteRange unread_;
  uint64_t first_ = 0;
  bool started_ = false;
  Buffer packed_;
  std::optional<Unpacker> unpacker_;
};

class LineCounter final : public LineSink {
 public:
  explicit LineCounter(LineSink& out) : out_(out) {}
  void Write(std::string_view lines) override {
    lines_ += CountLines(lines);
    out_.Write(lines);
  }
  uint64_t lines() const { return lines_; }

 private:
  LineSink& out_;
  uint64_t lines_ = 0;
};

// The usual case: the mapper gets the lines of the file, so none is looked at alone.
uint64_t PassLines(TaskContext& context, const FileOfSplit& part, LineSink& out) {
  SplitBytesReader reader(context, part);
  LineCounter counted(out);
  LineBuffer lines(context, Quoted(part.file.name), counted);
  while (const size_t bytes = reader.Read(lines.Room(reader.piece_bytes()))) lines.Commit(bytes);
  lines.Finish();
  return counted.lines();
}

void AppendMapperLine(const Spec& spec, uint64_t offset, std::string_view record, Buffer& to) {
  const PipeFormat& format = spec.map.pipe;
  if (spec.input_format == Spec::InputFormat::kKeyValue) {
    const size_t at = std::min(record.find(spec.key_value_separator), record.size());
    const std::string_view key = record.substr(0, at);
    record.remove_prefix(std::min(at + spec.key_value_separator.size(), record.size()));
    if (format.input_key_only) {
      record = key;
    } else if (!spec.ignore_input_key) {
      to.Append(key);
      to.Append(format.input_separator);
    }
  } else if (!spec.ignore_input_key && !format.input_key_only) {
    to.Append(std::to_string(offset));
    to.Append(format.input_separator);
  }
  to.Append(record);
  to.Append('\n');
}

uint64_t PassRecords(TaskContext& context, const FileOfSplit& part, const RecordFilter& filter,
                     LineSink& out) {
  const Spec& spec = context.spec();
  SplitBytesReader reader(context, part);
  Buffer piece(reader.piece_bytes());
  size_t bytes = reader.Read({piece.data(), reader.piece_bytes()});
  RecordCutter cutter(spec.record_delimiter, spec.max_line_bytes, reader.first());
  Buffer lines;
  uint64_t number = 0, taken = 0;
  RecordChoice choice = RecordChoice::kTake;
  const auto take = [&](const RecordCutter::Cut& cut) {
    if (cut.too_long || choice == RecordChoice::kStop) return;
    if (filter) choice = filter(number++, cut.record);
    if (choice != RecordChoice::kTake) return;
    // A byte order mark belongs to the first line.
    const bool is_first = part.split.start == 0 && cut.offset == reader.first();
    AppendMapperLine(spec, is_first ? 0 : cut.offset, cut.record, lines);
    ++taken;
  };
  for (; bytes > 0 && choice != RecordChoice::kStop;
       bytes = reader.Read({piece.data(), reader.piece_bytes()})) {
    cutter.Feed({piece.data(), bytes}, take);
    if (cutter.kept_bytes() > kMaxRecordBytes) context.Check(LineTooLong(Quoted(part.file.name)));
    out.Write(lines.view());
    lines.Clear();
  }
  if (!context.ok()) return 0;
  cutter.Finish(take);
  out.Write(lines.view());
  return taken;
}

uint64_t ReadFileOfSplit(TaskContext& context, const FileOfSplit& part, const RecordFilter& filter,
                         LineSink& out) {
  if (MUTATION("jobs-line-lost-at-edge") && part.split.start > 0) {
    // The edge has moved to a line's start already, but the first line is dropped as if it were cut.
    const auto lose_first = [](uint64_t number, std::string_view) {
      return number == 0 ? RecordChoice::kLeave : RecordChoice::kTake;
    };
    return PassRecords(context, part, lose_first, out);
  }
  const Spec& spec = context.spec();
  const bool plain = !filter && spec.input_format != Spec::InputFormat::kKeyValue &&
                     (spec.ignore_input_key || spec.map.pipe.input_key_only) &&
                     spec.record_delimiter.empty() && spec.max_line_bytes == UINT64_MAX;
  return plain ? PassLines(context, part, out) : PassRecords(context, part, filter, out);
}

}  // namespace

uint64_t ReadSplit(TaskContext& context, const MapTask& task, const RecordFilter& filter,
                   LineSink& out) {
  uint64_t number = 0;  // over all files
  RecordFilter numbered;
  if (filter)
    numbered = [&](uint64_t, std::string_view record) { return filter(number++, record); };
  const double step = 0.9 / static_cast<double>(1 + task.more_files.size());
  double progress = step;
  uint64_t records = ReadFileOfSplit(
      context, {task.file, task.split, task.path, task.path_offset, progress}, numbered, out);
  for (const auto& [file, path] : task.more_files) {
    progress += step;
    records +=
        ReadFileOfSplit(context, {file, {0, 0, file.bytes}, path, 0, progress}, numbered, out);
  }
  return records;
}

}  // namespace cairn::jobs
