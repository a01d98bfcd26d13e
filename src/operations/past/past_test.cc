#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <map>

#include "src/cluster/archive/parts.h"
#include "src/operations/backups/backup_harness.h"
#include "src/operations/past/answer.h"
#include "src/operations/past/copier.h"
#include "src/services/mount/machine/commands.h"
#include "src/services/mount/machine/stored.h"

namespace cairn::past::past_test {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using Records = std::map<std::string, std::string>;

constexpr int64_t kNineMs = 1'799'139'600'000;  // 2027-01-05T09:00Z
constexpr int64_t kHourMs = 3'600'000;

TEST(PastName, ReadsTheSpellingOfPermissions) {
  for (const char* text : {"store:default", "store:default//a/", "bucket:b/a//..", "zookeeper:/",
                           "zookeeper:/a/b", "fs:home", "fs:home/a b", "volume:db"})
    EXPECT_EQ(Name::Parse(text)->Text(), text);
  EXPECT_EQ(Name::Parse("store:default//a")->path, "/a");
  EXPECT_EQ(Name::Parse("fs:home:/a//./b/")->Text(), "fs:home/a/b");
  for (const char* text : {"", "home", "fs:", "fs:/a", "fs:home/../x", "zookeeper:a", "volume:db/a",
                           "zookeeper:/a/../b", "disk:1"})
    EXPECT_EQ(Name::Parse(text).status().code(), StatusCode::kInvalidArgument) << text;
}

TEST(PastName, ReadsTimesAsPeopleWriteThem) {
  const int64_t now = kNineMs + 36 * kHourMs;
  for (const char* text : {"36h", "1d12h", "1.5d", "36h ago", "-36h", " 2160m", "2027-01-05T09:00Z",
                           "2027-01-05 10:00+01:00"})
    EXPECT_EQ(*ParseTime(text, now), kNineMs) << text;
  EXPECT_TRUE(ParseTime("2027-01-05 09:00", now).ok());
  EXPECT_EQ(*ParseTime(TimeText(kNineMs + 7), now), kNineMs + 7);
  for (const char* text : {"", "1", "d", "yesterday", "inf", "9999w", "2027-13-01"})
    EXPECT_THAT(ParseTime(text, now).status().message(), HasSubstr("neither")) << text;
  EXPECT_THAT(ParseTime("2028-01-05T09:00Z", now).status().message(), HasSubstr("future"));
}

Origin NewestNoteAt(const RevisionTimes& times, int64_t at_ms) {
  Origin newest;
  for (const Origin& each : times.Moments(1, at_ms)) {
    if (each.time_ms <= at_ms) newest = each;
  }
  return newest;
}

TEST(RevisionTimes, ThinOutWithTheirAgeAndAreNeverTooNew) {
  constexpr int64_t kSeconds = 86'400;
  RevisionTimes times;
  for (int64_t second = 1; second <= kSeconds; ++second)
    times.Note({1, 7, second, 0, second * 1000});
  EXPECT_LT(times.Moments(1, 0).size(), 1500U);
  const RevisionTimes loaded(times.Encode());
  for (int64_t second = 1; second <= kSeconds; second += 97) {
    const int64_t revision = NewestNoteAt(loaded, second * 1000).number;
    EXPECT_LE(revision, second);
    EXPECT_LE(second - revision, (kSeconds - second) / RevisionTimes::kAgePerGap + 1);
  }
  EXPECT_TRUE(RevisionTimes(times.Encode() + "x").Moments(1, 0).empty());
}

TEST(RevisionTimes, ClaimOnlyWhatTheMemberHasSeen) {
  RevisionTimes times;
  for (const int64_t time_ms : {1000, 2000, 60'000}) times.Note({1, 7, 5, 0, time_ms});
  EXPECT_EQ(NewestNoteAt(times, 1500).time_ms, 1500);
  EXPECT_EQ(NewestNoteAt(times, 30'000).time_ms, 2000);
  times.Note({1, 7, 3, 0, 61'000});  // a replay
  EXPECT_EQ(NewestNoteAt(times, 61'000).number, 5);
  times.Note({1, 7, 8, 0, 50'000});  // the clock is set back
  EXPECT_EQ(NewestNoteAt(times, 61'000).number, 8);
  times.Note({1, 7, 9, 8, 62'000});  // a compaction
  EXPECT_EQ(NewestNoteAt(times, 2000).number, 0);
  times.Note({1, 8, 2, 0, 63'000});  // a restore
  EXPECT_EQ(times.Moments(1, 0).size(), 1U);
}

class CountingPlace final : public backup::Place {
 public:
  CountingPlace(backup::MemoryFiles& files, uint64_t* read) : place_(files, nullptr), read_(read) {}

  Status Put(const std::string& name, std::string_view bytes) override {
    return place_.Put(name, bytes);
  }
  Status PutIfAbsent(const std::string& name, std::string_view bytes) override {
    return place_.PutIfAbsent(name, bytes);
  }
  Result<std::string> Get(const std::string& name, uint64_t offset, uint64_t length) override {
    Result<std::string> bytes = place_.Get(name, offset, length);
    if (bytes.ok()) *read_ += bytes->size();
    return bytes;
  }
  Result<std::vector<std::string>> List(const std::string& folder) override {
    return place_.List(folder);
  }
  Status Remove(const std::string& name) override { return place_.Remove(name); }

 private:
  backup::MemoryPlace place_;
  uint64_t* read_;
};

class PastBackups : public ::testing::Test {
 protected:
  std::unique_ptr<backup::Repository> Open() {
    return *backup::Repository::Open(std::make_unique<CountingPlace>(files_, &read_), "test", "",
                                     backup::Repository::Mode::kOpenOrCreate);
  }

  // A backup of the store `home`, an hour after the last one. `bytes` fill the extent 1.
  void Save(std::string_view kind, const Records& records, std::string_view bytes = "",
            uint64_t cluster = 1) {
    const std::unique_ptr<backup::Repository> repository = Open();
    backup::NewPacks packs{*repository};
    backup::BlobReader blobs(*repository);
    backup::TreeWriter store(packs, blobs, {}), windows(packs, blobs, {});
    std::string key, value;
    for (const auto& [name, contents] : records) {
      mvcc::EncodeVersionKey(name, {2, 0}, &key);
      mvcc::EncodeVersion({2, 1, 0}, contents, &value);
      ASSERT_EQ(store.Add(static_cast<char>(archive::kVersionsPart) + key, value), OkStatus());
    }
    backup::PartWriter part(packs);
    for (uint32_t block = 0; block < bytes.size() / objects::kBlockDataBytes; ++block)
      part.Add(block,
               bytes.substr(size_t{block} * objects::kBlockDataBytes, objects::kBlockDataBytes));
    ASSERT_EQ(windows.Add(backup::WindowKey({1, 1}, 0), backup::EncodeParts({*part.Finish()})),
              OkStatus());
    cairnpb::BackupStore described;
    described.set_group(5);
    described.set_kind(std::string(kind));
    backup::Manifest manifest;
    manifest.id = {++saved_, packs.run};
    manifest.unix_seconds = kNineMs / 1000 + 3600 * static_cast<int64_t>(saved_);
    manifest.cluster = cluster;
    manifest.stores.push_back({"home", described.SerializeAsString(), "", 0, *store.Finish()});
    manifest.windows = *windows.Finish();
    ASSERT_EQ(repository->Write(manifest, backup::kDone), OkStatus());
  }

  Session Begin(const Permit& permit = {}) {
    backup::Manifest newest;
    newest.id = {UINT64_MAX, 0};
    newest.cluster = 1;
    const auto backups =
        std::make_shared<Backups>(Open(), newest, [](const auto&) { return backup::SavedKeys(); });
    const auto ask = [backups, permit](const PastQuery& query) {
      return AnswerQuery({.backups = [&] { return backups.get(); }}, query,
                         *Name::Parse(query.name), permit);
    };
    return {ask, {}, [this](const std::string& line) { told_.push_back(line); }};
  }

  // The bytes, or else the error.
  std::string Cat(const std::string& text, int64_t at_ms = 0, const Permit& permit = {}) {
    const Session session = Begin(permit);
    const Name name = *Name::Parse(text);
    const Result<ItemVersion> found = session.Find(name, at_ms);
    if (!found.ok()) return found.status().message();
    std::string all;
    const auto take = [&all](uint64_t offset, std::string_view bytes) {
      all.resize(offset);
      all += bytes;
      return OkStatus();
    };
    const Status read = session.Read(name, found->origin, found->item, take);
    return read.ok() ? all : read.message();
  }

  backup::MemoryFiles files_;
  uint64_t read_ = 0, saved_ = 0;
  std::vector<std::string> told_;
};

TEST_F(PastBackups, OneSmallFileOf200000TakesUnder5MB) {
  using mount::KeyOf, mount::Table;
  constexpr uint64_t kFiles = 200'000, kFolders = 100;
  constexpr uint32_t kFileBytes = 40;
  const std::string bytes =
      backup::Noise(1, size_t{backup::kWindowBlocks} * objects::kBlockDataBytes);
  Records records;
  const auto add = [&](uint64_t parent, const std::string& name, uint64_t ino,
                       mount::FileType type) {
    const auto time = static_cast<int64_t>(Random(ino).Next() >> 4);
    const mount::Inode inode{.mode = mount::ModeOf(type, 0755), .size = kFileBytes, .mtime = time};
    records[KeyOf(Table::kNodes, ino)] = codec::Encode(mount::Node{inode});
    records[mount::EntryKey(mount::Ino(parent), name)] =
        codec::Encode(mount::Entry{mount::Ino(ino), type});
  };
  add(0, "", mount::kRootIno.value, mount::FileType::kDirectory);
  for (uint64_t folder = 0; folder < kFolders; ++folder)
    add(mount::kRootIno.value, std::to_string(folder), 2 + folder, mount::FileType::kDirectory);
  for (uint32_t file = 0; file < kFiles; ++file) {
    const uint64_t ino = 1000 + file;
    add(2 + file % kFolders, "file-" + std::to_string(file), ino, mount::FileType::kRegular);
    records[KeyOf(Table::kChunks, ino, 0)] =
        codec::Encode(mount::Chunk{{0, kFileBytes, false, ino}});
    records[KeyOf(Table::kSegments, ino)] =
        codec::Encode(mount::Segment{{{1, 1}, file * kFileBytes, kFileBytes}, kFileBytes});
  }
  Save(mount::kStoreKind, records, bytes);
  uint64_t stored = 0;
  for (const auto& [name, contents] : files_) stored += contents.size();
  ASSERT_GT(stored, 10'000'000U);

  // The second one spans two frames.
  for (const size_t file : {0U, 6540U, 123'456U, 199'999U}) {
    read_ = 0;
    EXPECT_EQ(Cat("fs:home/" + std::to_string(file % kFolders) + "/file-" + std::to_string(file)),
              bytes.substr(file * kFileBytes, kFileBytes));
    EXPECT_LT(read_, 5'000'000U);
  }
  EXPECT_EQ(Begin()
                .List(*Name::Parse("fs:home/7"), Begin().Find(*Name::Parse("fs:home"), 0)->origin)
                ->size(),
            kFiles / kFolders);
}

TEST_F(PastBackups, AWrongTimeOrPathNamesTheNearestTimes) {
  Save("etcd", {{"a", "first"}});
  Save("etcd", {{"b", ""}});
  Save("etcd", {{"a", "of a trial cluster"}}, "", 2);
  Save("etcd", {{"a", "last"}});
  EXPECT_EQ(Cat("store:home/a", kNineMs + kHourMs), "first");
  EXPECT_EQ(Cat("store:home/a"), "last");
  EXPECT_EQ(Cat("store:home/a", kNineMs + 3 * kHourMs),
            "\"store:home/a\" is not in the backup 2, as of 2027-01-05T11:00:00Z; the nearest with "
            "it: 2027-01-05T10:00:00Z (the backup 1) and 2027-01-05T13:00:00Z (the backup 4)");
  EXPECT_THAT(
      Cat("store:home/a", kNineMs),
      HasSubstr("as old as 2027-01-05T09:00:00Z; the nearest with it: 2027-01-05T10:00:00Z"));
  EXPECT_THAT(Cat("store:home/typo"),
              HasSubstr("no state from 2027-01-05T10:00:00Z to 2027-01-05T13:00:00Z has it"));
  EXPECT_THAT(Cat("volume:home"), HasSubstr("is not in the backup 4"));
}

TEST_F(PastBackups, AUserGetsNothingOfAnEarlierStoreOfThatName) {
  Save("etcd", {{"a", "secret"}, {"a/b", "below"}});
  EXPECT_EQ(Cat("store:home/a", 0, {false, {true, true}, {5}}), "secret");
  EXPECT_THAT(Cat("store:home/a", 0, {false, {true, true}, {6}}), HasSubstr("is not in"));
  EXPECT_THAT(Cat("store:home/a", 0, {false, {false, true}, {5}}), HasSubstr("may not read"));
}

TEST_F(PastBackups, ARepositoryThatVanishesIsNotTakenForAWrongName) {
  Save("etcd", {{"a", "first"}});
  const Session session = Begin();
  const Name name = *Name::Parse("store:home/a");
  ASSERT_TRUE(session.Find(name, 0).ok());
  files_.clear();
  EXPECT_THAT(session.Find(name, 0).status().message(), HasSubstr("is it mounted?"));
}

TEST_F(PastBackups, VersionsGoOnAcrossPages) {
  for (int number = 0; number < 20; ++number) Save("etcd", {{"a", number < 3 ? "old" : "new"}});
  const auto versions = Begin().Versions(*Name::Parse("store:home/a"), 0);
  std::vector<uint64_t> backups;
  for (const ItemVersion& each : *versions) backups.push_back(each.origin.backup);
  EXPECT_THAT(backups, ElementsAre(4U, 1U));
}

TEST_F(PastBackups, ACopyStaysInItsFolderAndOverwritesNothingUnasked) {
  namespace fs = std::filesystem;
  const fs::path top =
      fs::path(::testing::TempDir()) / ("past-" + std::to_string(backup::RandomNumber()));
  fs::create_directories(top / "out");
  fs::create_directories(top / "beside");
  fs::create_directory_symlink(top / "beside", top / "out/linked");
  fs::create_symlink(top / "beside/file", top / "out/link");
  std::ofstream(top / "out/kept") << "mine";
  Save("etcd", {{"../up", "1"},
                {"/root/x", "2"},
                {"a", "3"},
                {"a/b", "4"},
                {"a//b", "5"},
                {"a/..", "6"},
                {"kept", "7"},
                {"link", "8"},
                {"linked/x", "9"},
                {std::string("nul\0x", 5), "10"}});
  const auto copy = [&](bool overwrite) {
    const Session session = Begin();
    const Name name = *Name::Parse("store:home");
    const ItemVersion found = *session.Find(name, 0);
    Copier copier(session, found.origin, overwrite, [](const Copier::Counts&) {});
    EXPECT_EQ(copier.Copy(name, found.item, *env::posix::Folder::Open(top), "out"), OkStatus());
    std::map<std::string, std::string> contents;
    for (const fs::directory_entry& each : fs::recursive_directory_iterator(top)) {
      if (each.is_regular_file())
        std::ifstream(each.path()) >> contents[each.path().lexically_relative(top)];
    }
    return std::pair(copier.counts(), contents);
  };
  Records expected = {
      {"out/root/x", "2"}, {"out/a/.data", "3"}, {"out/a/b", "4"}, {"out/kept", "mine"}};
  const auto [counts, contents] = copy(false);
  EXPECT_EQ(contents, expected);
  EXPECT_EQ(counts.failed, 4U);
  EXPECT_EQ(counts.kept, 3U);
  EXPECT_EQ(told_.size(), 7U);
  expected["out/kept"] = "7";
  EXPECT_EQ(copy(true).second, expected);
  fs::remove_all(top);
}

}  // namespace
}  // namespace cairn::past::past_test
