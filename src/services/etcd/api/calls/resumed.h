// The state of a call that goes on at another member (http::Suspended;
// docs/reference/formats/wire.md#relay). It begins with the caller, because a watch or a wait for a
// lock may outlive its token.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "src/base/wire.h"
#include "src/store/auth/directory.h"

namespace cairn::etcd {

// The method appends its own part.
inline std::string BeginState(const auth::Caller* caller) {
  std::string state;
  WireWriter writer(&state);
  writer.String(caller != nullptr ? std::string_view(caller->name) : "");
  writer.Varint(caller != nullptr ? caller->since : 0);
  return state;
}

struct Resumed {
  // `state` may be empty.
  explicit Resumed(std::string_view state) : rest(state) {
    const auth::Caller found{std::string(rest.String()), rest.Varint()};
    if (!found.name.empty()) caller = std::make_shared<const auth::Caller>(found);
  }
  std::shared_ptr<const auth::Caller> caller;  // null: nobody
  WireReader rest;
};

}  // namespace cairn::etcd
