#include "src/server/etcd_front_end.h"

#include <utility>

namespace cairn::server {

Result<std::unique_ptr<EtcdFrontEnd>> EtcdFrontEnd::Make(const env::Env& env, member::Host& host,
                                                         http::Server& http,
                                                         const EtcdFrontEndOptions& options) {
  auto login = auth::Login::Make(env, host.group().directory(), options.login);
  if (!login.ok()) return login.status();
  return std::unique_ptr<EtcdFrontEnd>(
      new EtcdFrontEnd(env, host, http, options, *std::move(login)));
}

EtcdFrontEnd::EtcdFrontEnd(const env::Env& env, member::Host& host, http::Server& http,
                           const EtcdFrontEndOptions& options, std::unique_ptr<auth::Login> login)
    : host_(host),
      login_(std::move(login)),
      api_(
          etcd::Parts{
              .executor = env.executor,
              .replica = host.group().replica(),
              .store = host.group().store(),
              .watch_hub = host.group().watch_hub(),
              .cluster = host.group().cluster(),
              .alarms = host.group().alarms(),
              .directory = host.group().directory(),
              .versions = host.group().versions(),
              .lessor = host.group().lessor(),
              .keeper = host.group().keeper(),
              .applier = host.group().applier(),
              .login = *login_,
              .server = http,
              .self = options.self,
              .backup = host.group().BackupSource(),
              .read_failed =
                  [&host](const Status& why) { host.group().failures().OnReadFailed(why); },
          },
          options.api,
          etcd::Monitored{
              .speaks = options.speaks,
              .wal = [&host] { return host.wal().stats(); },
              .peers = [&host] { return host.transport().stats(); },
              .damage = [&host] { return DamageOf(host); },
          }) {
  Observe();
}

void EtcdFrontEnd::Observe() {
  member::GroupMember& group = host_.group();
  group.SetReplicaObserver([this] {
    api_.OnReplicaChanged();
    if (replica_observer_) replica_observer_();
  });
  mvcc::StoreObservers& store = group.store().observers();
  store.flush.Add(this, [this](const Status& flushed) {
    if (flushed.ok()) api_.OnFlush();
  });
  store.removal.Add(this, [this] { api_.OnRemoval(); });
  host_.wal().SetSyncObserver([this](env::Duration took) { api_.OnWalSync(took); });
}

etcd::Damage EtcdFrontEnd::DamageOf(member::Host& host) {
  const member::GroupMember& group = host.group();
  const member::ScrubStats& scrub = host.scrub_stats();
  return {.store = !group.damage().ok(),
          .entries_lost = group.lost_entries().size(),
          .pleading = group.pleading(),
          .scrub_rounds = scrub.rounds,
          .scrub_bytes = scrub.bytes,
          .scrub_damages = scrub.damages,
          .states_hashed = group.comparison_stats().hashes};
}

}  // namespace cairn::server
