// ZooKeys: the keys of a zoo.cfg, while they are turned into flags. For the files zoo_cfg*.cc.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/status.h"
#include "src/services/frontend/config/flags.h"
#include "src/services/zookeeper/config/zookeeper_flags.h"
#include "src/services/zookeeper/wire/server_line.h"

namespace cairn::config {

// Gives each key out once, and keeps the first error. Capitals in keys do not matter, and no value
// is empty. Texts in `what` follow the file, line and key in a message.
class ZooKeys {
 public:
  explicit ZooKeys(FlagValues* values) : values_(*values) {}

  // Later keys replace earlier ones.
  void Add(std::string_view text, const std::string& path);

  std::optional<Setting> Peek(std::string_view key) const;
  std::optional<Setting> Take(std::string_view key);
  // In lower case.
  std::string TakeWord(std::string_view key, std::string_view fallback);
  // Takes a key that is true or false, but returns it only if it has this value.
  std::optional<Setting> TakeIf(std::string_view key, bool value);
  // By what follows the prefix.
  std::map<std::string, Setting> TakeAll(std::string_view prefix);
  // Those that nobody has taken.
  std::vector<std::string> Rest() const;

  const FlagValues& flags() const { return values_; }
  bool Has(std::string_view flag) const { return !values_.Get(flag).empty(); }
  // Does nothing if the flag is given. Durations are in milliseconds.
  void Set(std::string_view flag, Setting setting);

  void Warn(const Setting& setting, const std::string& what);
  // Refuses a member without data. One with data may have run with this file for long, so it only
  // warns.
  void Doubt(const Setting& setting, const std::string& what);
  void Refuse(const Setting& setting, const std::string& what);
  const Status& status() const { return status_; }

 private:
  struct Key {
    std::string written;
    Setting setting;
  };

  FlagValues& values_;
  std::map<std::string, Key> keys_;  // by their names in lower case
  Status status_;
};

// Who may do what: ACLs, logins and super users. In zoo_cfg_access.cc, as are the next two.
void ReadZooLogins(ZooKeys& keys);
// The keys ssl.*, after the ports for clients are known.
// `own_ports`: the file has given the ports, and not a flag.
void ReadZooClientTls(ZooKeys& keys, bool own_ports);
// Returns whether the file protects the connections between servers.
bool ReadZooPeerProtection(ZooKeys& keys, bool has_peers);

struct ZooServer {
  zookeeper::ServerSpec spec;
  Setting line;
};
// Reads myid, the lines server.N, and what protects them. Returns this member's own line. In
// zoo_cfg_servers.cc.
std::optional<ZooServer> ReadZooServers(ZooKeys& keys, TextOfFile read);

}  // namespace cairn::config
