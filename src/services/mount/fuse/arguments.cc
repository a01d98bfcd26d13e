#include "src/services/mount/fuse/arguments.h"

#include <absl/strings/numbers.h>

#include <algorithm>
#include <initializer_list>
#include <string_view>
#include <utility>

#include "src/base/invalid.h"
#include "src/base/text.h"
#include "src/services/mount/tree/records.h"
#include "src/services/mount/wire/frames.h"

namespace cairn::mount {
namespace {

bool IsAmong(std::string_view word, std::initializer_list<std::string_view> words) {
  return std::ranges::find(words, word) != words.end();
}

// These are for mount(8) and systemd, or ask for what a mount does anyway.
bool IsIgnoredOption(std::string_view option) {
  return option.starts_with("x-") || option.starts_with("X-") || option.starts_with("comment=") ||
         IsAmong(option, {"defaults", "auto", "noauto", "nofail", "_netdev", "user", "users",
                          "nouser", "owner", "group", "atime", "noatime", "nodiratime", "relatime",
                          "lazytime", "default_permissions"});
}

// Commas separate options, but also endpoints: "endpoints=a:2379,b:2379,ro", with or without quotes.
std::vector<std::string> SplitOptions(std::string_view list) {
  std::vector<std::string> options;
  for (const std::string_view piece : SplitList(list)) {
    const bool is_address = piece.find(':') != piece.npos && piece.find('=') == piece.npos;
    if (is_address && !options.empty() && options.back().starts_with("endpoints=")) {
      options.back().append(",").append(piece);
    } else {
      options.emplace_back(piece);
    }
    if (options.back().starts_with("endpoints=")) std::erase(options.back(), '"');
  }
  return options;
}

void AddOption(const std::string& option, std::vector<std::string>* flags, MountArguments* to) {
  if (option == "ro" || option == "rw") {
    flags->emplace_back(option == "ro" ? "--read-only" : "--read-only=false");
  } else if (IsAmong(option, {"suid", "nosuid", "dev", "nodev", "exec", "noexec", "sync", "async",
                              "allow_other"})) {
    to->kernel_options.push_back(option);
  } else if (!IsIgnoredOption(option)) {
    flags->push_back("--" + option);
  }
}

}  // namespace

Result<MountArguments> ReadMountArguments(const frontend::Invocation& given) {
  MountArguments result;
  // Each option becomes a flag in its place, so the last setting counts.
  std::vector<std::string> words = given.operands;
  for (const frontend::Invocation::Given& flag : given.flags) {
    if (flag.name != "options") {
      words.push_back(flag.Word());
      continue;
    }
    for (const std::string& option : SplitOptions(flag.value)) AddOption(option, &words, &result);
  }
  const Result<frontend::Invocation> call =
      frontend::Parse(*given.command, words, given.environment);
  if (!call.ok()) return call.status();
  Result<client::Options> cluster = client::ReadOptions(*call);
  if (!cluster.ok()) return cluster.status();
  result.cluster = *std::move(cluster);
  result.foreground = call->On("foreground");
  result.read_only = call->On("read-only");
  result.sync_close = call->On("sync-close");
  result.no_export = call->On("no-export");
  // With `sync`, the kernel syncs each write, but leaves all other changes to the file system.
  bool sync = false;
  for (const std::string& option : result.kernel_options)
    sync = option == "sync" || (sync && option != "async");
  result.dirsync = sync || call->On("dirsync");
  if (call->Has("threads") && (!absl::SimpleAtoi(call->Get("threads"), &result.threads.emplace()) ||
                               *result.threads > wire::kMaxExtraConnections)) {
    return Invalid("--threads takes a number from 0 to " +
                   std::to_string(wire::kMaxExtraConnections));
  }
  if (words[0].empty() || words[1].empty()) return Invalid("`cairn mount` needs NAME DIR");
  const std::string& source = words[0];
  const bool prefixed = source.starts_with("cairn:");
  const size_t colon = source.find(":/", prefixed ? source.find(':') + 1 : 0);
  const std::string name = source.substr(0, colon);
  const std::optional<std::string> path =
      NormalPath(colon == source.npos ? "" : source.substr(colon + 1));
  if (!path || path->size() > kMaxMountPathBytes)
    return Invalid("name the folder as in home:/anna, without \"..\" and in at most 1024 bytes");
  // mount(8) takes a bare name for a path if there is such a file, so "home" may come as "/home".
  const std::string last = name.substr(name.rfind('/') + 1);
  const size_t at = last.find('@');
  result.name = last.substr(0, at);
  result.name.erase(0, result.name.rfind(':') + 1);
  if (at != last.npos) {
    result.snapshot = last.substr(at + 1);
    if (!IsValidName(result.snapshot))
      return Invalid("name the snapshot as in home@monday; see `cairn fs snapshots`");
    // mount(8) passes "rw" unless fstab says "ro".
    result.read_only = true;
  }
  result.path = *path;
  result.source = prefixed || colon != source.npos
                      ? source
                      : result.name + last.substr(std::min(at, last.size()));
  result.folder = words[1];
  return result;
}

}  // namespace cairn::mount
