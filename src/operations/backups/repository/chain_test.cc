// Real stores are saved as chains, from one replica after another, and come back.
#include "src/operations/backups/repository/chain.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <array>
#include <map>

#include "src/base/ordered_key.h"
#include "src/base/random.h"
#include "src/cluster/archive/archive_harness.h"
#include "src/cluster/archive/parts.h"
#include "src/cluster/archive/stamp.h"
#include "src/operations/backups/backup_harness.h"
#include "src/operations/backups/repository/choice.h"
#include "src/operations/backups/repository/upkeep.h"
#include "src/operations/backups/transfer/save.h"
#include "src/operations/backups/transfer/saved.h"
#include "src/store/lease/lessor.h"
#include "src/store/lease/record_filter.h"
#include "src/store/mvcc/tables/tables_harness.h"

namespace cairn::backup::chain_test {
namespace {

using cairnpb::BackupPiece;
using Entries = std::map<std::string, std::string>;

// One store with two replicas, which flush and merge at different moments.
class Replicas final : public Cluster {
 public:
  Result<std::string> Call(const std::string& path, const std::string& message) override {
    if (path.ends_with("Backup/Plan")) return Plan();
    cairnpb::BackupReadRequest request;
    if (!path.ends_with("Backup/Read") || !request.ParseFromString(message)) return std::string();
    if (request.number() == 0) Begin(request);
    BackupPiece piece;
    piece.set_outcome(request.number() < pieces_.size() ? BackupPiece::PIECE : BackupPiece::END);
    if (request.number() < pieces_.size()) piece.set_data(pieces_[request.number()]);
    piece.set_scope(scope);
    piece.set_stamp(codec::Encode(mark_));
    return piece.SerializeAsString();
  }
  env::Duration timeout() const override { return env::seconds(1); }

  void Apply(const std::function<void(mvcc::WriteTxn&)>& change) {
    for (mvcc::StoreHarness& replica : all) {
      mvcc::WriteTxn& txn = replica.store().Begin(replica.next());
      change(txn);
      txn.Commit();
    }
  }
  void Put(const std::string& key, const std::string& value) {
    Apply([&](mvcc::WriteTxn& txn) { CHECK(txn.Put(key, value, 0).ok()); });
  }
  void Delete(const std::string& key) {
    Apply([&](mvcc::WriteTxn& txn) { CHECK(txn.DeleteRange({key, {}}).ok()); });
  }
  void Compact(int64_t revision) {
    if (revision > store().compacted_revision())
      Apply([&](mvcc::WriteTxn& txn) { CHECK(txn.Compact(revision).ok()); });
  }
  mvcc::Store& store() { return all[0].store(); }
  static void Flush(mvcc::StoreHarness& replica) {
    replica.FlushAll();
    replica.world().RunFor(env::seconds(1));  // for a flush that has only marks, and for merges
  }

  std::array<mvcc::StoreHarness, 2> all{mvcc::StoreHarness(1), mvcc::StoreHarness(2)};
  size_t holder = 0;
  uint32_t format_version = 6;
  bool wants_base = false;
  BackupPiece::Scope scope = BackupPiece::WHOLE;  // of the last reading
  Entries gathered;  // if not empty, a reading gives these, and keeps the scope

 private:
  std::string Plan() const {
    cairnpb::BackupPlan plan;
    plan.set_cluster(7);
    plan.mutable_head()->set_last_group(1);
    plan.mutable_head()->set_identity(70);
    plan.mutable_head()->set_format_version(format_version);
    cairnpb::BackupPlan::Source& source = *plan.add_sources();
    source.mutable_store()->set_group(1);
    source.mutable_store()->set_name("default");
    source.mutable_store()->set_kind("etcd");
    source.add_holders()->set_name("m1");
    return plan.SerializeAsString();
  }

