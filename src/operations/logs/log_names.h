// LogNames: the names of the members, for log lines. The parts of a member know only ids, and
// people know only names. The sink of the log puts the two together.
//
// Any thread may use it.
#pragma once

#include <functional>
#include <map>
#include <mutex>
#include <string>
#include <string_view>

#include "src/base/types.h"

namespace cairn::logging {

class LogNames {
 public:
  struct Self {
    std::string name;
    std::string id;  // as log::Hex writes it; empty until a joining member has learned it
  };

  // `id` may be kNobody.
  void SetSelf(NodeId id, const std::string& name);
  // An empty name changes nothing. Names are never forgotten, because removed members still knock.
  void Set(NodeId id, const std::string& name);

  Self self() const;
  // Empty if `id` is not the id of a member with a name.
  std::string Find(std::string_view id) const;

 private:
  mutable std::mutex mutex_;
  Self self_;
  std::map<std::string, std::string, std::less<>> names_;
};

}  // namespace cairn::logging
