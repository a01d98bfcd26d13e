// The call behind `cairn member`, `cairn store lead` and `cairn store disarm`. It needs the role root,
// and may be repeated. src/program/admin/members_service.h serves it.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "src/base/fields.h"

namespace cairn::etcd::members {

inline constexpr char kChangeCall[] = "/cairnpb.Members/Change";

// A member as an operator means it.
struct Who {
  NodeId id = {};
  std::string name = {};  // empty: it is not known
  std::vector<std::string> peer_urls = {};
  bool learner = false;
};
void Fields(auto& io, Is<Who> auto& v) { io(codec::Fixed(v.id), v.name, v.peer_urls, v.learner); }

// Only kFind takes a name for a member. So a repeated change cannot hit a successor of that name.
enum class Verb : uint8_t { kFind, kAdd, kRemove, kReplace, kPromote, kUpdate, kLead, kDisarm };

struct Request {
  Verb verb = Verb::kFind;
  // kFind: a name or a hexadecimal id, in `name`. kAdd: all but the id. kReplace: the old member's id,
  // and the rest for the new one. kUpdate: the id and the new URLs. Otherwise only the id.
  Who member = {};
  std::string store = {};  // for kLead and kDisarm
  uint8_t hops = 0;        // how many members have passed it on
};
void Fields(auto& io, Is<Request> auto& v) {
  io(v.verb, v.member, v.store, v.hops);
  io.SkipRest();
}

struct Answer {
  Status refusal = {};  // final, unlike an error of the call
  bool changed = false;
  // For kFind, kAdd and kReplace. A member that was removed has only its id.
  Who member = {};
  std::string initial_cluster = {};  // for kAdd and kReplace: the value of that flag
};
void Fields(auto& io, Is<Answer> auto& v) {
  io(v.refusal, v.changed, v.member, v.initial_cluster);
  io.SkipRest();
}

}  // namespace cairn::etcd::members
