#include "src/store/mvcc/files/files_home.h"

#include <algorithm>
#include <utility>

#include "src/base/file_fields.h"

namespace cairn::mvcc {
namespace {

constexpr std::string_view kCurrent = "current";
constexpr std::string_view kMagic = "cairncur";
constexpr uint8_t kOneCopy = 1, kTwoCopies = 2;  // formats
// The distance is large enough that one bad sector of 4 KiB damages only one copy.
constexpr size_t kCopyAt = 4096;

constexpr std::string_view kDamaged = "damaged";
constexpr std::string_view kDamagedMagic = "cairndmg";
constexpr uint8_t kDamagedFormat = 1;

Status DamagedFolder(const std::string& folder, std::string_view what) {
  return {StatusCode::kDataLoss, "store damaged: " + folder + ": " + std::string(what)};
}

std::optional<uint64_t> Number(std::string_view name) {
  if (name.empty() || name.size() > 18) return std::nullopt;
  uint64_t number = 0;
  for (const char c : name) {
    if (c < '0' || c > '9') return std::nullopt;
    number = number * 10 + static_cast<uint64_t>(c - '0');
  }
  return number;
}

struct Current {
  uint64_t number = 0;
  std::optional<std::pair<Term, LogIndex>> installed;
};

void Fields(auto& io, Is<Current> auto& v) {
  uint8_t format = kTwoCopies;
  io(codec::Always(kMagic), codec::Fixed(format), v.number, codec::Loose(v.installed));
  io.Check((format == kOneCopy || format == kTwoCopies) && v.number != 0);
}

std::string EncodeCurrent(uint64_t number, std::optional<raft::EntryId> installed) {
  Current current{number, {}};
  if (installed) current.installed.emplace(installed->term, installed->index);
  const std::string bytes = codec::WithChecksum(codec::Encode(current));
  std::string both = bytes;
  both.resize(kCopyAt, '\0');
  return both + bytes;
}

// Decodes one copy, and ignores what follows it.
std::optional<Current> DecodeCurrent(std::string_view bytes) {
  WireReader from(bytes);
  if (Current current; codec::ReadWithChecksum(from, current)) return current;
  return std::nullopt;
}

}  // namespace

Result<FilesHome> FilesHome::Open(env::FileSystem& files, std::string folder) {
  FilesHome home(files, std::move(folder));
  if (Status s = home.Load(); !s.ok()) return s;
  return home;
}

Status FilesHome::Load() {
  if (Status s = files_->CreateDirectories(folder_); !s.ok()) return s;
  const std::string path = folder_ + "/" + std::string(kCurrent);
  if (!files_->Exists(path)) {
    auto names = files_->List(folder_);
    if (!names.ok()) return names.status();
    for (const std::string& name : *names) {
      // The first set is created only after `current` is durable.
      if (Number(name)) return DamagedFolder(folder_, "there is data, but no file `current`");
    }
    if (Status s = Write(number_, std::nullopt); !s.ok()) return s;
    return files_->SyncDirectory(env::ParentOf(folder_));
  }
  auto bytes = env::ReadWholeFileAround(*files_, path);
  if (!bytes.ok()) return bytes.status();
  std::optional<Current> found = DecodeCurrent(*bytes);
  if (!found && bytes->size() > kCopyAt) {
    found = DecodeCurrent(std::string_view(*bytes).substr(kCopyAt));
  }
  if (!found) return DamagedFolder(path, "both copies");
  number_ = found->number;
  if (found->installed) installed_ = {found->installed->first, found->installed->second};
  LoadDamage();
  if (installed_ && !files_->Exists(current())) {
    return DamagedFolder(current(), "the set of files in use is missing");
  }
  // What was read may only be in the page cache.
  return files_->SyncDirectory(folder_);
}

// A mark counts even if it cannot be read. More damage is only one more reason to fetch the set
// again.
void FilesHome::LoadDamage() {
  const std::string path = folder_ + "/" + std::string(kDamaged);
  if (!files_->Exists(path)) return;
  const auto bytes = env::ReadWholeFile(*files_, path);
  damage_ = "a file that cannot be read marks it as damaged: " + path;
  if (!bytes.ok()) return;
  uint64_t number = 0;
  std::string_view why;
  if (!codec::Decode(codec::WithoutChecksum(*bytes).value_or(""), codec::Always(kDamagedMagic),
                     codec::Always(kDamagedFormat), number, why)) {
    return;
  }
  damage_.reset();
  if (number == number_) damage_ = why;
}

Status FilesHome::Write(uint64_t number, std::optional<raft::EntryId> installed) {
  return ReplaceFile(*files_, folder_ + "/" + std::string(kCurrent),
                     EncodeCurrent(number, installed));
}

Status FilesHome::WriteDamage(uint64_t number, std::string_view why) {
  const std::string bytes = codec::WithChecksum(
      codec::Encode(codec::Always(kDamagedMagic), codec::Always(kDamagedFormat), number, why));
  return ReplaceFile(*files_, folder_ + "/" + std::string(kDamaged), bytes);
}

Result<FilesHome> FilesHome::OpenUnknown(env::FileSystem& files, std::string folder,
                                         std::string_view why) {
  FilesHome home(files, std::move(folder));
  if (Status s = files.CreateDirectories(home.folder_); !s.ok()) return s;
  auto names = files.List(home.folder_);
  if (!names.ok()) return names.status();
  uint64_t highest = 0;
  for (const std::string& name : *names) {
    highest = std::max(highest, Number(name.substr(0, name.find('.'))).value_or(0));
  }
  home.number_ = highest + 1;
  // The mark comes first. Without it, the new number would mean an empty set.
  if (Status s = home.MarkDamaged(why); !s.ok()) return s;
  if (Status s = home.Write(home.number_, std::nullopt); !s.ok()) return s;
  return home;
}

Status FilesHome::MarkDamaged(std::string_view why) {
  damage_ = why;
  return WriteDamage(number_, why);
}

Status FilesHome::StartOver() {
  // What an earlier run left behind must not be mistaken for the new set.
  if (Status s = RemoveIncoming(); !s.ok()) return s;
  // An unreadable mark would also count for the new set, so it is replaced by a readable one.
  if (damage_) {
    if (Status s = WriteDamage(number_, *damage_); !s.ok()) return s;
  }
  if (Status s = Write(number_ + 1, std::nullopt); !s.ok()) return s;
  number_ += 1;
  installed_.reset();
  damage_.reset();
  return OkStatus();
}

Status FilesHome::Switch(raft::EntryId last) {
  // The folder's name must be durable before `current` refers to it.
  if (Status s = files_->SyncDirectory(folder_); !s.ok()) return s;
  if (Status s = Write(number_ + 1, last); !s.ok()) return s;
  number_ += 1;
  installed_ = last;
  damage_.reset();
  return OkStatus();
}

Status FilesHome::Confirm() {
  if (!installed_) return OkStatus();
  if (Status s = Write(number_, std::nullopt); !s.ok()) return s;
  installed_.reset();
  return OkStatus();
}

Status FilesHome::RemoveOthers() {
  auto names = files_->List(folder_);
  if (!names.ok()) return names.status();
  for (const std::string& name : *names) {
    const std::string path = folder_ + "/" + name;
    if (name == kCurrent || path == current() || (name == kDamaged && damage_)) continue;
    if (Status s = env::RemoveTree(*files_, path); !s.ok()) return s;
  }
  return files_->SyncDirectory(folder_);
}

Status FilesHome::RemoveIncoming() {
  auto names = files_->List(folder_);
  if (!names.ok()) return names.status();
  for (const std::string& name : *names) {
    const std::string path = folder_ + "/" + name;
    if (path != incoming() && !path.starts_with(incoming() + ".")) continue;
    if (Status s = env::RemoveTree(*files_, path); !s.ok()) return s;
  }
  return files_->SyncDirectory(folder_);
}

}  // namespace cairn::mvcc
