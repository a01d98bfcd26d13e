#include "sim/sharding/member.h"

#include <fmt/format.h>

#include <algorithm>

#include "proto/etcd/rpc.pb.h"
#include "src/services/sharding/state/shard_machine.h"
#include "src/store/mvcc/tables/table_files.h"

namespace cairn::sim::shard {
namespace {

using Phase = sharding::ShardMachine::Phase;

mvccpb::KeyValue AsMessage(const mvcc::KeyValue& kv) {
  mvccpb::KeyValue message;
  message.set_key(std::string(kv.key));
  message.set_value(std::string(kv.value));
  message.set_create_revision(kv.create_revision);
  message.set_mod_revision(kv.mod_revision);
  message.set_version(kv.version);
  message.set_lease(kv.lease);
  return message;
}

std::string TextOf(const std::map<int64_t, Changes>& revisions, const sharding::Bounds& bounds) {
  std::string text;
  for (const auto& [revision, changes] : revisions) {
    for (const auto& [key, kv] : changes) text += bounds.Has(key) ? kv.SerializeAsString() : "";
  }
  return text;
}

}  // namespace

Member::Member(env::sim::Process& process, member::Host& host, std::unique_ptr<http::Server> port,
               NodeId self, Crowd& crowd, const sharding::ReshardOptions& reshard)
    : process_(process), host_(host), crowd_(crowd), http_(std::move(port)) {
  router::EtcdFrontEndOptions options{
      .self = self,
      .speaks = {},
      .login = {.token_life = env::seconds(100'000), .bcrypt_cost = auth::kLeastBcryptCost},
      .api = {.limits = {}, .users_in_open_cluster = true},
      .json_gateway = false};
  options.api.limits.election_timeout = crowd.options.election;
  options.api.limits.request_timeout = etcd::Limits::RequestTimeout(crowd.options.election);
  front_end_ = *router::EtcdFrontEnd::Make(process.env(), host, *http_, options);
  orders_ = sharding::MakeOrders(host);
  gateways_ = sharding::Gateways::Make(host, orders_, *front_end_);
  resharders_ = sharding::MakeResharders(host, orders_, reshard);
  CHECK(http_->Listen({Connection::ClientAddress(process.host().index())}).ok());
  for (member::HostView* const view : host.views()) view->AddObserver(this);
}

Member::~Member() {
  for (member::HostView* const view : host_.views()) view->RemoveObserver(this);
}

bool StoppedForSnapshot(member::StoreCopy* group) {
  return group->replica().health().message().starts_with("a snapshot takes the place");
}

void Member::OnClosing(member::StoreCopy& group) {
  if (group.kind() == placement::kShardedKind) backup_.reset();
  if (StoppedForSnapshot(&group)) crowd_.last_snapshot = process_.world().now();
}

std::optional<std::map<int64_t, Changes>> Member::ChangesFrom(mvcc::Store& store,
                                                              int64_t revision) {
  std::map<int64_t, Changes> found;
  const auto note = [&](const mvcc::Change& change) {
    found[change.revision.main][std::string(change.kv.key)] = AsMessage(change.kv);
  };
  if (!store.Changes({revision, 0}, INT64_MAX, SIZE_MAX, note).ok()) return std::nullopt;
  return found;
}

void Member::OnOpened(member::StoreCopy& group) {
  const auto* const machine = dynamic_cast<sharding::ShardMachine*>(&group.kind_applier());
  if (machine == nullptr) return;
  mvcc::Store& store = group.store();
  store.observers().commit.Add(
      this, [this, machine, id = group.id(), &store, last = store.revision()]() mutable {
        const int64_t from = std::exchange(last, store.revision()) + 1;
        if ((machine->phase() == Phase::kImporting && id != kStoreGroup) || !process_.alive())
          return;
        if (machine->plain()) crowd_.history.last_plain = std::max(crowd_.history.last_plain, last);
        // Only a compaction makes this fail, and that changes no key.
        for (auto& [revision, changes] :
             ChangesFrom(store, from).value_or(std::map<int64_t, Changes>())) {
          const History::Revision first{process_.world().now(), {}};
          crowd_.history.applied.try_emplace(revision, first).first->second.changes.merge(changes);
        }
      });
}

bool Member::Audit(GroupId group) {
  sharding::ShardCopy* const shard = order(group).FindShard(group);
  if (shard == nullptr || shard->machine().phase() == Phase::kImporting) return false;
  mvcc::Store& store = shard->group().store();
  const int64_t first = std::max<int64_t>(store.compacted_revision(), 1);
  process_.SetInspecting(true);
  const std::optional<std::map<int64_t, Changes>> own = ChangesFrom(store, first);
  process_.SetInspecting(false);
  if (!own.has_value()) return false;
  std::map<int64_t, Changes> applied;
  for (const auto& [revision, each] : crowd_.history.applied) {
    if (revision >= first && revision <= store.revision()) applied[revision] = each.changes;
  }
  if (TextOf(*own, {}) != TextOf(applied, shard->machine().bounds())) {
    crowd_.violations.Report("imports", fmt::format("{} has another history from revision {} on",
                                                    shard->group().name(), first));
  }
  return true;
}

void Member::BackUp(GroupId root) {
  member::HostView& loop = host_.On(LaneOf(root));
  member::StoreCopy* const copy = loop.Find(root);
  if (backup_ != nullptr || copy == nullptr || !copy->serves()) return;
  member::KeyStoreCopy& group = member::KeyStoreCopy::Of(*copy);
  const std::string folder = group.ScratchFolder(std::to_string(loop.executor().random().Next()));
  Call call{Call::Kind::kRange, "a backup", ""};
  call.invoked = process_.world().now();
  call.floor = crowd_.history.seen_revision;
  backup_ = group.gather()(folder, /*since=*/0, [this, &loop, folder, call](const Status& status) {
    process_.SetInspecting(true);
    if (status.ok()) ReadBackup(loop.env(), folder, call);
    process_.SetInspecting(false);
    backup_.reset();
  });
}

void Member::ReadBackup(const env::Env& env, const std::string& folder, Call call) {
  auto files = mvcc::tables::Open(env.files, folder);
  if (!files.ok()) return;
  const auto store = mvcc::Store::Open(env.executor, *std::move(files), {});
  if (!store.ok()) return;
  etcdserverpb::RangeResponse response;
  const auto read =
      (*store)->Range({.keys = {kBankBegin, kKeysEnd}},
                      [&](const mvcc::KeyValue& kv) { *response.add_kvs() = AsMessage(kv); });
  if (!read.ok()) return;
  response.set_count(read->count);
  etcdserverpb::RangeRequest request;
  request.set_key(kBankBegin);
  request.set_range_end(kKeysEnd);
  call.request = request.SerializeAsString();
  call.response = response.SerializeAsString();
  call.revision = (*store)->revision();
  call.unknown = false;
  History& history = crowd_.history;
  history.calls[history.calls.size()] = std::move(call);
  ++crowd_.counts["backups"];
}

}  // namespace cairn::sim::shard
