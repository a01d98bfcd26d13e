#include "src/services/mount/machine/fill.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "src/services/mount/cleaner/fsck.h"
#include "src/services/mount/machine/machine.h"
#include "src/services/mount/machine/origin.h"
#include "src/services/mount/machine/sources.h"
#include "src/store/lease/lessor.h"
#include "src/store/mvcc/store_harness.h"

namespace cairn::mount::fill_test {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

const Inode kFolder{.mode = ModeOf(FileType::kDirectory, 0750)};
const Inode kFile{.mode = ModeOf(FileType::kRegular, 0640), .size = 4 << 20, .stored = 4 << 20};
const cmd::Fill::Name kRoot{kRootIno, "", kRootIno, kFolder};

struct FileSystem {
  Status Run(const Command& command) {
    apply::Context context(store, files.next(), ClusterId(7), NodeId(1), true, 1000, 1 << 20,
                           stats);
    const auto reply = applier->Apply(context, kMountCommand, EncodeCommand(command).substr(1));
    EXPECT_EQ(context.store_failure, OkStatus());
    context.txn().Commit();
    return reply.status();
  }
  Status Complete() {
    return Run(
        cmd::Fill{.number = ReadFillNeed(store)->progress.number + 1, .cluster = 7, .life = 1});
  }
  // Each command comes twice, with other segments, as after a lost answer.
  void CopyFrom(FileSystem& other, std::string_view path) {
    const Origin origin = *Origin::At(View(other.store, 0), View(other.store, 0), path);
    uint64_t claimed = 0;
    for (FillNeed need; !need.finished; need = *ReadFillNeed(store)) {
      cmd::Fill part = *origin.Next(need, kChunkBytes);
      EXPECT_LT(part.cursor.size(), 2000u);
      for (int i = 0; i < 2; ++i) {
        for (NewSegment& segment : part.segments) segment.number = ++claimed;
        ASSERT_EQ(Run(part), OkStatus());
      }
    }
    EXPECT_EQ(Complete(), OkStatus());
    EXPECT_THAT(Check(), IsEmpty());
  }
  std::string PlacesOf(Ino ino) {
    std::string text;
    const auto sources = FindSources(store, ino, 0, 4 << 20);
    for (const Source& source : *sources) {
      if (const auto* zeros = std::get_if<Zeros>(&source)) codec::Append(&text, zeros->length);
      if (const auto* bytes = std::get_if<SharedBytes>(&source)) text += bytes->view();
      if (const auto* slice = std::get_if<objects::Slice>(&source)) codec::Append(&text, *slice);
    }
    return text;
  }
  std::vector<std::string> Check() { return Fsck::Run(store, nullptr)->lines; }
  const Head& head() const { return Machine::Of(*applier).head(); }

