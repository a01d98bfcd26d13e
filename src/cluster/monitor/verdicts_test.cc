#include "src/cluster/monitor/verdicts.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <set>

#include "src/base/text.h"
#include "src/cluster/monitor/evidence.h"
#include "src/cluster/monitor/room.h"
#include "src/cluster/monitor/screen.h"
#include "src/cluster/monitor/site.h"

namespace cairn::monitor::verdicts_test {
namespace {

using State = cairnpb::Promise;
using testing::HasSubstr;

constexpr int64_t kDayMs = 86'400'000;

// Two members that have given their evidence for a restart.
class VerdictsTest : public testing::Test {
 protected:
  VerdictsTest() {
    facts_.set_time_ms(1000 * kDayMs);
    for (const char* name : {"m1", "m2"}) {
      vitals_[name].set_known_promises(static_cast<uint32_t>(PromiseRules().size()));
      vitals_[name].set_uptime_seconds(3600);
      Tell(name, {.promise = Promise::kRestart, .text = "It would."});
    }
  }

  void Tell(const std::string& member, const Evidence& evidence) {
    AddEvidence(evidence, &vitals_[member]);
  }
  // The codes of the problems. Warnings end with "!".
  std::string Codes() {
    Tellers tellers;
    report_ = facts_;
    for (const auto& [name, vitals] : vitals_) {
      tellers.push_back({name, down_ == name ? nullptr : &vitals});
      MergeSite(vitals, &report_);
    }
    verdicts_.Judge(tellers, now_, &report_);
    risks_ = RisksOfPromises(report_);
    AddRiskOfHandOver(tellers, &risks_);
    std::vector<std::string> codes;
    for (const Risk& risk : risks_)
      codes.push_back(risk.finding.code + (risk.finding.severity > 0 ? "!" : ""));
    return Join(codes, " ");
  }
  std::string CodesAfter(int seconds) {
    Codes();
    now_ = now_ + env::seconds(seconds);
    return Codes();
  }
  std::string What() { return Codes().empty() ? "" : risks_.back().finding.what; }
  cairnpb::Site& Standby(const std::string& member, int64_t lag_seconds) {
    cairnpb::Site& site = *vitals_[member].mutable_site();
    site.set_role(cairnpb::Site::STANDBY);
    site.set_backup_ms(facts_.time_ms() - 1000 * lag_seconds);
    return site;
  }

