// Compares the store with a simple twin that keeps every version of every key in one ordered map.
// There are random transactions, reads at every revision, and flushes and restarts at random
// moments. After power cuts at random file operations, entries are replayed from the durable point,
// as the log does.
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "src/base/random.h"
#include "src/store/mvcc/codec.h"
#include "src/store/mvcc/memory/value_cache.h"
#include "src/store/mvcc/store_harness.h"

namespace cairn::mvcc::store_twin_test {
namespace {

using namespace std::string_literals;

constexpr std::string_view kAll("\0", 1);

class Twin {
 public:
  int64_t revision() const { return revision_; }
  int64_t TxnRevision() const { return revision_ + (changes_ > 0 ? 1 : 0); }

  void Put(const std::string& key, const std::string& value, int64_t lease) {
    const OwnedKeyValue* old = At(key, TxnRevision());
    OwnedKeyValue kv{key, value, revision_ + 1, revision_ + 1, 1, lease};
    if (old != nullptr) {
      kv.create_revision = old->create_revision;
      kv.version = old->version + 1;
    }
    versions_[key].push_back(kv);
    ++changes_;
    log_.push_back(kv);
  }
  int64_t DeleteRange(const std::string& key, const std::string& end) {
    int64_t deleted = 0;
    for (auto& [k, versions] : versions_) {
      if (!Inside(k, key, end) || versions.back().version == 0) continue;
      versions.push_back({k, "", 0, revision_ + 1, 0, 0});
      log_.push_back(versions.back());
      ++changes_;
      ++deleted;
    }
    return deleted;
  }
  void Commit() {
    revision_ = TxnRevision();
    changes_ = 0;
  }

  bool Compact(int64_t revision) {
    if (revision <= compacted_ || revision > revision_) return false;
    compacted_ = revision;
    return true;
  }
  int64_t compacted() const { return compacted_; }
  // The versions that must be left, and no others: "key revision" in order, newest first within a
  // key.
  std::vector<std::pair<std::string, int64_t>> Kept() const {
    std::vector<std::pair<std::string, int64_t>> kept;
    for (const auto& [key, versions] : versions_) {
      bool hidden = false;
      for (auto v = versions.rbegin(); v != versions.rend(); ++v) {
        if (v->mod_revision >= compacted_ || (!hidden && v->version > 0)) {
          kept.emplace_back(key, v->mod_revision);
        }
        hidden |= v->mod_revision <= compacted_;
      }
    }
    return kept;
  }

  RangeAnswer Range(const RangeSpec& q, int64_t current) const {
    RangeAnswer answer;
    const int64_t revision = q.revision > 0 ? q.revision : current;
    for (const auto& [key, versions] : versions_) {
      if (!Inside(key, std::string(q.keys.key), std::string(q.keys.range_end))) continue;
      const OwnedKeyValue* kv = At(key, revision);
      if (kv == nullptr) continue;
      ++answer.count;
      if (q.count_only || (q.min_mod_revision != 0 && kv->mod_revision < q.min_mod_revision) ||
          (q.max_mod_revision != 0 && kv->mod_revision > q.max_mod_revision) ||
          (q.min_create_revision != 0 && kv->create_revision < q.min_create_revision) ||
          (q.max_create_revision != 0 && kv->create_revision > q.max_create_revision)) {
        continue;
      }
      if (q.limit > 0 && static_cast<int64_t>(answer.kvs.size()) == q.limit) {
        answer.more = true;
        continue;
      }
      answer.kvs.push_back(*kv);
      if (q.keys_only) answer.kvs.back().value.clear();
    }
    return answer;
  }
  // Every change, in order. Version 0 is a deletion.
  const std::vector<OwnedKeyValue>& log() const { return log_; }
  const OwnedKeyValue* At(const std::string& key, int64_t revision) const {
    const auto it = versions_.find(key);
    if (it == versions_.end()) return nullptr;
    for (auto v = it->second.rbegin(); v != it->second.rend(); ++v) {
      if (v->mod_revision <= revision) return v->version > 0 ? &*v : nullptr;
    }
    return nullptr;
  }
  int64_t LiveKeys() const {
    int64_t n = 0;
    for (const auto& [key, versions] : versions_) n += versions.back().version > 0 ? 1 : 0;
    return n;
  }

