#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "src/cluster/archive/archive_harness.h"
#include "src/cluster/archive/saved_records.h"
#include "src/store/mvcc/tables/tables_harness.h"

namespace cairn::archive::archive_test {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

class ArchiveTest : public ::testing::Test {
 protected:
  ArchiveTest() {
    for (int i = 0; i < 12; ++i) source_.Put("k" + std::to_string(i % 5), "v" + std::to_string(i));
    source_.Put(std::string("k1\0x", 4), "with a zero");
    source_.Delete("k2");
  }

  void SetSystem(std::string_view name, std::string_view value) {
    mvcc::WriteTxn& txn = source_.store().Begin(source_.next());
    txn.SetSystem(name, value);
    txn.SetRecord("own", value);
    txn.Commit();
  }

  // Loads the first store into `loaded_`, and reads the rest.
  Status Load(const std::string& bytes, uint64_t bump_revision = 0) {
    auto reader = Reader::Open("night.bak", InputOfBytes(bytes));
    if (!reader.ok()) return reader.status();
    if (Status s = reader->NextStore().status(); !s.ok()) return s;
    loaded_.reset();
    env::sim::Process& process = target_.emplace().process();
    auto files = mvcc::tables::Open(process.env().files, mvcc::tables::kTestSet);
    if (Status s = LoadState(*reader, **files, bump_revision).status(); !s.ok()) return s;
    if (Status s = reader->NextStore().status(); !s.ok()) return s;
    loaded_ = *mvcc::Store::Open(process, *std::move(files), {});
    return OkStatus();
  }
  std::string Saved(StateSaver::SaveRecord save = {}) {
    return ArchiveOf({{.name = "default", .pieces = PiecesOf(source_, std::move(save))}});
  }

