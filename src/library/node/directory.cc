#include "src/library/node/directory.h"

#include <algorithm>
#include <utility>

#include "src/replication/wal/segment_files.h"

namespace cairn::node {
namespace {

constexpr Seal kIdentitySeal{"CAIRNNOD"};
constexpr Seal kProposedIdSeal{"CAIRNPID"};
constexpr Seal kSnapshotSeal{"CAIRNSNP"};
// Only a snapshot with clients has the later version, so that version 0.2 reads all others.
constexpr Seal kClientsSeal{"CAIRNSNP", 2};
constexpr std::string_view kTaken = ".taken";
constexpr std::string_view kFetched = ".fetched";
constexpr size_t kIndexDigits = 20;

Status Missing(const std::string& path) { return {StatusCode::kDataLoss, path + " is missing"}; }

}  // namespace

std::string SnapshotFile::name() const {
  const std::string index = std::to_string(last.index.value);
  return std::string(kIndexDigits - index.size(), '0') + index +
         std::string(fetched ? kFetched : kTaken);
}

Result<Directory> Directory::Open(env::FileSystem& files, const std::string& path) {
  if (Status s = files.CreateDirectories(path); !s.ok()) return s;
  auto lock = files.Lock(path + "/LOCK");
  if (lock.status().code() == StatusCode::kUnavailable) {
    return Status(StatusCode::kUnavailable,
                  path + " is in use by another node: stop that one, or choose another directory");
  }
  if (!lock.ok()) return lock.status();
  // A killed process may have left names that are only in the page cache.
  if (Status s = files.SyncDirectory(path); !s.ok()) return s;
  return Directory(files, env::NormalPath(path), *std::move(lock));
}

Result<std::string> Directory::ReadSmall(const std::string& path, Seal seal) const {
  const auto file = SealedReader::Open(*files_, path, seal);
  if (!file.ok()) return file.status();
  return (*file)->Peek((*file)->left());
}

Result<std::optional<Identity>> Directory::ReadIdentity() const {
  const std::string path = identity_path();
  if (!files_->Exists(path)) {
    // That folder is made after the identity, and before the first promise.
    if (files_->Exists(snapshots())) return Missing(path);
    return std::optional<Identity>();
  }
  const auto body = ReadSmall(path, kIdentitySeal);
  if (!body.ok()) return body.status();
  WireReader from(*body);
  Identity identity{NodeId(from.U64()), from.U8() != 0, Charter::Read(from)};
  if (!from.done()) return Damaged(path);
  // Otherwise a new log would be created, and the node would forget its promises.
  const std::string log_identity = log() + "/" + wal::kIdentityName;
  if (!files_->Exists(log_identity)) return Missing(log_identity);
  return std::optional(std::move(identity));
}

Status Directory::WriteIdentity(const Identity& identity) const {
  std::string body;
  WireWriter to(&body);
  to.U64(identity.self.value);
  to.U8(identity.rejoining ? 1 : 0);
  identity.charter.Put(to);
  return WriteSealed(*files_, identity_path(), kIdentitySeal, body);
}

Result<ClusterId> Directory::ReadProposedId() const {
  const std::string path = proposed_id_path();
  if (!files_->Exists(path)) return ClusterId();
  const auto body = ReadSmall(path, kProposedIdSeal);
  if (!body.ok()) return body.status();
  WireReader from(*body);
  const ClusterId id(from.U64());
  if (!from.done()) return Damaged(path);
  return id;
}

Status Directory::WriteProposedId(ClusterId id) const {
  std::string body;
  WireWriter(&body).U64(id.value);
  return WriteSealed(*files_, proposed_id_path(), kProposedIdSeal, body);
}

Result<LoadedSnapshot> Directory::Recover(const Charter& charter) const {
  if (Status s = files_->CreateDirectories(snapshots()); !s.ok()) return s;
  if (Status s = env::RemoveTree(*files_, incoming()); !s.ok()) return s;
  // The log will be cut by the snapshot that is found here, so its name must be durable.
  if (Status s = files_->SyncDirectory(path_); !s.ok()) return s;
  if (Status s = files_->SyncDirectory(snapshots()); !s.ok()) return s;
  const auto names = files_->List(snapshots());
  if (!names.ok()) return names.status();
  std::string newest;
  for (const std::string& name : *names) {
    if (name.ends_with(kTaken) || name.ends_with(kFetched)) newest = name;
  }
  if (newest.empty()) return LoadedSnapshot{{}, Roster::First(charter)};
  auto loaded = Load(snapshots() + "/" + newest, newest.ends_with(kFetched));
  if (!loaded.ok()) return loaded;
  if (loaded->file.name() != newest) return Damaged(snapshots() + "/" + newest);
  if (Status s = RemoveSnapshotsBut({newest}); !s.ok()) return s;
  return loaded;
}

Result<LoadedSnapshot> Directory::Load(const std::string& path, bool fetched) const {
  auto opened = SealedReader::Open(*files_, path, kClientsSeal);
  if (!opened.ok()) return opened.status();
  SealedReader& file = **opened;
  // Only reading the head tells its size.
  for (uint64_t guess = 4 << 10;; guess *= 2) {
    const auto head = file.Peek(guess);
    if (!head.ok()) return head.status();
    WireReader from(*head);
    const raft::EntryId last{Term(from.U64()), LogIndex(from.U64())};
    auto roster = Roster::Read(from);
    const uint64_t client_bytes = file.version() == kClientsSeal.version ? from.U64() : 0;
    if (!from.ok() && guess < file.left()) continue;
    file.Skip(head->size() - from.rest().size());
    if (!roster.ok() || !from.ok() || client_bytes > file.left()) return Damaged(path);
    auto clients = file.Peek(client_bytes);
    if (!clients.ok()) return clients.status();
    file.Skip(client_bytes);
    return LoadedSnapshot{{last, file.file_bytes(), fetched},
                          *std::move(roster),
                          *std::move(clients),
                          *std::move(opened)};
  }
}

Result<SnapshotFile> Directory::Save(const Image& image, const std::atomic<bool>& cancelled) const {
  std::string head;
  WireWriter to(&head);
  to.U64(image.last.term.value);
  to.U64(image.last.index.value);
  image.roster.Put(to);
  if (!image.clients.empty()) to.U64(image.clients.size());
  const auto write = [&](std::streambuf& body) {
    body.sputn(head.data(), std::ssize(head));
    body.sputn(image.clients.data(), std::ssize(image.clients));
    return image.write_state(body);
  };
  const Seal seal = image.clients.empty() ? kSnapshotSeal : kClientsSeal;
  const std::string path = snapshots() + "/" + SnapshotFile{image.last}.name();
  const Result<uint64_t> bytes = WriteSealed(*files_, path, seal, write, &cancelled);
  if (!bytes.ok()) return bytes.status();
  return SnapshotFile{image.last, *bytes, /*fetched=*/false};
}

Result<SnapshotFile> Directory::CheckIncoming(const std::string& name) const {
  const auto loaded = Load(incoming() + "/" + name, /*fetched=*/true);
  if (!loaded.ok()) return loaded.status();
  return loaded->file;
}

Status Directory::Install(const std::string& name, const SnapshotFile& file) const {
  const Status moved = files_->Rename(incoming() + "/" + name, snapshots() + "/" + file.name());
  return moved.ok() ? files_->SyncDirectory(snapshots()) : moved;
}

Status Directory::RemoveSnapshotsBut(const std::vector<std::string>& names) const {
  const auto all = files_->List(snapshots());
  if (!all.ok()) return all.status();
  for (const std::string& name : *all) {
    const bool ours = name.find_first_not_of("0123456789") == kIndexDigits;
    if (!ours || std::ranges::count(names, name) > 0) continue;
    if (Status s = files_->Remove(snapshots() + "/" + name); !s.ok()) return s;
  }
  return OkStatus();
}

}  // namespace cairn::node
