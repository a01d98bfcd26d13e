#include "src/objects/node/own_disks.h"

#include <algorithm>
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
    // Closing it would stop this loop for as long as one of its jobs hangs.
    if (slot.withdrawn && slot.disk->busy_since() == env::Time::Never()) Close(slot);
  }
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

void OwnDisks::OnOpened(Slot& slot, const Status& opened) {
  slot.opening = false;
  if (opened.ok()) {
    log::Info("opened a disk for objects",
              {{"path", slot.options.path}, {"disk-id", log::Hex(slot.disk->id().value)}});
    node_.AddDisk(*slot.disk);
    slot.served = changed_ = true;
  } else if (opened.message() != slot.failure.message()) {
    log::Error("cannot use a disk for objects", {{"path", slot.options.path}, {"error", opened}});
    changed_ = true;
  }
  slot.failure = opened;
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

void OwnDisks::TellIfChanged() {
  if (!std::exchange(changed_, false)) return;
  DiskList list;
  list.store_id = store_id_;
  for (const Slot& slot : slots_) {
    if (!slot.failure.ok())
      list.unusable.push_back(slot.options.path + ": " + slot.failure.message());
    if (!slot.served) continue;
    const DiskRoom room = slot.disk->room();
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
