// The model's inodes, and the drops.
#include "sim/mount/model_kernel.h"

#include <utility>

namespace cairn::sim::fs {

ModelKernel::ModelKernel(Device& device, PlainTree& tree, Counts& counts)
    : device_(device), tree_(tree), counts_(counts), root_(Add(mount::kRootIno)) {
  root_->attributes.mode = mount::ModeOf(mount::FileType::kDirectory, 0);
  for (const Device::Queue queue : {Device::kAttributes, Device::kNames, Device::kPages})
    workers_.emplace_back(Work(queue)).Start();
}

ModelKernel::~ModelKernel() {
  // Stale names may form a cycle.
  for (const auto& [ino, weak] : std::map(inodes_))
    if (const InodePtr inode = weak.lock()) inode->names.clear();
}

ModelKernel::Locks::~Locks() {
  for (const InodePtr& inode : inodes) inode->locked = false;
  device.Notify();
}

Routine ModelKernel::Lock(Locks& locks, InodePtr inode) {
  if (inode == nullptr || std::ranges::count(locks.inodes, inode) > 0) co_return 0;
  while (inode->locked) co_await device_.Wait();
  inode->locked = true;
  locks.inodes.push_back(inode);
  co_return 0;
}

ModelKernel::InodePtr ModelKernel::Find(Ino ino) const {
  const auto it = inodes_.find(ino);
  return it == inodes_.end() ? nullptr : it->second.lock();
}

ModelKernel::InodePtr ModelKernel::Add(Ino ino) {
  InodePtr inode(new Inode, [this](Inode* evicted) {
    ++evictions_;
    inodes_.erase(evicted->ino);
    device_.Tell([number = evicted->ino, lookups = evicted->lookups](mount::Client& client) {
      client.Forget(number, lookups);
    });
    delete evicted;
  });
  inode->ino = ino;
  inodes_[ino] = inode;
  return inode;
}

void ModelKernel::Shrink() {
  for (const auto& [ino, weak] : std::map(inodes_)) {
    const InodePtr inode = weak.lock();
    if (inode != nullptr && !inode->locked && device_.random().Chance(0.3)) inode->names.clear();
  }
}

void ModelKernel::ReclaimRemoved() {
  for (const auto& [ino, weak] : std::map(inodes_)) {
    const InodePtr inode = weak.lock();
    if (inode == nullptr || inode->is(mount::FileType::kRegular) || tree_.Current(ino).links > 0)
      continue;
    inode->names.clear();
    if (!device_.CanPrune()) Prune(inode);
  }
}

void ModelKernel::Prune(const InodePtr& inode) {
  if (!inode->names.empty()) return;
  for (const auto& [ino, weak] : inodes_) {
    const InodePtr directory = weak.lock();
    if (directory == nullptr || directory->locked) continue;
    std::erase_if(directory->names, [&](const auto& name) { return name.second->inode == inode; });
  }
}

// ---- Attributes ----

void ModelKernel::Invalidate(Inode& inode) {
  inode.until = {};
  inode.version = ++version_;
}

Routine ModelKernel::Apply(InodePtr inode, const Answer& answer, Sent sent) {
  if (sent.version != 0 && inode->version > sent.version) {
    ++counts_["discarded replies"];
    co_return 0;
  }
  const bool changed = inode->attributes.size != answer.inode.size ||
                       (heeds_mtime_ && inode->attributes.mtime != answer.inode.mtime);
  inode->attributes = answer.inode;
  inode->until = device_.now() + answer.attribute_timeout;
  inode->version = ++version_;
  if (changed) co_await DropPages(inode);
  co_return 0;
}

Routine ModelKernel::Adopt(const Answer& answer, Sent sent, InodePtr* inode) {
  *inode = nullptr;
  if (answer.ino == Ino()) co_return 0;
  *inode = Find(answer.ino);
  const bool is_new = *inode == nullptr;
  if (is_new) *inode = Add(answer.ino);
  ++(*inode)->lookups;
  co_await Apply(*inode, answer, sent);
  // A drop may have hit an earlier copy of the inode.
  if (is_new && sent.evictions != evictions_) (*inode)->until = {};
  co_return 0;
}

Routine ModelKernel::Refresh(Syscall& call, InodePtr inode, bool by_handle, mount::Inode* seen) {
  if (device_.now() < inode->until) {
    ++counts_["cached attributes"];
    if (seen != nullptr) *seen = inode->attributes;
    co_return 0;
  }
  const Sent sent = Mark();
  Answer answer;
  Device::Send send = [&](mount::Client& client, mount::Request request) {
    client.GetAttributes(request, inode->ino, by_handle);
  };
  if (const int error = co_await device_.Ask(call, std::move(send), &answer)) co_return error;
  if (seen != nullptr) *seen = answer.inode;
  if (answer.only_for_caller) {
    ++counts_["hidden mtimes"];
    Invalidate(*inode);
  }
  co_return co_await Apply(inode, answer, sent);
}

// ---- Drops ----

Routine ModelKernel::DropPages(InodePtr inode, uint64_t offset, uint64_t length) {
  for (const uint64_t page : std::set(inode->locked_pages)) {
    while (inode->locked_pages.contains(page)) co_await device_.Wait();
  }
  const uint64_t last = length == 0 ? UINT64_MAX : (offset + length - 1) / kPageBytes;
  for (auto at = inode->pages.lower_bound(offset / kPageBytes);
       at != inode->pages.end() && at->first <= last; at = inode->pages.erase(at))
    inode->dropped_pages.insert(at->first);
  co_return 0;
}

Routine ModelKernel::Notified(Device::Queue queue, InodePtr inode, const Drop& drop) {
  if (queue == Device::kNames) {
    Locks locks(device_);
    if (inode->locked) ++counts_["blocked drops"];
    co_await Lock(locks, inode);
    if (inode->names.erase(drop.name) > 0) inode->until = {};
  } else if (drop.prune) {
    Prune(inode);
  } else if (drop.store_at) {
    inode->attributes.size = std::max(inode->attributes.size, *drop.store_at + 1);
    Invalidate(*inode);
    const uint64_t page = *drop.store_at / kPageBytes;
    while (inode->locked_pages.contains(page)) co_await device_.Wait();
    if (inode->pages.contains(page)) inode->pages[page][*drop.store_at % kPageBytes] = drop.name[0];
  } else {
    Invalidate(*inode);
    if (queue == Device::kPages && !inode->locked_pages.empty()) ++counts_["blocked drops"];
    if (queue == Device::kPages) co_await DropPages(inode, drop.offset, drop.length);
  }
  co_return 0;
}

Routine ModelKernel::Work(Device::Queue queue) {
  for (std::deque<Drop>& drops = device_.drops(queue);; drops.pop_front()) {
    while (drops.empty()) co_await device_.Wait();
    co_await device_.Sleep(device_.Jitter());
    const InodePtr inode = Find(drops.front().ino);
    if (inode != nullptr) co_await Notified(queue, inode, drops.front());
    device_.Tell([done = std::move(drops.front().done),
                  known = inode != nullptr](mount::Client&) mutable { done(known); });
  }
}

}  // namespace cairn::sim::fs
