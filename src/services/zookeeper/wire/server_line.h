// What follows "server.N=" in a zoo.cfg, in a reconfig and in /zookeeper/config:
//
//     HOST:PEER_PORT[:ELECTION_PORT[:ROLE]] [|more of these] [;[[HOST:]PORT] [;[HOST:]TLS_PORT]]
#pragma once

#include <absl/strings/match.h>
#include <absl/strings/numbers.h>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/text.h"

namespace cairn::zookeeper {

struct ServerSpec {
  // An IPv6 address keeps its brackets. Hosts are not checked.
  struct Place {
    std::string host;  // for clients, empty means all addresses
    std::string port;
    std::string election_port;  // may be empty
  };
  std::vector<Place> peers;  // at least one
  bool observer = false;
  std::optional<Place> clients, tls_clients;

  static std::optional<ServerSpec> Parse(std::string_view text) {
    const std::vector<std::string_view> sides = Split(text, ';');
    if (sides.size() > 3) return std::nullopt;
    ServerSpec spec;
    for (const std::string_view address : Split(sides[0], '|')) {
      const std::vector<std::string> f = Fields(address);
      if (f.size() < 2 || f.size() > 4 || f[0].empty() || !IsPort(f[1])) return std::nullopt;
      if (f.size() > 2 && !IsPort(f[2])) return std::nullopt;
      spec.peers.push_back({f[0], f[1], f.size() > 2 ? f[2] : ""});
      if (f.size() < 4 || absl::EqualsIgnoreCase(f[3], "participant")) continue;
      if (!absl::EqualsIgnoreCase(f[3], "observer")) return std::nullopt;
      spec.observer = true;
    }
    for (size_t i = 1; i < sides.size(); ++i) {
      if (Trim(sides[i]).empty()) continue;
      const std::vector<std::string> f = Fields(sides[i]);
      if (f.size() > 2 || !IsPort(f.back())) return std::nullopt;
      (i == 1 ? spec.clients : spec.tls_clients) = Place{f.size() == 2 ? f[0] : "", f.back(), ""};
    }
    return spec;
  }

 private:
  // Splits at the colons outside of brackets.
  static std::vector<std::string> Fields(std::string_view text) {
    std::vector<std::string> fields(1);
    for (const char c : Trim(text)) {
      if (c == ':' && fields.back().starts_with('[') == fields.back().ends_with(']')) {
        fields.emplace_back();
      } else {
        fields.back() += c;
      }
    }
    for (std::string& field : fields) field = std::string(Trim(field));
    return fields;
  }

  static bool IsPort(const std::string& text) {
    uint32_t port = 0;
    return absl::SimpleAtoi(text, &port) && port <= UINT16_MAX;
  }
};

}  // namespace cairn::zookeeper
