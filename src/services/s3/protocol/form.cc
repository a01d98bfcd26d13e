#include "src/services/s3/protocol/form.h"

#include <absl/strings/ascii.h>
#include <absl/strings/str_replace.h>

#include <algorithm>

#include "src/base/quoted.h"
#include "src/base/text.h"
#include "src/services/s3/protocol/encoding.h"
#include "src/services/s3/protocol/limits.h"

namespace cairn::s3 {
namespace {

constexpr size_t kMaxBoundaryBytes = 70;

std::string InLowerCase(std::string_view text) { return absl::AsciiStrToLower(std::string(text)); }

// Up to the closing quote. Browsers write a quote as %22, but libraries put a backslash before it.
// Any other backslash may be part of a path on Windows.
std::string TakeQuotedText(std::string_view& rest) {
  std::string text;
  for (; !rest.empty() && !rest.starts_with('"'); rest.remove_prefix(1)) {
    if (rest.starts_with(R"(\")") || rest.starts_with(R"(\\)")) rest.remove_prefix(1);
    text += rest.front();
  }
  return text;
}

// For a header's value such as `form-data; name="key"`.
std::optional<std::string> ParameterOf(std::string_view value, std::string_view wanted) {
  TakeUntil(';', value);
  while (!value.empty()) {
    const std::string name = InLowerCase(Trim(TakeUntil('=', value)));
    const bool quoted = value.starts_with('"');
    if (quoted) value.remove_prefix(1);
    std::string text = quoted ? TakeQuotedText(value) : std::string(Trim(TakeUntil(';', value)));
    if (name == wanted) return text;
    if (quoted) TakeUntil(';', value);
  }
  return std::nullopt;
}

std::string_view DispositionIn(std::string_view head) {
  while (!head.empty()) {
    std::string_view line = TakeUntil('\n', head);
    if (InLowerCase(TakeUntil(':', line)) == "content-disposition") return Trim(line);
  }
  return {};
}

// .NET and some others give a name beyond ASCII only as filename*=utf-8'LANGUAGE'NAME (RFC 8187).
std::string FilePathIn(std::string_view disposition) {
  const std::string extended = ParameterOf(disposition, "filename*").value_or("");
  std::string_view rest = extended;
  if (InLowerCase(TakeUntil('\'', rest)) == "utf-8") {
    TakeUntil('\'', rest);
    if (auto path = PercentDecoded(rest, UrlPart::kPath)) return *std::move(path);
  }
  return ParameterOf(disposition, "filename").value_or("");
}

Error BadForm(std::string why) { return {ErrorCode::kMalformedPOSTRequest, std::move(why)}; }

}  // namespace

std::optional<std::string> BoundaryOf(std::string_view content_type) {
  if (!InLowerCase(content_type).starts_with("multipart/form-data")) return std::nullopt;
  std::optional<std::string> boundary = ParameterOf(content_type, "boundary");
  if (boundary && (boundary->empty() || boundary->size() > kMaxBoundaryBytes)) boundary.reset();
  return boundary;
}

// No signature has been checked yet, so no byte is searched twice, however small the pieces are.
MaybeError FormDecoder::FeedFields(std::string_view piece) {
  kept_ += piece;
  while (!at_file_) {
    if (in_head_ && kept_.starts_with("--")) {
      return Error{ErrorCode::kInvalidArgument, "the form has no field named file"};
    }
    const std::string_view mark = in_head_ ? std::string_view("\r\n\r\n") : delimiter_;
    const size_t found = kept_.find(mark, searched_);
    const size_t end = found == std::string::npos ? kept_.size() : found + mark.size();
    if (taken_ + end > kMaxFormBytes || fields_.size() > kMaxParameters) {
      return BadForm("before its file, a form may have " + std::to_string(kMaxFormBytes) +
                     " bytes and " + std::to_string(kMaxParameters) + " fields");
    }
    if (found == std::string::npos) {
      searched_ = end - std::min(end, mark.size());
      break;
    }
    const std::string_view text = std::string_view(kept_).substr(0, found);
    if (in_head_) {
      if (MaybeError error = ReadPartHead(text)) return error;
    } else if (!fields_.empty()) {
      fields_.back().second = text;
    }
    in_head_ = !in_head_;
    kept_.erase(0, end);
    taken_ += end;
    searched_ = 0;
  }
  return {};
}

MaybeError FormDecoder::ReadPartHead(std::string_view head) {
  const std::string_view disposition = DispositionIn(head);
  const std::string name = InLowerCase(ParameterOf(disposition, "name").value_or(""));
  if (name.empty()) return BadForm("a part of the form has no name");
  // A condition would check one of the two, and the other might be used.
  if (FindValue(fields_, name)) return BadForm("the form has the field " + Quoted(name) + " twice");
  at_file_ = name == "file";
  if (at_file_) {
    const std::string path = FilePathIn(disposition);
    file_name_ = path.substr(path.find_last_of("/\\") + 1);
  } else {
    fields_.emplace_back(name, "");
  }
  return {};
}

bool FormDecoder::FeedFile(std::string_view piece,
                           absl::FunctionRef<void(std::string_view)> content) {
  const std::string joined = kept_.empty() ? std::string() : std::move(kept_.append(piece));
  const std::string_view text = joined.empty() ? piece : joined;
  kept_.clear();
  if (const size_t end = text.find(delimiter_); end != std::string_view::npos) {
    content(text.substr(0, end));
    return true;
  }
  // Only the first byte of a delimiter is a CR.
  const size_t tail = text.size() - std::min(text.size(), delimiter_.size());
  const size_t cr = text.substr(tail).rfind('\r');
  if (cr != std::string_view::npos && delimiter_.starts_with(text.substr(tail + cr))) {
    kept_ = text.substr(tail + cr);
  }
  content(text.substr(0, text.size() - kept_.size()));
  return false;
}

MaybeError InsertFileName(const std::string& file_name, NamedValues* fields) {
  size_t added = 0;
  for (auto& [name, value] : *fields) {
    // A short form could otherwise grow to megabytes, before any signature is checked.
    for (size_t at = value.find(kFileNameVariable); at != std::string::npos;
         at = value.find(kFileNameVariable, at + 1)) {
      added += file_name.size();
    }
    if (added > kMaxFormBytes)
      return BadForm("with the file's name, " + Quoted(name) + " is too long");
    absl::StrReplaceAll({{std::string(kFileNameVariable), file_name}}, &value);
  }
  return {};
}

}  // namespace cairn::s3
