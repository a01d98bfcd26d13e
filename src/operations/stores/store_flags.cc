#include "src/operations/stores/store_flags.h"

#include <absl/strings/ascii.h>

#include <algorithm>
#include <optional>
#include <string_view>

#include "src/base/invalid.h"
#include "src/base/text.h"
#include "src/cluster/placement/store_map.h"
#include "src/services/frontend/config/values.h"

namespace cairn::stores {
namespace {

bool IsAmong(std::string_view word, std::string_view words) {
  return std::ranges::count(Split(words, ' '), word) > 0;
}

bool IsShardName(std::string_view name) {
  const size_t dot = name.find('.');
  return dot != std::string_view::npos && config::ParseInteger(name.substr(dot + 1)).has_value();
}

Status ReadQuota(const std::string& given, cairnpb::StoreRequest* to) {
  const std::string text = absl::AsciiStrToLower(given);
  if (text == "none" || text == "default") {
    to->set_quota_bytes(text == "none" ? -1 : 0);
    return OkStatus();
  }
  const std::optional<int64_t> bytes = config::ParseSize(text);
  if (!bytes)
    return Invalid(Quoted(given) +
                   " is no quota; give a size such as 500MB or 8GiB, none or default");
  to->set_quota_bytes(*bytes);
  return OkStatus();
}

Status ReadPort(const std::string& given, cairnpb::StoreRequest* to) {
  const Result<uint16_t> port = placement::ParsePort(given);
  if (port.ok()) to->set_port(*port);
  return port.status();
}

Status ReadValues(const frontend::Invocation& call, cairnpb::StoreRequest* request) {
  for (const std::string& keys : call.All("split-at")) {
    for (const std::string_view key : Split(keys, ',')) request->add_keys(std::string(key));
  }
  for (const std::string& members : call.All("members")) {
    for (const std::string_view name : SplitList(members)) request->add_members(std::string(name));
    if (request->members().empty() || !IsUtf8(members))
      return Invalid("--members needs names of members, with commas");
  }
  for (const std::string& copies : call.All("copies")) {
    const int64_t number = config::ParseInteger(copies).value_or(0);
    if (copies != "all" && (number < 1 || number > UINT8_MAX))
      return Invalid("--copies=" + Quoted(copies) + ": give a number such as 3, or all");
    request->set_copies(static_cast<uint32_t>(number));
  }
  for (const std::string& bump : call.All("bump-revision")) {
    const int64_t number = config::ParseInteger(bump).value_or(0);
    if (number < 1) return Invalid("--bump-revision=" + Quoted(bump) + ": give a number above 0");
    request->set_bump_revision(static_cast<uint64_t>(number));
  }
  if (Status s = call.Has("port") ? ReadPort(call.Get("port"), request) : OkStatus(); !s.ok())
    return s;
  request->set_skip_hash_check(call.On("skip-hash-check"));
  return call.Has("quota") ? ReadQuota(call.Get("quota"), request) : OkStatus();
}

// Takes the words that follow the name, for the verbs that have some.
Status TakeOperands(StoreFlags* flags) {
  std::vector<std::string>& words = flags->names;
  if (flags->verb == "quota") {
    if (Status s = ReadQuota(words.back(), &flags->request); !s.ok()) return s;
  } else if (flags->verb == "port") {
    if (Status s = ReadPort(words.back(), &flags->request); !s.ok()) return s;
  } else if (flags->verb == "balance") {
    flags->request.set_balanced(words.back() == "on");
  } else if (IsAmong(flags->verb, "shard split merge")) {
    if (flags->verb != "shard" && (words.size() == 1) != IsShardName(words.front()))
      return Invalid("give a store and keys, or a shard such as shop.3");
    for (size_t i = 1; i < words.size(); ++i) flags->request.add_keys(words[i]);
  } else {
    return OkStatus();
  }
  words.resize(1);
  return OkStatus();
}

Status CheckTogether(const StoreFlags& flags) {
  const cairnpb::StoreRequest& request = flags.request;
  if (flags.verb == "create" && !flags.sharded && !request.keys().empty())
    return Invalid("--split-at needs --sharded");
  if (std::ranges::any_of(request.keys(), &std::string::empty))
    return Invalid("a shard cannot begin at an empty key");
  if (request.port() != 0 && flags.names.size() > 1) return Invalid("--port is for one store");
  if (request.has_copies() && !request.members().empty())
    return Invalid("give --members or --copies, not both");
  if (flags.verb == "move" && !request.has_copies() && request.members().empty())
    return Invalid("`cairn " + flags.noun() + " move` needs --members or --copies");
  if (!flags.from_backup && (request.skip_hash_check() || request.bump_revision() > 0))
    return Invalid("--skip-hash-check and --bump-revision need --from");
  for (const std::string& name : flags.names) {
    if (name == placement::kDefaultStore)
      return Invalid("the default store is always there, on all members; `cairn status` shows it");
    if (IsShardName(name) && IsAmong(flags.verb, "status move split merge")) continue;
    if (Status s = placement::CheckName(name); !s.ok()) return s;
  }
  return OkStatus();
}

}  // namespace

Result<StoreFlags> ReadStoreFlags(const frontend::Invocation& call) {
  StoreFlags flags{.volume = call.command->name == "volume",
                   .verb = std::string(call.verb->names),
                   .names = call.operands,
                   .request = {},
                   .from_backup = call.Has("from") || call.Has("repository"),
                   .sharded = call.On("sharded"),
                   .closed = call.On("closed") || call.Has("root-password-file"),
                   .password_file = call.Get("root-password-file"),
                   .json = call.On("json"),
                   .wait = !call.On("no-wait")};
  for (const std::string flag : {"from-store", "prefix"}) {
    if (call.Has(flag) && !flags.from_backup)
      return Invalid("--" + flag + " needs --from or --repository");
  }
  for (const std::string flag : {"backup", "encryption-key-file", "credentials-file"}) {
    if (call.Has(flag) && !call.Has("repository"))
      return Invalid("--" + flag + " needs --repository");
  }
  if (Status s = ReadValues(call, &flags.request); !s.ok()) return s;
  if (Status s = TakeOperands(&flags); !s.ok()) return s;
  if (Status s = CheckTogether(flags); !s.ok()) return s;
  return flags;
}

}  // namespace cairn::stores
