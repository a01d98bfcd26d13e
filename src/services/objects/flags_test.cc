#include "src/services/objects/flags.h"

#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "src/config/config.h"
#include "src/env/sim/process.h"
#include "src/env/sim/world.h"

namespace cairn::config::objects_flags_test {
namespace {

using Texts = std::vector<std::string>;

Result<ObjectsConfig> Read(Texts flags, bool writes_objects = false) {
  FlagTable table = ProcessFlags();
  table.Add(ObjectsFlags());
  flags.emplace_back("--data-dir=/srv/m1/");
  const FlagValues values = *ReadFlags(table, flags, {});
  Config config = *MakeConfig(values);
  config.writes_objects = writes_objects;
  return ReadObjects(values, &config);
}

// Where the data port listens, and what it advertises.
std::string DataPort(Texts flags) {
  flags.emplace_back("--disk=/d");
  const ObjectsConfig store = *Read(std::move(flags));
  return store.listen_data.at(0).text + " " +
         store.advertise_data.value_or(env::Address{"peer"}).text;
}

Texts WithPeerTls(const std::string& flag) {
  return {"--listen-peer-urls=https://10.0.0.1:2380",
          "--peer-cert-file=c",
          "--peer-key-file=k",
          "--peer-trusted-ca-file=ca",
          "--peer-cert-allowed-cn=member",
          flag};
}

TEST(ObjectsFlags, AWriterAloneGetsADiskBesideTheDataDirectory) {
  EXPECT_EQ(Read({})->disks, Texts());
  EXPECT_TRUE(Read({})->listen_data.empty());
  EXPECT_EQ(Read({}, /*writes_objects=*/true)->disks, Texts{"/srv/m1.objects"});
  EXPECT_EQ(Read({"--disk=/a", "--disk=/b", "--disk=/a/"})->disks, (Texts{"/a", "/b"}));
}

TEST(ObjectsFlags, DataLoopsFollowTheCoresAsFarAsMemoryAndDescriptorsAllow) {
  EXPECT_EQ(Read({})->data_loops, std::nullopt);
  EXPECT_EQ(Read({"--data-loops=8"})->data_loops, 8u);
  EXPECT_FALSE(Read({"--data-loops=0"}).ok());
  EXPECT_FALSE(Read({"--data-loops=many"}).ok());
  constexpr size_t kMuch = 1 << 30;
  EXPECT_EQ(UsualDataLoops(2, kMuch, kMuch), 1u);
  EXPECT_EQ(UsualDataLoops(32, kMuch, kMuch), 10u);
  EXPECT_EQ(UsualDataLoops(256, kMuch, kMuch), 16u);
  EXPECT_EQ(UsualDataLoops(32, 64 << 20, kMuch), 2u);
  EXPECT_EQ(UsualDataLoops(32, kMuch, 200), 1u);
}

TEST(ObjectsFlags, ANewDefaultDiskStaysOnTheVolumeAndAnOldOneStaysWhereItIs) {
  env::sim::World world(1);
  env::sim::Host& host = world.AddHost("m");
  host.disk().mount_points() = {"/new", "/old"};
  env::FileSystem& files = host.Start([](env::sim::Process&) {}).env().files;
  ASSERT_EQ(files.CreateDirectories("/old.objects"), OkStatus());
  EXPECT_EQ(PlaceDefaultDisk(files, "/old"), "/old.objects");
  EXPECT_EQ(PlaceDefaultDisk(files, "/new/m1"), "/new/m1.objects");
  EXPECT_EQ(PlaceDefaultDisk(files, "/new"), "/new/objects");
  // To add a disk, the operator must be able to name that one too.
  EXPECT_TRUE(Read({"--disk=/srv/m1/objects", "--disk=/b"}).ok());
  EXPECT_EQ(CheckDiskPlace(files, "/new", "/new/objects"), OkStatus());
  EXPECT_FALSE(CheckDiskPlace(files, "/new", "/new/other").ok());
  EXPECT_FALSE(CheckDiskPlace(files, "/new/m1", "/new/m1/objects").ok());
  ASSERT_EQ(files.CreateDirectories("/new/objects/extents"), OkStatus());
  host.disk().mount_points().clear();
  EXPECT_EQ(PlaceDefaultDisk(files, "/new"), "/new/objects") << "also if the folder is copied";
}

TEST(ObjectsFlags, TheDataPortFollowsThePeerAddress) {
  EXPECT_EQ(DataPort({}), "localhost:0 peer");
  EXPECT_EQ(DataPort({"--listen-peer-urls=http://localhost:1,http://10.0.0.1:2",
                      "--initial-advertise-peer-urls=http://m1:2"}),
            "10.0.0.1:0 peer");
  EXPECT_EQ(DataPort(WithPeerTls("--name=a")), "tls:10.0.0.1:0 peer");
  EXPECT_EQ(DataPort({"--listen-data-urls=http://0.0.0.0:7"}), "0.0.0.0:7 peer");
  EXPECT_EQ(DataPort({"--listen-data-urls=http://127.0.0.1:7,http://192.168.0.1:7"}),
            "192.168.0.1:7 192.168.0.1:7");
  EXPECT_EQ(DataPort({"--listen-data-urls=http://10.1.0.1:7", "--advertise-data-url=http://a:8"}),
            "10.1.0.1:7 a:8");
}

TEST(ObjectsFlags, TheDataPortTakesAnyCertificateOfThePeersAuthority) {
  const tls::Settings data = Read(WithPeerTls("--disk=/d"))->data_tls;
  EXPECT_TRUE(data.AsksForCertificates());
  EXPECT_TRUE(data.allowed_common_names.empty());
}

TEST(ObjectsFlags, WrongValuesSayWhatToDo) {
  const std::vector<std::pair<Texts, std::string>> cases = {
      {{"--disk=/srv/m1/disk"}, "a folder elsewhere"},
      {{"--disk=/srv/m1"}, "a folder elsewhere"},
      {{"--repair-after=-1s"}, "below zero"},
      {{"--advertise-data-url=http://a:8"}, "needs --listen-data-urls"},
      {{"--listen-data-urls=https://10.0.0.1:7"}, "--peer-cert-file"},
      {WithPeerTls("--listen-data-urls=http://10.0.0.1:7"), "write https://"}};
  for (const auto& [flags, advice] : cases) {
    const std::string message = Read(flags).status().message();
    EXPECT_NE(message.find(advice), std::string::npos) << flags.back() << ": " << message;
  }
}

}  // namespace
}  // namespace cairn::config::objects_flags_test
