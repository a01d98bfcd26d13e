// For tests: a ledger on a simulated store, without Raft. Each call is one entry.
#pragma once

#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "src/cluster/apply/kind_applier.h"
#include "src/objects/ledger/absence.h"
#include "src/objects/ledger/ledger.h"
#include "src/objects/ledger/placement.h"
#include "src/objects/ledger/records.h"
#include "src/objects/ledger/unswept.h"
#include "src/store/alarm/alarms.h"
#include "src/store/lease/entries.h"
#include "src/store/lease/lessor.h"
#include "src/store/mvcc/store_harness.h"

namespace cairn::objects {

class LedgerHarness {
 public:
  static constexpr ClusterId kCluster{7};
  struct Made {
    ExtentId id;
    Handle handle;
    std::vector<uint64_t> disks;
    Slice Blocks(uint32_t begin, uint32_t end) const {
      return {id, begin * kBlockDataBytes, (end - begin) * kBlockDataBytes};
    }
  };

  using MakeMachine = std::function<Result<std::unique_ptr<apply::KindApplier>>(
      mvcc::Store&, lease::Lessor&, alarm::Alarms&)>;

  // Node "nI" has the address "aI", and the disk I. Without machines, the ledger awaits them. With `make`, commands go to a state machine that
  // has the ledger inside, so Entry cannot be used.
  explicit LedgerHarness(uint64_t machines = 3, MakeMachine make = {},
                         mvcc::StoreOptions options = {}, mvcc::StoreHarness::WrapFiles wrap = {})
      : make_(std::move(make)), files_(1, options, std::move(wrap)) {
    files_.OnDeath([this] {
      machine_.reset();
      ledger_.reset();
      alarms_.reset();
      lessor_.reset();
    });
    Open();
    pb::LedgerCommand command;
    command.mutable_start()->set_store_id(1);
    command.mutable_start()->set_secret("secret");
    command.mutable_start()->set_cluster(kCluster.value);
    command.mutable_start()->set_awaits_machines(machines == 0);
    Must(command);
    for (uint64_t i = 1; i <= machines; ++i) Register(i, i);
  }

  mvcc::StoreHarness& stores() { return files_; }
  mvcc::Store& store() { return files_.store(); }
  apply::KindApplier& machine() { return *machine_; }
  lease::Lessor& lessor() { return *lessor_; }
  env::sim::World& world() { return files_.world(); }
  env::Executor& executor() { return *files_.host().process(); }
  pb::LedgerState state() { return ReadLedgerState(store()); }
  void Restart() {
    files_.FlushAll();
    files_.Restart();
    Open();
  }

  Result<std::string> Apply(std::string_view command) {
    apply::Context context(store(), files_.next(), kCluster, NodeId(1), true, 1000, 1 << 20,
                           stats_);
    const command::Kind kind{static_cast<uint8_t>(command[0])};
    log_bytes += command.size();
    command.remove_prefix(1);
    if (machine_) machine_->Expect(kind, command);
    Result<std::string> reply =
        machine_ ? machine_->Apply(context, kind, command) : ledger_->Apply(context, kind, command);
    while (context.rest != nullptr) {
      if (between_slices) between_slices();
      if (auto last = context.rest->Go(context)) {
        reply = *std::move(last);
        context.rest.reset();
      }
    }
    EXPECT_EQ(context.store_failure, OkStatus());
    context.txn().Commit();
    if (machine_) machine_->Committed();
    return reply;
  }
  Status Try(const pb::LedgerCommand& command) { return Apply(EncodeCommand(command)).status(); }
  pb::LedgerReply Must(const pb::LedgerCommand& command) {
    pb::LedgerReply reply;
    EXPECT_TRUE(reply.ParseFromString(*Apply(EncodeCommand(command))));
    return reply;
  }
  // As a command of the catalog.
  template <class Work>
  void Entry(Work work) {
    mvcc::WriteTxn& txn = store().Begin(files_.next());
    ledger_->Begin(txn);
    work(*ledger_);
    EXPECT_EQ(ledger_->End(), OkStatus());
    txn.Commit();
  }

  void SetAlarm(alarm::Type type, bool raised) {
    mvcc::WriteTxn& txn = store().Begin(files_.next());
    raised ? alarms_->Activate(txn, {type, NodeId(1)})
           : alarms_->Deactivate(txn, {type, NodeId(1)});
    txn.Commit();
  }

