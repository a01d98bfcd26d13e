#include "src/services/s3/gateway/conditions.h"

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "src/base/text.h"
#include "src/services/s3/gateway/records.h"
#include "src/services/s3/protocol/times.h"

namespace cairn::s3 {
namespace {

// Those of all headers with this name; none only if there is no such header. A weak ETag counts only
// with `weak`, and otherwise keeps its mark, so that it matches nothing.
std::vector<std::string_view> EtagsOf(const Request& request, std::string_view name, bool weak) {
  std::vector<std::string_view> etags;
  request.ForEachHeader([&](std::string_view header, std::string_view value) {
    if (header != name) return MaybeError();
    for (std::string_view etag : Split(value, ',')) {
      etag = Trim(etag);
      if (weak && etag.starts_with("W/")) etag.remove_prefix(2);
      etags.push_back(BareEtag(etag));
    }
    return MaybeError();
  });
  return etags;
}

bool AnyMatches(const std::vector<std::string_view>& etags, const catalogpb::Object& object) {
  return std::ranges::any_of(
      etags, [&](std::string_view etag) { return etag == "*" || etag == object.etag(); });
}

std::optional<int64_t> TimeOf(const Request& request, std::string_view name) {
  const auto text = request.Header(name);
  return text ? ParseHttpTime(*text) : std::nullopt;
}

}  // namespace

Verdict JudgeRead(const Request& request, const ConditionHeaders& names,
                  const catalogpb::Object& object) {
  const int64_t modified = object.modified() / 1000;
  if (const auto etags = EtagsOf(request, names.match, false); !etags.empty()) {
    if (!AnyMatches(etags, object)) return Verdict::kFails;
  } else if (const auto since = TimeOf(request, names.unmodified_since)) {
    if (modified > *since) return Verdict::kFails;
  }
  if (const auto etags = EtagsOf(request, names.none_match, true); !etags.empty()) {
    if (AnyMatches(etags, object)) return Verdict::kNotModified;
  } else if (const auto since = TimeOf(request, names.modified_since)) {
    if (modified <= *since) return Verdict::kNotModified;
  }
  return Verdict::kHolds;
}

bool RangeApplies(const Request& request, const catalogpb::Object& object) {
  const auto text = request.Header("if-range");
  return !text || BareEtag(*text) == object.etag() ||
         ParseHttpTime(*text) == object.modified() / 1000;
}

void ReadWriteConditions(const Request& request, catalogpb::Conditions* conditions) {
  for (const std::string_view etag : EtagsOf(request, "if-match", false)) {
    conditions->add_if_match(std::string(etag));
  }
  for (const std::string_view etag : EtagsOf(request, "if-none-match", true)) {
    conditions->add_if_none_match(std::string(etag));
  }
}

}  // namespace cairn::s3
