#include "src/operations/sites/marks.h"

#include <gmock/gmock.h>

#include "src/operations/backups/backup_harness.h"

namespace cairn::standby::marks_test {

// As a store that ignores the condition of a write.
class CarelessPlace final : public backup::Place {
 public:
  explicit CarelessPlace(backup::MemoryFiles& files) : place_(files, nullptr) {}

  Status Put(const std::string& name, std::string_view bytes) override {
    if (before_put && puts_until-- == 0) std::exchange(before_put, nullptr)();
    return place_.Put(name, bytes);
  }
  Status PutIfAbsent(const std::string& name, std::string_view bytes) override {
    return Put(name, bytes);
  }
  Status Remove(const std::string& name) override { return place_.Remove(name); }
  Result<std::string> Get(const std::string& name, uint64_t offset, uint64_t length) override {
    return place_.Get(name, offset, length);
  }
  Result<std::vector<std::string>> List(const std::string& folder) override {
    return lists_late ? std::vector<std::string>() : place_.List(folder);
  }

  std::function<void()> before_put;
  int puts_until = 0;
  bool lists_late = false;

 private:
  backup::MemoryPlace place_;
};

struct Site {
  explicit Site(backup::MemoryFiles& files)
      : place(new CarelessPlace(files)),
        repository(*backup::Repository::Open(std::unique_ptr<backup::Place>(place), "r", "",
                                             backup::Repository::Mode::kOpenOrCreate)) {}

  CarelessPlace* place;
  std::unique_ptr<backup::Repository> repository;
  SiteMarks marks{*repository};
};

TEST(SiteMarks, OneSiteWinsWhicheverWriteOfTheOtherIsLate) {
  for (int late = 0; late < 3; ++late) {
    backup::MemoryFiles files;
    Site old(files), standby(files);
    std::optional<Verdict> seen;
    old.place->puts_until = late;
    old.place->before_put = [&] { seen = *standby.marks.Decide(2, NodeId(11), Verdict::kTaken); };
    const Verdict own = *old.marks.Decide(2, NodeId(11), Verdict::kCancelled);
    EXPECT_EQ(seen, own) << late;
    EXPECT_EQ(own, late < 2 ? Verdict::kTaken : Verdict::kCancelled) << late;
  }
}

TEST(SiteMarks, ClaimsStandInForARottenMarkButOnlySealedOnes) {
  backup::MemoryFiles files;
  const Site site(files);
  ASSERT_EQ(*site.marks.TakeOver(2, 0xab), 0xabu);
  files[SuccessorFile(2)] = "rot";
  EXPECT_EQ(*site.marks.SuccessorOf(2), 0xabu);
  files[SuccessorFile(4)] = files[SuccessorFile(4) + ".2-ab"] = "forged";
  EXPECT_EQ(site.marks.SuccessorOf(4).status().code(), StatusCode::kDataLoss);
}

TEST(SiteMarks, ATargetWithLateListingsCarriesNoSwitch) {
  backup::MemoryFiles files;
  Site site(files);
  const backup::MemoryFiles before = files;
  EXPECT_EQ(site.marks.ProveTarget(), OkStatus());
  EXPECT_EQ(files, before);
  site.place->lists_late = true;
  EXPECT_THAT(site.marks.ProveTarget().message(), ::testing::HasSubstr("list a new file"));
  EXPECT_FALSE(site.marks.TakeOver(2, 6).ok());
  EXPECT_EQ(*site.marks.SuccessorOf(2), 0u);
}

}  // namespace cairn::standby::marks_test
