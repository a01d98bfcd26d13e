// Four-letter words and admin pages, in ZooKeeper's own formats, because tools parse them.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "src/services/zookeeper/admin/settings.h"
#include "src/services/zookeeper/api/facts.h"
#include "src/services/zookeeper/api/options.h"

namespace cairn::zookeeper {

// What the process knows besides the front end's facts.
struct Admin {
  AdminSettings settings;
  Options options;
  std::function<uint64_t()> log_bytes;  // of the Raft log on disk
  std::function<void()> snapshot_sent = [] {};
};

// Empty if there is no such word.
std::string AnswerWord(std::string_view word, const Admin& admin, Facts& facts);

struct AdminPage {
  int status = 200;
  std::string json;
};
// The pages that need nothing but the facts. `name` is what follows "/commands/". An empty one
// lists all pages.
AdminPage MakeAdminPage(std::string_view name, const Admin& admin, Facts& facts);
// Most pages have several names. An unknown name is returned as it is.
std::string_view MainPageName(std::string_view name);

}  // namespace cairn::zookeeper
