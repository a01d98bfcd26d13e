#include "src/services/frontend/client/from_file.h"

#include <absl/strings/ascii.h>
#include <absl/strings/str_replace.h>

#include <algorithm>
#include <map>

#include "src/base/invalid.h"
#include "src/base/text.h"
#include "src/cluster/monitor/words.h"
#include "src/env/guarded.h"
#include "src/env/posix/file.h"
#include "src/services/frontend/command.h"
#include "src/services/frontend/config/client_file.h"
#include "src/services/frontend/config/plain_text.h"
#include "src/services/frontend/login/live_file.h"

namespace cairn::client {
namespace {

std::string SetIn(std::span<const std::string> environment, std::string_view name) {
  const frontend::Invocation lookup{.environment = environment};
  return std::string(Trim(lookup.Variable(name)));
}

bool AreAllAmong(std::string_view urls, std::string_view known) {
  const auto plain = [](std::string_view url) {
    return absl::AsciiStrToLower(std::string(url.substr(0, url.find_last_not_of('/') + 1)));
  };
  return std::ranges::all_of(SplitList(urls), [&](std::string_view url) {
    return std::ranges::count(SplitList(known), plain(url), plain) > 0;
  });
}

// The file is what `cairn key create` prints, or a profile of AWS's file of credentials.
Result<std::vector<std::string>> ReadAccessKey(env::FileSystem& files, const std::string& path) {
  const Result<std::string> bytes = env::ReadWholeFile(files, path);
  if (!bytes.ok()) return bytes.status();
  const std::string text = config::PlainText(*bytes);
  std::vector<std::string> variables;
  for (std::string_view line : Split(text, '\n')) {
    line = Trim(line);
    if (line.starts_with("export ")) line.remove_prefix(line.find(' '));
    const size_t equals = line.find('=');
    const std::string name = absl::AsciiStrToUpper(std::string(Trim(line.substr(0, equals))));
    if (equals == line.npos || (name != "AWS_ACCESS_KEY_ID" && name != "AWS_SECRET_ACCESS_KEY"))
      continue;
    std::string value(Trim(line.substr(equals + 1)));
    if (value.size() > 1 && value.front() == value.back() && value.find_first_of("'\"") == 0)
      value = absl::StrReplaceAll(value.substr(1, value.size() - 2), {{"'\\''", "'"}});
    variables.push_back(name + "=" + value);
  }
  if (variables.size() == 2) return variables;
  return Invalid(path + " must have exactly one key, as `cairn key create` prints it");
}

}  // namespace

std::shared_ptr<LiveFile> Enliven(const config::ClientFile& file, const std::string& home,
                                  env::Duration timeout) {
  auto live = std::make_shared<LiveFile>(file, home, timeout);
  if (!LiveFile::Renews(file)) return live;
  static env::Guarded<std::map<std::string, std::shared_ptr<LiveFile>>> known;
  const std::shared_ptr<LiveFile> first = known.Lock()->try_emplace(file.cert, live).first->second;
  if (first != live) return first;
  const LiveFile::State state = live->Refresh();
  for (const Status& trouble : {state.ended, state.unsaved}) {
    if (!trouble.ok()) frontend::Complain(monitor::Printable(trouble.message()), 0);
  }
  return live;
}

Result<std::vector<std::string>> WithFileVariables(std::span<const std::string> environment,
                                                   std::string_view endpoints) {
  const auto variable = [&](const char* name) { return SetIn(environment, name); };
  std::string given(endpoints);
  for (const char* name : {"AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"}) {
    if (given.empty()) given = variable(name);
  }
  std::vector<std::string> all(environment.begin(), environment.end());
  env::posix::PosixFileSystem files;
  Result<config::ClientFile> file = config::LoadClientFile(files, "", variable);
  if (file.ok() && given.empty() && LiveFile::Renews(*file))
    file = Enliven(*file, variable("HOME"), LiveFile::kUsualTimeout)->state().file;
  if (!file.ok() && given.empty()) return file.status();
  if (!file.ok() || file->s3_endpoint.empty() || !AreAllAmong(given, file->s3_endpoint)) return all;
  if (given.empty()) all.push_back("AWS_ENDPOINT_URL=" + file->s3_endpoint);
  if (variable("AWS_CA_BUNDLE").empty()) all.push_back("AWS_CA_BUNDLE=" + file->cacert);
  const bool has_key =
      !variable("AWS_ACCESS_KEY_ID").empty() || !variable("AWS_SECRET_ACCESS_KEY").empty();
  if (has_key || file->access_key_file.empty()) return all;
  const auto key = ReadAccessKey(files, file->access_key_file);
  if (!key.ok())
    return Invalid("the client file " + file->path +
                   ": access-key-file: " + key.status().message());
  all.insert(all.end(), key->begin(), key->end());
  return all;
}

std::vector<std::string> EnvironmentOf(const frontend::Invocation& call) {
  std::vector<std::string> all(call.environment.begin(), call.environment.end());
  if (const std::string path = call.Get("client-file"); !path.empty())
    all.insert(all.begin(), std::string(config::kClientFileVariable) + "=" + path);
  return all;
}

}  // namespace cairn::client
