// Layout: where a member, data node or worker has its files. The paths are those of the units in packaging/.
#pragma once

#include <string>
#include <utility>

#include "src/operations/trust/protocol.h"

namespace cairn::setup {

// Whether `path` is that folder, or in it. Neither may have links, ".." or a last "/".
inline bool IsBelow(const std::string& path, const std::string& folder) {
  return folder == "/" || (path + "/").starts_with(folder + "/");
}

class Layout {
 public:
  Layout(std::string prefix, pki::Role role) : prefix_(std::move(prefix)), role_(role) {}

  pki::Role role() const { return role_; }
  bool is_member() const { return role_ == pki::Role::kMember; }
  std::string name() const { return pki::NameOf(role_); }
  std::string unit() const { return is_member() ? "cairn" : "cairn-" + name(); }

  std::string etc_dir() const { return prefix_ + "/etc/cairn"; }
  std::string EtcFile(const std::string& file) const { return etc_dir() + "/" + file; }
  std::string config_file() const {
    return is_member() ? prefix_ + "/etc/cairn.yml" : EtcFile(name() + ".yml");
  }
  std::string token_file() const { return EtcFile(name() + ".token"); }
  std::string defaults_file() const { return prefix_ + "/etc/default/" + unit(); }
  // Exists while `cairn leave` has taken this machine out, but not deleted all files yet. Each line is
  // a disk that it keeps.
  std::string leaving_file() const { return EtcFile("leaving"); }

  // Write to these only as the service's user.
  std::string home() const { return prefix_ + "/var/lib/" + unit(); }
  std::string data_dir() const { return home() + "/data"; }
  std::string default_disk() const { return home() + "/objects"; }
  std::string pki_dir() const { return home() + "/pki"; }

 private:
  std::string prefix_;
  pki::Role role_;
};

}  // namespace cairn::setup
