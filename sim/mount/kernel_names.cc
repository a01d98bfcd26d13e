// The model's calls about names and attributes.
#include <cerrno>
#include <utility>

#include "sim/mount/model_kernel.h"

namespace cairn::sim::fs {

using mount::Client;
using mount::FileType;
using mount::Request;

constexpr std::string_view kXattrName = "user.a";

Routine ModelKernel::Resolve(Syscall& call, InodePtr directory, std::string name, bool locked,
                             InodePtr* found) {
  const auto lookup = [&](Client& client, Request request) {
    client.Lookup(request, directory->ino, name);
  };
  Answer answer;
  const auto it = directory->names.find(name);
  const std::shared_ptr<Dentry> cached = it != directory->names.end() ? it->second : nullptr;
  if (cached != nullptr && device_.now() < cached->until) {
    ++counts_["cached names"];
    *found = cached->inode;
    co_return 0;
  }
  if (cached != nullptr && cached->inode != nullptr) {
    // An expired name is checked without the directory's lock.
    const InodePtr inode = cached->inode;
    const Sent sent = Mark();
    if (const int error = co_await device_.Ask(call, lookup, &answer)) co_return error;
    if (answer.ino == inode->ino) {
      co_await Adopt(answer, sent, found);
      cached->until = device_.now() + answer.name_timeout;
      co_return 0;
    }
    if (answer.ino != Ino()) device_.Tell([ino = answer.ino](Client& c) { c.Forget(ino, 1); });
  }
  std::erase_if(directory->names, [&](const auto& entry) { return entry.second == cached; });
  Locks locks(device_);
  if (!locked) co_await Lock(locks, directory);
  const Sent sent = Mark();
  if (const int error = co_await device_.Ask(call, lookup, &answer)) co_return error;
  co_await Adopt(answer, sent, found);
  directory->names[name] = std::make_shared<Dentry>();
  *directory->names[name] = {*found, device_.now() + answer.name_timeout};
  co_return 0;
}

Routine ModelKernel::Step(Syscall& call, InodePtr directory, std::string name, InodePtr* found) {
  if (!directory->is(FileType::kDirectory)) co_return ENOTDIR;
  if (const int error = co_await Refresh(call, directory, false, nullptr)) co_return error;
  co_await device_.Sleep(device_.Jitter());
  if (const int error = co_await Resolve(call, directory, name, false, found)) co_return error;
  tree_.CheckName(call, directory->ino, name, *found != nullptr ? (*found)->ino : Ino());
  co_return 0;
}

Routine ModelKernel::LookUpUncached(Syscall& call, Ino ino, std::string name, InodePtr* found) {
  const auto lookup = [&](Client& client, Request request) { client.Lookup(request, ino, name); };
  const Sent sent = Mark();
  Answer answer;
  if (const int error = co_await device_.Ask(call, lookup, &answer)) co_return error;
  co_return co_await Adopt(answer, sent, found);
}

Routine ModelKernel::FindByHandle(Syscall& call, Ino ino, InodePtr* found) {
  // The cluster may not have heard of a younger inode.
  const bool durable = tree_.IsDurable(ino);
  const std::string self = ".", above = "..";
  InodePtr inode = Find(ino), parent;
  int error = 0;
  if (inode == nullptr) {
    error = co_await LookUpUncached(call, ino, self, &inode);
    if (error == 0 || (error == ESTALE && durable)) tree_.CheckNamed(call, ino, error == 0);
    ++counts_[error == 0 ? "resolved handles" : "stale handles"];
  }
  if (error == 0 && inode->is(FileType::kDirectory) && inode != root_) {
    error = co_await LookUpUncached(call, ino, above, &parent);
    if (error == 0) tree_.CheckParent(call, ino, parent->ino);
  }
  *found = error == 0 ? inode : nullptr;
  co_return error;
}

Routine ModelKernel::Prepare(Syscall& call, Locks& locks, InodePtr directory, std::string name,
                             InodePtr* found) {
  if (!directory->is(FileType::kDirectory)) co_return ENOTDIR;
  if (const int error = co_await Refresh(call, directory, false, nullptr)) co_return error;
  co_await Lock(locks, directory);
  if (const int error = co_await Resolve(call, directory, name, true, found)) co_return error;
  tree_.CheckName(call, directory->ino, name, *found != nullptr ? (*found)->ino : Ino());
  co_await device_.Sleep(device_.Jitter());
  co_return co_await Refresh(call, directory, false, nullptr);
}

Routine ModelKernel::AddName(InodePtr directory, std::string name, const Answer& answer,
                             InodePtr* inode) {
  const Sent always;
  co_await Adopt(answer, always, inode);
  directory->names[name] = std::make_shared<Dentry>();
  *directory->names[name] = {*inode, device_.now() + answer.name_timeout};
  Invalidate(*directory);
  co_return 0;
}

Routine ModelKernel::Stat(Syscall& call, InodePtr inode) {
  mount::Inode seen;
  if (const int error = co_await Refresh(call, inode, false, &seen)) co_return error;
  tree_.CheckAttributes(call, inode->ino, seen);
  co_return 0;
}

Routine ModelKernel::Make(Syscall& call, InodePtr directory, std::string name, uint32_t mode) {
  Locks locks(device_);
  InodePtr inode;
  if (const int error = co_await Prepare(call, locks, directory, name, &inode)) co_return error;
  if (inode != nullptr) co_return EEXIST;
  call.intent = {0, mount::item::Make{directory->ino, name, Ino(UINT64_MAX), mode}};
  const auto make = [&](Client& client, Request request) {
    const bool symlink = mount::TypeOf(mode) == FileType::kSymlink;
    client.Make(request, directory->ino, name, {.mode = mode, .target = symlink ? "target" : ""});
  };
  Answer answer;
  if (const int error = co_await device_.Ask(call, make, &answer)) co_return error;
  co_return co_await AddName(directory, name, answer, &inode);
}

Routine ModelKernel::Link(Syscall& call, InodePtr inode, InodePtr directory, std::string name) {
  if (inode->is(FileType::kDirectory)) co_return EPERM;
  Locks locks(device_);
  InodePtr existing;
  if (const int error = co_await Prepare(call, locks, directory, name, &existing)) co_return error;
  if (existing != nullptr) co_return EEXIST;
  co_await Lock(locks, inode);
  call.intent = {0, mount::item::Link{directory->ino, name, inode->ino}};
  const auto link = [&](Client& client, Request request) {
    client.Link(request, inode->ino, directory->ino, name);
  };
  Answer answer;
  if (const int error = co_await device_.Ask(call, link, &answer)) co_return error;
  co_return co_await AddName(directory, name, answer, &existing);
}

Routine ModelKernel::Unlink(Syscall& call, InodePtr directory, std::string name) {
  Locks locks(device_);
  InodePtr inode;
  if (const int error = co_await Prepare(call, locks, directory, name, &inode)) co_return error;
  if (inode == nullptr) co_return ENOENT;
  const bool is_directory = inode->is(FileType::kDirectory);
  if (!is_directory) co_await Lock(locks, inode);
  call.intent = {0, mount::item::Unlink{directory->ino, name, is_directory}};
  const auto unlink = [&](Client& client, Request request) {
    if (is_directory) return client.RemoveDirectory(request, directory->ino, name);
    client.Unlink(request, directory->ino, name);
  };
  Answer answer;
  if (const int error = co_await device_.Ask(call, unlink, &answer)) co_return error;
  directory->names.erase(name);
  Invalidate(*directory);
  Invalidate(*inode);
  co_return 0;
}

Routine ModelKernel::Rename(Syscall& call, InodePtr from, InodePtr to, mount::item::Rename rename) {
  using How = mount::item::Rename::How;
  if (!from->is(FileType::kDirectory) || !to->is(FileType::kDirectory)) co_return ENOTDIR;
  Locks locks(device_);
  co_await Lock(locks, from->ino < to->ino ? from : to);
  co_await Lock(locks, from->ino < to->ino ? to : from);
  InodePtr moved, other;
  int error = co_await Prepare(call, locks, from, rename.from_name, &moved);
  const std::shared_ptr<Dentry> source = error == 0 ? from->names[rename.from_name] : nullptr;
  if (source == nullptr) from->names.erase(rename.from_name);
  if (error == 0) error = co_await Prepare(call, locks, to, rename.to_name, &other);
  if (error != 0) co_return error;
  const auto found = to->names.find(rename.to_name);
  const std::shared_ptr<Dentry> target = found != to->names.end() ? found->second : nullptr;
  if (moved == nullptr || (other == nullptr && rename.how == How::kExchange)) co_return ENOENT;
  if (other != nullptr && rename.how == How::kNoReplace) co_return EEXIST;
  if (moved == other) co_return 0;
  call.intent = {0, rename};
  const auto send = [&](Client& client, Request request) {
    client.Rename(request, from->ino, rename.from_name, to->ino, rename.to_name,
                  static_cast<uint32_t>(rename.how));
  };
  Answer answer;
  if (const int refusal = co_await device_.Ask(call, send, &answer)) co_return refusal;
  // The cached names move, with the rest of their timeouts.
  from->names.erase(rename.from_name);
  to->names.erase(rename.to_name);
  if (source != nullptr) to->names[rename.to_name] = source;
  if (target != nullptr && rename.how == How::kExchange) from->names[rename.from_name] = target;
  for (Inode* inode : {from.get(), to.get(), moved.get(), other.get()})
    if (inode != nullptr) Invalidate(*inode);
  co_return 0;
}

Routine ModelKernel::ReadDirectory(Syscall& call, InodePtr directory, mount::HandleId handle,
                                   uint64_t offset, Answer* answer) {
  const auto read = [&](Client& client, Request request) {
    const size_t most = device_.random().Between(1, 6);
    client.ReadDirectory(request, handle, offset, most, device_.random().Chance(0.5));
  };
  Locks locks(device_);
  co_await Lock(locks, directory);
  const Sent sent = Mark();
  if (const int error = co_await device_.Ask(call, read, answer)) co_return error;
  for (const Answer::Listed& entry : answer->entries) {
    if (entry.named == nullptr) continue;
    const auto dentry = std::make_shared<Dentry>();
    co_await Adopt(*entry.named, sent, &dentry->inode);
    dentry->until = device_.now() + entry.named->name_timeout;
    directory->names[entry.name] = dentry;
    ++counts_["listed attributes"];
  }
  co_return 0;
}

Routine ModelKernel::List(Syscall& call, InodePtr directory, std::set<std::string> all_names) {
  if (!directory->is(FileType::kDirectory)) co_return ENOTDIR;
  const auto open = [&](Client& client, Request request) {
    client.OpenDirectory(request, directory->ino);
  };
  Answer answer;
  if (const int error = co_await device_.Ask(call, open, &answer)) co_return error;
  File file;
  file.opened = answer.opened;
  uint64_t offset = 0;
  int error = 0;
  const bool reopens = device_.random().Chance(0.5);
  for (std::string last;;) {
    if (reopens && offset != 0) {
      co_await Close(call, file, 0);
      if (const int refusal = co_await device_.Ask(call, open, &answer)) co_return refusal;
      file.opened = answer.opened;
    }
    error = co_await ReadDirectory(call, directory, file.opened.handle, offset, &answer);
    if (error != 0 || answer.entries.empty()) break;
    // The program's buffer may be too small for all.
    answer.entries.resize(device_.random().Between(1, answer.entries.size()));
    for (const Answer::Listed& entry : answer.entries) {
      offset = entry.next_offset;
      if (entry.name.starts_with('.')) continue;
      CHECK_LT(last, entry.name);
      all_names.erase(last = entry.name);
      tree_.CheckName(call, directory->ino, entry.name, entry.ino);
    }
  }
  if (error != 0) all_names.clear();
  for (const std::string& name : all_names) tree_.CheckName(call, directory->ino, name, Ino());
  co_await Close(call, file, 0);
  co_return error;
}

Routine ModelKernel::SetAttributes(Syscall& call, InodePtr inode,
                                   mount::item::SetAttributes change) {
  if (change.size && !inode->is(FileType::kRegular)) co_return EINVAL;
  Locks locks(device_);
  co_await Lock(locks, inode);
  call.intent = {0, change};
  const auto set = [&](Client& client, Request request) {
    client.SetAttributes(request, change, {});
  };
  Answer answer;
  if (const int error = co_await device_.Ask(call, set, &answer)) co_return error;
  const Sent always;
  co_await Apply(inode, answer, always);
  if (change.size) co_await DropPages(inode);
  co_return 0;
}

Routine ModelKernel::SetXattr(Syscall& call, InodePtr inode, std::string value) {
  Locks locks(device_);
  co_await Lock(locks, inode);
  const auto set = [&](Client& client, Request request) {
    client.SetXattr(request, inode->ino, kXattrName, value, 0);
  };
  Answer answer;
  if (const int error = co_await device_.Ask(call, set, &answer)) co_return error;
  Invalidate(*inode);
  co_return 0;
}

Routine ModelKernel::GetXattr(Syscall& call, InodePtr inode) {
  const auto get = [&](Client& client, Request request) {
    client.GetXattr(request, inode->ino, kXattrName, 100);
  };
  Answer answer;
  const int error = co_await device_.Ask(call, get, &answer);
  if (error != 0 && error != ENODATA) co_return error;
  tree_.CheckXattr(call, inode->ino, answer.bytes);
  co_return 0;
}

}  // namespace cairn::sim::fs
