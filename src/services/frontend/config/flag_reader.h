// Reader: turns the values of flags into numbers, times and URLs.
#pragma once

#include <absl/strings/ascii.h>

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "src/base/invalid.h"
#include "src/base/text.h"
#include "src/cluster/membership/url.h"
#include "src/services/frontend/config/flags.h"
#include "src/services/frontend/config/values.h"

namespace cairn::config {

using Urls = std::vector<membership::Url>;

// However the URL is spelled.
inline bool Has(const Urls& urls, const membership::Url& url) {
  return std::ranges::any_of(urls, [&](const membership::Url& other) {
    return membership::SamePlaces({other.text}, {url.text}, nullptr);
  });
}

inline void AddPlace(membership::Url url, Urls* to) {
  if (!Has(*to, url)) to->push_back(std::move(url));
}

inline bool ByText(const membership::Url& a, const membership::Url& b) { return a.text < b.text; }

// Reads values one by one and keeps the first error, so that the caller needs no checks in between.
class Reader {
 public:
  Reader(const FlagValues& values, std::vector<std::string>* warnings)
      : values_(values), warnings_(*warnings) {}

  const Status& status() const { return status_; }
  void Fail(std::string message) {
    if (status_.ok()) status_ = Invalid(std::move(message));
  }
  // `what` follows the flag in the message. The flag is shown as the user wrote it.
  void Refuse(std::string_view flag, const std::string& what) { Fail(values_.Shown(flag) + what); }
  // The same, with the value between flag and `what`.
  void RefuseValue(std::string_view flag, const std::string& what) {
    Refuse(flag, "=" + Quoted(values_.Get(flag)) + what);
  }

  std::string Text(std::string_view flag) { return std::string(values_.Get(flag)); }
  // One of a few words, in lower case: capitals do not matter.
  std::string Word(std::string_view flag) { return absl::AsciiStrToLower(Text(flag)); }
  bool Bool(std::string_view flag) { return ParseBool(values_.Get(flag)).value_or(false); }
  // Within [least, most].
  int64_t Integer(std::string_view flag, int64_t least, int64_t most) {
    const std::optional<int64_t> value = ParseInteger(values_.Get(flag));
    if (value && *value >= least && *value <= most) return *value;
    RefuseValue(flag, " is out of range; give a number from " + std::to_string(least) + " to " +
                          std::to_string(most));
    return least;
  }
  // A value above `most`, which etcd may accept, becomes `most` with a warning.
  int64_t Limit(std::string_view flag, int64_t least, int64_t most) {
    const std::optional<int64_t> value = ParseInteger(values_.Get(flag));
    if (!value || *value <= most) return Integer(flag, least, most);
    warnings_.push_back(values_.Shown(flag) + "=" + std::to_string(*value) +
                        " is more than is possible here; " + std::to_string(most) + " is used");
    return most;
  }
  env::Duration NotNegative(std::string_view flag) {
    const std::optional<env::Duration> value = ParseDuration(values_.Get(flag));
    if (value && *value >= env::Duration(0)) return *value;
    RefuseValue(flag, " is below zero; give a duration such as 20s");
    return env::Duration(0);
  }
  // Sorted by their texts, without duplicates.
  Urls ReadUrls(std::string_view flag) { return ReadUrls(flag, Split(values_.Get(flag), ',')); }
  Urls ReadOptionalUrls(std::string_view flag) {
    return ReadUrls(flag, SplitList(values_.Get(flag)));
  }

 private:
  Urls ReadUrls(std::string_view flag, const std::vector<std::string_view>& texts) {
    Urls urls;
    for (const std::string_view text : texts) {
      auto url = membership::ParseUrl(text);
      if (!url.ok()) {
        Refuse(flag, ": " + url.status().message());
        return {};
      }
      AddPlace(*std::move(url), &urls);
    }
    std::sort(urls.begin(), urls.end(), ByText);
    return urls;
  }

  const FlagValues& values_;
  std::vector<std::string>& warnings_;
  Status status_;
};

// Names need a resolver, which may answer differently at each start; etcd refuses them too.
inline void CheckListenUrls(std::string_view flag, const Urls& urls, Reader* reader) {
  for (const membership::Url& url : urls) {
    if (url.scheme == membership::Scheme::kUnix || url.host == "localhost") continue;
    if (url.host.find_first_not_of("0123456789.") == std::string::npos) continue;
    if (url.host.find(':') != std::string::npos) continue;
    reader->Refuse(flag,
                   ": " + Quoted(url.text) + " has a host name; give the IP address to listen on");
  }
}

}  // namespace cairn::config
