// The command line of `cairn store`, which `cairn volume` shares, without the flags for the connection.
#pragma once

#include <string>
#include <vector>

#include "proto/cairn/stores.pb.h"
#include "src/base/status.h"
#include "src/services/frontend/command.h"

namespace cairn::stores {

struct StoreFlags {
  bool volume = false;  // the command is `cairn volume`
  std::string verb;     // as the help spells it
  std::vector<std::string> names;
  cairnpb::StoreRequest request;  // without a name
  bool from_backup = false;
  bool sharded = false;
  bool closed = false;
  std::string password_file;  // empty: each closed store gets a random password
  bool json = false;
  bool wait = true;

  std::string noun() const { return volume ? "volume" : "store"; }
};

// InvalidArgument: one line that says what to do.
Result<StoreFlags> ReadStoreFlags(const frontend::Invocation& call);

}  // namespace cairn::stores