 private:
  static bool Inside(const std::string& k, const std::string& key, const std::string& end) {
    if (end.empty()) return k == key;
    return k >= key && (end == "\0"s || k < end);
  }

  std::map<std::string, std::vector<OwnedKeyValue>> versions_;
  std::vector<OwnedKeyValue> log_;
  int64_t revision_ = 1;
  int64_t compacted_ = 0;
  int64_t changes_ = 0;
};

struct Step {
  bool put = true;
  std::string key, end_or_value;
  int64_t lease = 0;
  int64_t compact = 0;  // if not 0, the only thing that the entry does
  bool held = false;    // deletes a key that `lease` holds, as when it was first applied
};
// What one entry does. If it is empty, the entry is skipped.
using Steps = std::vector<Step>;

class TwinTest : public ::testing::TestWithParam<uint64_t> {
 protected:
  std::string RandomKey() {
    static constexpr std::string_view kLetters("\0ab\xff", 4);
    std::string key;
    for (uint64_t n = random_.Between(1, 4); n > 0; --n) key.push_back(kLetters[random_.Below(4)]);
    return key;
  }
  std::string RandomEnd() {
    if (random_.Chance(0.3)) return "";
    return random_.Chance(0.3) ? "\0"s : RandomKey();
  }

  Steps RandomSteps() {
    Steps steps;
    if (random_.Chance(0.05)) return steps;
    if (random_.Chance(0.03)) {
      // Mostly a little below the current revision, and sometimes a revision that is refused.
      const int64_t back = static_cast<int64_t>(random_.Below(60));
      steps.push_back({.key = "", .end_or_value = "", .compact = twin_.revision() + 2 - back});
      if (steps[0].compact == 0) steps.clear();
      return steps;
    }
    do {
      Step c;
      c.put = random_.Chance(0.75);
      c.key = RandomKey();
      if (c.put) {
        c.end_or_value = std::string(random_.Below(90), static_cast<char>('A' + random_.Below(26)));
        c.lease = static_cast<int64_t>(random_.Below(3));
      } else if (random_.Chance(0.3)) {
        c.end_or_value = RandomEnd();
      }
      steps.push_back(c);
    } while (random_.Chance(0.3));
    return steps;
  }

