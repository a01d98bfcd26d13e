#include "src/services/mount/tree/apply.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cerrno>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "src/services/mount/tree/record_fields.h"

namespace cairn::mount::apply_test {

using testing::ElementsAre;
using testing::Pair;
using testing::UnorderedElementsAre;
using Rename = item::Rename;

constexpr SessionId kSelf{1};

class TreeTest : public testing::Test, private Records {
 protected:
  TreeTest() {
    inodes_[kRootIno] = {
        .mode = ModeOf(FileType::kDirectory, 0755), .links = 2, .parent = kRootIno};
  }

  // Each item also goes through its encoding. One that fails must change nothing.
  int Do(decltype(Item::change) change, SessionId session = kSelf) {
    const Item item{++time_, std::move(change)};
    const std::string bytes = codec::Encode(item);
    EXPECT_FALSE(codec::Parse<Item>(bytes.substr(0, bytes.size() - 1)));
    Item decoded;
    EXPECT_TRUE(codec::Decode(bytes, decoded) && decoded == item);
    const auto inodes = inodes_;
    const auto entries = entries_;
    shared_.clear();
    const int error = Apply(decoded, session, *this);
    EXPECT_TRUE(error == 0 || (inodes == inodes_ && entries == entries_));
    return error;
  }
  Ino Make(Ino parent, const std::string& name, FileType type, uint32_t permissions = 0644) {
    const Ino ino = MakeIno(kSelf, inodes_.size());
    EXPECT_EQ(Do(item::Make{parent, name, ino, ModeOf(type, permissions), 5, 6}), 0);
    return ino;
  }
  Ino File(Ino parent, const std::string& name) { return Make(parent, name, FileType::kRegular); }
  Ino Folder(Ino parent, const std::string& name) {
    return Make(parent, name, FileType::kDirectory);
  }

  std::map<Ino, Inode> inodes_;
  std::map<std::pair<Ino, std::string>, Entry> entries_;
  std::set<Ino> unlocked_, shared_;
  std::set<SessionId> ended_;
  Xattrs xattrs_;
  FileLocks locks_;
  std::vector<std::pair<uint64_t, uint64_t>> erased_;
  Timestamp time_ = 0;

