#include "src/objects/disk/folder.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cinttypes>
#include <cstdio>
#include <optional>
#include <utility>

#include "src/base/file_fields.h"
#include "src/base/log.h"

namespace cairn::objects {
namespace {

constexpr std::string_view kDiskMagic = "cairn-dk";
constexpr uint32_t kDiskVersion = 1;
constexpr std::array<const char*, 2> kIdentityFiles = {"/identity", "/identity.copy"};
constexpr std::string_view kPartSuffix = ".part";
constexpr size_t kCopyNameLength = 16 + 1 + 16 + 1 + 8;

std::string CopyName(CopyId copy) {
  std::array<char, kCopyNameLength + 1> name{};
  std::snprintf(name.data(), name.size(), "%016" PRIx64 "-%016" PRIx64 "-%08" PRIx32,
                copy.extent.number, copy.extent.random, copy.generation);
  return name.data();
}

std::optional<CopyId> ParseCopyName(std::string_view name) {
  if (name.size() != kCopyNameLength) return std::nullopt;
  CopyId copy;
  std::from_chars(name.data(), name.data() + 16, copy.extent.number, 16);
  std::from_chars(name.data() + 17, name.data() + 33, copy.extent.random, 16);
  std::from_chars(name.data() + 34, name.data() + 42, copy.generation, 16);
  if (CopyName(copy) != name) return std::nullopt;
  return copy;
}

std::string EncodeDiskIdentity(DiskId disk, uint64_t store) {
  return codec::WithChecksum(codec::Encode(codec::Always(kDiskMagic), codec::Always(kDiskVersion),
                                           codec::Fixed(disk), codec::Fixed(store)));
}

Result<DiskLabel> ReadLabelFile(env::FileSystem& files, const std::string& path) {
  const Result<std::string> bytes = env::ReadWholeFileAround(files, path);
  if (!bytes.ok()) return bytes.status();
  WireReader reader(codec::WithoutChecksum(*bytes).value_or(""));
  if (reader.Bytes(kDiskMagic.size()) != kDiskMagic) {
    return Status(StatusCode::kDataLoss, path +
                                             " is damaged; give another folder, and keep this one "
                                             "until `cairn objects check` finds no loss");
  }
  if (reader.U32() != kDiskVersion) {
    return Status(StatusCode::kFailedPrecondition, path + " was written by a newer program");
  }
  const DiskId disk(reader.U64());
  return DiskLabel{disk, reader.U64()};
}

Result<DiskId> ReadDiskIdentity(env::FileSystem& files, const std::string& path, uint64_t store) {
  const Result<DiskLabel> label = ReadLabelFile(files, path);
  if (!label.ok()) return label.status();
  if (label->store != store) {
    return Status(StatusCode::kFailedPrecondition,
                  env::ParentOf(path) +
                      " holds the objects of another store; choose another "
                      "folder, and keep this one: a backup of that store may need its bytes");
  }
  return label->id;
}

Status CheckEmptyForDisk(env::FileSystem& files, const std::string& path) {
  const Result<std::vector<std::string>> names = files.List(path);
  if (names.status().code() == StatusCode::kNotFound) return OkStatus();
  if (!names.ok()) return names.status();
  for (const std::string& name : *names) {
    // A crash during the first start may leave the last two.
    if (name == "lost+found" || name == "lock" || name == "identity.new") continue;
    return {StatusCode::kFailedPrecondition,
            path + " has no identity file, but has " + name + "; a new disk needs an empty folder"};
  }
  return OkStatus();
}

}  // namespace

Result<DiskLabel> ReadDiskLabel(env::FileSystem& files, const std::string& folder) {
  Status failure;
  for (const char* name : kIdentityFiles) {
    if (!files.Exists(folder + name)) continue;
    Result<DiskLabel> label = ReadLabelFile(files, folder + name);
    if (label.ok()) return label;
    failure = label.status();
  }
  if (failure.ok()) failure = CheckEmptyForDisk(files, folder);
  return failure.ok() ? Status(StatusCode::kNotFound, folder + " is no disk yet") : failure;
}

DiskFolder::DiskFolder(env::FileSystem& files, DiskOptions options)
    : files_(files),
      bulk_(env::BulkFiles::Of(files)),
      options_(std::move(options)),
      extents_(options_.path + "/extents") {}

std::string DiskFolder::PathOf(CopyId copy) const { return extents_ + "/" + CopyName(copy); }

std::string DiskFolder::PartPathOf(CopyId copy) const { return PathOf(copy).append(kPartSuffix); }

Result<DiskFolder::Claim> DiskFolder::Open(DiskId fresh) const {
  const std::string& path = options_.path;
  if (!files_.Exists(path + kIdentityFiles[0]) && !files_.Exists(path + kIdentityFiles[1])) {
    if (Status s = MayBecomeNew(); !s.ok()) return s;
    if (Status s = files_.CreateDirectories(path); !s.ok()) return s;
  }
  auto lock = files_.Lock(path + "/lock");
  if (!lock.ok()) return lock.status();
  const Result<DiskId> id = Identify(fresh);
  if (!id.ok()) return id.status();
  if (Status s = Tidy(); !s.ok()) return s;

  const Result<env::Mount> mount = bulk_.MountOf(path);
  if (!mount.ok()) return mount.status();
  if (Status s = NoteMount(mount->point); !s.ok()) return s;
  bool beside_log = false;
  if (!options_.log_path.empty()) {
    const Result<env::Mount> log_mount = bulk_.MountOf(options_.log_path);
    beside_log = !log_mount.ok() || log_mount->device == mount->device;
  }
  const Result<env::DiskSpace> space = Measure(*id);
  if (!space.ok()) return space.status();
  return Claim{std::move(*lock), *id, beside_log, *space, mount->device};
}

Status DiskFolder::MayBecomeNew() const {
  const std::string& path = options_.path;
  if (!options_.mounts_folder.empty() && files_.Exists(MountNote())) {
    const Result<std::string> note = env::ReadWholeFile(files_, MountNote());
    if (!note.ok()) return note.status();
    const std::string point = note->substr(0, note->rfind('\n'));
    const Result<env::Mount> now = bulk_.MountOf(point);
    if (!now.ok() || now->point != point) {
      return {StatusCode::kNotFound, "the disk " + path + " is missing; mount " + point +
                                         ", or remove " + MountNote() + " to make a new disk"};
    }
  }
  return CheckEmptyForDisk(files_, path);
}

Result<DiskId> DiskFolder::Identify(DiskId fresh) const {
  std::optional<DiskId> id;
  Status damage;
  std::vector<std::string> lacking;
  for (const char* name : kIdentityFiles) {
    const Result<DiskId> read = ReadDiskIdentity(files_, options_.path + name, options_.store_id);
    if (read.ok()) {
      if (!id) id = *read;
      continue;
    }
    if (read.status().code() == StatusCode::kDataLoss) {
      damage = read.status();
    } else if (read.status().code() != StatusCode::kNotFound) {
      return read.status();
    }
    lacking.push_back(options_.path + name);
  }
  if (!id && !damage.ok()) return damage;
  const std::string bytes = EncodeDiskIdentity(id.value_or(fresh), options_.store_id);
  for (const std::string& path : lacking) {
    // One good file is enough, so a full disk still opens.
    if (Status s = env::ReplaceFile(files_, path, bytes); !s.ok() && !id) return s;
  }
  return id.value_or(fresh);
}

// The last process may have been killed before its syncs. So all names that this one finds are made
// durable before it reports them.
Status DiskFolder::Tidy() const {
  if (Status s = env::SyncFoldersAbove(files_, extents_); !s.ok()) return s;
  if (!files_.Exists(extents_)) {
    if (Status s = files_.CreateDirectories(extents_); !s.ok()) return s;
    if (Status s = files_.SyncDirectory(options_.path); !s.ok()) return s;
  }
  const Result<std::vector<std::string>> names = files_.List(extents_);
  if (!names.ok()) return names.status();
  for (const std::string& name : *names) {
    if (!name.ends_with(kPartSuffix)) continue;
    if (Status s = files_.Remove(extents_ + "/" + name); !s.ok()) return s;
  }
  return SyncNames();
}

std::string DiskFolder::MountNote() const {
  return options_.mounts_folder + "/" + log::Hex(Checksum(env::NormalPath(options_.path)));
}

Status DiskFolder::NoteMount(const std::string& point) const {
  if (options_.mounts_folder.empty()) return OkStatus();
  const std::string line = point + "\n";
  if (const auto note = env::ReadWholeFile(files_, MountNote()); !note.ok() || *note != line) {
    if (Status s = files_.CreateDirectories(options_.mounts_folder); !s.ok()) return s;
    if (Status s = env::ReplaceFile(files_, MountNote(), line); !s.ok()) return s;
  }
  return env::SyncFoldersAbove(files_, MountNote());
}

Result<env::DiskSpace> DiskFolder::Measure(DiskId id) const {
  if (!files_.Exists(extents_)) {
    return Status(StatusCode::kNotFound, extents_ + " is gone, or cannot be read");
  }
  Status failure(StatusCode::kNotFound, options_.path + " has lost its identity, or has another");
  for (const char* name : kIdentityFiles) {
    const Result<DiskId> read = ReadDiskIdentity(files_, options_.path + name, options_.store_id);
    if (read.ok() && *read == id) return files_.Space(extents_);
    const StatusCode code = read.status().code();
    if (read.ok() || code == StatusCode::kNotFound || code == StatusCode::kFailedPrecondition)
      continue;
    // A damaged file, or a lack of descriptors, says nothing about the disk.
    failure = env::ReadWholeFile(files_, options_.path + name).status();
    if (failure.code() != StatusCode::kInternal) return files_.Space(extents_);
  }
  return failure;
}

Result<std::unique_ptr<env::BulkFile>> DiskFolder::OpenCopy(CopyId copy, env::OpenMode mode,
                                                            env::Caching caching) const {
  auto file = bulk_.OpenBulk(PathOf(copy), mode, caching);
  // A disk that was just unmounted has lost nothing.
  if (file.status().code() != StatusCode::kNotFound || files_.Exists(extents_)) return file;
  return Status(StatusCode::kUnavailable, extents_ + " is gone, or cannot be read");
}

// The names have a fixed width, so their order is that of the ids.
Result<std::vector<CopyId>> DiskFolder::List() const {
  const Result<std::vector<std::string>> names = files_.List(extents_);
  if (!names.ok()) return names.status();
  // A repair's file has its name a moment before that is durable.
  if (Status s = SyncNames(); !s.ok()) return s;
  std::vector<CopyId> copies;
  for (const std::string& name : *names) {
    if (const std::optional<CopyId> copy = ParseCopyName(name)) copies.push_back(*copy);
  }
  return copies;
}

}  // namespace cairn::objects