  void Register(uint64_t node, uint64_t disk, const std::string& zone = "") {
    pb::LedgerCommand command;
    pb::NodeRecord& record = *command.mutable_register_node();
    record.set_name("n" + std::to_string(node));
    record.set_address("a" + std::to_string(node));
    record.set_zone(zone);
    record.add_disks()->set_id(disk);
    record.mutable_disks(0)->set_path("/disk");
    Must(command);
  }
  pb::DiskRecord Disk(uint64_t disk) {
    const NodeRecords nodes = ReadNodes(store());
    const pb::DiskRecord* found = FindDisk(nodes, disk).disk;
    return found != nullptr ? *found : pb::DiskRecord();
  }
  SessionId OpenSession() {
    pb::LedgerCommand command;
    command.mutable_open_session()->set_ttl_seconds(10);
    return SessionId(Must(command).session());
  }
  void Expire(SessionId session) {
    const lease::Expire expire{Term(1), store().applied().index, {int64_t(session.value)}};
    std::string command;
    command::Encode(command::Kind::kLeaseExpire, lease::Encode(expire), &command);
    EXPECT_EQ(Apply(command).status(), OkStatus());
  }
  Handle NewHandle(SessionId session) { return {session, ++last_handle_}; }
  static pb::LedgerCommand CreateCommand(Handle handle) {
    pb::LedgerCommand command;
    command.mutable_create_extent()->set_session(handle.session.value);
    command.mutable_create_extent()->set_handle(handle.number);
    command.mutable_create_extent()->set_random(handle.number * 977);
    command.mutable_create_extent()->set_node("n1");
    return command;
  }
  Made Create(SessionId session) {
    const Handle handle = NewHandle(session);
    const pb::LedgerReply reply = Must(CreateCommand(handle));
    Made made{{reply.extent(), handle.number * 977}, handle, {}};
    for (const auto& place : reply.chain()) made.disks.push_back(place.disk());
    return made;
  }
  void Seal(const Made& extent, uint32_t blocks) {
    pb::LedgerCommand command;
    command.mutable_seal()->set_session(extent.handle.session.value);
    command.mutable_seal()->set_extent(extent.id.number);
    command.mutable_seal()->set_blocks(blocks);
    Must(command);
  }
  void Release(Handle handle) {
    pb::LedgerCommand command;
    command.mutable_release()->set_session(handle.session.value);
    command.mutable_release()->add_handles(handle.number);
    Must(command);
  }
  void SetDisk(uint64_t id, pb::DiskRecord::State state, bool full = false) {
    pb::LedgerCommand command;
    pb::DiskRecord& disk = *command.mutable_update_disks()->add_disks() = Disk(id);
    disk.set_state(state);
    disk.set_full(full);
    Must(command);
  }
  void Damage(ExtentId extent, uint64_t disk, uint32_t generation) {
    Must(DamageCommand({extent, generation}, DiskId(disk)));
  }
  Result<pb::SliceList> Name(SessionId session, const std::vector<Slice>& slices,
                             pb::SliceList list = {}) {
    Status status;
    Entry([&](Ledger& ledger) {
      status = ledger.MayName(session, slices);
      if (status.ok()) ledger.Add(slices, &list);
    });
    if (!status.ok()) return status;
    return list;
  }
  Result<pb::SliceList> Copy(const pb::SliceList& from, ListRange range) {
    pb::SliceList list;
    Status status;
    Entry([&](Ledger& ledger) { status = ledger.Copy(from, range, SIZE_MAX, &list).status(); });
    if (!status.ok()) return status;
    return list;
  }
  void Drop(const pb::SliceList& list) {
    Entry([&](Ledger& ledger) { ledger.Drop(list); });
  }

  // The default value if there is no such extent.
  pb::ExtentRecord Extent(ExtentId id) {
    pb::ExtentRecord record;
    EXPECT_TRUE(ReadRecord(store(), LedgerKey::Extent(id.number), &record).ok());
    return record;
  }
  std::map<std::string, std::string> Table(char letter) {
    const std::string from{'L', letter}, to{'L', static_cast<char>(letter + 1)};
    std::map<std::string, std::string> records;
    for (const auto& kv : files_.Range({.keys = {from, to}}).kvs) records[kv.key] = kv.value;
    return records;
  }

  std::set<uint64_t> CopiedLists() {
    std::set<uint64_t> ids;
    pb::SliceList list;
    for (const auto& [key, value] : Table('t')) {
      if (list.ParseFromString(value) && list.copied()) ids.insert(list.id());
    }
    pb::PinRecord pin;
    for (const auto& [key, value] : Table('n')) {
      if (pin.ParseFromString(value) && pin.dropped().copied()) ids.insert(pin.dropped().id());
    }
    return ids;
  }

