// The requests about xattrs, which also carry the ACLs.
#include <cerrno>
#include <string>
#include <utility>

#include "src/base/hex.h"
#include "src/services/mount/client/parts.h"

namespace cairn::mount {
namespace {

using XattrHow = item::SetXattr::How;

// FUSE cannot pass an id to statfs, so each inode has this xattr, which no listing shows.
constexpr std::string_view kIdXattr = "system.cairn.id";

bool IsAclName(std::string_view name) { return name == kAccessAcl || name == kDefaultAcl; }
bool IsUnsupported(std::string_view name) {
  return name.starts_with("system.") && !IsAclName(name);
}

// As getxattr and listxattr answer.
int ReplyIfItFits(Kernel& kernel, Request request, std::string_view bytes, size_t size) {
  if (size == 0) {
    kernel.ReplySize(request, bytes.size());
  } else if (bytes.size() > size) {
    return ERANGE;
  } else {
    kernel.ReplyBytes(request, {&bytes, 1});
  }
  return kReplied;
}

int ChangeXattr(ClientParts& p, Call& call, item::SetXattr change) {
  using Adds = ClientParts::Adds;
  const bool acl = IsAclName(change.name);
  if (IsUnsupported(change.name)) return EOPNOTSUPP;
  if (const int error = p.Refusal(Adds::kNothing)) return error;
  const Inode* inode = p.cache.Get(call, change.ino, LockMode::kExclusive);
  if (inode == nullptr) return kLacking;
  if (const int error = p.permissions.CheckXattr(call, change.ino, change.name, kMayWrite))
    return error;
  if (change.name == kAccessAcl && change.how != XattrHow::kRemove) {
    const std::optional<uint32_t> mode = ModeOfAcl(change.value);
    if (!mode) return EINVAL;
    change.mode = (inode->mode & 07000) | *mode;
    // As for chmod, only a member of the group keeps its bit.
    if ((inode->mode & 02000) != 0 && !p.permissions.IsRoot(call) &&
        !p.permissions.IsInGroup(call, inode->gid).value_or(false))
      *change.mode &= ~02000U;
    if (!IsExtendedAcl(change.value)) change.how = XattrHow::kRemove;
  }
  if (change.how != XattrHow::kRemove) return p.Change(call, change, Adds::kSomething);
  if (acl && !p.cache.XattrsOf(change.ino).contains(change.name))
    return p.Change(call, item::SetAttributes{change.ino, change.mode}, Adds::kNothing);
  return p.Change(call, change, Adds::kNothing);
}

void StartXattrChange(ClientParts& p, Request request, item::SetXattr change) {
  p.calls.Start(request, [&p, change = std::move(change)](Call& call) {
    const int error = ChangeXattr(p, call, change);
    return error != 0 ? error : p.Acknowledge(call);
  });
}

}  // namespace

void Client::GetXattr(Request request, Ino ino, std::string_view name, size_t size) {
  parts_->calls.Start(request, [&p = *parts_, ino, name = std::string(name), size](Call& call) {
    if (name == kIdXattr) {
      const uint64_t half = 2 * p.context.snapshot_inodes.mounted();
      const std::string id = PaddedHex(p.Sign(half, Ino())) + PaddedHex(p.Sign(half + 1, Ino()));
      return ReplyIfItFits(p.context.kernel, call.request, id, size);
    }
    if (IsUnsupported(name)) return EOPNOTSUPP;
    const Inode* inode = p.cache.Get(call, ino);
    if (inode == nullptr) return kLacking;
    if (const int error = p.permissions.CheckXattr(call, ino, name, kMayRead)) return error;
    if (IsAclName(name)) p.gate.OnAclGiven(ino);
    const Xattrs& xattrs = p.cache.XattrsOf(ino);
    const auto it = xattrs.find(name);
    if (it == xattrs.end()) return ENODATA;
    return ReplyIfItFits(p.context.kernel, call.request,
                         name == kAccessAcl ? AclWithMode(it->second, inode->mode) : it->second,
                         size);
  });
}

void Client::ListXattrs(Request request, Ino ino, size_t size) {
  parts_->calls.Start(request, [&p = *parts_, ino, size](Call& call) {
    if (p.cache.Get(call, ino) == nullptr) return kLacking;
    std::string names;
    for (const auto& [name, value] : p.cache.XattrsOf(ino)) {
      if (!name.starts_with("trusted.") || p.permissions.IsRoot(call))
        names.append(name).push_back('\0');
    }
    return ReplyIfItFits(p.context.kernel, call.request, names, size);
  });
}

void Client::SetXattr(Request request, Ino ino, std::string_view name, std::string_view value,
                      int flags) {
  if (flags < 0 || flags > static_cast<int>(XattrHow::kReplace))
    return parts_->context.kernel.Reply(request, EINVAL);
  StartXattrChange(*parts_, request,
                   {ino, std::string(name), std::string(value), static_cast<XattrHow>(flags)});
}

void Client::RemoveXattr(Request request, Ino ino, std::string_view name) {
  StartXattrChange(*parts_, request, {ino, std::string(name), "", XattrHow::kRemove});
}

}  // namespace cairn::mount