  cairnpb::Report facts_, report_;
  std::map<std::string, cairnpb::Vitals> vitals_;
  std::string down_;
  env::Time now_;
  Verdicts verdicts_;
  Risks risks_;
};

TEST_F(VerdictsTest, SilenceBecomesAWarning) {
  vitals_["m2"].clear_evidence();
  EXPECT_EQ(CodesAfter(30), "");
  EXPECT_EQ(report_.promises(0).state(), State::PENDING);
  EXPECT_EQ(CodesAfter(570), "evidence_missing!");
  EXPECT_EQ(What(), "m2 has given no evidence for \"A restart would work\" for 10 min.");
  Tell("m2", {.promise = Promise::kRestart, .text = "It would.", .age = env::seconds(600)});
  EXPECT_EQ(Codes(), "evidence_old!");
  EXPECT_THAT(PromisesScreen(report_, false), HasSubstr("OLD       A restart would work\n"));
  EXPECT_THAT(PromisesScreen(report_, false), HasSubstr("  kept    It would. (m1, 0 s old)\n"));
}

TEST_F(VerdictsTest, NoPromiseThatAppliesIsKeptWithoutEvidence) {
  for (auto& [name, vitals] : vitals_) vitals.clear_evidence();
  facts_.mutable_objects();
  facts_.add_stores()->set_kind("file_system");
  Tell("m1", {.promise = Promise::kBackup, .text = "It is recent."});
  CodesAfter(600);
  std::set<std::string> missing;
  for (const cairnpb::Promise& promise : report_.promises()) {
    if (promise.state() == State::MISSING) missing.insert(promise.name());
  }
  EXPECT_THAT(missing, testing::IsSupersetOf({"restart", "only_site", "bucket_room", "file_room"}));
}

TEST_F(VerdictsTest, MembersThatAreOlderOrDownOweNothing) {
  facts_.mutable_objects();
  vitals_["m2"].Clear();
  EXPECT_EQ(CodesAfter(600), "");
  EXPECT_EQ(report_.promises(0).state(), State::PENDING);
  vitals_["m2"].set_known_promises(100);
  down_ = "m2";
  EXPECT_EQ(CodesAfter(600), "");
  down_ = "";
  EXPECT_EQ(Codes(), "");
  EXPECT_EQ(CodesAfter(600), "evidence_missing! evidence_missing!");
}

TEST_F(VerdictsTest, TheFreshestLookCountsButARestartHidesNothing) {
  vitals_["m1"].set_unwatched_seconds(90);
  vitals_["m2"].set_unwatched_seconds(10);
  EXPECT_EQ(Codes(), "");
  vitals_["m2"].set_uptime_seconds(10);
  EXPECT_EQ(Codes(), "site_unwatched!");
}

TEST_F(VerdictsTest, BackupsWithoutASchedule) {
  cairnpb::Store& shop = *facts_.add_stores();
  shop.set_name("shop");
  EXPECT_EQ(Codes(), "");
  facts_.add_members()->set_uptime_seconds(2 * kDayMs / 1000);
  EXPECT_EQ(Codes(), "backup_missing");

  const int64_t yesterday = facts_.time_ms() - kDayMs;
  facts_.set_default_backup_ms(yesterday);
  EXPECT_EQ(What(), "The store shop has no backup, although another store has.");
  facts_.set_cluster_backup_ms(yesterday);  // shop is newer
  EXPECT_EQ(Codes(), "");

  shop.set_backup_ms(yesterday);
  facts_.set_time_ms(yesterday + 3 * kDayMs);
  EXPECT_EQ(Codes(), "backup_old!");
  EXPECT_EQ(What(), "The last backup was made 3 days ago.");
  facts_.set_default_backup_ms(facts_.time_ms());
  EXPECT_EQ(What(), "The store shop has no recent backup. The oldest was made 3 days ago.");

  // A weekly schedule has its own limit.
  Evidence weekly{.promise = Promise::kBackup, .text = "Weekly.", .fresh_seconds = 21 * 86'400};
  weekly.age = env::milliseconds(3 * kDayMs);
  Tell("m1", weekly);
  EXPECT_EQ(Codes(), "");
  vitals_["m1"].mutable_evidence(1)->set_age_seconds(22 * 86'400);
  EXPECT_EQ(Codes(), "backup_late!");
}

TEST_F(VerdictsTest, AStandbyAlwaysHasALimit) {
  Standby("m1", 0).clear_backup_ms();
  EXPECT_EQ(Codes(), "standby_empty!");
  Standby("m1", 100);
  EXPECT_EQ(Codes(), "");
  Standby("m1", 2 * 86'400);
  EXPECT_EQ(Codes(), "standby_late!");
  Standby("m1", 100).set_every_seconds(10);
  EXPECT_EQ(Codes(), "standby_late!");
}

TEST_F(VerdictsTest, AStandbyNamesARivalOnlyOnceItFallsBehind) {
  cairnpb::Site& quick = Standby("m1", 0);
  quick.set_rival("ab12");
  quick.set_rival_backup(7);
  quick.set_waits_for("m2 is away");
  Standby("m2", 30);
  EXPECT_EQ(Codes(), "");
  EXPECT_THAT(SiteLine(report_), testing::EndsWith("; held up: m2 is away"));
  Standby("m2", 100);
  EXPECT_EQ(Codes(), "standby_rival!");
  EXPECT_EQ(risks_[0].finding.command, "cairn standby follow --from=ab12");
  Standby("m2", 100).set_every_seconds(60);
  EXPECT_EQ(Codes(), "");
  Standby("m2", 300);
  EXPECT_EQ(Codes(), "standby_rival! standby_late!");
}

TEST_F(VerdictsTest, AHandOverThatIsBeingPrepared) {
  vitals_["m1"].set_prepares_hand_over("");
  vitals_["m2"].set_prepares_hand_over("a standby lags");
  EXPECT_EQ(Codes(), "site_hands_over!");
  EXPECT_THAT(What(), HasSubstr("still takes writes; held up: a standby lags."));
}

TEST_F(VerdictsTest, AFileSystemIsNotJudgedByItsMetadata) {
  cairnpb::Store& store = *facts_.add_stores();
  store.set_name("db");
  store.set_kind("file_system");
  store.set_data_bytes(85);
  store.set_quota_bytes(100);
  EXPECT_EQ(Codes(), "");
  store.set_kind("volume");
  EXPECT_EQ(Codes(), "store_nearly_full!");
  EXPECT_EQ(What(), "The volume db uses 85% of its quota of 100 B.");
  store.add_alarms("NOSPACE");
  EXPECT_EQ(Codes(), "");
}

TEST_F(VerdictsTest, ManyQuotasMakeLittleEvidenceWithTheFullestFirst) {
  Quotas quotas(Promise::kBucketRoom, "the buckets");
  for (uint64_t i = 0; i < 10'000; ++i)
    quotas.Add(i == 5000 ? 99 : i % 90, 100, [i] { return "the bucket b" + std::to_string(i); });
  for (int loop = 0; loop < 3; ++loop) {
    for (const Evidence& evidence : quotas.ToEvidence()) Tell("m1", evidence);
  }
  EXPECT_EQ(vitals_["m1"].evidence_size(), 1 + kMostEvidence);
  EXPECT_THAT(Codes(), testing::StartsWith("bucket_nearly_full! bucket_nearly_full "));
  EXPECT_EQ(risks_[0].finding.what, "The bucket b5000 uses 99% of its quota of 100 B.");
  EXPECT_EQ(quotas.ToEvidence().back().text,
            "Of the buckets, 10,000 have a quota. 1,111 are nearly full.");
}

}  // namespace
}  // namespace cairn::monitor::verdicts_test