  // Applies the entry `index` to the store only, and the caller compares its results. With
  // `check_inside`, it also goes to the twin, and much else happens in between. The process may
  // then be dead when this returns.
  void ApplyToStore(size_t index, bool check_inside) {
    const raft::EntryId entry{Term(1), LogIndex(index)};
    Steps& steps = entries_[index - 1];
    if (steps.empty()) return h_.store().Skip(entry);
    WriteTxn& txn = h_.store().Begin(entry);
    for (Step& c : steps) {
      if (check_inside && !c.put && c.end_or_value.empty() && random_.Chance(0.2)) NoteHeld(&c);
      if (c.compact != 0) {
        const bool done = txn.Compact(c.compact).ok();
        if (check_inside) {
          ASSERT_EQ(done, twin_.Compact(c.compact));
        }
      } else if (c.put) {
        if (h_.alive()) {
          ASSERT_TRUE(txn.Put(c.key, c.end_or_value, c.lease).ok());
        }
        if (check_inside) twin_.Put(c.key, c.end_or_value, c.lease);
      } else if (c.held) {
        const WriteTxn::HeldKey held{c.key, c.lease};
        if (h_.alive()) {
          ASSERT_TRUE(txn.DeleteHeld({&held, 1}).ok());
        }
        if (check_inside) twin_.DeleteRange(c.key, "");
      } else {
        DeleteInPieces(txn, c, check_inside);
      }
      if (HasFatalFailure()) return;
      if (check_inside && h_.alive() && random_.Chance(0.2)) CompareOne(txn, twin_.TxnRevision());
      if (check_inside && h_.alive() && c.compact == 0) InBetween();
    }
    if (h_.alive()) {
      txn.SetSystem("last", std::to_string(index));
      txn.Commit();
    }
    if (check_inside) twin_.Commit();
  }
  void NoteHeld(Step* c) {
    const OwnedKeyValue* now = twin_.At(c->key, twin_.TxnRevision());
    c->held = now != nullptr;
    if (now != nullptr) c->lease = now->lease;
  }
  void DeleteInPieces(WriteTxn& txn, const Step& c, bool check_inside) {
    int64_t deleted = 0;
    std::string from = c.key;
    while (h_.alive()) {
      const size_t most = random_.Between(1, 3);
      const Result<WriteTxn::Deleted> piece = txn.DeleteSome({from, c.end_or_value}, most);
      ASSERT_TRUE(piece.ok());
      ASSERT_LE(piece->count, static_cast<int64_t>(most));
      deleted += piece->count;
      if (!piece->rest.has_value()) break;
      from = *piece->rest;
      if (check_inside) InBetween();
    }
    if (!check_inside) return;
    const int64_t wanted = twin_.DeleteRange(c.key, c.end_or_value);
    if (!h_.alive()) return;
    ASSERT_EQ(deleted, wanted);
  }
  // What others do while an entry is open. They see the store as it was before the entry.
  void InBetween() {
    if (random_.Chance(0.5)) return;
    ++in_between_;
    ASSERT_EQ(h_.store().revision(), twin_.revision());
    CompareOne(h_.store(), twin_.revision());
    if (random_.Chance(0.1)) CompareChanges();
    if (random_.Chance(0.1)) BeginScan();
    GoOnWithScans();
    if (random_.Chance(0.1)) HashSome();
    if (random_.Chance(0.05)) h_.store().Flush();
    if (random_.Chance(0.6)) h_.world().RunFor(env::microseconds(random_.Below(1500)));
  }

  // `key` and `end` own the bytes of the spec.
  RangeSpec RandomSpec(int64_t current, std::string* key, std::string* end) {
    *key = RandomKey(), *end = RandomEnd();
    RangeSpec q{.keys = {*key, *end}};
    if (random_.Chance(0.5)) q.revision = static_cast<int64_t>(random_.Between(1, current));
    if (random_.Chance(0.3)) q.limit = static_cast<int64_t>(random_.Between(1, 6));
    q.keys_only = random_.Chance(0.3);
    q.count_only = random_.Chance(0.2);
    for (int64_t* bound : {&q.min_mod_revision, &q.max_mod_revision, &q.min_create_revision,
                           &q.max_create_revision}) {
      if (random_.Chance(0.1)) *bound = static_cast<int64_t>(random_.Between(1, current));
    }
    return q;
  }

  template <class Ranger>
  void CompareOne(Ranger& store, int64_t current) {
    std::string key, end;
    const RangeSpec q = RandomSpec(current, &key, &end);
    const Result<RangeAnswer> got = Ask(store, q);
    if (q.revision > 0 && q.revision < twin_.compacted()) {
      ASSERT_EQ(got.status().code(), StatusCode::kOutOfRange);
      return;
    }
    ASSERT_TRUE(got.ok()) << got.status();
    const RangeAnswer want = twin_.Range(q, current);
    ASSERT_EQ(got->kvs, want.kvs);
    ASSERT_EQ(got->count, want.count);
    // A limit has no effect on a single key or on a count.
    ASSERT_EQ(got->more, want.more);
  }

