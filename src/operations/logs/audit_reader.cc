#include "src/operations/logs/audit_reader.h"

#include <absl/strings/ascii.h>
#include <absl/strings/numbers.h>

#include <algorithm>
#include <memory>
#include <utility>

#include "src/base/invalid.h"
#include "src/base/text.h"
#include "src/operations/logs/log_file.h"

namespace cairn::logging {
namespace {

// Empty if the line does not begin as ours do.
std::string_view TimeOfAuditLine(std::string_view line) {
  constexpr std::string_view kBegin = R"({"ts":")";
  constexpr size_t kTimeBytes = std::string_view("2026-11-22T10:00:00.123456Z").size();
  return line.starts_with(kBegin) ? line.substr(kBegin.size(), kTimeBytes) : "";
}

// The lines of one log and its rotated parts, from the newest on.
class LinesBackwards {
 public:
  // `place` is one that place() gave, or empty for the end.
  Status Open(env::FileSystem& files, const std::string& path, std::string_view place) {
    if (place == kNoPlace) return OkStatus();
    // In this order, a rotation in between shows a part twice, and hides none.
    if (Status s = AddPart(files, path); !s.ok()) return s;
    for (const std::string& rotated : RotatedFilesOf(path)) {
      if (Status s = AddPart(files, rotated); !s.ok()) return s;
    }
    if (!place.empty()) {
      const std::vector<std::string_view> fields = Split(place, '.');
      uint64_t id = 0, end = 0;
      if (fields.size() != 2 || !absl::SimpleAtoi(std::string(fields[0]), &id) ||
          !absl::SimpleAtoi(std::string(fields[1]), &end))
        return Invalid("the place in the audit log is malformed");
      // If the part is gone, so are all older ones.
      parts_.erase(parts_.begin(), std::ranges::find(parts_, id, &Part::id));
      if (!parts_.empty()) parts_.front().unread = std::min(parts_.front().unread, end);
    }
    if (Status s = Next(); !s.ok()) return s;
    // The writer may be in the middle of the last line.
    return place.empty() && !ended() && !line().ends_with('\n') ? Next() : OkStatus();
  }

  bool ended() const { return parts_.empty(); }
  std::string_view line() const { return std::string_view(buffer_).substr(line_at_); }
  // Of the present line.
  std::string place() const {
    if (ended()) return std::string(kNoPlace);
    return std::to_string(parts_.front().id) + '.' +
           std::to_string(parts_.front().unread + buffer_.size());
  }

  Status Next() {
    // Above the longest line of ours. Anything longer comes in pieces.
    constexpr size_t kPieceBytes = 128 << 10;
    buffer_.resize(line_at_);
    while (!ended()) {
      Part& part = parts_.front();
      const size_t before =
          buffer_.size() < 2 ? std::string::npos : buffer_.rfind('\n', buffer_.size() - 2);
      line_at_ = before == std::string::npos ? 0 : before + 1;
      if (line_at_ > 0 || buffer_.size() > kPieceBytes || (part.unread == 0 && !buffer_.empty()))
        return OkStatus();
      if (part.unread == 0) {
        parts_.erase(parts_.begin());
        continue;
      }
      const size_t size = std::min<uint64_t>(part.unread, kPieceBytes);
      part.unread -= size;
      const Result<std::string> bytes = env::ReadUpTo(*part.file, part.unread, size);
      if (!bytes.ok()) return bytes.status();
      buffer_.insert(0, *bytes);
    }
    return OkStatus();
  }

 private:
  static constexpr std::string_view kNoPlace = "-";

  struct Part {
    std::unique_ptr<env::File> file;
    uint64_t id;      // follows from its first bytes, because a rotation changes its name
    uint64_t unread;  // the bytes before the buffer
  };

  Status AddPart(env::FileSystem& files, const std::string& path) {
    constexpr size_t kIdBytes = 64;
    if (!IsRegularFile(path)) return OkStatus();  // a read would take a pipe's lines away
    auto file = files.Open(path, env::OpenMode::kRead);
    if (!file.ok())
      return file.status().code() == StatusCode::kNotFound ? OkStatus() : file.status();
    const Result<uint64_t> size = (*file)->Size();
    if (!size.ok()) return size.status();
    const Result<std::string> first = env::ReadUpTo(**file, 0, kIdBytes);
    if (!first.ok()) return first.status();
    const uint64_t id = std::hash<std::string>()(*first);
    if (std::ranges::count(parts_, id, &Part::id) == 0)
      parts_.push_back({*std::move(file), id, *size});
    return OkStatus();
  }

  std::vector<Part> parts_;  // the present one first
  std::string buffer_;       // ends with the present line
  size_t line_at_ = 0;
};

// The words as a line spells them, in lower case.
std::vector<std::string> WordsOfFilter(std::string_view filter) {
  std::vector<std::string> words;
  for (const std::string_view word : Split(filter, ' ')) {
    if (word.empty()) continue;
    const std::string_view name = word.substr(0, word.find('='));
    const bool is_field = !name.empty() && name.size() + 1 < word.size();
    const std::string quoted = Quoted(word);
    words.push_back(is_field ? Quoted(name) + ':' + Quoted(word.substr(name.size() + 1))
                             : quoted.substr(1, quoted.size() - 2));
    absl::AsciiStrToLower(&words.back());
  }
  return words;
}

bool HasAllWords(std::string line, const std::vector<std::string>& words) {
  absl::AsciiStrToLower(&line);
  return std::ranges::all_of(
      words, [&](const std::string& word) { return line.find(word) != std::string::npos; });
}

// Null at the end. A line without a time comes first, so that it stays beside its neighbours.
LinesBackwards* LogWithNewestLine(std::vector<LinesBackwards>& logs) {
  LinesBackwards* newest = nullptr;
  for (LinesBackwards& each : logs) {
    if (each.ended()) continue;
    const std::string_view time = TimeOfAuditLine(each.line());
    if (time.empty()) return &each;
    if (newest == nullptr || time > TimeOfAuditLine(newest->line())) newest = &each;
  }
  return newest;
}

}  // namespace

Result<AuditPage> ReadAuditPage(env::FileSystem& files, const AuditQuery& query) {
  std::vector<LinesBackwards> logs(query.paths.size());
  std::vector<std::string_view> from = Split(query.from, ',');
  from.resize(logs.size());
  for (size_t i = 0; i < logs.size(); ++i) {
    if (Status s = logs[i].Open(files, query.paths[i], from[i]); !s.ok()) return s;
  }
  const std::vector<std::string> words = WordsOfFilter(query.filter);
  AuditPage page;
  size_t read_bytes = 0, page_bytes = 0;
  while (page.lines.size() < query.most_lines && page_bytes < query.most_page_bytes &&
         read_bytes < query.most_read_bytes) {
    LinesBackwards* const newest = LogWithNewestLine(logs);
    if (newest == nullptr) break;
    std::string line(newest->line());
    read_bytes += line.size();
    if (line.ends_with('\n')) line.pop_back();
    if (!TimeOfAuditLine(line).empty()) page.reached = TimeOfAuditLine(line);
    if (HasAllWords(line, words)) {
      page_bytes += line.size();
      page.lines.push_back(std::move(line));
    }
    if (Status s = newest->Next(); !s.ok()) return s;
  }
  if (LogWithNewestLine(logs) == nullptr) return page;
  for (const LinesBackwards& each : logs)
    page.next += (page.next.empty() ? "" : ",") + each.place();
  return page;
}

}  // namespace cairn::logging
