// Addresses in the form that the system's sockets need.
#pragma once

#include <sys/socket.h>

#include <cstdint>
#include <string>
#include <vector>

#include "src/base/status.h"
#include "src/env/network.h"

namespace cairn::env::posix {

// One system address of any family.
struct SocketAddress {
  sockaddr_storage storage{};
  socklen_t length = 0;

  int family() const { return storage.ss_family; }
  const sockaddr* get() const { return reinterpret_cast<const sockaddr*>(&storage); }
  sockaddr* get() { return reinterpret_cast<sockaddr*>(&storage); }
  // 0 for a unix socket, which has none and cannot get one.
  uint16_t port() const;
  void set_port(uint16_t port);
  // "127.0.0.1:2379", "[::1]:2379", "unix:/path".
  std::string ToText() const;
};

// The parts of an Address. Either `unix_path` or `port` is set. An empty host means all addresses
// of this machine.
struct ParsedAddress {
  std::string unix_path;
  std::string host;
  std::string port;
};

// InvalidArgument with the address and the reason if it is malformed.
Result<ParsedAddress> ParseAddress(const Address& address);

// The addresses that need no name server: unix paths, numeric addresses and "localhost". Empty for
// other names. "localhost" is 127.0.0.1 and ::1. For listening, each of 0.0.0.0 and :: is followed
// by the other.
std::vector<SocketAddress> ResolveAtOnce(const ParsedAddress& address, bool to_listen);

// Asks the system's resolver, which may block for seconds.
Result<std::vector<SocketAddress>> ResolveName(const ParsedAddress& address);
// The same for a host alone: its addresses without a port. Empty if the host is unknown.
std::vector<std::string> AddressesOf(const std::string& host);
// The host name of an IP address, likewise. Empty if it has none.
std::string NameOf(const std::string& address);

}  // namespace cairn::env::posix