  // Scans last over many entries, flushes and compactions, and still see their revision.
  struct OpenScan {
    std::unique_ptr<RangeScan> scan;
    std::string key, end;
    RangeSpec spec;
    RangeAnswer got;
  };
  void BeginScan() {
    OpenScan open;
    open.key = RandomKey(), open.end = RandomEnd();
    if (random_.Chance(0.5)) open.key = "", open.end = "\0"s;
    open.spec = RandomSpec(twin_.revision(), &open.key, &open.end);
    auto scan = h_.store().Scan(open.spec);
    if (open.spec.revision > 0 && open.spec.revision < twin_.compacted()) {
      ASSERT_EQ(scan.status().code(), StatusCode::kOutOfRange);
      return;
    }
    ASSERT_TRUE(scan.ok()) << scan.status();
    open.scan = std::move(*scan);
    if (random_.Chance(0.5))
      open.scan->AvoidWaiting();  // the simulated page cache lacks half of all
    open.spec.revision = open.scan->revision();
    scans_.push_back(std::move(open));
  }
  void GoOnWithScans() {
    for (size_t i = 0; i < scans_.size();) {
      OpenScan& open = scans_[i];
      if (random_.Chance(0.9)) {
        ++i;
        continue;
      }
      const Result<bool> more =
          open.scan->Step(random_.Below(100), random_.Below(200),
                          [&](const KeyValue& kv) { open.got.kvs.push_back(Own(kv)); });
      ASSERT_TRUE(more.ok()) << more.status();
      if (*more) {
        if (random_.Chance(0.9)) reads_ahead_ += open.scan->ReadAhead([] {}) ? 1 : 0;
        ++i;
        continue;
      }
      open.got.count = open.scan->summary().count;
      open.got.more = open.scan->summary().more;
      open.spec.keys = {open.key, open.end};  // the strings have moved
      const RangeAnswer want = twin_.Range(open.spec, twin_.revision());
      ASSERT_EQ(open.got.kvs, want.kvs);
      ASSERT_EQ(open.got, want);
      ++scans_done_;
      scans_across_compaction_ += open.spec.revision < twin_.compacted() ? 1 : 0;
      if (random_.Chance(0.3)) {
        open.got = {};
        const int64_t revision = open.spec.revision;
        open.spec = RandomSpec(twin_.revision(), &open.key, &open.end);
        open.scan->Restart(open.spec);
        open.spec.revision = revision;
      } else {
        scans_.erase(scans_.begin() + static_cast<ptrdiff_t>(i));
      }
    }
  }

  // Hashes are also made in pieces, over many entries. With the same two revisions they are always
  // equal, whatever has been flushed and removed meanwhile. With other revisions they differ.
  void HashSome() {
    if (hash_scan_ == nullptr) {
      // There are only a few different revisions, so that they come again.
      int64_t revision = static_cast<int64_t>(random_.Between(1, twin_.revision()));
      revision = std::min(twin_.revision(), std::max(twin_.compacted(), revision / 20 * 20));
      auto scan = h_.store().ScanHash(revision);
      ASSERT_TRUE(scan.ok()) << scan.status();
      hash_scan_ = std::move(*scan);
      ASSERT_EQ(hash_scan_->compacted_revision(), twin_.compacted());
    }
    const Result<bool> more = hash_scan_->Step(random_.Below(100), random_.Below(500));
    ASSERT_TRUE(more.ok()) << more.status();
    if (*more) return;
    const std::pair of(hash_scan_->revision(), hash_scan_->compacted_revision());
    const auto [it, added] = hashes_.emplace(of, hash_scan_->hash());
    ASSERT_EQ(it->second, hash_scan_->hash()) << of.first << " " << of.second;
    if (added) {
      ASSERT_TRUE(different_.insert(it->second).second);
    }
    ++hashes_made_;
    hash_scan_.reset();
  }

