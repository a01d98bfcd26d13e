#include "src/services/volumes/session/link.h"

#include <absl/strings/ascii.h>
#include <absl/strings/str_cat.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdio>
#include <map>
#include <utility>

#include "src/base/invalid.h"
#include "src/base/text.h"
#include "src/services/frontend/config/plain_text.h"
#include "src/services/frontend/config/values.h"

namespace cairn::volumes {
namespace {

constexpr std::string_view kLinkWord = "cairn-volume";
constexpr env::Duration kLongestSetting = std::chrono::hours(24 * 365);  // sums must not overflow
constexpr std::array<std::pair<std::string_view, std::string LinkFile::*>, 5> kLinkTexts = {{
    {"cacert", &LinkFile::cacert},
    {"cert", &LinkFile::cert},
    {"key", &LinkFile::key},
    {"user", &LinkFile::user},
    {"password-file", &LinkFile::password_file},
}};

// Without blank lines and comments.
std::vector<std::string_view> LinkLines(std::string_view plain) {
  std::vector<std::string_view> lines;
  for (std::string_view line : Split(plain, '\n')) {
    line = Trim(line);
    if (!line.empty() && !line.starts_with('#')) lines.push_back(line);
  }
  return lines;
}

// Without quotes around it, and without a comment behind it.
std::string_view LinkValue(std::string_view text) {
  text = Trim(text);
  if (text.starts_with('"') || text.starts_with('\'')) {
    const size_t end = text.find(text[0], 1);
    const std::string_view rest = end == std::string_view::npos ? text : Trim(text.substr(end + 1));
    if (rest.empty() || rest.starts_with('#')) return text.substr(1, end - 1);
  }
  return Trim(text.substr(0, std::min(text.find(" #"), text.find("\t#"))));
}

Status ReadVolumeName(std::string_view line, LinkFile& link) {
  line = Trim(line.substr(kLinkWord.size()));
  if (line.starts_with(':') || line.starts_with('=')) line.remove_prefix(1);
  link.volume = LinkValue(line);
  const auto allowed = [](char c) {
    return absl::ascii_islower(c) || absl::ascii_isdigit(c) || c == '-';
  };
  if (link.volume.empty() || link.volume.size() > 63 ||
      !std::ranges::all_of(link.volume, allowed)) {
    return Invalid(Quoted(link.volume) +
                   " is not a volume's name; write the first line as: cairn-volume shop");
  }
  return OkStatus();
}

Status ReadLinkDuration(const std::string& key, std::string_view value, env::Duration least,
                        env::Duration& to) {
  const std::optional<env::Duration> duration = config::ParseDuration(value);
  if (!duration || *duration < least) {
    return Invalid(key + ": " + Quoted(value) + " is not a time such as 5s or 500ms");
  }
  to = std::min(*duration, kLongestSetting);
  return OkStatus();
}

Status ReadLinkSetting(const std::string& key, std::string_view value, LinkFile& link) {
  for (const auto& [name, field] : kLinkTexts) {
    if (key != name) continue;
    link.*field = value;
    return OkStatus();
  }
  if (key == "max-stale") return ReadLinkDuration(key, value, env::Duration(0), link.max_stale);
  if (key == "timeout") return ReadLinkDuration(key, value, env::Duration(1), link.timeout);
  if (key == "at") {
    const Result<int64_t> at = ParseMoment(value);
    if (at.ok()) link.at = *at;
    return at.status();
  }
  if (key == "cache") {
    link.cache = config::ParseSize(value).value_or(0);
    return link.cache >= 1'000'000
               ? OkStatus()
               : Invalid("cache: " + Quoted(value) + " is not a size of at least 1MB");
  }
  if (key == "insecure-skip-tls-verify") {
    const std::optional<bool> on = config::ParseBool(value);
    link.insecure_skip_tls_verify = on.value_or(false);
    return on ? OkStatus() : Invalid(key + " is true or false");
  }
  if (key == "obey-permissions" || key == "share-syncs")
    return Invalid(key + " takes no value; remove the line to turn it off");
  if (key == "password") return Invalid("put the password into a file, and name it: password-file");
  return Invalid(Quoted(key) +
                 " is not a setting; there are endpoints, cacert, cert, key, "
                 "insecure-skip-tls-verify, user, password-file, at, max-stale, timeout, cache, "
                 "share-syncs and obey-permissions");
}

Status ReadLinkEndpoints(std::string_view list, LinkFile& link) {
  const bool tls = link.insecure_skip_tls_verify || !link.cacert.empty() || !link.cert.empty();
  for (const std::string_view endpoint : SplitList(list)) {
    std::string text(endpoint);
    if (text.find("://") == std::string::npos) text = (tls ? "https://" : "http://") + text;
    auto url = membership::ParseUrl(text);
    if (!url.ok()) return url.status();
    if (url->host.size() > 255) return Invalid("the host of an endpoint has over 255 bytes");
    link.endpoints.push_back(*std::move(url));
  }
  if (!link.endpoints.empty()) return OkStatus();
  return Invalid(
      "the link file names no member; add a line like: endpoints: http://127.0.0.1:2379");
}

// Such a path begins at the link's folder, so the same text may mean another socket.
bool HasRelativeSocket(const LinkFile& link) {
  return std::ranges::any_of(link.endpoints, [](const membership::Url& url) {
    return url.port.empty() && !url.host.starts_with('/');
  });
}

// Whether `link` reaches no host that `allowed` does not reach.
bool HasAllEndpoints(const LinkFile& allowed, const LinkFile& link) {
  if (HasRelativeSocket(link) || link.endpoints.empty()) return false;
  // Without a check of its certificate, any host can answer in the name of an endpoint.
  if (link.insecure_skip_tls_verify && !allowed.insecure_skip_tls_verify) return false;
  return std::ranges::all_of(link.endpoints, [&allowed](const membership::Url& url) {
    return std::ranges::any_of(allowed.endpoints, [&url](const membership::Url& other) {
      return other.ToAddress().text == url.ToAddress().text;
    });
  });
}

std::string DurationText(env::Duration duration) {
  if (duration % env::seconds(1) == env::Duration(0)) {
    return std::to_string(duration / env::seconds(1)) + "s";
  }
  if (duration % env::milliseconds(1) == env::Duration(0)) {
    return std::to_string(duration / env::milliseconds(1)) + "ms";
  }
  return std::to_string(duration.count()) + "ns";
}

// Takes pieces from the front of a time.
struct MomentReader {
  bool Skip(std::string_view any_of) {
    if (rest.empty() || any_of.find(rest[0]) == std::string_view::npos) return false;
    rest.remove_prefix(1);
    return true;
  }
  bool AtDigit() const { return !rest.empty() && absl::ascii_isdigit(rest[0]); }
  int Number(int digits, int most) {
    int number = 0;
    for (; digits > 0 && AtDigit(); --digits, rest.remove_prefix(1)) {
      number = number * 10 + (rest[0] - '0');
    }
    ok = ok && digits == 0 && number <= most;
    return number;
  }
  int NumberAfter(std::string_view separators, int most) {
    ok = Skip(separators) && ok;
    return Number(2, most);
  }

