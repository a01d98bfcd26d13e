#include "src/services/sharding/recovery/seeds.h"

#include <algorithm>
#include <memory>
#include <set>
#include <utility>

#include "src/base/check.h"
#include "src/cluster/member/groups/group_folders.h"
#include "src/services/etcd/restore/backup_history.h"
#include "src/services/etcd/restore/close_store.h"
#include "src/services/etcd/state/exported_requests.h"
#include "src/services/etcd/state/request_records.h"
#include "src/services/sharding/order/sequencer.h"
#include "src/services/sharding/reshard/messages.h"
#include "src/services/sharding/reshard/old_versions.h"
#include "src/services/sharding/state/import.h"
#include "src/store/alarm/alarms.h"
#include "src/store/mvcc/files/files_home.h"
#include "src/store/mvcc/skips.h"

namespace cairn::sharding::recovery {
namespace {

// History takes a sixteenth of this.
constexpr uint64_t kSeedMemory = 512 << 20;
constexpr size_t kPieceBytes = 1 << 20;

// Adds the piece's versions up to the cut: first those in the files, then those of the log.
Status AddVersions(env::FileSystem& system, const std::string& scratch, const Cut& cut,
                   const Cut::Piece& piece, etcd::restore::History& history) {
  mvcc::Revision last;
  const auto add = [&](mvcc::Change change) {
    const int64_t main = change.revision.main;
    if (main > cut.revision || !piece.bounds.Has(change.kv.key)) return OkStatus();
    change.revision = last = {main, main == last.main ? last.sub + 1 : 0};
    return history.AddOld(change);
  };
  auto files = piece.source->open_files();
  if (!files.ok()) return files.status();
  if (Status s = system.CreateDirectories(scratch); !s.ok()) return s;
  reshard::OldVersions old(*std::move(files), system, scratch, {cut.compacted, {}, kPieceBytes});
  for (int64_t next = 0;;) {
    const Result<std::string> bytes = old.Next();
    if (!bytes.ok()) return bytes.status();
    if (bytes->empty()) return VisitChanges(*piece.source, next - 1, add);
    const auto answer = reshard::Unpack<reshard::AskVersions::Answer>(*bytes).value();
    for (WireReader from(answer.versions); !from.rest().empty();) {
      if (Status s = add(ReadVersion(from)); !s.ok()) return s;
    }
    next = answer.main;
  }
}

// Adds those of the keys' leases that `records` lacks.
void AddLeases(const etcd::restore::LeasedKeys& keys, int64_t ttl,
               etcd::restore::BackupRecords* records) {
  std::set<int64_t> missing;
  for (const auto& [key, id] : keys) {
    if (!records->HasLease(id)) missing.insert(id);
  }
  if (missing.empty()) return;
  for (const int64_t id : missing) records->leases.push_back({id, ttl, 0});
  reshard::SortLeases(records);
}

}  // namespace

std::vector<placement::StoreRecord> NewRecords(const placement::StoreRecord& old_root,
                                               const Cut& cut, GroupId first, NodeId self) {
  std::vector<placement::StoreRecord> records;
  std::vector<std::string> split_at;
  for (uint64_t number = 0; number <= cut.pieces.size(); ++number) {
    const GroupId group(first.value + number);
    // A repetition takes the same seed, and so replaces it. Random seeds are odd.
    records.push_back({.group = group,
                       .name = placement::ShardName(old_root.name, number),
                       .kind = std::string(placement::kShardKind),
                       .first = {{self}},
                       .seed = 2 * group.value,
                       .copies = old_root.copies,
                       .wanted = {{self}},
                       .holders = {self},
                       .owner = first});
    if (number > 1) split_at.push_back(cut.pieces[number - 1].bounds.begin);
  }
  placement::StoreRecord& root = records.front();
  root.name = old_root.name;
  root.kind = old_root.kind;
  root.quota_bytes = old_root.quota_bytes;
  root.owner = {};
  root.origin = OriginOf(split_at);
  root.balanced = old_root.balanced;
  root.port = old_root.port;
  return records;
}

Seeds::Seeds(env::Env env, member::FilesKind kind, std::string groups, bool skips, NodeId fence)
    : env_(env), kind_(std::move(kind)), groups_(std::move(groups)), skips_(skips), fence_(fence) {}

// The shards get the users and alarms with their first item.
Status Seeds::Begin(const KeptRoot& root, const Cut& cut,
                    std::span<const placement::StoreRecord> records) {
  CHECK_EQ(records.size(), cut.pieces.size() + 1);
  Seed head{member::SeedFolder(groups_, records.front().seed),
            reshard::RecordsOfRoot(*cut.settings, *root.lessor)};
  head.fence = fence_;
  reshard::SortLeases(&head.records.backup);
  if (skips_) {
    head.records.settings.emplace_back(mvcc::kSkipDueRecord, codec::Encode(cut.revision));
    if (const auto earlier = root.store->System(mvcc::kSkipsRecord))
      head.records.settings.emplace_back(mvcc::kSkipsRecord, *earlier);
  }
  root.machine->requests().Export(0, mvcc::AnyKey, SIZE_MAX, &head.records.requests);
  for (const Cut::Piece& piece : cut.pieces) {
    records = records.subspan(1);
    Seed seed{member::SeedFolder(groups_, records.front().seed)};
    std::string requests;
    const auto owned = [&piece](std::string_view key) { return piece.bounds.Has(key); };
    piece.source->machine->requests().Export(0, owned, SIZE_MAX, &requests);
    seed.records.requests = etcd::RequestsUpTo(requests, cut.revision);
    if (Status s = WriteKeys(cut, &piece, &seed); !s.ok()) return s;
    AddLeases(seed.leased_keys, kUnknownLeaseTtl, &head.records.backup);
    seeds_.push_back(std::move(seed));
  }
  return WriteKeys(cut, nullptr, &seeds_.emplace_back(std::move(head)));
}

Status Seeds::WriteKeys(const Cut& cut, const Cut::Piece* piece, Seed* seed) {
  if (Status s = env::RemoveTree(env_.files, seed->folder); !s.ok()) return s;
  const auto home = mvcc::FilesHome::Open(env_.files, seed->folder);
  if (!home.ok()) return home.status();
  const auto files = kind_.open(env_.files, home->incoming());
  if (!files.ok()) return files.status();
  etcd::restore::History history(**files, kSeedMemory, env_.executor.random().Next());
  history.Begin(cut.compacted);
  if (piece != nullptr) {
    const std::string scratch = seed->folder + "/sorting";
    if (Status s = AddVersions(env_.files, scratch, cut, *piece, history); !s.ok()) return s;
    if (Status s = env::RemoveTree(env_.files, scratch); !s.ok()) return s;
  }
  if (Status s = history.EndOld(piece != nullptr ? cut.revision : cut.next); !s.ok()) return s;
  seed->leased_keys = history.leased_keys();
  seed->records.backup.compacted_revision = cut.compacted;
  AddLeases(seed->leased_keys, lease::kMaxTtl, &seed->records.backup);
  return history.Finish(seed->records.backup).status();
}

env::Routine<Status> Seeds::Finish() {
  for (const Seed& seed : seeds_) {
    const Status finished = co_await Finish(seed);
    if (!finished.ok()) co_return finished;
  }
  co_return env_.files.SyncDirectory(groups_);
}

env::Routine<Status> Seeds::Finish(const Seed& seed) {
  auto home = mvcc::FilesHome::Open(env_.files, seed.folder);
  if (!home.ok()) co_return home.status();
  auto files = kind_.open(env_.files, home->incoming());
  if (!files.ok()) co_return files.status();
  auto store =
      reshard::OpenWithRecords(env_.executor, *std::move(files), seed.records, seed.leased_keys);
  if (!store.ok()) co_return store.status();
  if (seed.fence != NodeId()) {
    alarm::Alarms alarms(**store);
    mvcc::WriteTxn& txn = (*store)->Begin({Term(1), (*store)->applied().index.Next()});
    alarms.Activate(txn, {alarm::Type::kFenced, seed.fence});
    txn.Commit();
  }
  const raft::EntryId last = (*store)->applied();
  const Status flushed = co_await etcd::restore::FlushAndClose(env_.executor, *std::move(store));
  if (!flushed.ok()) co_return flushed;
  if (Status s = env_.files.SyncDirectory(home->incoming()); !s.ok()) co_return s;
  co_return home->Switch(last);
}

}  // namespace cairn::sharding::recovery