  // The other replica flushes later, so its pages span the backup.
  void Begin(const cairnpb::BackupReadRequest& request) {
    pieces_.clear();
    for (const auto& [key, value] : gathered) archive::AppendEntry(key, value, &pieces_);
    if (!gathered.empty()) return;
    const auto before = codec::Parse<mvcc::ChangeMark>(request.unless());
    mark_ = {mark_.id + 1, 1, before ? before->number + 1 : 1,
             mvcc::Moment{store().applied().index.value, store().revision()}};
    for (mvcc::StoreHarness& replica : all) {
      if (request.changes()) replica.store().AddMark(mark_);
    }
    mvcc::StoreHarness& replica = all[holder];
    Flush(replica);
    const auto files =
        mvcc::tables::OpenToRead(replica.host().process()->env().files, "/data/store");
    archive::StateSaver saver(**files, {}, /*piece_bytes=*/1000);
    const bool covered = request.changes() && before && !wants_base &&
                         replica.store().HasMark(before->id) &&
                         *mvcc::JournalCovers(**files, *before->since);
    scope = covered ? BackupPiece::CHANGES : BackupPiece::WHOLE;
    if (covered) saver.SaveOnlyChanges(*before->since);
    for (std::string piece = *saver.Next(); !piece.empty(); piece = *saver.Next())
      pieces_.push_back(piece);
  }

  mvcc::ChangeMark mark_;
  std::vector<std::string> pieces_;
};

// What a reader of a store sees: its hash covers versions and records, and this adds the revisions.
std::string Observe(mvcc::Store& store) {
  std::string seen = codec::Encode(*store.Hash(), store.stats().keys, store.applied().index);
  for (mvcc::Revision from{std::max<int64_t>(store.compacted_revision(), 1), 0};
       from.main <= store.revision();) {
    from = *store.Changes(from, store.revision(), SIZE_MAX, [&](const mvcc::Change& change) {
      codec::Append(&seen, change.revision.main, change.kv.key, change.kv.value);
    });
  }
  return seen;
}

std::string ObserveLoaded(archive::Input input) {
  auto reader = archive::Reader::Open("backup", std::move(input));
  CHECK(reader->NextStore().ok());
  mvcc::tables::Machine machine;
  auto files = mvcc::tables::Open(machine.process().env().files, mvcc::tables::kTestSet);
  const Status loaded = archive::LoadState(*reader, **files, 0).status();
  if (!loaded.ok()) return loaded.ToString();
  return Observe(**mvcc::Store::Open(machine.process(), *std::move(files), {}));
}

class ChainTest : public testing::Test {
 protected:
  Manifest BackUp() { return *Save(cluster_, *repository_, {}); }
  void ExpectRestores(const Manifest& backup) {
    const Manifest read = *Choose(*repository_, std::to_string(backup.id.number));
    EXPECT_TRUE(ObserveLoaded(AsArchive(*repository_, read)) == Observe(cluster_.store()));
  }

  // As a standby does it.
  Status Follow(const SavedStore& from, const SavedStore& to, Entries* entries) {
    return VisitChanges(blobs_, from, to, [&](std::string_view key, auto value) {
      if (value) (*entries)[std::string(key)] = *value;
      if (!value) entries->erase(std::string(key));
      return OkStatus();
    });
  }
  static std::string ObserveEntries(const Entries& entries) {
    archive::SavedStore store{.name = "default"};
    for (const auto& [key, value] : entries) archive::AppendEntry(key, value, &store.pieces);
    return ObserveLoaded(archive::InputOfBytes(archive::ArchiveOf({store})));
  }

  void ChangeAtRandom(Random& random) {
    const std::string name = std::string("k\0", 2) + std::to_string(random.Below(12));
    const std::string value = Noise(random.Next(), random.Below(100));
    const uint64_t what = random.Below(20);
    mvcc::StoreHarness& replica = cluster_.all[random.Below(2)];
    if (what < 7) return cluster_.Put(name, value);
    if (what < 11) return cluster_.Delete(name);
    if (what < 13) return cluster_.Compact(cluster_.store().revision() - random.Below(3));
    if (what == 13) return Replicas::Flush(replica);
    if (what == 14) return Replicas::Flush(replica), replica.AwaitRemoval();
    if (what == 15) return Replicas::Flush(replica), replica.Restart();
    const bool is_new = what < 19 && owned_.insert(name).second;
    if (what < 19 && !is_new) owned_.erase(name);
    cluster_.Apply([&](mvcc::WriteTxn& txn) {
      if (what < 19) return is_new ? txn.AddRecord(name, value) : txn.EraseRecord(name);
      value.size() % 2 == 0 ? txn.SetSystem(name, value) : txn.EraseSystem(name);
    });
  }

