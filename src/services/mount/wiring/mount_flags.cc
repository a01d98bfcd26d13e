#include "src/services/mount/wiring/mount_flags.h"

#include <algorithm>
#include <array>

#include "src/base/text.h"
#include "src/services/frontend/config/flag_reader.h"

namespace cairn::config {
namespace {

constexpr std::array kMountFlags = std::to_array<FlagSpec>({
    {"advertise-mount-urls", FlagKind::kList, "", FlagTopic::kOwn,
     "where mounts reach this member (default: where it listens, or the client URL's host)"},
    {"listen-mount-urls", FlagKind::kList, "", FlagTopic::kOwn,
     "where to listen for `cairn mount`, comma-separated"},
});

bool IsAnyHost(const membership::Url& url) { return url.host == "0.0.0.0" || url.host == "::"; }

// A port on all addresses is reached at the hosts of the client URLs. Other machines cannot use a
// loopback address, so those come last.
std::vector<std::string> ReachableUrls(Urls listened, const Common& member) {
  std::stable_partition(listened.begin(), listened.end(), [](const membership::Url& url) {
    return url.host != "localhost" && url.host != "::1" && !url.host.starts_with("127.");
  });
  std::vector<std::string> texts;
  for (const membership::Url& url : listened) {
    if (!IsAnyHost(url)) texts.push_back(url.text);
    for (const membership::Url& client : member.advertise_client_urls) {
      if (!IsAnyHost(url) || client.port.empty()) continue;
      const bool v6 = client.host.find(':') != std::string::npos;
      const std::string text = (url.tls() ? "https://" : "http://") +
                               (v6 ? "[" + client.host + "]" : client.host) + ":" + url.port;
      if (std::ranges::count(texts, text) == 0) texts.push_back(text);
    }
  }
  return texts;
}

}  // namespace

FlagSet MountFlags() { return {kMountFlags, "Shared file systems:"}; }

Result<MountConfig> ReadMount(const FlagValues& values, Common* member) {
  Reader reader(values, &member->warnings);
  const Urls listened = reader.ReadOptionalUrls("listen-mount-urls");
  const Urls given = reader.ReadOptionalUrls("advertise-mount-urls");
  CheckListenUrls("listen-mount-urls", listened, &reader);
  if (Status s = NeedCertificate("listen-mount-urls", listened, member->client_tls); !s.ok()) {
    reader.Fail(s.message());
  }
  WarnOfPlainText(listened, member->client_tls, member);
  if (std::ranges::count(listened, "0", &membership::Url::port) > 0) {
    reader.RefuseValue("listen-mount-urls", ": give a port, because mounts must find it again");
  }
  if (std::ranges::any_of(given, IsAnyHost)) {
    reader.RefuseValue("advertise-mount-urls", ": give URLs that other machines can reach");
  }
  if (listened.empty() && !given.empty()) {
    reader.Refuse("advertise-mount-urls", " needs --listen-mount-urls");
  }
  MountConfig mount;
  for (const membership::Url& url : listened) mount.listen.push_back(url.ToAddress());
  mount.advertised =
      Join(given.empty() ? ReachableUrls(listened, *member) : membership::TextsOf(given), ",");
  if (!listened.empty() && mount.advertised.empty()) {
    reader.Refuse("listen-mount-urls", " names no host; add --advertise-mount-urls");
  }
  if (!reader.status().ok()) return reader.status();
  return mount;
}

}  // namespace cairn::config
