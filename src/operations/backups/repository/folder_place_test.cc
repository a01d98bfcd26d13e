// Two machines share a repository's folder, as over NFS.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <functional>
#include <set>
#include <utility>

#include "src/env/forwarding_file_system.h"
#include "src/env/posix/file.h"
#include "src/operations/backups/repository/cipher.h"
#include "src/operations/backups/repository/place.h"

namespace cairn::backup::folder_place_test {
namespace {

using ::testing::ElementsAre;

// It remembers a missing name until it lists that name's folder.
class NfsClient final : public env::ForwardingFileSystem {
 public:
  using ForwardingFileSystem::ForwardingFileSystem;

  Result<std::unique_ptr<env::File>> Open(const std::string& path, env::OpenMode mode) override {
    if (mode == env::OpenMode::kRead && !Exists(path)) return Status(StatusCode::kNotFound, path);
    return inner().Open(path, mode);
  }
  bool Exists(const std::string& path) override {
    if (path != env::ParentOf(path) && !Exists(env::ParentOf(path))) return false;
    if (!inner().Exists(path)) missing_.insert(path);
    return !missing_.contains(path);
  }
  Status CreateDirectories(const std::string& path) override {
    std::erase_if(missing_, [&](const std::string& each) { return path.starts_with(each); });
    return inner().CreateDirectories(path);
  }
  Result<std::vector<std::string>> List(const std::string& path) override {
    if (!Exists(path)) return Status(StatusCode::kNotFound, path);
    ++listings;
    std::erase_if(missing_, [&](const std::string& each) { return env::ParentOf(each) == path; });
    return inner().List(path);
  }
  Status Rename(const std::string& from, const std::string& to) override {
    if (before_rename) std::exchange(before_rename, nullptr)();
    return inner().Rename(from, to);
  }
  Result<std::unique_ptr<env::FileLock>> Lock(const std::string& path) override {
    if (!has_locks) return Status(StatusCode::kInternal, "No locks available");
    return inner().Lock(path);
  }

  int listings = 0;
  bool has_locks = true;
  std::function<void()> before_rename;

 private:
  std::set<std::string> missing_;
};

class SharedFolderTest : public ::testing::Test {
 protected:
  ~SharedFolderTest() override { std::filesystem::remove_all(top_); }
  std::string Read(const std::string& name) {
    const Result<std::string> bytes = ours_->Get(name, 0, 100);
    return bytes.ok() ? *bytes : "none";
  }

  const std::string top_ = ::testing::TempDir() + "folder-place-" + std::to_string(RandomNumber());
  env::posix::PosixFileSystem server_;
  NfsClient client_{server_};
  const std::unique_ptr<Place> ours_ = FolderPlace(client_, top_ + "/repo", [] { return false; });
  const std::unique_ptr<Place> theirs_ = FolderPlace(server_, top_ + "/repo", [] { return false; });
};

TEST_F(SharedFolderTest, ANameThatWasMissingIsLookedUpAgain) {
  for (const std::string name : {"config", "sites/a", "sites/b"}) {
    EXPECT_EQ(Read(name), "none");
    ASSERT_EQ(theirs_->Put(name, "theirs"), OkStatus());
    EXPECT_EQ(Read(name), "theirs");
  }
  client_.listings = 0;
  EXPECT_EQ(Read("sites/b"), "theirs");
  EXPECT_EQ(client_.listings, 0);

  EXPECT_THAT(*ours_->List("backups"), ElementsAre());
  EXPECT_EQ(Read("backups/1"), "none");
  ASSERT_EQ(theirs_->Put("backups/1", "theirs"), OkStatus());
  EXPECT_THAT(*ours_->List("backups"), ElementsAre("1"));

  EXPECT_EQ(Read("sites/c"), "none");
  ASSERT_EQ(theirs_->Put("sites/c", "theirs"), OkStatus());
  EXPECT_EQ(ours_->PutIfAbsent("sites/c", "ours"), OkStatus());
  EXPECT_EQ(Read("sites/c"), "theirs");
}

TEST_F(SharedFolderTest, TwoWritersOfOneNameEachHaveADraft) {
  client_.before_rename = [this] {
    EXPECT_THAT(*theirs_->List("sites"), ElementsAre());
    EXPECT_EQ(theirs_->Put("sites/a", "theirs, and longer"), OkStatus());
  };
  EXPECT_EQ(ours_->Put("sites/a", "ours"), OkStatus());
  EXPECT_EQ(Read("sites/a"), "ours");
  EXPECT_THAT(*server_.List(top_ + "/repo/sites"), ElementsAre("a"));
}

TEST_F(SharedFolderTest, ALockMattersOnlyWhileAnotherWriterHasIt) {
  ASSERT_EQ(theirs_->Put("config", "theirs"), OkStatus());
  const auto lock = server_.Lock(top_ + "/repo/lock");
  EXPECT_EQ(ours_->PutIfAbsent("config", "ours"), OkStatus());
  EXPECT_EQ(ours_->PutIfAbsent("other", "ours").code(), StatusCode::kUnavailable);
  client_.has_locks = false;
  EXPECT_EQ(ours_->PutIfAbsent("other", "ours"), OkStatus());
  EXPECT_EQ(Read("config") + Read("other"), "theirsours");
}

}  // namespace
}  // namespace cairn::backup::folder_place_test
