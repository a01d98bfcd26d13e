#include "src/objects/node/own_disks.h"

#include <algorithm>
#include <set>
#include <utility>

#include "src/base/log.h"

namespace cairn::objects {

OwnDisks::OwnDisks(env::Env env, DataNode& node, std::vector<DiskOptions> disks, OnChanged changed)
    : env_(env), node_(node), on_changed_(std::move(changed)) {
  slots_.reserve(disks.size());
  for (DiskOptions& options : disks) slots_.push_back({std::move(options)});
}

OwnDisks::~OwnDisks() {
  for (Slot& slot : slots_) Close(slot);
}

void OwnDisks::SetStore(uint64_t store_id) {
  store_id_ = store_id;
  changed_ = true;
  for (Slot& slot : slots_) {
    Close(slot);
    slot.options.store_id = store_id;
    Open(slot);
  }
}

void OwnDisks::Check() {
  if (store_id_ == 0) return;
  for (Slot& slot : slots_) {
    if (slot.served && !slot.disk->health().ok()) {
      log::Error("a disk for objects has failed",
                 {{"path", slot.options.path}, {"error", slot.disk->health()}});
      Withdraw(slot);
      changed_ = true;
    }
  }
  CloseWithdrawn();
  // Also while a disk hangs in Open, so that it does not hold up the others.
  TellIfChanged();
  for (Slot& slot : slots_) {
    if (!slot.served && !slot.opening && !slot.withdrawn) Open(slot);
  }
}

void OwnDisks::Open(Slot& slot) {
  if (slot.disk == nullptr) slot.disk = NewDisk(env_, slot.options);
  slot.opening = true;
  slot.disk->Open([this, &slot](const Status& opened) { OnOpened(slot, opened); });
}

// Of two folders with one identity, the one that had it first is the disk. The other one lacks all
// that was written since, so a note keeps that choice for later starts.
Status OwnDisks::RefuseClone(const Slot& slot) {
  const std::string& folder = slot.options.mounts_folder;
  const std::string note = folder + "/path-" + log::Hex(slot.seen.value);
  std::string home;
  if (!folder.empty()) {
    if (const Result<std::string> read = env::ReadWholeFile(env_.files, note); read.ok())
      home = *read;
  }
  for (const Slot& other : slots_) {
    if (&other == &slot) continue;
    const std::string& path = other.options.path;
    const bool same = other.seen == slot.seen;
    if ((same && other.served) || (path == home && (same || other.seen == DiskId()))) {
      return {StatusCode::kAlreadyExists,
              "it has the identity of " + path +
                  "; leave it out if it is a clone, or else leave out --disk=" + path +
                  " if that disk has moved here"};
    }
  }
  if (folder.empty() || home == slot.options.path) return OkStatus();
  if (Status s = env::ReplaceFile(env_.files, note, slot.options.path); !s.ok())
    log::Warn("cannot note the path of a disk for objects", {{"error", s}});
  return OkStatus();
}

void OwnDisks::OnOpened(Slot& slot, Status opened) {
  slot.opening = false;
  slot.seen = opened.ok() ? slot.disk->id() : DiskId();
  if (opened.ok()) {
    opened = RefuseClone(slot);
    slot.withdrawn = !opened.ok();
  }
  if (opened.ok()) {
    log::Info("opened a disk for objects",
              {{"path", slot.options.path}, {"disk-id", log::Hex(slot.disk->id().value)}});
    node_.AddDisk(*slot.disk);
    slot.served = changed_ = true;
  } else if (opened.message() != slot.failure.message()) {
    log::Error("cannot use a disk for objects", {{"path", slot.options.path}, {"error", opened}});
    changed_ = true;
  }
  slot.failure = std::move(opened);
  if (std::ranges::none_of(slots_, &Slot::opening)) TellIfChanged();
}

void OwnDisks::Withdraw(Slot& slot) {
  if (std::exchange(slot.served, false)) node_.RemoveDisk(*slot.disk);
  slot.withdrawn = true;
}

void OwnDisks::Close(Slot& slot) {
  Withdraw(slot);
  slot.disk.reset();
  slot.opening = slot.withdrawn = false;
}

// Closing a disk would stop this loop for as long as one of its jobs hangs. Check alone may never
// find it idle: a disk measures itself once a second too, and a pause puts the two timers in step.
void OwnDisks::CloseWithdrawn() {
  for (Slot& slot : slots_) {
    if (slot.withdrawn && slot.disk->busy_since() == env::Time::Never()) Close(slot);
  }
  if (std::ranges::any_of(slots_, &Slot::withdrawn))
    closing_.After(env::milliseconds(130), [this] { CloseWithdrawn(); });
}

void OwnDisks::TellIfChanged() {
  if (!std::exchange(changed_, false)) return;
  DiskList list;
  list.store_id = store_id_;
  std::set<uint64_t> devices;
  for (const Slot& slot : slots_) {
    if (!slot.failure.ok())
      list.unusable.push_back(slot.options.path + ": " + slot.failure.message());
    if (!slot.served) continue;
    const DiskRoom room = slot.disk->room();
    list.shares_room |= !devices.insert(room.device).second;
    pb::DiskRecord& disk = list.open.emplace_back();
    disk.set_id(slot.disk->id().value);
    disk.set_path(slot.options.path);
    disk.set_full(room.room_bytes == 0);
    disk.set_total_bytes(room.total_bytes);
    disk.set_free_bytes(room.room_bytes);
  }
  on_changed_(std::move(list));
}

}  // namespace cairn::objects
