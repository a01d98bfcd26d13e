#include "src/services/frontend/config/address.h"

#include <absl/strings/ascii.h>

#include <algorithm>
#include <optional>

#include "src/base/invalid.h"
#include "src/base/text.h"
#include "src/cluster/membership/url.h"
#include "src/net/tls/openssl.h"

namespace cairn::config {
namespace {

class AddressFollower {
 public:
  AddressFollower(Runs process, FlagValues& values)
      : process_(process), values_(values), address_(values.Get("address")) {}

  void Run() {
    if (Has("pki-dir")) AddTls(std::string(values_.Get("pki-dir")) + "/");
    for (const UsualPort& port : kUsualPorts) {
      if (port.process == process_) AddPort(port);
    }
    if (process_ == Runs::kMember) AddOwnEntry();
  }

 private:
  bool Has(std::string_view flag) const {
    return values_.Given(flag) && !values_.Get(flag).empty() && values_.Get(flag) != "false";
  }

  // A build may leave out a service, and so its flags.
  void Add(std::string_view flag, const std::string& value) {
    if (values_.table->Find(flag) == nullptr) return;
    values_.given.try_emplace(std::string(flag),
                              Setting{value, "--" + std::string(flag) + " (from --address)"});
  }

  // Half a pair stays an error.
  void AddKeyPair(const std::string& prefix, const std::string& stem) {
    if (Has(prefix + "cert-file") || Has(prefix + "key-file")) return;
    Add(prefix + "cert-file", stem + ".pem");
    Add(prefix + "key-file", stem + ".key");
  }

  // The names are those of pki::Folder.
  void AddTls(const std::string& folder) {
    AddKeyPair("peer-", folder + "peer");
    Add("peer-trusted-ca-file", folder + "peer-ca.pem");
    if (process_ != Runs::kMember) return;
    // The same CA signs for nodes, which must stay off the peer port.
    if (!Has("peer-cert-allowed-hostname")) Add("peer-cert-allowed-cn", "cairn:member");
    if (!values_.Given("experimental-peer-skip-client-san-verification"))
      Add("peer-skip-client-san-verification", "true");
    AddKeyPair("", folder + "member");
    Add("trusted-ca-file", folder + "ca.pem");
    Add("client-cert-auth", "true");
    Add("client-cert-optional", "true");
  }

  std::string_view SchemeOf(const UsualPort& port) const {
    const std::string prefix = port.tls == UsualPort::kOfPeers ? "peer-" : "";
    const bool has_own = port.listen_flag == "listen-s3-urls" && Has("s3-cert-file");
    const bool secure = has_own || Has(prefix + "cert-file") || Has(prefix + "auto-tls");
    return secure && port.tls != UsualPort::kNever ? "https" : "http";
  }

  // Of several URLs, the one that others most likely reach at the address.
  std::optional<membership::Url> Reachable(std::string_view listen_flag) const {
    std::optional<membership::Url> found;
    for (const std::string& text : values_.GetList(listen_flag)) {
      const auto url = membership::ParseUrl(text);
      if (!url.ok() || url->port.empty() || url->port == "0") continue;
      const bool fits = url->host == address_ || url->host == "0.0.0.0" || url->host == "::";
      if (fits) return *url;
      if (!found) found = *url;
    }
    return found;
  }

  void AddPort(const UsualPort& port) {
    Add(port.listen_flag, UrlOf(ListenHost(address_), port.number, SchemeOf(port)));
    if (port.advertise_flag.empty()) {
      // In a file, an empty value counts as not given.
      const auto given = values_.given.find(port.listen_flag);
      if (given != values_.given.end() && given->second.value == "none") values_.given.erase(given);
    } else if (const auto url = Reachable(port.listen_flag)) {
      Add(port.advertise_flag, UrlOf(address_, url->port, url->tls() ? "https" : "http"));
    }
  }

  // So the address is in the file only once. A new cluster needs the same list on all members.
  void AddOwnEntry() {
    const auto listed = values_.given.find("initial-cluster");
    if (listed == values_.given.end() ||
        absl::AsciiStrToLower(std::string(values_.Get("initial-cluster-state"))) != "existing")
      return;
    const std::string name(values_.Get("name"));
    for (const std::string& entry : values_.GetList("initial-cluster")) {
      if (Trim(entry.substr(0, entry.find('='))) == name) return;
    }
    for (const std::string& url : values_.GetList("initial-advertise-peer-urls"))
      listed->second.value += "," + name + "=" + url;
  }

  const Runs process_;
  FlagValues& values_;
  const std::string address_;
};

}  // namespace

bool IsHost(const std::string& text) {
  const auto fits = [](char c) {
    return absl::ascii_isalnum(c) || c == '-' || c == '.' || c == ':';
  };
  if (text.size() > 253 || !std::ranges::all_of(text, fits)) return false;
  const std::string ip = tls::IpAddressBytes(text);
  if (!ip.empty()) return ip.find_first_not_of('\0') != std::string::npos;
  return text.find(':') == std::string::npos && std::ranges::count(Split(text, '.'), "") == 0;
}

std::string UrlOf(const std::string& host, std::string_view port, std::string_view scheme) {
  return std::string(scheme) + "://" +
         (host.find(':') == std::string::npos ? host : "[" + host + "]") + ":" + std::string(port);
}

std::string ListenHost(const std::string& address) {
  const bool is_fixed = address == "localhost" || !tls::IpAddressBytes(address).empty();
  return is_fixed ? address : "0.0.0.0";
}

Status FollowAddress(Runs process, FlagValues* values) {
  if (values->Shown("address") == EnvironmentName("address")) {
    // Scripts for etcd use that name for their own purposes, and expect no further ports.
    values->warnings.emplace_back("environment variable ETCD_ADDRESS is ignored; give --address");
    values->given.erase("address");
  }
  const std::string address(values->Get("address"));
  if (address.empty()) return OkStatus();
  if (!IsHost(address)) {
    return Invalid(values->Shown("address") + "=" + Quoted(address) +
                   ": give the host name or IP address by which others reach this machine");
  }
  AddressFollower(process, *values).Run();
  return OkStatus();
}

Result<std::string> ReadAddressFrom(std::string_view text, const std::string& path) {
  static constexpr std::array kRows = {FlagSpec{"address", FlagKind::kText, "", {}, ""}};
  FlagTable table;
  table.Add({kRows});
  const Result<FlagValues> values = ReadConfigFile(table, text, path);
  if (!values.ok()) return values.status();
  if (!values->Given("address")) return Invalid(path + " has no `address`");
  return std::string(values->Get("address"));
}

}  // namespace cairn::config