  mvcc::StoreHarness files{1};
  mvcc::Store& store = files.store();
  lease::Lessor lessor{store};
  alarm::Alarms alarms{store};
  apply::Stats stats;
  std::unique_ptr<apply::KindApplier> applier = *Machine::Open(store, lessor, alarms);
};

TEST(Fill, OnlyTheLastOneOpensTheFileSystem) {
  FileSystem fs;
  EXPECT_EQ(fs.Run(cmd::Fill()), OkStatus());
  EXPECT_EQ(fs.Run(cmd::Open{7, 1}).code(), StatusCode::kUnavailable);
  EXPECT_EQ(fs.Complete().code(), StatusCode::kDataLoss);
  EXPECT_EQ(fs.Run(cmd::Fill{.number = 1, .names = {kRoot}}), OkStatus());
  EXPECT_EQ(fs.Run(cmd::Fill{.number = 3, .cluster = 7, .life = 1}), OkStatus());
  EXPECT_EQ(fs.Run(cmd::Attach{.cluster = 7, .lease_seconds = 1}).code(), StatusCode::kUnavailable);
  EXPECT_THAT(fs.Check(), ElementsAre(HasSubstr("incomplete")));
  EXPECT_EQ(fs.Run(cmd::Fill{.number = 2, .cluster = 7, .life = 1}), OkStatus());
  EXPECT_EQ(fs.head().cluster, 7u);
  EXPECT_EQ(fs.Run(cmd::Fill{.number = 1, .names = {{kRootIno, "late", Ino(9), kFile}}}),
            OkStatus());
  EXPECT_EQ(fs.head().counts.inodes, 1u);
  EXPECT_THAT(fs.Check(), IsEmpty());
}

TEST(Fill, OneThatDoesNotFitChangesNothing) {
  FileSystem fs;
  const cmd::Fill::Name file{kRootIno, "f", Ino(2), kFile}, folder{kRootIno, "d", Ino(3), kFolder};
  EXPECT_EQ(fs.Run(cmd::Fill{.number = 1, .names = {kRoot, file}}), OkStatus());
  const Head before = fs.head();
  std::vector<cmd::Fill> misfits = {
      {.names = {folder, file}},
      {.names = {folder, {Ino(3), "cycle", Ino(3), kFolder}}},
      {.names = {{Ino(2), "in a file", Ino(4), kFile}}},
      {.names = {{Ino(5), "nowhere", Ino(4), kFile}}},
      {.inline_ranges = {{Ino(2), kFile.size, 1}}, .inline_data = "x"},
      {.ranges = {{Ino(2), 0, 1}}}};
  for (cmd::Fill& fill : misfits) {
    fill.number = 2;
    EXPECT_FALSE(fs.Run(fill).ok());
    EXPECT_EQ(fs.head(), before);
  }
}

TEST(Fill, AnOriginIsCopiedWholeOrFromOneFolder) {
  FileSystem origin, whole, folder;
  const auto ino = [](uint64_t n) { return MakeIno(SessionId(5), n); };
  cmd::Fill names{.number = 1,
                  .names = {kRoot,
                            {kRootIno, "a", ino(1), kFolder},
                            {kRootIno, "b", ino(2), kFile},
                            {kRootIno, "c", ino(3), kFile}}};
  cmd::Fill bytes{.number = 2,
                  .ranges = {{ino(2), 7, kChunkBytes}, {ino(3), 3 << 20, kChunkBytes}},
                  .segments = {{90, {{1, 1}, 5, 2 * kChunkBytes + 600}}},
                  .cluster = 7,
                  .life = 1};
  // Deep, wide and fragmented, so that commands end in the middle of each.
  for (uint64_t i = 0; i < 300; ++i) {
    names.names.push_back({ino(i == 0 ? 1 : 9 + i), "150 deeper", ino(10 + i), kFolder});
    names.names.push_back({ino(1), std::to_string(i), ino(3), kFile});
    bytes.ranges.push_back({ino(3), 5 * i, 2});
    bytes.inline_ranges.push_back({ino(3), 5 * i + 2, 1});
    bytes.inline_data += static_cast<char>(i);
  }
  ASSERT_EQ(origin.Run(names), OkStatus());
  ASSERT_EQ(origin.Run(bytes), OkStatus());

  whole.CopyFrom(origin, "/");
  EXPECT_EQ(whole.head().counts, origin.head().counts);
  EXPECT_EQ(whole.head().record_bytes, origin.head().record_bytes);
  EXPECT_EQ(whole.head().last_session, 5u);
  EXPECT_EQ(whole.PlacesOf(ino(2)), origin.PlacesOf(ino(2)));

  folder.CopyFrom(origin, "./a/");
  EXPECT_EQ(folder.head().counts.inodes, 302u);
  EXPECT_EQ(folder.head().counts.segment_bytes, kChunkBytes + 600);
  EXPECT_EQ(folder.PlacesOf(ino(3)), origin.PlacesOf(ino(3)));
}

TEST(Fill, AnAdoptedSubtreeKeepsAFileWithAnEarlierNameOutside) {
  FileSystem origin, clone;
  const Ino file(7), top(8);
  ASSERT_EQ(origin.Run(cmd::Fill{.number = 1,
                                 .names = {kRoot,
                                           {kRootIno, "a", file, kFile},
                                           {kRootIno, "b", top, kFolder},
                                           {top, "c", file, kFile}}}),
            OkStatus());
  ASSERT_EQ(origin.Run(cmd::Fill{.number = 2, .cluster = 7, .life = 1}), OkStatus());
  ASSERT_EQ(origin.Run(cmd::Upgrade{.merges = true}), OkStatus());
  EXPECT_EQ(origin.Run(cmd::MakeSubtree{"/b", 99}).code(), StatusCode::kOutOfRange);
  ASSERT_EQ(origin.Run(cmd::MakeSubtree{"/b", 99}), OkStatus());
  EXPECT_THAT(origin.Check(), IsEmpty());
  clone.CopyFrom(origin, "/");
  EXPECT_EQ(codec::Encode(Machine::Of(*clone.applier).subtrees().at(top)),
            codec::Encode(Machine::Of(*origin.applier).subtrees().at(top)));
}

}  // namespace cairn::mount::fill_test