  // Reads changes from a random revision on, in calls of random size, and what each change
  // replaced.
  void CompareChanges() {
    Revision from{static_cast<int64_t>(random_.Between(0, twin_.revision() + 1)), 0};
    if (from.main < twin_.compacted()) {
      const auto refused = h_.store().Changes(from, INT64_MAX, 1, [](const Change&) { FAIL(); });
      ASSERT_EQ(refused.status().code(), StatusCode::kOutOfRange);
      from.main = twin_.compacted();
    }
    std::vector<OwnedKeyValue> want;
    for (const OwnedKeyValue& kv : twin_.log()) {
      if (kv.mod_revision >= from.main && kv.mod_revision <= twin_.revision()) want.push_back(kv);
    }
    std::vector<OwnedKeyValue> got;
    int64_t sub = 0;
    while (from.main <= twin_.revision()) {
      const size_t about_bytes = random_.Below(5000);
      const auto next = h_.store().Changes(from, INT64_MAX, about_bytes, [&](const Change& c) {
        sub = !got.empty() && got.back().mod_revision == c.revision.main ? sub + 1 : 0;
        EXPECT_EQ(c.revision.sub, sub);
        EXPECT_EQ(c.deleted, c.kv.version == 0);
        got.push_back(Own(c.kv));
        std::optional<OwnedKeyValue> before;
        const Result<bool> found = h_.store().Before(c.kv.key, c.revision.main,
                                                     [&](const KeyValue& kv) { before = Own(kv); });
        EXPECT_EQ(found.value(), before.has_value());
        const OwnedKeyValue* wanted = nullptr;
        if (c.revision.main > twin_.compacted()) {
          wanted = twin_.At(std::string(c.kv.key), c.revision.main - 1);
        }
        EXPECT_EQ(before, wanted == nullptr ? std::nullopt : std::optional(*wanted));
      });
      ASSERT_TRUE(next.ok()) << next.status();
      ASSERT_GT(*next, from);
      ASSERT_TRUE(got.empty() || next->main > got.back().mod_revision || next->sub == sub + 1);
      from = *next;
    }
    ASSERT_EQ(got, want);
  }

  void CompareAll() {
    ASSERT_EQ(h_.store().revision(), twin_.revision());
    ASSERT_EQ(h_.store().stats().keys, twin_.LiveKeys());
    ASSERT_EQ(h_.store().compacted_revision(), twin_.compacted());
    for (int64_t revision = std::max<int64_t>(twin_.compacted(), 1); revision <= twin_.revision();
         revision += 1 + static_cast<int64_t>(random_.Below(20))) {
      const RangeSpec q{.keys = {"", kAll}, .revision = revision};
      const Result<RangeAnswer> got = Ask(h_.store(), q);
      ASSERT_TRUE(got.ok());
      ASSERT_EQ(got->kvs, twin_.Range(q, twin_.revision()).kvs);
    }
  }

  // Compares the files when they have everything, without what is hidden.
  void CompareFiles() {
    if (h_.alive()) h_.Restart();  // this also cancels a planned crash
    Replay();
    h_.FlushAll();
    h_.AwaitRemoval();
    std::vector<std::pair<std::string, int64_t>> got;
    std::string unescaped;
    for (const auto& [encoded, value] : h_.Entries(Family::kVersions)) {
      const auto at = DecodeVersionKey(encoded, &unescaped);
      got.emplace_back(at->key, at->revision.main);
    }
    ASSERT_EQ(got, twin_.Kept());
    for (const auto& [encoded, value] : h_.Entries(Family::kRevisions)) {
      ASSERT_GE(DecodeRevision(encoded)->main, twin_.compacted());
    }
  }

  void Replay() {
    const uint64_t from = h_.store().applied().index.value;
    ASSERT_GE(from, durable_seen_);
    ASSERT_LE(from, entries_.size());
    if (from > 0) {
      const auto last = h_.store().System("last");
      if (last.has_value()) {
        ASSERT_LE(std::stoull(*last), from);
      }
    }
    for (size_t i = from + 1; i <= entries_.size(); ++i) ApplyToStore(i, /*check_inside=*/false);
    CompareAll();
  }

  // Ends this run. With `power_cuts`, this is mostly at one of the next file operations, which may
  // come much later.
  void Crash(bool power_cuts) {
    const auto kind =
        random_.Chance(0.5) ? env::sim::CrashKind::kPower : env::sim::CrashKind::kProcess;
    ++restarts_;
    if (!power_cuts || random_.Chance(0.2)) {
      h_.Restart(kind);
      Replay();
      return;
    }
    h_.host().process()->CrashAtFileOperation(random_.Between(1, 50), kind);
    h_.store().Flush();
    if (random_.Chance(0.6)) h_.world().RunFor(env::milliseconds(20));
  }

