#include "src/services/mount/fuse/arguments.h"

#include <gmock/gmock.h>

#include "src/services/mount/fuse/mount_command.h"

namespace cairn::mount::arguments_test {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

Result<MountArguments> Read(const std::vector<std::string>& arguments) {
  static const frontend::Command kCommand = MountCommand();
  const Result<frontend::Invocation> call = frontend::Parse(kCommand, arguments);
  return call.ok() ? ReadMountArguments(*call) : call.status();
}

TEST(MountArguments, TakesOptionsAsFstabHasThem) {
  for (const char* endpoints : {"endpoints=a:1,https://b:2", "endpoints=\"a:1,https://b:2\""}) {
    const auto read = Read({"home", "/mnt", "-o",
                            std::string("defaults,_netdev,x-systemd.automount,") + endpoints +
                                ",noexec,user,user=ann:a=b,ro,sync-close=false,nofail"});
    ASSERT_TRUE(read.ok()) << read.status();
    EXPECT_THAT(TextsOf(read->cluster.endpoints), ElementsAre("http://a:1", "https://b:2"));
    EXPECT_THAT(read->kernel_options, ElementsAre("noexec"));
    EXPECT_EQ(read->cluster.password, "a=b");
    EXPECT_TRUE(read->read_only && !read->sync_close && !read->foreground);
  }
}

TEST(MountArguments, TheLastSettingCounts) {
  const auto read = Read({"-f", "-oro", "home", "--options=rw", "/mnt"});
  ASSERT_TRUE(read.ok()) << read.status();
  EXPECT_TRUE(read->foreground && !read->read_only && read->sync_close);
  EXPECT_EQ(read->name + read->folder, "home/mnt");
}

TEST(MountArguments, SyncImpliesDirsync) {
  for (const char* options : {"dirsync", "sync,noexec", "dirsync,async"})
    EXPECT_TRUE(Read({"home", "/mnt", "-o", options})->dirsync) << options;
  for (const char* options : {"defaults", "sync,async"})
    EXPECT_FALSE(Read({"home", "/mnt", "-o", options})->dirsync) << options;
}

TEST(MountArguments, TakesTheNameAsMountPassesIt) {
  EXPECT_EQ(Read({"/home", "/mnt"})->name, "home");
  EXPECT_EQ(Read({"cairn:home", "/mnt"})->name, "home");
  EXPECT_EQ(Read({"cairn:home", "/mnt"})->source, "cairn:home");
  EXPECT_EQ(Read({"cairn:/home", "/mnt"})->name, "home");
  for (const char* source : {"home:/a:/b/", "cairn:home://a:/./b"}) {
    EXPECT_EQ(Read({source, "/mnt"})->name, "home");
    EXPECT_EQ(Read({source, "/mnt"})->path, "/a:/b");
  }
  EXPECT_FALSE(Read({"home:/a/..", "/mnt"}).ok());
}

TEST(MountArguments, ASnapshotIsReadOnly) {
  for (const char* source : {"home@12:00", "/a@b/home@12:00", "cairn:home@12:00:/c@d"}) {
    const auto read = Read({source, "/mnt", "-o", "rw"});
    ASSERT_TRUE(read.ok()) << read.status();
    EXPECT_EQ(read->name + " " + read->snapshot, "home 12:00");
    EXPECT_TRUE(read->read_only);
  }
  EXPECT_EQ(Read({"/home@monday", "/mnt"})->source, "home@monday");
  EXPECT_EQ(Read({"home:/c@d", "/mnt"})->snapshot, "");
  EXPECT_FALSE(Read({"home@", "/mnt"}).ok());
}

TEST(MountArguments, ErrorsNameTheMistake) {
  const auto error = [](const std::vector<std::string>& arguments) {
    return Read(arguments).status().message();
  };
  EXPECT_THAT(error({"home"}), HasSubstr("NAME DIR"));
  EXPECT_THAT(error({"home", "/mnt", "-o"}), HasSubstr("-o needs a value"));
  EXPECT_THAT(error({"home", "/mnt", "-o", "uid=5"}), HasSubstr("no flag \"--uid\""));
  EXPECT_THAT(error({"home", "/mnt", "-o", "threads=5"}), HasSubstr("from 0 to 4"));
  EXPECT_THAT(error({"home", "/mnt", "--read-only=perhaps"}), HasSubstr("true or false"));
  EXPECT_THAT(error({"home", "/mnt", "--password-file", "/none"}), HasSubstr("--password-file"));
}

}  // namespace cairn::mount::arguments_test
