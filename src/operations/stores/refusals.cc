#include "src/operations/stores/refusals.h"

#include <algorithm>
#include <string>

#include "src/base/invalid.h"
#include "src/cluster/membership/url.h"
#include "src/cluster/monitor/words.h"
#include "src/cluster/placement/store_map.h"
#include "src/services/etcd/api/auth_service.h"
#include "src/services/frontend/config/address.h"

namespace cairn::stores {

Status CheckNotOwnPort(uint32_t port, std::span<const membership::Member> members) {
  if (port > UINT16_MAX) return placement::ParsePort(std::to_string(port)).status();
  const std::string number = std::to_string(port);
  const auto has_port = [&](const std::string& text) {
    const Result<membership::Url> url = membership::ParseUrl(text);
    return url.ok() && url->port == number;
  };
  const auto is_used_by = [&](const membership::Member& member) {
    return std::ranges::any_of(member.client_urls, has_port) ||
           std::ranges::any_of(member.peer_urls, has_port);
  };
  // If the members' URLs have other ports, a store may take those of an etcd.
  const auto is_usual = [&](const config::UsualPort& usual) {
    return usual.number == number && usual.listen_flag != "listen-client-urls" &&
           usual.listen_flag != "listen-peer-urls";
  };
  const bool is_own = std::ranges::any_of(members, is_used_by) ||
                      std::ranges::any_of(config::kUsualPorts, is_usual);
  if (port == 0 || !is_own) return OkStatus();
  return Invalid("the cluster needs the port " + number + " itself; give another, such as 2401");
}

Status CheckFillable(const cairnpb::Store& store, const cairnpb::StoreRequest& request,
                     ClusterUsers users) {
  const std::string& name = store.name();
  const auto refusal = [&](const std::string& why) {
    return Status(StatusCode::kFailedPrecondition, "the store " + name + " " + why);
  };
  if (store.kind() == placement::kShardedKind)
    return refusal("is sharded; fill a plain store, and then run `cairn store shard`");
  if (store.kind() != placement::kEtcdKind) return refusal("is no store of keys; name another");
  // Only a leader is sure to know of all writes.
  if (!store.has_leader()) return refusal("has no leader; see `cairn store status " + name + "`");
  if (store.revision() > 1) {
    return refusal("has had writes, up to revision " + std::to_string(store.revision()) +
                   "; name a new store. Only if it has the revision and the keys of a frozen etcd, "
                   "an earlier `cairn migrate` has filled it");
  }
  if (store.has_quota_bytes() && request.data_bytes() >= store.quota_bytes()) {
    return refusal("has a quota of " + monitor::Size(store.quota_bytes()) + ", but etcd holds " +
                   monitor::Size(request.data_bytes()) + "; raise it with `cairn store quota`");
  }
  if (!request.has_own_users()) return OkStatus();
  if (request.own_users())
    return users == ClusterUsers::kOff ? etcd::OwnUsersNeedTheClusters() : OkStatus();
  if (!store.users() || users == ClusterUsers::kClosed) return OkStatus();
  return refusal("would lose its users, and be open like etcd; run `cairn user close` first");
}

}  // namespace cairn::stores