  mvcc::StoreHarness source_{1};
  std::optional<mvcc::tables::Machine> target_;
  std::unique_ptr<mvcc::Store> loaded_;
};

TEST_F(ArchiveTest, AStoreComesBackWithItsHistoryAndRecords) {
  SetSystem("kind/own", "record");
  ASSERT_EQ(Load(Saved()), OkStatus());
  EXPECT_EQ(*loaded_->Hash(), *source_.store().Hash());
  EXPECT_EQ(loaded_->applied(), source_.store().applied());
  EXPECT_EQ(loaded_->stats().keys, 5);
  EXPECT_FALSE(loaded_->was_rebuilt());
  for (const char* key : {"k0", "k1", "k2"})
    EXPECT_EQ(*mvcc::Ask(*loaded_, {.keys = {key, ""}}), source_.Range({.keys = {key, ""}}));
  int changes = 0;
  EXPECT_TRUE(loaded_->Changes({2, 0}, 15, 1 << 20, [&](const mvcc::Change&) { ++changes; }).ok());
  EXPECT_EQ(changes, 14);
}

TEST_F(ArchiveTest, WhatACompactionHidesIsNotInTheFile) {
  source_.Put("gone", "an old password");
  source_.Delete("gone");
  source_.Put("k0", "new");
  EXPECT_THAT(Saved(), HasSubstr("an old password"));
  source_.Compact(source_.store().revision());
  const std::string bytes = Saved();
  EXPECT_THAT(bytes, Not(HasSubstr("an old password")));
  ASSERT_EQ(Load(bytes), OkStatus());
  EXPECT_EQ(*loaded_->Hash(), *source_.store().Hash());
}

TEST_F(ArchiveTest, TheKindChangesItsRecordsAndThoseOfTheClusterAreLeftOut) {
  for (const char* name : {"conf", "member/1", "version/cluster", "stores", "config"})
    SetSystem(name, "old");
  ASSERT_EQ(Load(Saved([](std::string_view, std::string_view) { return "new"; })), OkStatus());
  std::vector<std::string> records;
  loaded_->VisitSystem("", [&](std::string_view name, std::string_view value) {
    records.push_back(std::string(name) + "=" + std::string(value));
  });
  EXPECT_THAT(records, ::testing::ElementsAre("config=new"));
}

TEST_F(ArchiveTest, TheRevisionCanBeRaised) {
  ASSERT_EQ(Load(Saved(), 1000), OkStatus());
  EXPECT_EQ(loaded_->revision(), 1015);
  EXPECT_EQ(loaded_->compacted_revision(), 1015);
  EXPECT_EQ(Load(Saved(), UINT64_MAX).code(), StatusCode::kInvalidArgument);
}

TEST_F(ArchiveTest, EachCutAndEachChangedByteIsRefused) {
  const std::string whole = Saved();
  for (size_t at = 0; at < whole.size(); ++at) {
    std::string changed = whole;
    changed[at] = static_cast<char>(changed[at] ^ 0x10);
    EXPECT_THAT(Load(changed).message(), HasSubstr("night.bak")) << at;
    EXPECT_THAT(Load(whole.substr(0, at)).message(), HasSubstr("night.bak")) << at;
  }
  EXPECT_THAT(Load(whole + whole).message(), HasSubstr("other bytes follow its end"));
}

// Their checksums are right.
TEST_F(ArchiveTest, ImpossiblePiecesAndStoresAreRefused) {
  const std::vector<std::string> pieces = PiecesOf(source_);
  std::vector<std::string> swapped = pieces, unfinished = pieces;
  std::swap(swapped[0], swapped[1]);
  unfinished.pop_back();
  for (const auto& wrong : {swapped, unfinished, {"\x01garbage"}, {"\x09"}}) {
    EXPECT_EQ(Load(ArchiveOf({{.name = "default", .pieces = wrong}})).code(),
              StatusCode::kDataLoss);
  }
  for (const char* name : {"default", "../up", ""}) {
    EXPECT_EQ(Load(ArchiveOf({{.name = "default", .pieces = pieces}, {.name = name}})).code(),
              StatusCode::kDataLoss);
  }
}

TEST_F(ArchiveTest, SavedRecordsAreTheNewestAndLeaveNoFile) {
  for (int i = 10; i < 40; ++i) source_.Put("large" + std::to_string(i), std::string(5000, 'x'));
  SetSystem("name", "value");
  auto reader = Reader::Open("night.bak", InputOfBytes(Saved()));
  ASSERT_TRUE(reader->NextStore().ok());
  env::FileSystem& files = target_.emplace().process().env().files;
  ASSERT_TRUE(files.CreateDirectories("/scratch").ok());
  const auto keep = [](std::string_view key, std::string_view) { return key != "k3"; };
  const auto records = SavedRecords::Load(*reader, files, "/scratch", keep);
  EXPECT_TRUE(files.List("/scratch")->empty());
  EXPECT_EQ(*records->Get("k1"), "v11");
  for (const char* key : {"k", "k2", "k3", "z"}) EXPECT_EQ(*records->Get(key), std::nullopt);
  EXPECT_EQ(records->system().at("name"), "value");
  std::string seen;
  const auto visit = [&](std::string_view key, std::string_view value) {
    seen += key.back();
    return *records->Get(key) == value;
  };
  EXPECT_TRUE(records->Scan("large2", visit, "large21").ok());
  EXPECT_EQ(seen, "123456789");
}

TEST_F(ArchiveTest, OtherFilesAreNamedForWhatTheyAre) {
  EXPECT_THAT(Load("\x1f\x8b and so on").message(), HasSubstr("gunzip"));
  EXPECT_THAT(Load("ZKSN").message(), HasSubstr("cairn import-zookeeper"));
  EXPECT_THAT(Load(std::string(16, '\0') + "\xed\xda\x0c\xed").message(),
              HasSubstr("regular file"));
  cairnpb::BackupHead head;
  head.set_format_version(1000);
  EXPECT_THAT(Load(Writer().Begin(head)).message(), HasSubstr("newer release"));
}

}  // namespace
}  // namespace cairn::archive::archive_test
