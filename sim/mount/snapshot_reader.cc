#include "sim/mount/snapshot_reader.h"

#include <cerrno>

namespace cairn::sim::fs {

using mount::Client;

void SnapshotReader::Expect(bool holds, const std::string& otherwise) {
  if (!holds) violations_.Report("snapshots", expected_.name + " " + otherwise);
}

Routine SnapshotReader::Read() {
  int error = co_await Ask(&Client::Lookup, mount::kRootIno, ".snapshots");
  if (error == 0 && expected_.gone) {
    error = co_await Ask(&Client::Lookup, answer_.ino, expected_.name);
    Expect(error != 0 || answer_.ino == Ino(), "is found after its removal");
    co_return error;
  }
  if (error == 0) error = co_await Visit(answer_.ino, expected_.name, mount::kRootIno);
  // Faults may cause these two. The run ends with reads that must succeed.
  Expect(error == 0 || error == EINTR || error == EIO || expected_.removed,
         "gives errno " + std::to_string(error));
  if (error == 0) ++expected_.reads;
  co_return error;
}

Routine SnapshotReader::Visit(Ino directory, std::string name, Ino ino) {
  int error = co_await Ask(&Client::Lookup, directory, name);
  if (error != 0) co_return error;
  const Ino local = answer_.ino;
  Expect(local != Ino() || ino == mount::kRootIno, "lacks " + name);
  if (local == Ino()) co_return ENOENT;
  const PlainTree::Node& node = expected_.nodes[ino];
  const mount::Inode seen = answer_.inode;
  Expect(local != ino && (node.stamp == 0 || seen.ctime == node.stamp) && seen.mode == node.mode &&
             seen.links == node.links && seen.size == node.size(),
         "has other attributes of " + name);
  error = co_await Ask(&Client::GetXattr, local, "user.a", mount::kMaxXattrBytes);
  if (error == ENODATA) error = 0;
  Expect(error != 0 || answer_.bytes == node.xattr, "has another xattr of " + name);
  if (seen.type() == mount::FileType::kSymlink) {
    Expect(seen.target == node.bytes, "has another target of " + name);
  } else if (error == 0) {
    error = co_await CompareContent(local, node);
  }
  device_.Tell([local](Client& client) { client.Forget(local, 1); });
  co_return error;
}

Routine SnapshotReader::CompareContent(Ino local, const PlainTree::Node& node) {
  const Routine open =
      node.is_directory() ? Ask(&Client::OpenDirectory, local) : Ask(&Client::Open, local, 0);
  int error = co_await open;
  if (error != 0) co_return error;
  const mount::HandleId handle = answer_.opened.handle;
  if (node.is_directory()) {
    error = co_await CompareEntries(local, handle, node);
  } else {
    error = co_await Ask(&Client::Read, handle, 0U, mount::kMaxWriteBytes);
    Expect(error != 0 || answer_.bytes == node.bytes, "has other bytes");
  }
  co_await Ask(&Client::Release, handle);
  co_return error;
}

Routine SnapshotReader::CompareEntries(Ino local, mount::HandleId handle,
                                       const PlainTree::Node& node) {
  std::string listed, names;
  for (uint64_t offset = 2;; offset = answer_.entries.back().next_offset) {
    const int error = co_await Ask(&Client::ReadDirectory, handle, offset, 3U, false);
    if (error != 0) co_return error;
    if (answer_.entries.empty()) break;
    for (const Answer::Listed& entry : answer_.entries) listed += " " + entry.name;
  }
  for (const auto& entry : node.entries) {
    names += " " + entry.first;
    const int error = co_await Visit(local, entry.first, entry.second);
    if (error != 0) co_return error;
  }
  Expect(listed == names, "lists" + listed + " for" + names);
  co_return 0;
}

}  // namespace cairn::sim::fs
