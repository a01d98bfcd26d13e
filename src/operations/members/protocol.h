// The call behind `cairn member`, `cairn store lead` and `cairn store disarm`. It may be
// repeated. src/operations/members/members_service.h serves it.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <vector>

#include "src/base/fields.h"
#include "src/base/json.h"
#include "src/base/log.h"
#include "src/base/text.h"
#include "src/services/frontend/call.h"

namespace cairn::members {

// A member as an operator means it.
struct Who {
  NodeId id = {};
  std::string name = {};  // empty: it is not known
  std::vector<std::string> peer_urls = {};
  bool learner = false;
};
void Fields(auto& io, Is<Who> auto& v) { io(codec::Fixed(v.id), v.name, v.peer_urls, v.learner); }

// Only kFind takes a name for a member. So a repeated change cannot hit a successor of that name.
//
// kSeal is for Stores/Fill. It succeeds only if a plain store has never had a write, and refuses them
// from now on, until a kDisarm. A store that has had one goes on as before.
enum class Verb : uint8_t {
  kFind,
  kAdd,
  kRemove,
  kReplace,
  kPromote,
  kUpdate,
  kLead,
  kDisarm,
  kSeal
};

struct Request {
  Verb verb = Verb::kFind;
  // kFind: a name or a hexadecimal id, in `name`. kAdd: all but the id. kReplace: the old member's id,
  // and the rest for the new one. kUpdate: the id and the new URLs. Otherwise only the id.
  Who member = {};
  std::string store = {};  // for kLead, kDisarm and kSeal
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

inline audit::Details DescribeChange(const Request& asked, const Answer* answer) {
  constexpr auto kVerbs = std::to_array<std::string_view>(
      {"find", "add", "rm", "replace", "promote", "update", "lead", "disarm", "seal"});
  const auto index = static_cast<size_t>(asked.verb);
  JsonObject json;
  json.Text("verb", index < kVerbs.size() ? kVerbs[index] : "other");
  json.Text("ID", log::Hex(asked.member.id.value)).Text("name", asked.member.name);
  json.Text("peerURLs", Join(asked.member.peer_urls, ",")).Text("store", asked.store);
  return {asked.verb != Verb::kFind, json.End(),
          answer != nullptr ? answer->refusal.message() : ""};
}

inline constexpr frontend::Call<Request, Answer> kChangeCall{
    "/cairnpb.Members/Change", frontend::Permission::kRoot, DescribeChange};

}  // namespace cairn::members