  std::string_view rest;
  bool ok = true;
};

}  // namespace

bool IsLink(std::string_view text) {
  const std::string plain = config::PlainText(text);
  const std::vector<std::string_view> lines = LinkLines(plain);
  return !lines.empty() && lines[0].starts_with(kLinkWord);
}

Result<LinkFile> ParseLink(std::string_view text) {
  if (text.size() > kMaxLinkBytes) return Invalid("a link file has at most 64 KiB");
  if (!IsLink(text)) return Invalid("a link file begins with a line like: cairn-volume shop");
  const std::string plain = config::PlainText(text);
  if (plain.find('\0') != std::string::npos)
    return Invalid("the link file is damaged: it is not text");
  const std::vector<std::string_view> lines = LinkLines(plain);
  LinkFile link;
  if (Status s = ReadVolumeName(lines[0], link); !s.ok()) return s;
  std::map<std::string, std::string_view> settings;
  for (size_t i = 1; i < lines.size(); ++i) {
    const size_t end = lines[i].find_first_of(":=");
    if (end == std::string_view::npos) {
      return Invalid("write the line " + Quoted(lines[i]) + " as KEY: VALUE");
    }
    std::string key = absl::AsciiStrToLower(std::string(Trim(lines[i].substr(0, end))));
    std::ranges::replace(key, '_', '-');
    if (!settings.emplace(key, LinkValue(lines[i].substr(end + 1))).second) {
      return Invalid(Quoted(key) + " is there twice; remove one");
    }
  }
  for (const auto& [key, value] : settings) {
    if (key == "endpoints" || value.empty()) continue;
    if (Status s = ReadLinkSetting(key, value, link); !s.ok()) return s;
  }
  // A link that says whom to trust must say where, or it would redirect the client file's login.
  if (settings.contains("endpoints") || !link.cacert.empty() || link.insecure_skip_tls_verify) {
    if (Status s = ReadLinkEndpoints(settings["endpoints"], link); !s.ok()) return s;
  }
  link.obey_permissions = settings.contains("obey-permissions");
  link.share_syncs = settings.contains("share-syncs");
  for (std::string_view line : Split(plain, '\n')) {
    line = Trim(line);
    if (line.starts_with(kWrittenAs)) link.written_as = LinkValue(line.substr(kWrittenAs.size()));
  }
  if (link.cert.empty() != link.key.empty()) return Invalid("give both cert and key, or none");
  if (link.user.empty() != link.password_file.empty()) {
    return Invalid("give both user and password-file, or none");
  }
  return link;
}

Result<std::string> FormatLink(const LinkFile& link) {
  std::string text = std::string(kLinkWord) + " " + link.volume + "\n";
  const auto add = [&](std::string_view key, const std::string& value) {
    const std::string quote = LinkValue(value) == value       ? ""
                              : value.find('"') == value.npos ? "\""
                                                              : "'";
    text += std::string(key) + ": " + quote + value + quote + "\n";
  };
  if (!link.endpoints.empty()) add("endpoints", Join(membership::TextsOf(link.endpoints), ","));
  for (const auto& [name, field] : kLinkTexts) {
    if (!(link.*field).empty()) add(name, link.*field);
  }
  const LinkFile usual;
  if (link.insecure_skip_tls_verify) add("insecure-skip-tls-verify", "true");
  if (link.at) add("at", FormatMoment(*link.at));
  if (link.max_stale != usual.max_stale) add("max-stale", DurationText(link.max_stale));
  if (link.timeout != usual.timeout) add("timeout", DurationText(link.timeout));
  if (link.cache != usual.cache) add("cache", std::to_string(link.cache));
  if (link.share_syncs) text += "share-syncs:\n";
  if (link.obey_permissions) text += "obey-permissions:\n";
  if (!link.written_as.empty()) add(kWrittenAs.substr(0, kWrittenAs.size() - 1), link.written_as);
  const Result<LinkFile> again = ParseLink(text);
  if (!again.ok()) return again.status();
  if (*again != link) {
    return Invalid(
        "a link file cannot hold these values; is an endpoint there twice, or has a path a "
        "line break or both kinds of quotes?");
  }
  return text;
}

Result<LinkFile> WithClientFile(LinkFile link, const config::ClientFile& file) {
  if (file.endpoints.empty()) {
    return Invalid(
        "the link file names no member, and no client file does; run `cairn login`, or add a line "
        "like: endpoints: http://127.0.0.1:2379");
  }
  link.endpoints = file.endpoints;
  link.cacert = file.cacert;
  if (!link.cert.empty() || !link.user.empty()) return link;
  if (!file.user.empty() && file.password_file.empty())
    return Invalid("the client file " + file.path + " needs a password-file for programs");
  link.cert = file.cert;
  link.key = file.key;
  link.user = file.user;
  link.password_file = file.password_file;
  return link;
}

Status CheckConsent(std::string_view password_file_text, const LinkFile& link) {
  const std::string plain = config::PlainText(password_file_text);
  const Result<LinkFile> allowed =
      ParseLink(plain.substr(std::min(plain.find('\n'), plain.size())));
  if (allowed.ok() && allowed->volume == link.volume && HasAllEndpoints(*allowed, link))
    return OkStatus();
  if (HasRelativeSocket(link))
    return {StatusCode::kPermissionDenied, "give the full path of each socket in the link file"};
  const std::string advice = absl::StrCat(
      "if you trust this link, add the lines `", std::string(kLinkWord), " ", link.volume,
      "` and `endpoints: ", Join(membership::TextsOf(link.endpoints), ","), "`");
  return {StatusCode::kPermissionDenied,
          link.insecure_skip_tls_verify
              ? advice + " and `insecure-skip-tls-verify: true` below the password"
              : advice + " below the password, or put these endpoints into " + kEndpointsVariable};
}

bool ListsAllEndpoints(std::string_view list, const LinkFile& link) {
  LinkFile listed = link;  // its certificates decide on an endpoint without a scheme
  listed.endpoints.clear();
  listed.insecure_skip_tls_verify = false;
  return ReadLinkEndpoints(list, listed).ok() && HasAllEndpoints(listed, link);
}

Result<int64_t> ParseMoment(std::string_view text) {
  using std::chrono::hours, std::chrono::minutes;
  MomentReader reader{Trim(text)};
  const int year = reader.Number(4, 9999);
  const int month = reader.NumberAfter("-", 12);
  const int day = reader.NumberAfter("-", 31);
  env::Duration time = hours(reader.NumberAfter("Tt ", 23));
  time += minutes(reader.NumberAfter(":", 59));
  if (reader.Skip(":")) time += env::seconds(reader.Number(2, 60));
  if (reader.Skip(".,")) {
    for (env::Duration unit = env::milliseconds(100); reader.AtDigit(); unit /= 10) {
      time += unit * reader.Number(1, 9);
    }
  }
  reader.Skip(" ");
  if (const bool east = reader.Skip("+"); east || reader.Skip("-")) {
    env::Duration offset = hours(reader.Number(2, 23));
    if (reader.Skip(":") || reader.AtDigit()) offset += minutes(reader.Number(2, 59));
    time += east ? -offset : offset;
  } else if (reader.rest == "Z" || reader.rest == "z" || reader.rest == "UTC") {
    reader.rest = {};
  } else {
    reader.ok = false;
  }
  const auto date = std::chrono::year(year) / month / day;
  // The limits are in UTC, so that FormatMoment stays within them. Later years do not fit 64 bits.
  const auto second = std::chrono::sys_days(date) + std::chrono::floor<env::seconds>(time);
  const bool fits = second.time_since_epoch() > env::seconds(0) &&
                    second.time_since_epoch() < std::chrono::years(280);
  if (!reader.ok || !reader.rest.empty() || !date.ok() || !fits) {
    return Invalid(Quoted(text) +
                   " is not a time with a zone, such as 2027-01-05T09:00Z or "
                   "2027-01-05T10:00:30+01:00");
  }
  return (std::chrono::sys_days(date).time_since_epoch() + time).count();
}

std::string FormatMoment(int64_t unix_nanos) {
  const std::chrono::sys_time<env::Duration> moment{env::Duration(unix_nanos)};
  const auto midnight = std::chrono::floor<std::chrono::days>(moment);
  const std::chrono::year_month_day date(midnight);
  const auto second = static_cast<int>((moment - midnight) / env::seconds(1));
  const auto nanos = static_cast<int>(((moment - midnight) % env::seconds(1)).count());
  char buffer[96];
  std::snprintf(buffer, sizeof buffer, "%04d-%02u-%02uT%02d:%02d:%02d.%09d",
                static_cast<int>(date.year()), static_cast<unsigned>(date.month()),
                static_cast<unsigned>(date.day()), second / 3600, second / 60 % 60, second % 60,
                nanos);
  std::string text = buffer;
  while (text.ends_with('0')) text.pop_back();
  if (text.ends_with('.')) text.pop_back();
  return text + "Z";
}

}  // namespace cairn::volumes