  uint64_t JournalBytes() {
    uint64_t bytes = 0;
    for (const auto& [key, value] : cluster_.all[0].Entries(mvcc::Family::kSystem))
      bytes += key.starts_with('c') ? value.size() : 0;
    return bytes;
  }

  MemoryFiles files_;
  const std::unique_ptr<Repository> repository_ = *Repository::Open(
      std::make_unique<MemoryPlace>(files_, nullptr), "place", "", Repository::Mode::kOpenOrCreate);
  BlobReader blobs_{*repository_};
  Replicas cluster_;
  std::set<std::string> owned_;
};

class RandomChainTest : public ChainTest, public testing::WithParamInterface<uint64_t> {};

TEST_P(RandomChainTest, EachBackupAndEachFollowerHasTheStoresState) {
  struct Follower {
    SavedStore at;
    Entries entries, keys;
  };
  std::array<Follower, 2> followers;
  Random random(GetParam());
  for (int round = 0; round < 50 && !HasFailure(); ++round) {
    SCOPED_TRACE(round);
    cluster_.Put("round", std::to_string(round));
    for (uint64_t left = random.Below(25); left > 0; --left) ChangeAtRandom(random);
    cluster_.holder = random.Below(2);
    cluster_.wants_base = round == 0 || random.Below(15) == 0;
    const Manifest backup = BackUp();
    EXPECT_EQ(cluster_.scope == BackupPiece::WHOLE, cluster_.wants_base);
    EXPECT_LT(backup.stores[0].links.size(), 16u);
    ExpectRestores(backup);

    Follower& follower = followers[random.Below(8) == 0 ? 1 : 0];
    ASSERT_EQ(Follow(follower.at, backup.stores[0], &follower.entries), OkStatus());
    EXPECT_TRUE(ObserveEntries(follower.entries) == Observe(cluster_.store()));
    const auto note = [&](std::string_view key, std::optional<std::string_view> value) {
      if (value) follower.keys[std::string(key)] = *value;
      if (!value) follower.keys.erase(std::string(key));
      return OkStatus();
    };
    ASSERT_EQ(VisitChangedKeys(blobs_, follower.at, backup.stores[0], {"k\0", 2}, note),
              OkStatus());
    Entries keys;
    for (const auto& kv : cluster_.all[0].Range({.keys = {"k", "l"}}).kvs) keys[kv.key] = kv.value;
    EXPECT_EQ(follower.keys, keys);
    follower.at = backup.stores[0];
  }
}
INSTANTIATE_TEST_SUITE_P(Seeds, RandomChainTest, testing::Range<uint64_t>(1, 7));

TEST_F(ChainTest, AFollowerNoticesAnotherHistory) {
  cluster_.Put("a", "1");
  const SavedStore first = BackUp().stores[0];
  cluster_.Put("a", "2");
  const SavedStore second = BackUp().stores[0];
  Replicas other;
  for (const char* value : {"1", "other", "3"}) other.Put("a", value);
  const SavedStore third = Save(other, *repository_, {})->stores[0];
  Entries entries;
  EXPECT_EQ(Follow(first, third, &entries), OkStatus());
  EXPECT_EQ(Follow(second, third, &entries).code(), StatusCode::kFailedPrecondition);
  EXPECT_EQ(Follow(second, first, &entries).code(), StatusCode::kFailedPrecondition);
}

TEST_F(ChainTest, AJournalThatNobodyReadsGoesAndTheNextBackupIsWhole) {
  cluster_.Put("a", "1");
  BackUp();
  uint64_t most = 0;
  for (uint64_t i = 0; i < 20; ++i) {
    cluster_.Put(Noise(i, 100'000), "");
    Replicas::Flush(cluster_.all[0]);
    most = std::max(most, JournalBytes());
  }
  EXPECT_THAT(most, testing::AllOf(testing::Gt(mvcc::kLeastJournalRoom),
                                   testing::Lt(mvcc::kLeastJournalRoom + 110'000)));
  EXPECT_LT(JournalBytes(), 100u);
  for (const auto scope : {BackupPiece::WHOLE, BackupPiece::CHANGES}) {
    cluster_.Delete("a");
    ExpectRestores(BackUp());
    EXPECT_EQ(cluster_.scope, scope);
  }
}

TEST_F(ChainTest, AFlushOfAnEarlierReleaseEndsTheJournal) {
  cluster_.Put("a", "1");
  BackUp();
  mvcc::StoreHarness& replica = cluster_.all[0];
  const auto journal = replica.Entries(mvcc::Family::kSystem);
  cluster_.Put("unnoted", "1");
  Replicas::Flush(replica);
  replica.Restart();
  {
    const auto files = mvcc::tables::Open(replica.host().process()->env().files, "/data/store");
    const auto batch = (*files)->NewBatch();
    for (const auto& [key, value] : journal) {
      if (key.starts_with('c')) batch->Put(mvcc::Family::kSystem, key, value);
    }
    ASSERT_EQ(batch->Commit(), OkStatus());
  }
  replica.Restart();
  cluster_.Put("a", "2");
  ExpectRestores(BackUp());
  EXPECT_EQ(cluster_.scope, BackupPiece::WHOLE);
}

TEST_F(ChainTest, AClusterOfAnEarlierVersionGetsNoLinksAndNoJournal) {
  cluster_.format_version = 5;
  for (const char* value : {"1", "2"}) {
    cluster_.Put("a", value);
    EXPECT_TRUE(BackUp().stores[0].links.empty());
  }
  EXPECT_EQ(JournalBytes(), 0u);
}

TEST_F(ChainTest, APruneKeepsTheLinksAndAnyDamagedOneIsReplaced) {
  cluster_.Put("a", "0");
  Manifest last = BackUp();
  for (int i = 0; i < 11; ++i) {
    cluster_.Put(std::to_string(i), "value");
    ASSERT_EQ(repository_->Remove(std::exchange(last, BackUp()).id), OkStatus());
  }
  EXPECT_EQ(*Sweep(*repository_), 8u) << "the links that were merged";
  ExpectRestores(last);
  const MemoryFiles sound = files_;
  for (const Tree& tree : last.StoreTrees()) {
    files_ = sound;
    files_.at(PackFile(tree.root.blob.pack))[10] ^= 1;
    EXPECT_EQ(Check(*repository_, [](const Checked&) {})->damaged.size(), 1u);
    ExpectRestores(BackUp());
  }
  // Without a check, a backup notices the damage that it meets.
  const Manifest linked = BackUp();
  files_.erase(PackFile(linked.StoreTrees().back().root.blob.pack));
  cluster_.Put("a", "1");
  ExpectRestores(BackUp());
}

// They decode a manifest without folding it.
TEST_F(ChainTest, EarlierProgramsFindAllPacksAndNoStampAtABase) {
  cluster_.Put("a", "1");
  BackUp();
  cluster_.Put("a", "2");
  const Manifest backup = BackUp();
  const Manifest old = codec::Parse<Manifest>(EncodeManifest(backup)).value_or(Manifest());
  ASSERT_EQ(old.stores.size(), 2u);
  EXPECT_TRUE(old.stores[1].tree.root.blob == backup.stores[0].links.at(0).tree.root.blob);
  EXPECT_EQ(old.Find("default")->stamp, "");
}

// Gives what the member of a sharded store does. The parameter is how many keys never change: with many,
// a backup looks up the old leases of the others.
class ShardedChainTest : public ChainTest, public testing::WithParamInterface<int> {
 protected:
  static std::string Owned(std::string_view name) {
    return OrderedKey(archive::kRecordsPart, mvcc::kOwnedRecordPrefix, name);
  }
  static std::string LeaseEntry(int64_t id) {
    return Owned(OrderedKey(lease::kLeasePrefix, static_cast<uint64_t>(id)));
  }
  static std::string HeldEntry(int64_t id, const std::string& key) {
    return Owned(lease::HeldKeyRecord(id, key));
  }

  void Grant(int64_t id, int64_t ttl) {
    changes_[LeaseEntry(id)] = records_[LeaseEntry(id)] = lease::RecordWithoutKeys({ttl, 0, {}});
  }
  // No lease: it deletes the key.
  void Write(const std::string& key, std::optional<int64_t> id) {
    records_.erase(HeldEntry(lease_of_[key], key));
    changes_.erase(HeldEntry(lease_of_[key], key));
    lease_of_[key] = id.value_or(0);
    if (id.value_or(0) != 0) changes_[HeldEntry(*id, key)] = records_[HeldEntry(*id, key)] = "";
    std::string name, stored;
    mvcc::EncodeVersionKey(key, {++revision_, 0}, &name);
    mvcc::EncodeVersion(id ? mvcc::VersionMeta{2, 1, *id} : mvcc::VersionMeta(), {}, &stored);
    changes_[OrderedKey(archive::kVersionsPart, name)] = stored;
  }
  void Revoke(int64_t id) {
    for (const auto& [key, holder] : lease_of_) {
      if (holder == id) Write(key, std::nullopt);
    }
    records_.erase(LeaseEntry(id));
    changes_[LeaseEntry(id)] = "";
  }

  archive::SavedPoint BackUpAndCompare(bool all_leases) {
    Entries& given = cluster_.gathered = std::exchange(changes_, {});
    const std::string leases = Owned(lease::kLeasePrefix);
    if (all_leases)
      std::erase_if(given, [&](const auto& each) { return each.first.starts_with(leases); });
    if (!all_leases) given[leases] = "";
    for (const auto& [key, value] : records_) {
      if (key.starts_with(leases) ? all_leases : !value.empty()) given[key] = value;
    }
    given[OrderedKey(archive::kPointPart)] = codec::Encode(archive::SavedPoint{2, revision_});
    const SavedStore saved = BackUp().stores[0];
    cluster_.scope = BackupPiece::CHANGES_AND_RECORDS;

    Entries found;
    const auto note = [&found](const Entry& entry) {
      found[entry.key] = entry.value;
      return OkStatus();
    };
    EXPECT_EQ(StoreReader(blobs_, saved, OrderedKey(archive::kRecordsPart)).Visit(note),
              OkStatus());
    EXPECT_TRUE(found == records_);
    return *ReadPoint(blobs_, saved);
  }

  Entries records_, changes_;
  std::map<std::string, int64_t> lease_of_;
  int64_t revision_ = 1;
};

TEST_P(ShardedChainTest, EachBackupHasExactlyTheLeasesAndTheirKeys) {
  Grant(1, 10);
  for (int i = 0; i < GetParam(); ++i) Write("steady" + std::to_string(i), 1);
  BackUpAndCompare(/*all_leases=*/true);
  Random random(1);
  const bool large = GetParam() > 0;  // then each backup is slow
  for (int round = 0; round < (large ? 3 : 30) && !HasFailure(); ++round) {
    SCOPED_TRACE(round);
    for (uint64_t left = large ? 60 : random.Below(20); left > 0; --left) {
      const int64_t id = std::array<int64_t, 4>{2, 3, 4, -1}[random.Below(4)];
      const std::string key = std::string("k\0", 2) + std::to_string(random.Below(12));
      const std::string request = Owned("request/" + key);
      const uint64_t what = random.Below(10);
      if (what < 2) Grant(id, 10 + round);
      if (what == 2) Revoke(id);
      if (what == 3) Write(key, std::nullopt);
      if (what == 4 && records_.erase(request) == 0) records_[request] = "answer";
      if (what > 4) Write(key, records_.contains(LeaseEntry(id)) ? id : 0);
    }
    EXPECT_FALSE(BackUpAndCompare(random.Below(4) == 0).rebuilt);
  }

  if (large) return;
  Grant(5, 10);
  Write("stray", 5);
  BackUpAndCompare(false);
  lease_of_.erase("stray");
  records_.erase(HeldEntry(5, "stray"));
  Revoke(5);
  EXPECT_TRUE(BackUpAndCompare(false).rebuilt);
}
INSTANTIATE_TEST_SUITE_P(SteadyKeys, ShardedChainTest, testing::Values(0, 19'000));

TEST(StampTest, ItWantsANewBaseForASmallStoreALongChainOrAStoreThatHasShrunk) {
  constexpr uint64_t kSize = 100 << 20;
  archive::Stamp stamp;
  EXPECT_TRUE(stamp.WantsNewBase(0));
  stamp.base_bytes = stamp.most_files_bytes = kSize;
  stamp.link_bytes = kSize / 2;
  EXPECT_FALSE(stamp.WantsNewBase(kSize / 2));
  EXPECT_TRUE(stamp.WantsNewBase(kSize / 3));
  stamp.link_bytes = kSize;
  EXPECT_TRUE(stamp.WantsNewBase(kSize));
}

}  // namespace
}  // namespace cairn::backup::chain_test