 private:
  const Inode* GetInode(Ino ino, LockMode mode) override {
    if (mode == LockMode::kShared) shared_.insert(ino);
    return unlocked_.contains(ino) ? nullptr : &inodes_.at(ino);
  }
  bool GetEntry(Ino directory, std::string_view name, std::optional<Entry>* entry) override {
    const auto found = entries_.find({directory, std::string(name)});
    if (found != entries_.end()) *entry = found->second;
    return true;
  }
  const Xattrs* GetXattrs(Ino) override { return &xattrs_; }
  const FileLocks* GetFileLocks(Ino) override { return &locks_; }
  bool HasEnded(SessionId session) override { return ended_.contains(session); }
  void AddInode(Ino ino, Inode inode) override { inodes_[ino] = std::move(inode); }
  void PutInode(Ino ino, Inode inode) override { inodes_.at(ino) = std::move(inode); }
  void PutEntry(Ino directory, std::string_view name, std::optional<Entry> entry) override {
    entries_.erase({directory, std::string(name)});
    if (entry) entries_[{directory, std::string(name)}] = *entry;
  }
  void PutXattrs(Ino, Xattrs xattrs) override { xattrs_ = std::move(xattrs); }
  void PutFileLocks(Ino, FileLocks locks) override { locks_ = std::move(locks); }
  void WriteBytes(Ino, uint64_t, uint32_t) override {}
  void EraseBytes(Ino, uint64_t offset, uint64_t length) override {
    erased_.emplace_back(offset, length);
  }
};

TEST_F(TreeTest, NamesHaveTheErrorsOfLinux) {
  const Ino folder = Folder(kRootIno, "d"), file = File(folder, "f");
  const Ino next = MakeIno(kSelf, 99);
  const uint32_t mode = ModeOf(FileType::kRegular, 0);
  EXPECT_EQ(Do(item::Make{folder, "f", next, mode}), EEXIST);
  EXPECT_EQ(Do(item::Make{file, "x", next, mode}), ENOTDIR);
  EXPECT_EQ(Do(item::Make{folder, std::string(256, 'n'), next, mode}), ENAMETOOLONG);
  EXPECT_EQ(Do(item::Make{folder, "a/b", next, mode}), EINVAL);
  EXPECT_EQ(Do(item::Make{folder, "x", MakeIno(SessionId(2), 1), mode}), EINVAL);
  EXPECT_EQ(Do(item::Link{kRootIno, "x", folder}), EPERM);
  EXPECT_EQ(Do(item::Unlink{kRootIno, "d"}), EISDIR);
  EXPECT_EQ(Do(item::Unlink{kRootIno, "d", true}), ENOTEMPTY);
  EXPECT_EQ(Do(item::Unlink{folder, "f", true}), ENOTDIR);
  EXPECT_EQ(Do(item::Unlink{folder, "f"}), 0);
  EXPECT_EQ(Do(item::Link{kRootIno, "x", file}), ENOENT);
  EXPECT_EQ(Do(item::Unlink{kRootIno, "d", true}), 0);
  EXPECT_EQ(Do(item::Make{folder, "x", next, mode}), ENOENT);
  EXPECT_EQ(inodes_[kRootIno].links, 2u);
}

TEST_F(TreeTest, ASetgidDirectoryPassesItsGroupOn) {
  const Ino shared = Make(kRootIno, "s", FileType::kDirectory, 02775);
  EXPECT_EQ(Do(item::SetAttributes{.ino = shared, .gid = 77}), 0);
  const Inode file = inodes_[File(shared, "f")], folder = inodes_[Folder(shared, "d")];
  EXPECT_EQ(std::pair(file.gid, file.mode & 07777), std::pair(77u, 0644u));
  EXPECT_EQ(std::pair(folder.gid, folder.mode & 07777), std::pair(77u, 02644u));
}

TEST_F(TreeTest, AMovedDirectoryLocksItsNewAncestorsAndMakesNoCycle) {
  const Ino a = Folder(kRootIno, "a"), b = Folder(a, "b"), c = Folder(b, "c");
  const Ino other = Folder(kRootIno, "other");
  EXPECT_EQ(Do(Rename{kRootIno, "a", c, "x"}), EINVAL);
  EXPECT_EQ(Do(Rename{b, "c", kRootIno, "a", Rename::How::kExchange}), EINVAL);
  EXPECT_EQ(Do(Rename{b, "c", kRootIno, "a"}), ENOTEMPTY);
  unlocked_ = {a};
  EXPECT_EQ(Do(Rename{kRootIno, "other", c, "x"}), kLacking);
  unlocked_ = {};
  EXPECT_EQ(Do(Rename{kRootIno, "other", c, "x"}), 0);
  EXPECT_THAT(shared_, UnorderedElementsAre(a, b, c));
  EXPECT_EQ(inodes_[other].parent, c);
  EXPECT_EQ(std::pair(inodes_[kRootIno].links, inodes_[c].links), std::pair(3u, 3u));
}

TEST_F(TreeTest, RenamesReplaceAndExchange) {
  const Ino folder = Folder(kRootIno, "d"), sub = Folder(folder, "sub");
  const Ino f = File(kRootIno, "f"), g = File(kRootIno, "g");
  EXPECT_EQ(Do(Rename{kRootIno, "f", kRootIno, "g", Rename::How::kNoReplace}), EEXIST);
  EXPECT_EQ(Do(Rename{kRootIno, "f", folder, "sub"}), EISDIR);
  EXPECT_EQ(Do(Rename{folder, "sub", kRootIno, "f"}), ENOTDIR);
  EXPECT_EQ(Do(item::Link{kRootIno, "same", f}), 0);
  EXPECT_EQ(Do(Rename{kRootIno, "f", kRootIno, "same"}), 0);
  EXPECT_EQ(inodes_[f].links, 2u);
  EXPECT_EQ(Do(Rename{kRootIno, "f", kRootIno, "g"}), 0);
  EXPECT_EQ(inodes_[g].links, 0u);
  EXPECT_EQ(inodes_[kRootIno].size, 3u);
  EXPECT_EQ(Do(Rename{kRootIno, "g", folder, "sub", Rename::How::kExchange}), 0);
  EXPECT_EQ(entries_.at({folder, "sub"}).ino, f);
  EXPECT_EQ(inodes_[sub].parent, kRootIno);
  EXPECT_EQ(std::pair(inodes_[kRootIno].links, inodes_[folder].links), std::pair(4u, 2u));
}

TEST_F(TreeTest, HolesLieWithinTheOldSize) {
  const Ino file = File(kRootIno, "f");
  EXPECT_EQ(Do(item::Write{file, kMaxFileBytes, 1}), EFBIG);
  EXPECT_EQ(Do(item::Write{kRootIno, 0, 1}), EISDIR);
  EXPECT_EQ(Do(item::Write{file, 900, 100}), 0);
  EXPECT_EQ(inodes_[file].stored, 100u);
  EXPECT_EQ(Do(item::Punch{file, 950, UINT64_MAX}), 0);
  EXPECT_EQ(Do(item::SetAttributes{.ino = file, .size = 5000}), 0);
  EXPECT_EQ(Do(item::SetAttributes{.ino = file, .size = 10}), 0);
  EXPECT_THAT(erased_, ElementsAre(Pair(950, 50), Pair(10, 4990)));
  EXPECT_EQ(inodes_[file].mtime, time_);
}

TEST_F(TreeTest, XattrsHaveALimitInAll) {
  using How = item::SetXattr::How;
  EXPECT_EQ(Do(item::SetXattr{kRootIno, "a", "1", How::kReplace}), ENODATA);
  EXPECT_EQ(Do(item::SetXattr{kRootIno, "a", std::string(kMaxXattrBytes - 1, 'v')}), 0);
  EXPECT_EQ(Do(item::SetXattr{kRootIno, "a", "1", How::kCreate}), EEXIST);
  EXPECT_EQ(Do(item::SetXattr{kRootIno, "b", ""}), ENOSPC);
  EXPECT_EQ(Do(item::SetXattr{kRootIno, "a", "", How::kRemove}), 0);
  EXPECT_EQ(inodes_[kRootIno].xattr_bytes, 0u);
}

TEST_F(TreeTest, FileLocksSplitJoinAndConflict) {
  const SessionId other(2);
  const auto range = [](SessionId session, bool exclusive, uint64_t first, uint64_t last) {
    return FileLock{.session = session, .exclusive = exclusive, .first = first, .last = last};
  };
  EXPECT_EQ(Do(item::SetFileLock{kRootIno, range(kSelf, false, 0, 9)}), 0);
  EXPECT_EQ(Do(item::SetFileLock{kRootIno, range(kSelf, false, 10, 29)}), 0);
  EXPECT_EQ(Do(item::SetFileLock{kRootIno, range(kSelf, true, 10, 19)}), 0);
  EXPECT_EQ(Do(item::SetFileLock{kRootIno, range(kSelf, false, 20, 24), true}), 0);
  EXPECT_THAT(locks_, UnorderedElementsAre(range(kSelf, false, 0, 9), range(kSelf, true, 10, 19),
                                           range(kSelf, false, 25, 29)));
  EXPECT_EQ(Do(item::SetFileLock{kRootIno, range(other, false, 0, 9)}, other), 0);
  EXPECT_EQ(Do(item::SetFileLock{kRootIno, range(other, false, 0, 10)}, other), EAGAIN);
  EXPECT_EQ(
      Do(item::SetFileLock{kRootIno, {.session = other, .flock = true, .exclusive = true}}, other),
      0);
  ended_ = {kSelf};
  EXPECT_EQ(Do(item::SetFileLock{kRootIno, range(other, true, 0, kMaxFileBytes)}, other), 0);
  EXPECT_EQ(locks_.size(), 2u);
}

}  // namespace cairn::mount::apply_test
