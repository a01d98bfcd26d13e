#include "src/services/mount/client/permissions.h"

#include <cerrno>

namespace cairn::mount {

Credentials Permissions::CallerOf(const Call& call) const {
  const Credentials caller = kernel_.CallerOf(call.request);
  return {Mapped(caller.uid), Mapped(caller.gid)};
}

bool Permissions::IsSquashed(const Call& call) const {
  return link_.squashed() && kernel_.CallerOf(call.request).uid == 0;
}

std::optional<bool> Permissions::IsInGroup(const Call& call, uint32_t gid) const {
  if (gid == CallerOf(call).gid) return true;
  if (IsSquashed(call)) return false;
  return kernel_.IsInGroup(call.request, gid);
}

std::optional<bool> Permissions::Decide(const Call& call, Ino ino, uint32_t needed) const {
  if (IsRoot(call)) return true;
  bool sure = true;
  const auto is_in_group = [&](uint32_t gid) {
    const std::optional<bool> member = IsInGroup(call, gid);
    sure = sure && member.has_value();
    return member.value_or(false);
  };
  const bool permitted = IsPermitted(cache_.InodeOf(ino), cache_.XattrsOf(ino), CallerOf(call).uid,
                                     is_in_group, needed);
  return sure ? std::optional(permitted) : std::nullopt;
}

bool Permissions::MayCacheNames(Ino directory) const {
  const auto is_in_group = [](uint32_t gid) { return gid == kNobodyId; };
  return !link_.squashed() || IsPermitted(cache_.InodeOf(directory), cache_.XattrsOf(directory),
                                          kNobodyId, is_in_group, kMaySearch);
}

int Permissions::Check(Call& call, Ino ino, uint32_t needed) {
  if (!IsSquashed(call)) return 0;
  if (cache_.Get(call, ino) == nullptr) return kLacking;
  return May(call, ino, needed) ? 0 : EACCES;
}

int Permissions::CheckOwner(Call& call, Ino ino) {
  const Inode* inode = cache_.Get(call, ino);
  return inode == nullptr ? kLacking : inode->uid == kNobodyId ? 0 : EPERM;
}

int Permissions::CheckRemoval(Call& call, Ino directory, std::string_view name) {
  if (const int error = Check(call, directory, kMayWrite | kMaySearch)) return error;
  const bool sticky = (cache_.InodeOf(directory).mode & 01000) != 0;
  if (!sticky || CheckOwner(call, directory) == 0) return 0;
  std::optional<Entry> entry;
  if (!cache_.Find(call, directory, name, &entry)) return kLacking;
  return entry ? CheckOwner(call, entry->ino) : 0;
}

int Permissions::CheckNames(Call& call, const decltype(Item::change)& change) {
  const auto check = [&]<class T>(const T& item) -> int {
    if constexpr (std::is_same_v<T, item::Make>) {
      return item.device != 0 ? EPERM : Check(call, item.parent, kMayWrite | kMaySearch);
    } else if constexpr (std::is_base_of_v<item::Link, T>) {
      // As with fs.protected_hardlinks.
      const int error = CheckOwner(call, item.ino);
      if (error == kLacking || (error != 0 && !May(call, item.ino, kMayRead | kMayWrite)))
        return error;
      return Check(call, item.parent, kMayWrite | kMaySearch);
    } else if constexpr (std::is_base_of_v<item::Unlink, T>) {
      return CheckRemoval(call, item.parent, item.name);
    } else if constexpr (std::is_same_v<T, item::Rename>) {
      const int error = CheckRemoval(call, item.from_parent, item.from_name);
      return error != 0 ? error : CheckRemoval(call, item.to_parent, item.to_name);
    }
    return 0;
  };
  return IsSquashed(call) ? std::visit(check, change) : 0;
}

int Permissions::CheckAttributes(Call& call, const item::SetAttributes& set, bool by_handle,
                                 bool touches) {
  if (!IsSquashed(call)) return 0;
  if (set.size) return by_handle ? 0 : Check(call, set.ino, kMayWrite);
  if (set.uid.value_or(kNobodyId) != kNobodyId ||
      (set.gid && !IsInGroup(call, *set.gid).value_or(false)))
    return EPERM;
  const int error = CheckOwner(call, set.ino);
  return error == EPERM && touches ? Check(call, set.ino, kMayWrite) : error;
}

int Permissions::CheckXattr(Call& call, Ino ino, std::string_view name, uint32_t needed) {
  if (!IsSquashed(call)) return 0;
  if (name.starts_with("user.")) return Check(call, ino, needed);
  if (needed == kMayRead) return name.starts_with("trusted.") ? ENODATA : 0;
  return name.starts_with("system.") ? CheckOwner(call, ino) : EPERM;
}

}  // namespace cairn::mount
