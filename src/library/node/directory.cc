#include "src/library/node/directory.h"

#include <algorithm>
#include <utility>

#include "src/base/checksum.h"
#include "src/replication/wal/segment_files.h"

namespace cairn::node {
namespace {

constexpr uint32_t kFileVersion = 1;
constexpr std::string_view kIdentityMagic = "CAIRNNOD";
constexpr std::string_view kProposedIdMagic = "CAIRNPID";
constexpr std::string_view kSnapshotMagic = "CAIRNSNP";
constexpr std::string_view kTaken = ".taken";
constexpr std::string_view kFetched = ".fetched";
constexpr size_t kIndexDigits = 20;

Status Damaged(const std::string& path) { return {StatusCode::kDataLoss, path + " is damaged"}; }
Status Missing(const std::string& path) { return {StatusCode::kDataLoss, path + " is missing"}; }

std::string Seal(std::string_view magic, std::string_view head, std::string_view rest = {}) {
  std::string sealed(magic);
  sealed.reserve(magic.size() + sizeof kFileVersion + head.size() + rest.size() + sizeof(uint64_t));
  WireWriter to(&sealed);
  to.U32(kFileVersion);
  to.Bytes(head);
  to.Bytes(rest);
  to.U64(Checksum(sealed));
  return sealed;
}

// Verifies a file, drops its checksum, and returns a reader of what was sealed.
Result<WireReader> Unseal(const std::string& path, std::string_view magic, std::string& contents) {
  if (contents.size() < sizeof(uint64_t)) return Damaged(path);
  const size_t end = contents.size() - sizeof(uint64_t);
  const uint64_t checksum = WireReader(std::string_view(contents).substr(end)).U64();
  contents.resize(end);
  WireReader from(contents);
  if (checksum != Checksum(contents) || from.Bytes(magic.size()) != magic) return Damaged(path);
  if (const uint32_t version = from.U32(); version != kFileVersion) {
    return Status(StatusCode::kInvalidArgument, path + " has format " + std::to_string(version) +
                                                    ": use the later library that wrote it");
  }
  return from;
}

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

Result<std::optional<Identity>> Directory::ReadIdentity() const {
  const std::string path = identity_path();
  if (!files_->Exists(path)) {
    // That folder is made after the identity, and before the first promise.
    if (files_->Exists(snapshots())) return Missing(path);
    return std::optional<Identity>();
  }
  auto contents = env::ReadWholeFile(*files_, path);
  if (!contents.ok()) return contents.status();
  auto from = Unseal(path, kIdentityMagic, *contents);
  if (!from.ok()) return from.status();
  Identity identity{NodeId(from->U64()), from->U8() != 0, Charter::Read(*from)};
  if (!from->done()) return Damaged(path);
  // Otherwise a new log would be created, and the node would forget its promises.
  const std::string log_identity = log() + "/" + wal::kIdentityName;
  if (!files_->Exists(log_identity)) return Missing(log_identity);
  return std::optional(std::move(identity));
}

Status Directory::WriteIdentity(const Identity& identity) const {
  std::string body;
  WireWriter to(&body);
  to.U64(identity.self.value);
  to.U8(identity.pleading ? 1 : 0);
  identity.charter.Put(to);
  return env::ReplaceFile(*files_, identity_path(), Seal(kIdentityMagic, body));
}

Result<ClusterId> Directory::ReadProposedId() const {
  const std::string path = proposed_id_path();
  if (!files_->Exists(path)) return ClusterId();
  auto contents = env::ReadWholeFile(*files_, path);
  if (!contents.ok()) return contents.status();
  auto from = Unseal(path, kProposedIdMagic, *contents);
  if (!from.ok()) return from.status();
  const ClusterId id(from->U64());
  if (!from->done()) return Damaged(path);
  return id;
}

Status Directory::WriteProposedId(ClusterId id) const {
  std::string body;
  WireWriter(&body).U64(id.value);
  return env::ReplaceFile(*files_, proposed_id_path(), Seal(kProposedIdMagic, body));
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
  if (newest.empty()) return LoadedSnapshot{{}, {{}, Roster::First(charter), {}}};
  auto loaded = Load(snapshots() + "/" + newest, newest.ends_with(kFetched));
  if (!loaded.ok()) return loaded;
  if (loaded->file.name() != newest) return Damaged(snapshots() + "/" + newest);
  if (Status s = RemoveSnapshotsBut({newest}); !s.ok()) return s;
  return loaded;
}

Result<LoadedSnapshot> Directory::Load(const std::string& path, bool fetched) const {
  auto contents = env::ReadWholeFile(*files_, path);
  if (!contents.ok()) return contents.status();
  const uint64_t bytes = contents->size();
  auto from = Unseal(path, kSnapshotMagic, *contents);
  if (!from.ok()) return from.status();
  const raft::EntryId last{Term(from->U64()), LogIndex(from->U64())};
  auto roster = Roster::Read(*from);
  if (!roster.ok() || !from->ok()) return Damaged(path);
  contents->erase(0, contents->size() - from->rest().size());
  return LoadedSnapshot{{last, bytes, fetched}, {last, *std::move(roster), *std::move(contents)}};
}

Result<SnapshotFile> Directory::Save(Image image) const {
  std::string head;
  WireWriter to(&head);
  to.U64(image.last.term.value);
  to.U64(image.last.index.value);
  image.roster.Put(to);
  const std::string sealed = Seal(kSnapshotMagic, head, std::exchange(image.state, {}));
  const SnapshotFile file{image.last, sealed.size(), /*fetched=*/false};
  if (Status s = env::ReplaceFile(*files_, snapshots() + "/" + file.name(), sealed); !s.ok()) {
    return s;
  }
  return file;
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
