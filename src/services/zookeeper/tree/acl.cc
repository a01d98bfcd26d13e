#include "src/services/zookeeper/tree/acl.h"

#include <algorithm>
#include <charconv>
#include <optional>
#include <set>

namespace cairn::zookeeper {
namespace {

struct Subnet {
  uint32_t address = 0;
  uint32_t mask = UINT32_MAX;
};

// "10.1.0.0/16", or a single IPv4 address.
std::optional<Subnet> ParseSubnet(std::string_view text) {
  const auto take = [&text](std::string_view separator, uint32_t most, uint32_t* number) {
    if (!text.starts_with(separator)) return false;
    text.remove_prefix(separator.size());
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), *number);
    text.remove_prefix(static_cast<size_t>(end - text.data()));
    return error == std::errc() && *number <= most;
  };
  Subnet subnet;
  uint32_t n = 0;
  for (const std::string_view separator : {"", ".", ".", "."}) {
    if (!take(separator, 255, &n)) return std::nullopt;
    subnet.address = subnet.address << 8 | n;
  }
  if (text.empty()) return subnet;
  if (!take("/", 32, &n) || !text.empty()) return std::nullopt;
  subnet.mask = static_cast<uint32_t>(uint64_t{UINT32_MAX} << (32 - n));
  return subnet;
}

bool Matches(const AclEntry& entry, const Identity& identity) {
  if (entry.scheme != identity.scheme) return false;
  if (entry.scheme != "ip") return entry.id == identity.id;
  const std::optional<Subnet> allowed = ParseSubnet(entry.id), own = ParseSubnet(identity.id);
  return allowed && own && ((allowed->address ^ own->address) & allowed->mask) == 0;
}

bool IsEverybody(const AclEntry& entry) { return entry.scheme == "world" && entry.id == "anyone"; }

bool IsValid(const AclEntry& entry) {
  if (entry.scheme == "ip") return ParseSubnet(entry.id).has_value();
  if (entry.scheme == "digest") {
    return std::ranges::count(entry.id, ':') == 1 && !entry.id.ends_with(':');
  }
  if (entry.scheme == "x509") return entry.id.find('=') != entry.id.npos;
  if (entry.scheme == "sasl") return !entry.id.empty();
  return IsEverybody(entry);
}

}  // namespace

bool Permits(std::string_view stored, const Caller& caller, int32_t permissions) {
  if (stored.empty() || caller.super) return true;
  JuteReader r(stored);
  for (size_t n = r.Count(); n > 0; --n) {
    const AclEntry entry = ReadAclEntry(r);
    if ((entry.permissions & permissions) == 0) continue;
    if (IsEverybody(entry) || (caller.any_sasl && entry.scheme == "sasl")) return true;
    for (const Identity& identity : caller.identities) {
      if (Matches(entry, identity)) return true;
    }
  }
  return false;
}

bool SettleAcl(std::string_view given, const Caller& caller, std::string* stored) {
  stored->clear();
  if (given == kOpenAcl) return true;
  if (given.size() > kMaxAclBytes) return false;
  JuteWriter w(stored);
  const size_t count = w.Reserve();
  std::set<AclEntry> seen;
  const auto add = [&](const AclEntry& entry) {
    if (seen.insert(entry).second) Write(w, entry);
  };
  JuteReader r(given);
  for (size_t n = r.Count(); n > 0; --n) {
    const AclEntry entry = ReadAclEntry(r);
    bool valid = IsValid(entry);
    if (valid) add(entry);
    for (const Identity& identity : caller.identities) {
      if (entry.scheme != "auth" || identity.scheme == "ip") continue;
      add({entry.permissions, identity.scheme, identity.id});
      valid = true;
    }
    if (!valid || stored->size() > kMaxAclBytes) return false;
  }
  w.Fill(count, seen.size());
  if (*stored == kOpenAcl) stored->clear();
  return !seen.empty();
}

void ShowAcl(std::string_view stored, bool administrator, JuteWriter& to) {
  if (administrator || stored.empty()) return to.Bytes(stored.empty() ? kOpenAcl : stored);
  JuteReader r(stored);
  size_t n = r.Count();
  for (to.Count(n); n > 0; --n) {
    AclEntry entry = ReadAclEntry(r);
    const std::string hidden = std::string(entry.id.substr(0, entry.id.find(':'))) + ":x";
    if (entry.scheme == "digest") entry.id = hidden;
    Write(to, entry);
  }
}

}  // namespace cairn::zookeeper
