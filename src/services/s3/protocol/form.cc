#include "src/services/s3/protocol/form.h"

#include <absl/strings/ascii.h>

#include <algorithm>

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

MaybeError FormDecoder::FeedFields(std::string_view piece) {
  kept_ += piece;
  for (bool complete = true; complete && !at_file_;) {
    if (MaybeError error = ReadPart(&complete)) return error;
  }
  if (taken_ + (at_file_ ? 0 : kept_.size()) <= kMaxFormBytes && fields_.size() <= kMaxParameters) {
    return {};
  }
  return BadForm("before its file, a form may have " + std::to_string(kMaxFormBytes) +
                 " bytes and " + std::to_string(kMaxParameters) + " fields");
}

// Takes a whole field, or the head of the file.
MaybeError FormDecoder::ReadPart(bool* complete) {
  *complete = false;
  const std::string_view text = kept_;
  const size_t delimiter = text.find(delimiter_);
  if (delimiter == std::string_view::npos) return {};
  const size_t head = delimiter + delimiter_.size();
  if (text.substr(head).starts_with("--")) {
    return Error{ErrorCode::kInvalidArgument, "the form has no field named file"};
  }
  const size_t head_end = text.find("\r\n\r\n", head);
  if (head_end == std::string_view::npos) return {};
  const std::string_view disposition = DispositionIn(text.substr(head, head_end - head));
  const std::string name = InLowerCase(ParameterOf(disposition, "name").value_or(""));
  if (name.empty()) return BadForm("a part of the form has no name");
  size_t end = head_end + 4;
  if (name == "file") {
    const std::string path = ParameterOf(disposition, "filename").value_or("");
    file_name_ = path.substr(path.find_last_of("/\\") + 1);
    at_file_ = true;
  } else {
    const size_t value = std::exchange(end, text.find(delimiter_, end));
    if (end == std::string_view::npos) return {};
    // A condition would check one of the two, and the other might be used.
    if (FindValue(fields_, name)) return BadForm("the form has the field " + name + " twice");
    fields_.emplace_back(name, text.substr(value, end - value));
  }
  kept_.erase(0, end);
  taken_ += end;
  *complete = true;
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
