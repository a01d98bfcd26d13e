#include "src/services/jobs/worker/kept_programs.h"

#include <gtest/gtest.h>

#include "src/env/sim/process.h"

namespace cairn::jobs::kept_programs_test {

struct FakePrograms final : AttemptPrograms {
  explicit FakePrograms(const bool& resets) : resets_(resets) {}
  Result<std::unique_ptr<Program>> Start(Role, const Progress&) override {
    return Status(StatusCode::kInternal, "there is none");
  }
  std::string Stderr() const override { return ""; }
  std::string ReportedStatus() const override { return ""; }
  bool Reset() override { return resets_; }
  void Continue(const AttemptSetup&) override {}

 private:
  const bool& resets_;
};

struct KeptProgramsTest : testing::Test {
  // Returns the folder that the attempt gets. Each attempt offers one with its own number.
  std::string Lend(const std::string& job, bool is_map = true) {
    TaskIdentity task;
    task.is_map = is_map;
    AttemptSetup setup{spec, task, "/p/" + std::to_string(++attempts), {}, progress, job, nullptr};
    EXPECT_EQ(kept.Lend(disk, setup).status(), OkStatus());
    EXPECT_EQ(disk.List("/p")->size(), 1u);
    return setup.folder;
  }
  std::string Attempt(const std::string& job, bool is_map = true, bool succeeds = true) {
    std::string folder = Lend(job, is_map);
    kept.TakeBack(succeeds);
    return folder;
  }

  env::sim::World world{1};
  env::FileSystem& disk = world.AddHost("worker").Start([](env::sim::Process&) {}).env().files;
  bool resets = true;
  const WorkerOptions options{
      .make_programs = [this](const AttemptSetup&) -> Result<std::unique_ptr<AttemptPrograms>> {
        return std::unique_ptr<AttemptPrograms>(std::make_unique<FakePrograms>(resets));
      },
      .remove_tree = [this](const std::string& path) { return env::RemoveTree(disk, path); }};
  KeptPrograms kept{options};
  Spec spec;
  Progress progress;
  int attempts = 0;
};

TEST_F(KeptProgramsTest, TheyServeOneJobWithOneLimit) {
  EXPECT_EQ(Attempt("a"), "/p/1");
  EXPECT_EQ(Attempt("a"), "/p/1");
  EXPECT_EQ(Attempt("b"), "/p/3");
  EXPECT_EQ(Attempt("b", /*is_map=*/false), "/p/3");
  spec.map.memory_bytes /= 2;
  EXPECT_EQ(Attempt("b"), "/p/5");
}

TEST_F(KeptProgramsTest, TheyEndAfterAFailureOrWithLeftovers) {
  EXPECT_EQ(Attempt("a", /*is_map=*/true, /*succeeds=*/false), "/p/1");
  EXPECT_FALSE(disk.Exists("/p/1"));
  resets = false;
  EXPECT_EQ(Attempt("a"), "/p/2");
  EXPECT_FALSE(disk.Exists("/p/2"));
}

TEST_F(KeptProgramsTest, TheyEndWithTheirJob) {
  const std::string folder = Attempt("a");
  kept.EndJob("b");
  EXPECT_TRUE(disk.Exists(folder));
  kept.EndJob("a");
  EXPECT_FALSE(disk.Exists(folder));
}

}  // namespace cairn::jobs::kept_programs_test
