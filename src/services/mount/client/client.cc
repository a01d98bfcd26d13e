// The client's life, and the requests about attributes. See also names.cc, files.cc and xattrs.cc.
#include "src/services/mount/client/client.h"

#include <cerrno>
#include <string>
#include <utility>

#include "src/services/mount/client/flags.h"
#include "src/services/mount/client/parts.h"

namespace cairn::mount {
namespace {

int ChangeAttributes(ClientParts& p, Call& call, item::SetAttributes change, SetFlags flags) {
  if (const int error = p.Refusal(ClientParts::Adds::kNothing)) return error;
  const Inode* inode = p.cache.Get(call, change.ino, LockMode::kExclusive);
  if (inode == nullptr) return kLacking;
  if (p.gate.PassSizeOrTimeOut(call, change.ino, change.size.value_or(inode->size)) != 0)
    return kLacking;
  // The kernel sends an empty change before it writes a setuid file, and for chown(-1, -1).
  if (change == item::SetAttributes{change.ino}) {
    flags.touches = true;
    flags.kill_suid = p.permissions.CallerOf(call).uid == inode->uid ||
                      p.permissions.May(call, change.ino, kMayWrite);
  }
  if (p.link.squashed()) {
    if (change.uid == inode->uid) change.uid.reset();
    if (change.gid == inode->gid) change.gid.reset();
    if (change.uid == 0U || change.gid == 0U) return EPERM;
    flags.kill_suid = flags.kill_suid || change.size;
  }
  if (const int error =
          p.permissions.CheckAttributes(call, change, flags.handle.has_value(), flags.touches))
    return error;
  if (flags.kill_suid && !change.mode && !inode->is_directory())
    change.mode = WithoutSetId(inode->mode);
  return p.Change(call, change, ClientParts::Adds::kNothing);
}

}  // namespace

Client::Client(env::Executor& executor, env::Network& network, Kernel& kernel,
               ClientOptions options)
    : parts_(std::make_unique<ClientParts>(executor, network, kernel, std::move(options))) {}

Client::~Client() = default;

void Client::Start(Done started, Done failed) {
  parts_->Start(std::move(started), std::move(failed));
}

void Client::Stop(env::Duration timeout, Done stopped) {
  parts_->Stop(timeout, std::move(stopped));
}

void Client::StopWaiting() { parts_->FinishStop(); }
bool Client::read_only() const { return parts_->link.read_only(); }
bool Client::frozen() const { return parts_->context.snapshot_inodes.mounted() != 0; }
Ino Client::root() const { return parts_->link.root(); }
const ClientStats& Client::stats() const { return parts_->context.stats; }
SessionId Client::session() const { return parts_->link.session(); }
const env::Address& Client::gateway() const { return parts_->link.address(); }
bool Client::connected() const { return parts_->link.linked(); }

void Client::SetGateways(std::vector<env::Address> gateways) {
  parts_->link.SetGateways(std::move(gateways));
}

void Client::GiveUpSite(const std::string& why) { parts_->link.GiveUpSite(why); }

void Client::Interrupt(Request request, bool fatal) { parts_->calls.Interrupt(request, fatal); }
void Client::Forget(Ino ino, uint64_t lookups) {
  parts_->gate.Forget(ino, lookups);
  if (parts_->gate.IsKnown(ino)) return;
  parts_->cache.OnForgottenByKernel(ino);
  parts_->locks.Unpin(ino);
}

void Client::GetAttributes(Request request, Ino ino, bool by_handle) {
  parts_->calls.Start(request, [&p = *parts_, ino, by_handle, passage = CacheGate::Passage(),
                                seeking = Cache::Seeking()](Call& call) mutable {
    const Inode* inode = p.cache.Get(call, ino);
    if (inode == nullptr) return kLacking;
    // A read names its handle. Without one, no page is used before the next request.
    const int error = inode->is_directory() ? p.gate.PassDirectory(call, ino)
                      : by_handle           ? p.gate.PassFile(call, ino, passage)
                                            : p.cache.CountStored(call, ino, seeking);
    if (error != 0) return error;
    if (p.gate.PassSize(call, ino, inode->size) != 0) return kLacking;
    p.context.kernel.ReplyAttributes(
        call.request,
        p.gate.GiveAttributes(ino, by_handle ? CacheGate::Use::kRead : CacheGate::Use::kStat));
    return kReplied;
  });
}

void Client::SetAttributes(Request request, const item::SetAttributes& change, SetFlags flags) {
  parts_->calls.Start(request, [&p = *parts_, change, flags](Call& call) {
    Handle* file = flags.handle ? p.handles.FindSound(*flags.handle) : nullptr;
    if (flags.handle && file == nullptr) return EIO;
    if (const int error = ChangeAttributes(p, call, change, flags)) return error;
    if (file != nullptr) file->last_item = p.journal.last();
    if (change.size) p.gate.OnTruncated(change.ino, *change.size);
    return p.Acknowledge(call, {p.gate.GiveAttributes(change.ino, CacheGate::Use::kSet)},
                         [&p](const Call& done, const Named& set) {
                           p.context.kernel.ReplyAttributes(done.request, set.attributes);
                           return kReplied;
                         });
  });
}

void Client::ReadLink(Request request, Ino ino) {
  parts_->calls.Start(request, [&p = *parts_, ino](Call& call) {
    const Inode* inode = p.cache.Get(call, ino);
    if (inode == nullptr) return kLacking;
    if (inode->type() != FileType::kSymlink) return EINVAL;
    const std::string_view target = inode->target;
    p.context.kernel.ReplyBytes(call.request, {&target, 1});
    return kReplied;
  });
}

void Client::GetSpace(Request request) {
  parts_->calls.Start(request, [&p = *parts_](Call& call) {
    // umount.fuse.cairn takes a failed `sync` of a mount that answers here for a loss.
    if (p.IsFencedOut() && p.journal.last_unsettled() == 0) return EIO;
    p.context.kernel.ReplySpace(call.request, p.link.space());
    return kReplied;
  });
}

void Client::GetFileLock(Request request, HandleId handle, const FileLock& lock) {
  parts_->file_locking.Get(request, handle, lock);
}

void Client::SetFileLock(Request request, HandleId handle, const FileLock& lock, Locking how) {
  parts_->file_locking.Set(request, handle, lock, how);
}

}  // namespace cairn::mount
