// --address: the one setting from which all URLs of a process follow (docs/operating/setup.md#ports).
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>

#include "src/services/frontend/config/flags.h"

namespace cairn::config {

enum class Runs : uint8_t { kMember, kDataNode, kWorker };

struct UsualPort {
  // Whose certificate decides whether the port has TLS.
  enum Tls : uint8_t { kNever, kOfClients, kOfPeers };

  Runs process;
  std::string_view number;
  Tls tls;
  std::string_view listen_flag;
  // Empty if the process needs none. Those that have one are dialled by other machines of the cluster.
  std::string_view advertise_flag = {};
};

inline constexpr std::string_view kMemberDataPort = "2382";

// They differ between the processes, so one machine can run all three.
inline constexpr auto kUsualPorts = std::to_array<UsualPort>({
    {Runs::kMember, "2379", UsualPort::kOfClients, "listen-client-urls", "advertise-client-urls"},
    {Runs::kMember, "2380", UsualPort::kOfPeers, "listen-peer-urls", "initial-advertise-peer-urls"},
    {Runs::kMember, "2381", UsualPort::kNever, "listen-metrics-urls"},
    {Runs::kMember, kMemberDataPort, UsualPort::kOfPeers, "listen-data-urls", "advertise-data-url"},
    {Runs::kMember, "2281", UsualPort::kOfClients, "listen-zookeeper-urls"},
    {Runs::kMember, "9000", UsualPort::kOfClients, "listen-s3-urls"},
    {Runs::kMember, "9400", UsualPort::kOfClients, "listen-mount-urls"},
    {Runs::kDataNode, "2385", UsualPort::kOfPeers, "listen-data-urls", "advertise-data-url"},
    {Runs::kDataNode, "2386", UsualPort::kNever, "listen-metrics-urls"},
    {Runs::kWorker, "2383", UsualPort::kOfPeers, "listen-url", "advertise-url"},
    {Runs::kWorker, "2384", UsualPort::kNever, "listen-metrics-urls"},
});

// Whether this is a host name, or the IP address of one machine.
bool IsHost(const std::string& text);
std::string UrlOf(const std::string& host, std::string_view port,
                  std::string_view scheme = "https");
// Where a process with this address listens. A name may resolve differently at each start, so it gets
// all IPv4 addresses.
std::string ListenHost(const std::string& address);

// With --address, this adds the URLs that are not given. If there is --pki-dir too, it adds the flags
// for TLS. Without --address it does nothing, so files of 0.4.0 keep their meaning.
Status FollowAddress(Runs process, FlagValues* values);

// The `address` in the configuration file of a member, or of another node.
Result<std::string> ReadAddressFrom(std::string_view text, const std::string& path);

}  // namespace cairn::config
