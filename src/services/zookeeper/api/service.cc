#include "src/services/zookeeper/api/service.h"

#include <algorithm>
#include <utility>

#include "src/base/log.h"
#include "src/base/mutation.h"
#include "src/replication/replica/replica.h"

namespace cairn::zookeeper {
namespace {

ServerFacts::Mode ModeOf(const raft::NodeStatus& status) {
  using Mode = ServerFacts::Mode;
  if (status.leader == status.id)
    return status.peers.size() > 1 ? Mode::kLeader : Mode::kStandalone;
  return std::ranges::count(status.conf.voters, status.id) > 0 ? Mode::kFollower : Mode::kObserver;
}

}  // namespace

Service::Service(env::Executor& loop, const Options& settings, Copy own)
    : executor(loop),
      options(settings),
      copy(std::move(own)),
      slices(std::make_shared<frontend::SliceQueue>(loop)),
      reader(copy.machine.store()),
      watches(slices),
      reconfig(loop, copy),
      announcer_(loop, copy, settings),
      sweeper_(loop, copy, settings) {
  copy.machine.SetObserver(this);
}

Service::~Service() {
  copy.machine.SetObserver(nullptr);
  slices->Close();
}

bool Service::sound() const { return copy.replica.health().ok() && !copy.machine.corrupt(); }

bool Service::serving() const {
  return !draining && sound() && copy.machine.started() && copy.replica.leader() != kNobody;
}

void Service::Release(int64_t session, SessionHolder* holder) {
  const auto found = holders_.find(session);
  if (found != holders_.end() && found->second == holder) holders_.erase(found);
}

void Service::OnSessionMoved(const SessionMove& move) {
  if (move.owner != 0 && MUTATION("zk-attach-without-tag")) return;
  const auto held = holders_.extract(move.session);
  if (!held.empty()) held.mapped()->OnSessionLost();
}

void Service::OnChanges(const Changes& changes) {
  sweeper_.Sight();
  for (size_t i = 0; i < changes.size() && !children.empty(); ++i) children.Follow(changes[i]);
  for (size_t i = 0; i < changes.size() && !watches.empty(); ++i) watches.Fire(changes[i]);
}

void Service::OnOverQuota(std::string_view path) {
  if (const std::optional<uint64_t> left_out = quota_warnings_.Allow(executor.Now())) {
    log::Warn("a ZooKeeper quota is exceeded", {{"path", path}, {"left-out", *left_out}});
  }
}

void Service::WarnOfLaterZxid(std::string_view client, int64_t seen) {
  if (!zxid_warnings_.Allow(executor.Now())) return;
  log::Warn(
      "refused a ZooKeeper client that has seen a later zxid; restart it, or import the ensemble "
      "that it comes from",
      {{"client", client}, {"seen", seen}, {"zxid", copy.machine.zxid()}});
}

void Service::Describe(ServerFacts* facts) const {
  const Machine& machine = copy.machine;
  const raft::NodeStatus status = copy.replica.status();
  facts->serving = serving();
  facts->closed = machine.rights().closed();
  facts->mode = ModeOf(status);
  facts->server_id = machine.ensemble().NumberOf(copy.self);
  facts->leader_id = machine.ensemble().NumberOf(status.leader);
  for (const raft::PeerStatus& peer : status.peers) {
    if (peer.id == copy.self) continue;
    ++facts->followers;
    if (peer.caught_up) ++facts->synced_followers;
  }
  facts->config = machine.ensemble().ConfigText();
  facts->zxid = machine.zxid();
  facts->nodes = static_cast<uint64_t>(machine.nodes());
  facts->ephemerals = machine.lessor().key_count();
  facts->sessions = machine.lessor().count();
  const mvcc::StoreStats store = machine.store().stats();
  facts->data_bytes = store.files_bytes + store.sealed_bytes + store.window_bytes;
  watches.Describe(facts);
}

}  // namespace cairn::zookeeper
