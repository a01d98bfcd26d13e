// An upload from a browser's form: its body in multipart/form-data, and its signed policy.
#pragma once

#include <absl/functional/function_ref.h>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "src/services/s3/protocol/errors.h"
#include "src/services/s3/protocol/request.h"

namespace cairn::s3 {

// Nothing if `content_type` is not that of a form.
std::optional<std::string> BoundaryOf(std::string_view content_type);

// Only the fields before the field `file` count. Pieces may be cut anywhere. Do not go on after an error.
class FormDecoder {
 public:
  explicit FormDecoder(std::string_view boundary) : delimiter_("\r\n--" + std::string(boundary)) {}

  // Until at_file(). It keeps the rest of the piece, and of any further ones.
  MaybeError FeedFields(std::string_view piece);
  bool at_file() const { return at_file_; }
  NamedValues TakeFields() { return std::move(fields_); }  // with names in lower case
  const std::string& file_name() const { return file_name_; }

  // Gives `content` the file's next bytes, also those that it has kept. Returns true at the file's end.
  bool FeedFile(std::string_view piece, absl::FunctionRef<void(std::string_view)> content);

 private:
  MaybeError ReadPartHead(std::string_view head);

  const std::string delimiter_;
  std::string kept_ = "\r\n";  // so that the first delimiter is like the others
  size_t taken_ = 0;           // bytes before kept_
  size_t searched_ = 0;        // of kept_, in vain
  bool in_head_ = false;       // of a part; otherwise in a value, or before the first part
  NamedValues fields_;
  std::string file_name_;
  bool at_file_ = false;
};

// Replaces this in every field. Do that first, so that all checks judge what is stored.
inline constexpr std::string_view kFileNameVariable = "${filename}";
MaybeError InsertFileName(const std::string& file_name, NamedValues* fields);

struct SizeRange {
  uint64_t least = 0;
  uint64_t most = UINT64_MAX;
};

// Checks that the field `policy` is valid at `now`, that all its conditions hold, and that it names each
// field. `fields` must include `bucket`. `sizes` gets those that the file may have.
MaybeError CheckFormPolicy(const NamedValues& fields, int64_t now, SizeRange* sizes);

}  // namespace cairn::s3
