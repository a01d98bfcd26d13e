#include "src/env/sim/disk.h"

#include <algorithm>
#include <cstring>
#include <functional>

namespace cairn::env::sim {
namespace {

Status NotFound(const std::string& path) {
  return Status(StatusCode::kNotFound, path + ": no such file or directory");
}

std::string SectorOf(const std::string& data, uint64_t sector) {
  std::string bytes(kSectorBytes, '\0');
  const uint64_t begin = sector * kSectorBytes;
  if (begin < data.size()) {
    std::memcpy(bytes.data(), data.data() + begin, std::min(kSectorBytes, data.size() - begin));
  }
  return bytes;
}

void PutSector(std::string& data, uint64_t sector, const std::string& bytes) {
  const uint64_t begin = sector * kSectorBytes;
  if (begin >= data.size()) return;
  std::memcpy(data.data() + begin, bytes.data(), std::min(kSectorBytes, data.size() - begin));
}

}  // namespace

Disk::Disk(Random random, DiskOptions options)
    : random_(random), options_(options), root_(std::make_shared<Inode>()) {
  root_->directory = true;
}

Disk::~Disk() = default;

// ---- Names ----

Disk::Place Disk::Find(const std::string& path) const {
  InodePtr at = root_;
  std::string name;
  for (size_t begin = 0; begin <= path.size();) {
    size_t end = path.find('/', begin);
    if (end == std::string::npos) end = path.size();
    const std::string part = path.substr(begin, end - begin);
    begin = end + 1;
    if (part.empty() || part == ".") continue;
    if (!name.empty()) {
      auto it = at->entries.find(name);
      if (it == at->entries.end() || !it->second->directory) return {};
      at = it->second;
    }
    name = part;
  }
  return {at, name};
}

Disk::InodePtr Disk::Lookup(const std::string& path) const {
  const Place place = Find(path);
  if (place.parent == nullptr) return nullptr;
  if (place.name.empty()) return place.parent;
  auto it = place.parent->entries.find(place.name);
  return it == place.parent->entries.end() ? nullptr : it->second;
}

Result<Disk::InodePtr> Disk::OpenFile(const std::string& path, OpenMode mode) {
  const Place place = Find(path);
  if (place.parent == nullptr || place.name.empty()) return NotFound(path);
  auto it = place.parent->entries.find(place.name);
  if (it != place.parent->entries.end()) {
    if (it->second->directory) return Status(StatusCode::kInternal, path + ": is a directory");
    if (mode == OpenMode::kCreateNew) {
      return Status(StatusCode::kAlreadyExists, path + ": file exists");
    }
    return it->second;
  }
  if (mode == OpenMode::kRead || mode == OpenMode::kReadWrite) return NotFound(path);
  auto file = std::make_shared<Inode>();
  place.parent->entries[place.name] = file;
  changes_.push_back({place.parent, place.name, file, nullptr, ""});
  return file;
}

Status Disk::CreateDirectories(const std::string& path) {
  for (size_t end = 0; end != std::string::npos;) {
    end = path.find('/', end + 1);
    const std::string part = path.substr(0, end);
    const Place place = Find(part);
    if (place.parent == nullptr) return Status(StatusCode::kInternal, part + ": not a directory");
    if (place.name.empty()) continue;
    auto it = place.parent->entries.find(place.name);
    if (it != place.parent->entries.end()) {
      if (!it->second->directory) return Status(StatusCode::kInternal, part + ": not a directory");
      continue;
    }
    auto made = std::make_shared<Inode>();
    made->directory = true;
    place.parent->entries[place.name] = made;
    changes_.push_back({place.parent, place.name, made, nullptr, ""});
  }
  return OkStatus();
}

Status Disk::Rename(const std::string& from, const std::string& to) {
  const Place source = Find(from);
  const Place target = Find(to);
  if (source.parent == nullptr || !source.parent->entries.contains(source.name)) {
    return NotFound(from);
  }
  if (target.parent == nullptr || target.name.empty()) return NotFound(to);
  InodePtr moved = source.parent->entries[source.name];
  source.parent->entries.erase(source.name);
  target.parent->entries[target.name] = moved;
  changes_.push_back({target.parent, target.name, moved, source.parent, source.name});
  return OkStatus();
}

Status Disk::Link(const std::string& from, const std::string& to) {
  const InodePtr file = Lookup(from);
  if (file == nullptr) return NotFound(from);
  const Place target = Find(to);
  if (target.parent == nullptr || target.name.empty()) return NotFound(to);
  if (!target.parent->entries.emplace(target.name, file).second) {
    return Status(StatusCode::kAlreadyExists, to + ": exists");
  }
  changes_.push_back({target.parent, target.name, file, nullptr, ""});
  return OkStatus();
}

Status Disk::Remove(const std::string& path) {
  const Place place = Find(path);
  if (place.parent == nullptr) return NotFound(path);
  auto it = place.parent->entries.find(place.name);
  if (it == place.parent->entries.end()) return NotFound(path);
  if (it->second->directory && !it->second->entries.empty()) {
    return Status(StatusCode::kFailedPrecondition, path + ": directory not empty");
  }
  place.parent->entries.erase(it);
  changes_.push_back({place.parent, place.name, nullptr, nullptr, ""});
  return OkStatus();
}

bool Disk::Change::Touches(const Inode* directory) const {
  return parent.get() == directory || from_parent.get() == directory;
}

bool Disk::Change::SharesName(const Change& other) const {
  const auto names = [](const Change& c) {
    return std::array{std::pair{c.parent.get(), &c.name},
                      std::pair{c.from_parent.get(), &c.from_name}};
  };
  for (const auto& [mine, my_name] : names(*this)) {
    for (const auto& [theirs, their_name] : names(other)) {
      if (mine != nullptr && mine == theirs && *my_name == *their_name) return true;
    }
  }
  return false;
}

void Disk::Change::MakeDurable() const {
  if (from_parent != nullptr) from_parent->durable_entries.erase(from_name);
  if (to != nullptr) {
    parent->durable_entries[name] = to;
  } else {
    parent->durable_entries.erase(name);
  }
}

Status Disk::SyncDirectory(const std::string& path) {
  const InodePtr directory = Lookup(path);
  if (directory == nullptr || !directory->directory) return NotFound(path);
  if (random_.Chance(faults_.sync_error)) {
    return Status(StatusCode::kInternal, path + ": input/output error");
  }
  // Makes all changes of this folder durable, and earlier changes of other folders that involve the
  // same names.
  std::vector<bool> take(changes_.size());
  std::vector<size_t> taken;
  for (size_t i = changes_.size(); i-- > 0;) {
    const auto shares_name = [&](size_t later) { return changes_[i].SharesName(changes_[later]); };
    take[i] = changes_[i].Touches(directory.get()) || std::ranges::any_of(taken, shares_name);
    if (take[i]) taken.push_back(i);
  }
  std::vector<Change> rest;
  for (size_t i = 0; i < changes_.size(); ++i) {
    if (take[i]) {
      changes_[i].MakeDurable();
    } else {
      rest.push_back(std::move(changes_[i]));
    }
  }
  changes_ = std::move(rest);
  return OkStatus();
}

// ---- Contents ----

uint64_t Disk::used_bytes() const {
  std::vector<const Inode*> inodes = {root_.get()};
  for (size_t i = 0; i < inodes.size(); ++i) {
    for (const auto& [name, inode] : inodes[i]->entries) inodes.push_back(inode.get());
  }
  // A file with several names counts once.
  std::sort(inodes.begin(), inodes.end(), std::less());
  inodes.erase(std::unique(inodes.begin(), inodes.end()), inodes.end());
  uint64_t sum = 0;
  for (const Inode* inode : inodes) {
    if (!inode->directory) sum += inode->data.size() - inode->holes.size() * kBlockBytes;
  }
  return sum;
}

Status Disk::RoomFor(const Inode& file, uint64_t size) const {
  if (faults_.capacity_bytes == UINT64_MAX || size <= file.data.size()) return OkStatus();
  if (used_bytes() + (size - file.data.size()) <= faults_.capacity_bytes) return OkStatus();
  return Status(StatusCode::kResourceExhausted, "no space left on device");
}

void Disk::Dirty(Inode& file, uint64_t first_sector, uint64_t last_sector) {
  for (uint64_t s = first_sector; s <= last_sector; ++s) {
    auto stale = file.stale.find(s);
    if (stale != file.stale.end()) {  // written again, so the next sync may write it to the medium
      file.medium.insert_or_assign(s, std::move(stale->second));
      file.stale.erase(stale);
      continue;
    }
    auto [it, fresh] = file.medium.try_emplace(s);
    if (fresh || random_.Chance(options_.writeback_chance)) it->second = SectorOf(file.data, s);
  }
}

void Disk::Resize(Inode& file, uint64_t size) {
  if (size == file.data.size()) return;
  if (size < file.data.size())
    Dirty(file, size / kSectorBytes, (file.data.size() - 1) / kSectorBytes);
  file.data.resize(size);
  file.holes.erase(file.holes.lower_bound(size / kBlockBytes), file.holes.end());
  file.sizes.push_back(size);
}

void Disk::WritePart(Inode& file, uint64_t offset, std::span<const std::string_view> pieces,
                     size_t bytes) {
  if (bytes == 0) return;
  if (offset + bytes > file.data.size()) Resize(file, offset + bytes);
  Dirty(file, offset / kSectorBytes, (offset + bytes - 1) / kSectorBytes);
  file.holes.erase(file.holes.lower_bound(offset / kBlockBytes),
                   file.holes.upper_bound((offset + bytes - 1) / kBlockBytes));
  for (const std::string_view piece : pieces) {
    const size_t n = std::min(bytes, piece.size());
    std::memcpy(file.data.data() + offset, piece.data(), n);
    offset += n;
    bytes -= n;
  }
}

Status Disk::WriteAt(Inode& file, uint64_t offset, std::span<const std::string_view> pieces) {
  size_t bytes = 0;
  for (const std::string_view piece : pieces) bytes += piece.size();
  if (random_.Chance(faults_.write_error)) {
    WritePart(file, offset, pieces, random_.Below(bytes + 1));
    return Status(StatusCode::kInternal, "input/output error");
  }
  if (!HealBlocks(file, offset, bytes)) {
    return Status(StatusCode::kInternal, "input/output error");
  }
  if (Status s = RoomFor(file, offset + bytes); !s.ok()) return s;
  if (std::exchange(lose_next_write_, false)) return OkStatus();
  if (std::exchange(misdirect_next_write_, false) && !file.data.empty()) {
    offset = random_.Below(file.data.size()) / kSectorBytes * kSectorBytes;
  }
  WritePart(file, offset, pieces, bytes);
  return OkStatus();
}

Status Disk::SetSize(Inode& file, uint64_t size, bool may_shrink) {
  if (Status s = RoomFor(file, size); !s.ok()) return s;
  if (size > file.data.size() || may_shrink) Resize(file, size);
  return OkStatus();
}

Status Disk::Punch(Inode& file, uint64_t offset, uint64_t bytes) {
  if (random_.Chance(faults_.write_error)) {
    return Status(StatusCode::kInternal, "input/output error");
  }
  const uint64_t end = std::min<uint64_t>(offset + bytes, file.data.size());
  if (offset >= end) return OkStatus();
  Dirty(file, offset / kSectorBytes, (end - 1) / kSectorBytes);
  std::memset(file.data.data() + offset, 0, end - offset);
  AddHoles(file, offset, end);
  return OkStatus();
}

void Disk::AddHoles(Inode& file, uint64_t begin, uint64_t end) {
  for (uint64_t b = (begin + kBlockBytes - 1) / kBlockBytes; b < end / kBlockBytes; ++b) {
    file.holes.insert(b);
    file.bad_blocks.erase(b);
  }
}

Status Disk::Sync(Inode& file) {
  if (random_.Chance(faults_.sync_error)) {
    for (auto& [sector, old] : file.medium) {
      if (random_.Chance(0.5)) file.stale.insert_or_assign(sector, std::move(old));
    }
    file.medium.clear();
    file.sizes = {file.sizes.back()};
    return Status(StatusCode::kInternal, "input/output error");
  }
  file.medium.clear();
  file.sizes = {file.sizes.back()};
  return OkStatus();
}

Duration Disk::MoveArm(Time begin, Motion motion, const Inode* file, uint64_t offset,
                       uint64_t bytes) {
  if (!arm_) return Duration(0);
  ArmCounts& counts = arm_->counts;
  ++(motion == Motion::kRead    ? counts.reads
     : motion == Motion::kWrite ? counts.writes
                                : counts.syncs);
  (motion == Motion::kRead ? counts.read_bytes : counts.written_bytes) += bytes;
  const bool seeks = file == nullptr || file != arm_->file || offset != arm_->offset;
  counts.seeks += seeks ? 1 : 0;
  arm_->file = file;
  arm_->offset = offset + bytes;
  arm_->free_at =
      std::max(arm_->free_at, begin) + (seeks ? arm_->kind.seek_time : Duration(0)) +
      Duration(static_cast<int64_t>(bytes * 1'000'000'000 / arm_->kind.bytes_per_second));
  return arm_->free_at - begin;
}

Duration Disk::SyncTime(Time begin) {
  const auto drawn = random_.Between(static_cast<uint64_t>(options_.sync_min.count()),
                                     static_cast<uint64_t>(options_.sync_max.count()));
  const Duration time =
      Duration(static_cast<int64_t>(static_cast<double>(drawn) * faults_.sync_slowdown)) +
      MoveArm(begin, Motion::kSync);
  return begin < faults_.hangs_until ? faults_.hangs_until - begin + time : time;
}

// ---- Power loss ----

void Disk::CrashFile(Inode& file) {
  const size_t step = random_.Below(file.sizes.size());
  const uint64_t size = file.sizes[step];
  // If the file was truncated and grew again in between, the truncated part reads as zeros.
  const uint64_t least = *std::min_element(file.sizes.begin(), file.sizes.begin() + step + 1);
  std::string now = std::move(file.data);
  file.data = now;
  file.data.resize(size);
  const auto restore = [&](uint64_t sector, std::string old) {
    const uint64_t begin = sector * kSectorBytes;
    if (begin + kSectorBytes > least) {
      const uint64_t keep = least > begin ? least - begin : 0;
      std::fill(old.begin() + static_cast<ptrdiff_t>(keep), old.end(), '\0');
    }
    PutSector(file.data, sector, old);
  };
  const double keep_new = random_.Double();  // from almost nothing to almost everything
  for (auto& [sector, old] : file.medium) {
    if (!random_.Chance(keep_new)) restore(sector, std::move(old));
  }
  for (auto& [sector, old] : file.stale) restore(sector, std::move(old));
  file.medium.clear();
  file.stale.clear();
  file.sizes = {size};
  std::erase_if(file.holes, [&](uint64_t block) {
    if ((block + 1) * kBlockBytes > size) return true;
    const auto bytes = std::string_view(file.data).substr(block * kBlockBytes, kBlockBytes);
    return bytes.find_first_not_of('\0') != std::string_view::npos;
  });
}

void Disk::CrashTree(const InodePtr& directory) {
  directory->entries = directory->durable_entries;
  for (const auto& [name, inode] : directory->entries) {
    if (inode->directory) {
      CrashTree(inode);
    } else {
      CrashFile(*inode);
    }
  }
}

void Disk::PowerLoss() {
  const bool prefix_only = random_.Chance(0.5);
  const size_t prefix = random_.Below(changes_.size() + 1);
  const double keep = random_.Double();
  std::vector<const Change*> lost;
  for (size_t i = 0; i < changes_.size(); ++i) {
    const Change& change = changes_[i];
    bool kept = prefix_only ? i < prefix : random_.Chance(keep);
    for (const Change* earlier : lost) kept = kept && !change.SharesName(*earlier);
    if (kept) {
      change.MakeDurable();
    } else {
      lost.push_back(&change);
    }
  }
  changes_.clear();
  CrashTree(root_);
  locks_.clear();
  lose_next_write_ = false;
  misdirect_next_write_ = false;
}

// ---- Damage ----

bool Disk::FlipBit(const std::string& path, uint64_t offset, int bit) {
  const InodePtr file = Lookup(path);
  if (file == nullptr || file->directory || offset >= file->data.size()) return false;
  const auto flip = [bit](char& byte) { byte = static_cast<char>(byte ^ (1 << bit)); };
  flip(file->data[offset]);
  for (auto* sectors : {&file->medium, &file->stale}) {
    auto it = sectors->find(offset / kSectorBytes);
    if (it != sectors->end()) flip(it->second[offset % kSectorBytes]);
  }
  return true;
}

bool Disk::Garble(const std::string& path, uint64_t offset, uint64_t bytes) {
  uint64_t at = offset;
  while (at < offset + bytes && FlipBit(path, at, static_cast<int>(random_.Below(8)))) ++at;
  return at > offset;
}

uint64_t Disk::FileBytes(const std::string& path) const { return Peek(path).size(); }

std::string_view Disk::Peek(const std::string& path) const {
  const InodePtr file = Lookup(path);
  return file == nullptr ? std::string_view() : file->data;
}

std::map<std::string, std::string> Disk::Contents() const {
  std::map<std::string, std::string> contents;
  for (const std::string& path : Paths()) contents[path] = Lookup(path)->data;
  return contents;
}

bool Disk::BreakBlock(const std::string& path, uint64_t offset) {
  const InodePtr file = Lookup(path);
  if (file == nullptr || file->directory || offset >= file->data.size()) return false;
  file->bad_blocks.insert(offset / kBlockBytes);
  return true;
}

bool Disk::Readable(const Inode& file, uint64_t offset, uint64_t bytes) {
  const auto bad = file.bad_blocks.lower_bound(offset / kBlockBytes);
  return bad == file.bad_blocks.end() || *bad * kBlockBytes >= offset + bytes;
}

bool Disk::HealBlocks(Inode& file, uint64_t offset, uint64_t bytes) {
  for (auto bad = file.bad_blocks.lower_bound(offset / kBlockBytes);
       bad != file.bad_blocks.end() && *bad * kBlockBytes < offset + bytes;) {
    const uint64_t end = std::min((*bad + 1) * kBlockBytes, file.data.size());
    if (*bad * kBlockBytes < offset || end > offset + bytes) return false;
    bad = file.bad_blocks.erase(bad);
  }
  return true;
}

bool Disk::Lose(const std::string& path) {
  const Place place = Find(path);
  if (place.parent == nullptr || !place.parent->entries.contains(place.name)) return false;
  place.parent->entries.erase(place.name);
  place.parent->durable_entries.erase(place.name);
  std::erase_if(changes_, [&](const Change& change) {
    return change.parent == place.parent && change.name == place.name;
  });
  return true;
}

void Disk::Collect(const Inode& directory, const std::string& prefix,
                   std::vector<std::string>* out) const {
  for (const auto& [name, inode] : directory.entries) {
    if (inode->directory) {
      Collect(*inode, prefix + name + "/", out);
    } else {
      out->push_back(prefix + name);
    }
  }
}

std::vector<std::string> Disk::Paths() const {
  std::vector<std::string> paths;
  Collect(*root_, "/", &paths);
  return paths;
}

}  // namespace cairn::env::sim
