#include "src/store/mvcc/tables/folder.h"

#include <algorithm>
#include <set>
#include <utility>

#include "src/base/log.h"
#include "src/base/mutation.h"
#include "src/env/disk_reads.h"

namespace cairn::mvcc::tables {
namespace {

using Paths = std::vector<std::string>;

// The names of the files must be durable before a manifest has them.
Status PrepareManifest(env::FileSystem& system, const std::string& folder, const Paths& paths,
                       const Manifest& manifest) {
  if (!MUTATION("table-name-not-synced")) {
    if (Status s = system.SyncDirectory(folder); !s.ok()) return s;
  }
  const std::string bytes = EncodeManifest(manifest);
  for (const std::string& path : paths) {
    const auto file = system.Open(path + ".new", env::OpenMode::kCreate);
    if (!file.ok()) return file.status();
    if (Status s = (*file)->Truncate(0); !s.ok()) return s;
    if (Status s = (*file)->WriteAt(0, bytes); !s.ok()) return s;
    if (Status s = (*file)->Sync(); !s.ok()) return s;
  }
  return OkStatus();
}

Status SwitchManifest(env::FileSystem& system, const std::string& folder, const Paths& paths) {
  for (const std::string& path : paths) {
    if (Status s = system.Rename(path + ".new", path); !s.ok()) return s;
  }
  return system.SyncDirectory(folder);
}

Status CopyStored(env::FileSystem& system, const StoredFile& from, const std::string& to) {
  const auto copy = system.Open(to, env::OpenMode::kCreateNew);
  if (!copy.ok()) return copy.status();
  std::string piece;
  for (uint64_t at = 0; at < from.bytes(); at += piece.size()) {
    piece.resize(std::min<uint64_t>(1 << 20, from.bytes() - at));
    if (Status s = from.ReadUnchecked(at, piece, Wait::kYes); !s.ok()) return s;
    if (Status s = (*copy)->WriteAt(at, piece); !s.ok()) return s;
  }
  return (*copy)->Sync();
}

}  // namespace

Result<std::unique_ptr<Folder>> Folder::Open(env::FileSystem& system, const std::string& set,
                                             Options options, Access access) {
  std::unique_ptr<Folder> folder(new Folder({system, DataFolder(set), std::move(options)}, access));
  folder->Show({});
  if (Status s = access == Access::kRead ? folder->Load() : folder->Prepare(); !s.ok()) return s;
  return folder;
}

Status Folder::Load(std::string* unused_manifest) {
  Result<Manifest> found = ReadManifest(site_, unused_manifest);
  if (!found.ok()) return found.status();
  for (const auto& [number, file] : found->Files()) {
    if (Status s = file->CheckSize(); !s.ok()) return s;
    next_number_ = number + 1;
  }
  Show(*std::move(found));
  return OkStatus();
}

Status Folder::Prepare() {
  env::FileSystem& system = site_.system;
  if (Status s = system.CreateDirectories(site_.folder); !s.ok()) return s;
  if (access_ == Access::kDraft) return RemoveIf(IsStoredFileName);
  const auto names = system.List(site_.folder);
  if (!names.ok()) return names.status();
  if (!system.Exists(ManifestIn(site_.folder)) && !system.Exists(ManifestCopyIn(site_.folder)) &&
      std::ranges::none_of(*names, IsStoredFileName)) {
    if (Status s = env::SyncFoldersAbove(system, site_.folder); !s.ok()) return s;
    const Status s = env::ReplaceFile(system, ManifestIn(site_.folder), EncodeManifest({}));
    return s.ok() ? MendManifest(ManifestCopyIn(site_.folder)) : s;
  }
  // The manifest's name may only be in the page cache. The log will be cut by what it says, and
  // files that it does not name are removed. After that, an older manifest must not come back.
  const std::string set = env::ParentOf(site_.folder);
  for (const std::string& folder : {site_.folder, set, env::ParentOf(set)}) {
    if (MUTATION("found-manifest-not-synced")) break;
    if (Status s = system.SyncDirectory(folder); !s.ok()) return s;
  }
  std::string unused;
  if (Status s = Load(&unused); !s.ok()) return s;
  if (unused == ManifestIn(site_.folder)) {
    log::Warn("the store's manifest is damaged, and is written again from its copy",
              {{"file", unused}});
  }
  if (Status s = MendManifest(unused); !s.ok()) return s;
  std::set<std::string, std::less<>> wanted = {std::string(kManifestName),
                                               std::string(kManifestCopyName)};
  for (const auto& [number, file] : manifest()->Files()) wanted.emplace(file->name());
  return RemoveIf([&](const std::string& name) { return !wanted.contains(name); });
}

// After a crash the two files may differ by one change. The one that was not used must not stay as
// it is: it may name files that are about to be removed. The next change writes both.
Status Folder::MendManifest(const std::string& path) {
  env::FileSystem& system = site_.system;
  const std::string bytes = EncodeManifest(*manifest());
  const Result<std::string> found = env::ReadWholeFile(system, path);
  if (found.ok() && (*found == bytes || MUTATION("manifest-copy-stays-behind"))) return OkStatus();
  const Status written = env::ReplaceFile(system, path, bytes);
  if (written.code() != StatusCode::kResourceExhausted) return written;
  if (Status s = env::RemoveTree(system, path); !s.ok()) return s;
  return system.SyncDirectory(site_.folder);
}

Status Folder::VerifyManifest() {
  env::UncachedFiles disk(site_.system);
  std::unique_lock changing(changing_);
  const Status first = ReadManifestAt(site_, disk, ManifestIn(site_.folder)).status();
  const Status second = ReadManifestAt(site_, disk, ManifestCopyIn(site_.folder)).status();
  // A checkpoint has no copy.
  if (access_ != Access::kWrite) return second.ok() ? second : first;
  changing.unlock();
  const Status& found = first.ok() ? second : first;
  if (found.code() != StatusCode::kDataLoss) return found;
  log::Warn("a file of the store's manifest is damaged, and is written again", {{"error", found}});
  const Status written = Change([](Manifest&) {});
  // One file is enough, so a full disk must not fail the check.
  const bool can_wait = written.code() == StatusCode::kResourceExhausted && failure().ok();
  return can_wait && (first.ok() || second.ok()) ? OkStatus() : written;
}

Status Folder::RemoveIf(absl::FunctionRef<bool(const std::string&)> unwanted) {
  const auto names = site_.system.List(site_.folder);
  if (!names.ok()) return names.status();
  bool removed = false;
  for (const std::string& name : *names) {
    if (!unwanted(name)) continue;
    if (Status s = env::RemoveTree(site_.system, site_.folder + "/" + name); !s.ok()) return s;
    removed = true;
  }
  // Their numbers are used again.
  return removed ? site_.system.SyncDirectory(site_.folder) : OkStatus();
}

std::shared_ptr<const Manifest> Folder::manifest() const {
  const std::lock_guard lock(mutex_);
  return manifest_;
}

Status Folder::failure() const {
  const std::lock_guard lock(mutex_);
  return failure_;
}

void Folder::Show(Manifest manifest) {
  const auto files = manifest.Files();
  uint64_t bytes = 0;
  for (const auto& [number, file] : files) bytes += file->bytes();
  const std::shared_ptr<const Manifest> old = this->manifest();
  auto replaced = old == nullptr ? decltype(files)() : old->Files();
  std::erase_if(replaced, [&](const auto& file) { return files.contains(file.first); });
  auto shown = std::make_shared<const Manifest>(std::move(manifest));
  const std::lock_guard lock(mutex_);
  manifest_ = std::move(shown);
  bytes_ = bytes;
  for (auto& [number, file] : replaced) replaced_.push_back(std::move(file));
}

Status Folder::Change(absl::FunctionRef<void(Manifest&)> change) {
  const std::lock_guard changing(changing_);
  CHECK(access_ != Access::kRead, "these files are only to be read");
  if (Status s = failure(); !s.ok()) return s;
  Manifest next = *manifest();
  Paths paths = {ManifestIn(site_.folder)};
  if (access_ == Access::kWrite) paths.push_back(ManifestCopyIn(site_.folder));
  change(next);
  if (short_manifest_ && next.HasLongKeys()) next.omits_long_keys = true;
  if (access_ == Access::kWrite) {
    Status s = PrepareManifest(site_.system, site_.folder, paths, next);
    // A lack of room or descriptors passes, and the old manifest still counts.
    if (s.code() == StatusCode::kResourceExhausted) return s;
    if (s.ok()) s = SwitchManifest(site_.system, site_.folder, paths);
    if (!s.ok()) {
      const std::lock_guard lock(mutex_);
      return failure_ = s;
    }
  }
  Show(std::move(next));
  return OkStatus();
}

// The copy comes second. An earlier release takes a set with only the copy for a draft, and would
// leave the copy behind when it removes the tables.
Status Folder::Publish() {
  if (Status s = Change([this](Manifest&) { access_ = Access::kWrite; }); !s.ok()) return s;
  (void)Change([](Manifest&) {});  // the set counts now, and the next change meets a lasting error
  return OkStatus();
}

Status Folder::Checkpoint(const std::string& set) const {
  env::FileSystem& system = site_.system;
  CHECK(!system.Exists(set));
  const std::string folder = DataFolder(set);
  if (Status s = system.CreateDirectories(folder); !s.ok()) return s;
  const std::shared_ptr<const Manifest> now = manifest();
  for (const auto& [number, file] : now->Files()) {
    const std::string to = folder + "/" + std::string(file->name());
    Status linked = env::BulkFiles::Of(system).Link(file->path(), to);
    if (linked.code() == StatusCode::kUnimplemented) linked = CopyStored(system, *file, to);
    if (linked.code() == StatusCode::kNotFound && !system.Exists(file->path())) {
      return AsDamage(file->path(), linked);
    }
    if (!linked.ok()) return linked;
  }
  const Paths paths = {ManifestIn(folder)};  // it gets a copy when it is opened to be written
  if (Status s = PrepareManifest(system, folder, paths, *now); !s.ok()) return s;
  if (Status s = SwitchManifest(system, folder, paths); !s.ok()) return s;
  return system.SyncDirectory(set);
}

bool Folder::RemoveReplaced() {
  std::unique_lock lock(mutex_);
  // A file that only this list holds cannot be reached again.
  const auto unread = std::partition(replaced_.begin(), replaced_.end(), [](const auto& file) {
    return file.use_count() > 1 && !MUTATION("table-removed-while-read");
  });
  const std::vector<std::shared_ptr<const StoredFile>> files(unread, replaced_.end());
  replaced_.erase(unread, replaced_.end());
  const bool all = replaced_.empty();
  lock.unlock();
  // The next start removes what an error leaves.
  for (const auto& file : files) (void)site_.system.Remove(file->path());
  return all;
}

}  // namespace cairn::mvcc::tables