  void Run(int steps, bool power_cuts) {
    h_.OnDeath([this] {
      scans_.clear();
      hash_scan_.reset();
    });
    for (int step = 0; step < steps; ++step) {
      for (uint64_t n = random_.Below(4); n > 0; --n) h_.store().Expect(RandomKey());
      if (random_.Chance(0.1)) h_.world().RunFor(env::microseconds(random_.Below(1500)));
      if (!h_.alive()) {  // a crash that was armed has struck
        h_.StartAgain();
        Replay();
      }
      entries_.push_back(RandomSteps());
      ApplyToStore(entries_.size(), /*check_inside=*/true);
      if (HasFatalFailure()) return;
      if (!h_.alive()) {
        ++deaths_inside_;
        h_.StartAgain();
        Replay();
      }
      for (uint64_t n = random_.Below(4); n > 0; --n) CompareOne(h_.store(), twin_.revision());
      if (random_.Chance(0.05)) CompareChanges();
      if (random_.Chance(0.15)) BeginScan();
      GoOnWithScans();
      if (random_.Chance(0.5)) HashSome();
      if (random_.Chance(0.03)) h_.store().Flush();
      if (random_.Chance(0.1)) h_.world().RunFor(env::microseconds(random_.Below(1500)));
      if (h_.alive()) {
        durable_seen_ = h_.store().durable().index.value;
        if (random_.Chance(0.01)) Crash(power_cuts);
      }
      if (!h_.alive()) {  // a crash that was armed has struck
        h_.StartAgain();
        Replay();
      }
      if (HasFatalFailure()) return;
    }
    CompareAll();
    CompareFiles();
    EXPECT_GT(scans_done_, 5);
    all_reads_ahead += reads_ahead_;
    EXPECT_GT(hashes_made_, static_cast<int>(hashes_.size()) + 5);
    EXPECT_GT(in_between_, 50);
    all_scans_across_compaction += scans_across_compaction_;
    all_deaths_inside += deaths_inside_;
    EXPECT_GT(h_.flushes(), 5);
    all_restarts += restarts_;
  }

  // A single seed may lack these events, but all seeds together must have them.
  static void TearDownTestSuite() {
    if (::testing::UnitTest::GetInstance()->test_to_run_count() >= 10) {
      EXPECT_GT(all_scans_across_compaction, 5);
      EXPECT_GT(all_deaths_inside, 3);
      EXPECT_GT(all_restarts, 10);
      EXPECT_GT(all_reads_ahead, 100);
    }
  }
  static inline int all_scans_across_compaction = 0, all_deaths_inside = 0, all_restarts = 0;
  static inline int all_reads_ahead = 0;

  Random random_{GetParam()};
  StoreHarness h_{GetParam(),
                  {.window_bytes = 3000,
                   .max_sealed_windows = 2,
                   .key_table_bytes = 800,
                   .value_cache_bytes = 2 * ValueCache::kBlockBytes,
                   .cached_first_windows = GetParam() % 2 == 0 ? 0 : SIZE_MAX,
                   .count_piece_keys = 2}};
  Twin twin_;
  std::vector<OpenScan> scans_;
  std::unique_ptr<HashScan> hash_scan_;
  std::map<std::pair<int64_t, int64_t>, uint64_t> hashes_;
  std::set<uint64_t> different_;
  int hashes_made_ = 0;
  int scans_done_ = 0, scans_across_compaction_ = 0, reads_ahead_ = 0;
  int in_between_ = 0, deaths_inside_ = 0;
  std::vector<Steps> entries_;
  uint64_t durable_seen_ = 0;
  int restarts_ = 0;
};

TEST_P(TwinTest, SameAnswers) { Run(700, /*power_cuts=*/false); }
TEST_P(TwinTest, SameAnswersAcrossPowerCuts) { Run(500, /*power_cuts=*/true); }

INSTANTIATE_TEST_SUITE_P(Seeds, TwinTest, ::testing::Range<uint64_t>(1, 25));

}  // namespace
}  // namespace cairn::mvcc::store_twin_test
