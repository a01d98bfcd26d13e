#include "src/operations/backups/wiring/access.h"

#include <absl/strings/ascii.h>

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "src/base/invalid.h"
#include "src/base/text.h"
#include "src/cluster/archive/file.h"
#include "src/services/frontend/config/values.h"

namespace cairn::backup {
namespace {

std::string_view WithoutByteOrderMark(std::string_view text) {
  return text.substr(text.starts_with("\xEF\xBB\xBF") ? 3 : 0);
}

void AddOfProcess(std::initializer_list<std::string> names, std::vector<std::string>* variables) {
  for (const std::string& name : names) {
    if (const char* value = std::getenv(name.c_str())) variables->push_back(name + "=" + value);
  }
}

bool IsAboutProxies(std::string_view variable) {
  const std::string_view name = variable.substr(0, variable.find('='));
  return name == "HTTPS_PROXY" || name == "HTTP_PROXY" || name == "NO_PROXY";
}

}  // namespace

Result<std::unique_ptr<Place>> Access::Reach(env::FileSystem& files,
                                             std::function<bool()> gives_up) const {
  if (!gives_up) gives_up = [] { return false; };
  if (!IsUrl(place) && archive::HasAttachments(files, place)) return FilePlace(files, place);
  if (!IsUrl(place)) return FolderPlace(files, env::NormalPath(place), std::move(gives_up));
  std::vector<std::string> all = variables;
  if (std::ranges::none_of(all, IsAboutProxies)) {
    AddOfProcess({"HTTPS_PROXY", "HTTP_PROXY", "NO_PROXY", "https_proxy", "http_proxy", "no_proxy"},
                 &all);
  }
  return S3Place(place, std::move(all), std::move(gives_up), outage);
}

Result<std::unique_ptr<Repository>> Access::Open(env::FileSystem& files, Repository::Mode mode,
                                                 std::function<bool()> gives_up) const {
  auto reached = Reach(files, std::move(gives_up));
  if (!reached.ok()) return reached.status();
  if (mode == Repository::Mode::kOpen || may_be_plain || !passphrase.empty())
    return Repository::Open(*std::move(reached), place, passphrase, mode);
  auto existing = Repository::Open(*std::move(reached), place, "", Repository::Mode::kOpen);
  if (existing.status().code() != StatusCode::kNotFound) return existing;
  // The status shows only the first 200 bytes.
  return Status(
      StatusCode::kFailedPrecondition,
      "a new repository needs a key: give --encryption-key-file, or --plain to do without. "
      "For a schedule, set backup-encryption-key-file, or backup-plain=true. "
      "There is no repository at " +
          Quoted(place) + " yet");
}

Result<std::string> PassphraseIn(std::string_view file) {
  if (file.size() > kMostKeyFileBytes) return Invalid("it has more than 64 KiB, so it is no key");
  std::string text(WithoutByteOrderMark(file));
  std::erase(text, '\r');
  absl::StripAsciiWhitespace(&text);
  if (text.empty()) return Invalid("it is empty; `openssl rand -hex 32` prints a good key");
  return text;
}

std::vector<std::string> VariablesIn(std::string_view file) {
  std::vector<std::string> variables;
  bool other_profile = false;
  for (std::string_view line : Split(WithoutByteOrderMark(file), '\n')) {
    line = Trim(line);
    if (line.starts_with('['))
      other_profile = line != "[default]" && file.find("[default]") != std::string_view::npos;
    if (line.starts_with("export ")) line.remove_prefix(7);
    const size_t equals = line.find('=');
    if (equals == std::string_view::npos || other_profile) continue;
    std::string name = absl::AsciiStrToUpper(std::string(Trim(line.substr(0, equals))));
    if (name == "REGION" || name == "ENDPOINT_URL") name.insert(0, "AWS_");
    std::string_view value = Trim(line.substr(equals + 1));
    const bool quoted = value.starts_with('"') || value.starts_with('\'');
    value =
        quoted ? value.substr(1, value.find(value[0], 1) - 1) : value.substr(0, value.find(" #"));
    if (name.starts_with("AWS_") || IsAboutProxies(name))
      variables.push_back(name + "=" + std::string(Trim(value)));
  }
  return variables;
}

std::vector<std::string> VariablesOfProcess() {
  std::vector<std::string> variables;
  AddOfProcess(
      {"AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN", "AWS_REGION",
       "AWS_DEFAULT_REGION", "AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_S3", "AWS_CA_BUNDLE",
       "AWS_S3_ADDRESSING_STYLE", "AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_ROLE_ARN",
       "AWS_ROLE_SESSION_NAME", "AWS_ENDPOINT_URL_STS", "AWS_CONTAINER_CREDENTIALS_FULL_URI",
       "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", "AWS_CONTAINER_AUTHORIZATION_TOKEN"},
      &variables);
  return variables;
}

Result<uint64_t> ParseRate(std::string_view text) {
  // With less, a member would give up a store's reading between two pieces.
  constexpr int64_t kLeastRate = 100'000;
  if (text.empty() || text == "0") return uint64_t{0};
  if (text.ends_with("/s")) text.remove_suffix(2);
  const int64_t rate = config::ParseSize(text).value_or(0);
  if (rate < kLeastRate) return Invalid("give bytes a second, such as 50MB, and at least 100KB");
  return static_cast<uint64_t>(rate);
}

std::string RefillNoteIn(const std::string& data_dir) { return data_dir + "/member/refill"; }

std::string RefillBytesIn(const std::string& data_dir) { return RefillNoteIn(data_dir) + ".bytes"; }

}  // namespace cairn::backup
