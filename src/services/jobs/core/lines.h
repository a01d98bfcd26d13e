// Cuts bytes into lines or records, and lines into keys and values.
#pragma once

#include <absl/functional/function_ref.h>

#include <bit>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "src/services/jobs/core/buffer.h"
#include "src/services/jobs/core/context.h"

namespace cairn::jobs {

// Makes whole lines with LF out of bytes with any line endings. The bytes are read straight into it,
// and it hands on many lines at once.
class LineBuffer {
 public:
  // `source` names the writer of the bytes in an error.
  LineBuffer(TaskContext& context, std::string source, LineSink& out)
      : context_(context), source_(std::move(source)), out_(out) {}

  std::span<char> Room(size_t bytes) { return {buffer_.Room(bytes), bytes}; }
  // So many bytes were written into the room.
  void Commit(size_t bytes);
  // Hands on a last line that has no ending.
  void Finish();

 private:
  // Returns the new length.
  size_t ReplaceEndings(char* text, size_t bytes);

  TaskContext& context_;
  std::string source_;
  LineSink& out_;
  Buffer buffer_;          // between calls: the start of a line
  bool after_cr_ = false;  // an LF that comes next belongs to the last line
};

// Cuts bytes into single records. It is slower than LineBuffer, but knows offsets and delimiters.
class RecordCutter {
 public:
  struct Cut {
    uint64_t offset;
    std::string_view record;  // without its delimiter; empty if too_long
    bool too_long;
  };
  using Take = absl::FunctionRef<void(const Cut&)>;

  // An empty delimiter means LF, CRLF or CR. Records of `max_bytes` or more are not kept in memory.
  RecordCutter(std::string_view delimiter, uint64_t max_bytes, uint64_t offset)
      : delimiter_(delimiter), max_bytes_(max_bytes), start_(offset), offset_(offset) {}

  void Feed(std::string_view bytes, Take take);
  void Finish(Take take);
  // Of the record that has not ended yet.
  size_t kept_bytes() const { return buffer_.size(); }

 private:
  struct Ending {
    size_t at;
    size_t bytes;  // 0: none was found, and none starts before `at`
  };
  Ending FindEnding(size_t from) const;
  void Emit(size_t begin, size_t end, Take take) const;

  std::string delimiter_;
  uint64_t max_bytes_;
  uint64_t start_;   // of the current record; before offset_ if its beginning was dropped
  uint64_t offset_;  // of buffer_
  Buffer buffer_;
  size_t searched_ = 0;
};

Status LineTooLong(std::string_view source);

uint64_t CountLines(std::string_view padded);

// Calls take(key, value) for each of the padded lines. Both views are padded too.
template <class Take>
void ForEachPair(std::string_view lines, const PipeFormat& format, Take take) {
  const std::string_view separator = format.output_separator;
  const bool splits = !format.output_key_only && separator.find('\n') == std::string_view::npos;
  const char first = splits ? separator[0] : '\n';
  const uint32_t fields = format.output_key_fields;
  const char* const end = lines.data() + lines.size();
  const char* line = lines.data();
  const char* key_end = line;
  const char* value = line;  // behind the last separator
  uint32_t seen = 0;
  for (size_t block = 0; block < lines.size(); block += 64) {
    const std::string_view rest(lines.data() + block, lines.size() - block);
    for (uint64_t mask = MatchEither(rest, '\n', first); mask != 0; mask &= mask - 1) {
      const char* at = rest.data() + std::countr_zero(mask);
      if (*at == '\n') {
        if (seen < fields) key_end = value = at;
        take(std::string_view(line, key_end - line), std::string_view(value, at - value));
        line = at + 1;
        seen = 0;
      } else if (seen < fields && at >= value &&
                 (separator.size() == 1 || std::string_view(at, end - at).starts_with(separator))) {
        key_end = at;
        value = at + separator.size();
        ++seen;
      }
    }
  }
}

}  // namespace cairn::jobs
