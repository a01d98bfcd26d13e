#include "src/operations/activity/locks.h"

#include <absl/strings/str_cat.h>

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "src/cluster/member/host_view.h"
#include "src/services/mount/machine/keys.h"
#include "src/services/mount/machine/machine.h"
#include "src/services/zookeeper/machine/machine.h"
#include "src/services/zookeeper/tree/path.h"
#include "src/services/zookeeper/tree/records.h"
#include "src/store/lease/lessor.h"

namespace cairn::activity {
namespace {

using traffic::Service;

// These bound the time for which one reader holds a store's loop.
constexpr size_t kMostLeases = 10'000, kMostKeysOfLease = 16, kMostLockedFiles = 1000;

struct Contender {
  std::string key;
  int64_t lease = 0;
};
using Queues = std::map<std::string, std::vector<Contender>>;  // by the lock's name

// The clients of etcd and ZooKeeper queue for a lock with keys that have their leases. `lock_of` names
// the lock of such a key, or gives nothing.
Queues FindQueues(const lease::Lessor& lessor, auto lock_of) {
  Queues queues;
  size_t leases = 0;
  for (size_t shard = 0; shard < lease::Lessor::kShards && leases < kMostLeases; ++shard) {
    lessor.VisitShard(shard, [&](int64_t id, const lease::Lessor::Lease&) {
      ++leases;
      for (std::string& key : lessor.Keys(id, kMostKeysOfLease)) {
        if (const std::optional<std::string> lock = lock_of(key, id))
          queues[*lock].push_back({std::move(key), id});
      }
    });
  }
  std::erase_if(queues, [](const auto& each) { return each.second.size() < 2; });
  while (queues.size() > traffic::Watches::kMostLocks) queues.erase(std::prev(queues.end()));
  return queues;
}

std::string HexOfLease(int64_t id) { return absl::StrCat(absl::Hex(id)); }

std::string HolderOf(traffic::Meter& meter, Service service, std::string_view store,
                     int64_t lease) {
  const std::string owner = meter.OwnerOf(traffic::Spelled(service, store), lease);
  return owner + (owner.empty() ? "" : ", ") +
         (service == Service::kEtcd ? "lease " : "session 0x") + HexOfLease(lease);
}

// A key is NAME/LEASE, and the oldest has the lock.
void AddLocksOfKeys(member::KeyStoreCopy& copy, traffic::Meter& meter, Locks* locks) {
  const auto lock_of = [](const std::string& key, int64_t lease) {
    const std::string end = '/' + HexOfLease(lease);
    return key.ends_with(end) ? std::optional(key.substr(0, key.size() - end.size()))
                              : std::nullopt;
  };
  for (const auto& [name, queue] : FindQueues(copy.lessor(), lock_of)) {
    std::pair<int64_t, int64_t> oldest{INT64_MAX, 0};  // its revision and its lease
    const std::string first = name + '/', end = name + '0';
    const auto read =
        copy.store().Range({.keys = {first, end}, .limit = kMostLeases, .keys_only = true},
                           [&](const mvcc::KeyValue& kv) {
                             oldest = std::min(oldest, {kv.create_revision, kv.lease});
                           });
    if (!read.ok()) return copy.OnReadFailed(read.status());
    (*locks)[traffic::Spelled(Service::kEtcd, copy.name() + '/' + name)] = {
        HolderOf(meter, Service::kEtcd, copy.name(), oldest.second), queue.size() - 1};
  }
}

// The recipes of Curator and kazoo make sequential nodes with "lock" in their names. The lowest has it.
void AddLocksOfNodes(member::StoreCopy& copy, traffic::Meter& meter, Locks* locks) {
  constexpr size_t kDigits = 10;
  const auto lock_of = [](const std::string& key, int64_t) -> std::optional<std::string> {
    const std::string path = zookeeper::PathOfNodeKey(key);
    const std::string name = path.substr(path.rfind('/') + 1);
    if (name.find("lock") == name.npos ||
        name.find_last_not_of("0123456789") + kDigits >= name.size())
      return std::nullopt;
    return std::string(zookeeper::ParentOf(path));
  };
  const auto number_of = [](const Contender& each) {
    return each.key.substr(each.key.size() - kDigits);
  };
  const auto& machine = static_cast<const zookeeper::Machine&>(copy.kind_applier());
  for (const auto& [path, queue] : FindQueues(machine.lessor(), lock_of)) {
    const int64_t session = std::ranges::min(queue, {}, number_of).lease;
    (*locks)[traffic::Spelled(Service::kZooKeeper, path)] = {
        HolderOf(meter, Service::kZooKeeper, "", session), queue.size() - 1};
  }
}

// A mount that waits for a file's lock keeps the list of that file's locks in its cache. The member
// cannot tell it from one that has tried once, or count the programs behind it.
void AddLocksOfFiles(member::StoreCopy& copy, Locks* locks) {
  using mount::Table;
  const auto& sessions = mount::Machine::Of(copy.kind_applier()).sessions();
  std::vector<std::pair<uint64_t, mount::FileLocks>> files;
  const auto read = mount::ReadPage(
      copy.store(), mount::KeyOf(Table::kFileLocks), mount::EndOf(Table::kFileLocks),
      kMostLockedFiles, [&files](const mvcc::KeyValue& kv) {
        mount::FileLocks held;
        if (mount::DecodeRecord(kv.value, &held))
          files.emplace_back(mount::NumberIn(kv.key, 0), std::move(held));
      });
  if (!read.ok()) return copy.OnReadFailed(read.status());
  for (auto& [ino, held] : files) {
    std::erase_if(held,
                  [&](const mount::FileLock& lock) { return !sessions.contains(lock.session); });
    mount::Node node;
    if (held.empty() ||
        !mount::ReadRecord(copy.store(), mount::KeyOf(Table::kNodes, ino), &node).ok())
      continue;
    const auto waits = [&, &owners = held](const mount::Holder& other) {
      return other.mode >= mount::LockMode::kShared && sessions.contains(other.session) &&
             !sessions.at(other.session).lapsed &&
             std::ranges::count(owners, other.session, &mount::FileLock::session) == 0;
    };
    const auto waiters =
        static_cast<uint64_t>(std::ranges::count_if(node.file_locks.holders, waits));
    if (waiters == 0 || locks->size() >= traffic::Watches::kMostLocks) continue;
    const uint32_t pid = held.front().pid;  // `flock` has none
    const mount::Session& holder = sessions.at(held.front().session);
    (*locks)[traffic::Spelled(Service::kMount, copy.name()) + ", inode " + std::to_string(ino)] = {
        traffic::ClientName(holder.user, holder.host) +
            (pid != 0 ? ", process " + std::to_string(pid) : ""),
        waiters};
  }
}

}  // namespace

Locks FindLocks(member::HostView& view, traffic::Meter& meter) {
  Locks all;
  for (member::StoreCopy* const copy : view.OpenGroups()) {
    if (!copy->serves()) continue;
    Locks own;
    if (copy->kind() == placement::kEtcdKind)
      AddLocksOfKeys(member::KeyStoreCopy::Of(*copy), meter, &own);
    if (copy->kind() == zookeeper::kStoreName) AddLocksOfNodes(*copy, meter, &own);
    if (copy->kind() == mount::kStoreKind) AddLocksOfFiles(*copy, &own);
    for (auto& [name, lock] : own) {
      if (copy->replica().leader() != view.self()) lock.waiters = 0;
      all.emplace(name.substr(0, traffic::Watches::kMostTextBytes), std::move(lock));
    }
  }
  return all;
}

}  // namespace cairn::activity
