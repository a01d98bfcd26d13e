#include "src/services/s3/protocol/form.h"

#include <absl/strings/ascii.h>

#include <algorithm>

#include "src/base/quoted.h"
#include "src/base/text.h"
#include "src/services/s3/protocol/encoding.h"
#include "src/services/s3/protocol/limits.h"

namespace cairn::s3 {
namespace {

constexpr size_t kMaxBoundaryBytes = 70;

std::string InLowerCase(std::string_view text) { return absl::AsciiStrToLower(std::string(text)); }

// For a header's value such as `form-data; name="key"`. Browsers write a quote in a name as %22.
std::optional<std::string> ParameterOf(std::string_view value, std::string_view wanted) {
  TakeUntil(';', value);
  while (!value.empty()) {
    const std::string name = InLowerCase(Trim(TakeUntil('=', value)));
    const bool quoted = value.starts_with('"');
    if (quoted) value.remove_prefix(1);
    const std::string_view text = quoted ? TakeUntil('"', value) : Trim(TakeUntil(';', value));
    if (name == wanted) return std::string(text);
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
    const std::string path = ParameterOf(disposition, "filename").value_or("");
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

}  // namespace cairn::s3
