// The maps of one slot, which share a folder and a map file.
#include "src/services/jobs/local/tasks.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <signal.h>

#include <filesystem>
#include <fstream>
#include <set>
#include <thread>

#include "src/env/posix/file.h"
#include "src/services/jobs/programs/shipping.h"

namespace cairn::jobs::tasks_test {

using testing::ElementsAre;

class OneSlotTest : public testing::Test {
 protected:
  OneSlotTest() {
    ::signal(SIGPIPE, SIG_IGN);
    CHECK(::mkdtemp(folder_.data()) != nullptr);
    spec_.map.local_tasks = 1;
    spec_.map.pipe.output_key_only = true;
    spec_.shipped = {{folder_ + "/shipped", "shipped"}};
    std::ofstream(spec_.shipped[0].path) << "x\n";
  }
  ~OneSlotTest() override { EXPECT_EQ(RemoveProgramsFolder(folder_), OkStatus()); }

  // Runs three maps, whose input is their number. Returns the sorted lines.
  std::vector<std::string> Run(const std::string& script) {
    const std::string top = folder_ + "/" + std::to_string(++jobs_);
    std::filesystem::create_directories(top + "/scratch");
    Orphans orphans;
    LocalPlan plan;
    plan.id = "job_1";
    plan.scratch = top + "/scratch";
    plan.setting.environment = {"PATH=/usr/bin:/bin", "TOP=" + top};
    plan.setting.shipped = top + "/shipped";
    plan.orphans = &orphans;
    for (uint32_t i = 0; i < 3; ++i) {
      plan.files.push_back({top + "/in" + std::to_string(i), 2});
      plan.splits.push_back({i, 0, 2});
      std::ofstream(plan.files.back().name) << i << "\n";
    }
    spec_.mapper = {Step::Kind::kProgram, "script", {"sh", "-c", "read n; " + script}};
    Result<OutputFolder> output = OutputFolder::Begin(top + "/out");
    LocalTasks tasks(spec_, std::move(plan), *output);
    // Orphans would take the children of the main thread for its own.
    std::thread([&] { EXPECT_EQ(tasks.Run().status(), OkStatus()); }).join();
    std::vector<std::string> lines;
    std::ifstream part(output->PathOf("part-00000"));
    for (std::string line; std::getline(part, line);) lines.push_back(line);
    return lines;
  }

  size_t FoldersOf(const std::string& script) {
    const std::vector<std::string> lines = Run("pwd; " + script);
    return std::set(lines.begin(), lines.end()).size();
  }

  std::string folder_ = std::filesystem::absolute(testing::TempDir() + "tasks-XXXXXX");
  Spec spec_;
  int jobs_ = 0;
};

TEST_F(OneSlotTest, EachMapHasItsOwnVariablesAndAnEmptyFolder) {
  const std::string script =
      "echo $n ${mapreduce_map_input_file##*/} $(ls -A . ../tmp) $(ls ..); "
      "mkdir -p a/b $TMPDIR/c; touch .d ../e; chmod 0 a";
  EXPECT_THAT(Run(script),
              ElementsAre("0 in0 .: shipped ../tmp: tmp work", "1 in1 .: shipped ../tmp: tmp work",
                          "2 in2 .: shipped ../tmp: tmp work"));
  EXPECT_EQ(FoldersOf("touch a $TMPDIR/b"), 1u);
}

TEST_F(OneSlotTest, AChangedFolderIsNotUsedAgain) {
  for (const char* script : {"chmod 500 .", "rm shipped", "ln -sf /dev/null shipped",
                             "rmdir $TMPDIR", "rmdir $TMPDIR; ln -s . $TMPDIR"}) {
    EXPECT_EQ(FoldersOf(script), 3u) << script;
  }
}

TEST_F(OneSlotTest, ADaemonDoesNotWriteIntoTheFolderOfTheNextMap) {
  // The daemon of map 0 writes when map 1 tells it to.
  const std::string script = R"(case $n in
      0) mkfifo $TOP/up $TOP/go $TOP/done
         setsid sh -c ': > $TOP/up; : < $TOP/go; touch late; : > $TOP/done' <&- >/dev/null 2>&1 &
         : < $TOP/up;;
      1) : > $TOP/go; : < $TOP/done; ls;;
      esac)";
  EXPECT_THAT(Run(script), ElementsAre("shipped"));
}

TEST(SharedMapFileTest, AFailedMapRemovesOnlyItsOwnBytes) {
  std::string folder = testing::TempDir() + "maps-XXXXXX";
  ASSERT_NE(::mkdtemp(folder.data()), nullptr);
  env::posix::PosixFileSystem disk;
  SharedMapFile files(disk, folder + "/");
  const std::string path = files.path();
  const auto write = [&](std::string_view bytes) {
    EXPECT_EQ((*files.Open(files.path(), env::OpenMode::kCreateNew))->WriteAt(0, bytes),
              OkStatus());
  };
  write("one");
  EXPECT_EQ(files.Keep(3), 0u);
  write("a failure");
  EXPECT_EQ(files.Remove(path), OkStatus());
  write("two");
  EXPECT_EQ(files.Keep(3), 3u);
  std::string text;
  std::getline(std::ifstream(path), text);
  EXPECT_EQ(text, "onetwo");

  write(std::string(2 << 20, 'x'));
  EXPECT_EQ(files.Keep(2 << 20), 6u);
  EXPECT_NE(files.path(), path);
  write("new");
  EXPECT_EQ(files.Keep(3), 0u);
  EXPECT_EQ(RemoveProgramsFolder(folder), OkStatus());
}

}  // namespace cairn::jobs::tasks_test