  // Compares all indexes and counters with the records that they stand for.
  void CheckAccounting() {
    std::map<uint64_t, uint64_t> references, copies, blocks;
    uint64_t moving = 0, spreads = 0;
    const std::set<uint64_t> copied = CopiedLists();
    uint64_t named = 0;
    std::map<std::string, std::string> slices = Table('r');
    slices.merge(Table('a'));
    for (const auto& [key, value] : slices) {
      pb::Reference reference;
      ASSERT_TRUE(reference.ParseFromString(value));
      if (key[1] == 'r') ++references[LedgerKey::FirstNumber(key)];
      if (!copied.contains(LedgerKey::LastNumber(key.substr(0, 18)))) named += reference.length();
    }
    std::map<char, std::map<std::string, std::string>> indexes;
    const auto index = [&](const LedgerKey& key) {
      return indexes[key.view()[1]].emplace(key.view(), "").second;
    };
    std::vector<uint64_t> extents(kMaxCopies + 1);
    for (const auto& [key, value] : Table('e')) {
      const uint64_t number = LedgerKey::LastNumber(key);
      pb::ExtentRecord extent;
      ASSERT_TRUE(extent.ParseFromString(value));
      EXPECT_EQ(extent.references(), references[number]);
      references.erase(number);
      const uint32_t good = GoodCopies(extent);
      const uint32_t all = extent.has_stripe() ? WantedCopiesOf(extent, {}) : kMaxCopies;
      if (!IsDead(extent)) {
        ++extents[extent.has_stripe() && good > 0 ? kMaxCopies : std::min(good, kMaxCopies)];
        if (good < all) index(LedgerKey::Weak(good, number));
        spreads += extent.has_spread();
      }
      if (extent.waiting()) index(LedgerKey::Queued(number));
      if (!extent.waiting() && IsUnswept(extent)) index(LedgerKey::Unswept(number));
      for (const pb::Copy& copy : extent.copies()) {
        copies[copy.disk()] += index(LedgerKey::OnDisk(copy.disk(), number));
        const bool kept = copy.state() == pb::Copy::GOOD || copy.state() == pb::Copy::AWAY;
        blocks[copy.disk()] += kept ? BlocksOfEachCopy(extent) : 0;
        moving += IsMove(copy);
      }
    }
    EXPECT_TRUE(references.empty());
    CheckTallies();
    for (const char letter : {'w', 'q', 'd', 'u'})
      EXPECT_TRUE(Table(letter) == indexes[letter]) << letter;
    for (const auto& [disk, count] : copies) EXPECT_EQ(Disk(disk).copies(), count);
    for (const auto& [disk, count] : blocks) EXPECT_EQ(Disk(disk).blocks(), count);
    const pb::LedgerState now = state();
    EXPECT_EQ(now.moving_copies(), moving);
    for (const pb::Stripe& spread : now.spreads()) spreads -= spread.extents();
    EXPECT_EQ(spreads, 0u);
    EXPECT_EQ(now.named_bytes(), named);
    EXPECT_EQ(now.queued_extents(), indexes['q'].size());
    EXPECT_TRUE(std::equal(extents.begin(), extents.end(), now.extents().begin()));
    const auto trash = Table('t');
    const uint64_t gapless = std::max(now.trash_begin(), now.unheld_begin());
    const auto from = [&](uint64_t position) {
      return trash.lower_bound(std::string(LedgerKey::Trash(position).view()));
    };
    EXPECT_TRUE(from(now.trash_begin()) == trash.begin());
    EXPECT_EQ(now.trash_end() - gapless,
              static_cast<uint64_t>(std::distance(from(gapless), trash.end())));
  }

  void CheckTallies() {
    std::map<uint64_t, std::map<std::string, uint64_t>> tallies;
    std::map<uint64_t, uint64_t> tallied;
    for (const auto& [key, value] : Table('e')) {
      pb::ExtentRecord extent;
      ASSERT_TRUE(extent.ParseFromString(value));
      if (!extent.tallied()) continue;
      std::set<uint64_t> disks;
      for (const pb::Copy& copy : extent.copies()) {
        tallied[copy.disk()] += disks.insert(copy.disk()).second;
        if (copy.state() == pb::Copy::GOOD)
          ++tallies[copy.disk()][TallyOf(extent).SerializeAsString()];
      }
    }
    for (const pb::NodeRecord& node : ReadNodes(store())) {
      for (const pb::DiskRecord& disk : node.disks()) {
        std::map<std::string, uint64_t> recorded;
        for (pb::Stripe tally : disk.tallies()) {
          const uint64_t extents = tally.extents();
          tally.clear_extents();
          recorded[tally.SerializeAsString()] = extents;
        }
        EXPECT_TRUE(recorded == tallies[disk.id()] && disk.tallied() == tallied[disk.id()])
            << disk.ShortDebugString();
      }
    }
  }

  uint64_t log_bytes = 0;
  std::function<void()> between_slices;  // of a long entry

 private:
  void Open() {
    lessor_ = std::make_unique<lease::Lessor>(store());
    EXPECT_EQ(lessor_->Load(), OkStatus());
    alarms_ = std::make_unique<alarm::Alarms>(store());
    if (make_) {
      machine_ = *make_(store(), *lessor_, *alarms_);
    } else {
      ledger_ = *Ledger::Open(store(), *lessor_);
    }
  }

  const MakeMachine make_;
  // These end with the simulated process, so they are declared before it.
  std::unique_ptr<lease::Lessor> lessor_;
  std::unique_ptr<alarm::Alarms> alarms_;
  std::unique_ptr<Ledger> ledger_;
  std::unique_ptr<apply::KindApplier> machine_;
  mvcc::StoreHarness files_;
  apply::Stats stats_;
  uint64_t last_handle_ = 0;
};

}  // namespace cairn::objects
