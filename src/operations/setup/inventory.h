// Inventory: what `cairn init` and `cairn join` have left on this machine, as far as its files tell.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "src/cluster/datadir/identity.h"
#include "src/objects/remote/token.h"
#include "src/operations/setup/layout.h"

namespace cairn::setup {

struct Machine;

// A member, data node or worker.
struct Part {
  std::string lock_file() const {
    return layout.is_member() ? data_dir + "/member/LOCK"
                              : layout.home() + "/" + layout.name() + ".lock";
  }

  Layout layout;
  bool finished = false;  // it has its configuration file
  bool has_defaults_file = false;
  std::string data_dir = layout.data_dir(), wal_dir = {};
  std::vector<std::string> disks = {};
  std::vector<std::string> members = {};  // hosts
  std::string peer_url = {};              // a member's own; empty: it is unknown
  std::optional<objects::Token> token = {};
};

struct Inventory {
  const Part* member() const {
    return !parts.empty() && parts.back().layout.is_member() ? &parts.back() : nullptr;
  }

  std::vector<Part> parts;  // the member comes last, because the others may read its file
  std::optional<datadir::Identity> identity;      // the member's
  size_t known_members = 0;                       // in the list that the running member keeps
  bool is_out = false;                            // Layout::leaving_file exists
  std::map<std::string, std::string> real_paths;  // of the parts' folders, which may be links
};

// It changes nothing.
Result<Inventory> TakeInventory(env::FileSystem& files, const Machine& machine);

}  // namespace cairn::setup
