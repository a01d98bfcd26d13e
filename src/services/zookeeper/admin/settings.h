// The settings that only four-letter words and admin pages need.
#pragma once

#include <string>
#include <vector>

#include "src/env/time.h"

namespace cairn::zookeeper {

struct AdminSettings {
  std::vector<std::string> words{};  // that are answered besides srvr; "*": all
  // Lists are made in one turn of the loop, so they end at about this size.
  size_t max_list_bytes = 4 << 20;

  std::string data_dir{};  // a restore keeps its file there

  std::string path = "/commands";        // of the list of pages; no slash at its end
  std::vector<std::string> pages_off{};  // by their main names

  // These are only shown.
  std::string member_name{}, log_dir{};
  int port = -1, secure_port = -1;
  env::Duration tick = env::seconds(2);
};

}  // namespace cairn::zookeeper
