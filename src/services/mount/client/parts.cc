#include "src/services/mount/client/parts.h"

#include <algorithm>
#include <cerrno>
#include <string>
#include <utility>
#include <vector>

#include "src/base/log.h"
#include "src/base/mutation.h"
#include "src/services/mount/client/sip_hash.h"

namespace cairn::mount {
namespace {

// The inode whose quota a change uses or frees.
Ino PlaceOf(const Item& item) {
  const auto place = [](const auto& change) {
    if constexpr (requires { change.parent; }) {
      return change.parent;
    } else if constexpr (requires { change.ino; }) {
      return change.ino;
    } else {
      return change.to_parent;
    }
  };
  return std::visit(place, item.change);
}

}  // namespace

ClientParts::ClientParts(env::Executor& executor, env::Network& network, Kernel& kernel,
                         ClientOptions options)
    : context{executor, kernel, std::move(options)},
      link(context, network, *this),
      calls(context, [this](Call& call) { locks.LetGo(call); }),
      journal(context, link, calls),
      locks(context, link, calls, journal, *this),
      reader(context, link, calls),
      cache(context, link, calls, journal, locks, reader),
      gate(context, link, calls, cache, reader),
      permissions(kernel, link, cache),
      quota(context, link),
      handles(journal),
      file_locking(context, link, calls, journal, locks, cache, gate, handles) {}

// ---- Start and end ----

void ClientParts::Start(Client::Done started, Client::Done failed) {
  started_ = std::move(started);
  failed_ = std::move(failed);
  link.Start();
}

void ClientParts::OnRenewed() {
  locks.OnRenewed();
  if (!started_) return;
  gate.Remember(link.root(), {.mode = ModeOf(FileType::kDirectory, 0)});
  Sweep();
  std::exchange(started_, nullptr)(OkStatus());
}

void ClientParts::OnFailed(const Status& why) {
  if (started_) return std::exchange(started_, nullptr)(why);
  if (!calls.refusing()) calls.Refuse(EIO);
  OnSessionEnded(why.message());
  if (!leaving_ && failed_) std::exchange(failed_, nullptr)(why);
}

void ClientParts::Stop(env::Duration timeout, Client::Done stopped) {
  stopped_ = std::move(stopped);
  context.After(timeout, [this] { FinishStop(); });
  // Only the kernel has the dirty pages of a mapping. A drop makes it write them.
  for (const Ino ino : handles.OpenInodes()) {
    if (!gate.MayBeMapped(ino)) continue;
    writing_back_.insert(ino);
    context.kernel.DropPages(ino, 0, 0, context.lifetime.Guard([this, ino] {
      writing_back_.erase(ino);
      Drain();
    }));
  }
  Drain();
}

void ClientParts::Drain() {
  if (!writing_back_.empty()) return;
  calls.Refuse(ENOTCONN);
  journal.SendSoon();
  LeaveIfDrained();
}

void ClientParts::LeaveIfDrained() {
  if (stopped_ && IsFencedOut()) return context.After({}, [this] { FinishStop(); });
  if (!stopped_ || !writing_back_.empty() || journal.settled() < journal.last() ||
      std::exchange(leaving_, true))
    return;
  // The Goodbye only spares others the wait for the lease's end, so it is not worth a long wait.
  const bool has_session = link.session() != SessionId();
  gate.DropProlonged();
  link.Leave();
  context.After(has_session ? context.options.silence : env::Duration(0), [this] { FinishStop(); });
}

void ClientParts::FinishStop() {
  if (!stopped_) return;
  link.Close();
  LogUnconfirmed();
  calls.Refuse(ENOTCONN);
  const uint64_t earlier = MUTATION("mount-exit-forgets-loss") ? 0 : lost_items_;
  const uint64_t lost = earlier + writing_back_.size() + (journal.last() - journal.settled());
  std::exchange(stopped_, nullptr)(
      lost == 0 ? OkStatus()
                : Status(StatusCode::kDataLoss,
                         "the cluster has not confirmed " + std::to_string(lost) +
                             " changes; they may be lost, and the log names their files"));
}

void ClientParts::OnSessionEnded(std::string_view why) {
  if (leaving_) {
    context.After({}, [this] { FinishStop(); });
    return;
  }
  const std::set<Ino> harmed = LogUnconfirmed();
  if (!harmed.empty() && !MUTATION("mount-loss-not-reported")) handles.OnLoss(harmed);
  file_locking.OnSessionEnded();
  calls.WakeAll();
  locks.OnSessionEnded();
  const size_t lost = journal.OnSessionEnded();
  if (!harmed.empty()) lost_items_ += lost;
  last_ino_ = 0;
  ++context.stats.sessions_lost;
  context.stats.items_lost += lost;
  log::Error("the mount has lost its session", {{"why", why},
                                                {"unconfirmed-changes", lost},
                                                {"file-locks-lost", handles.HasLostFileLock()}});
  OnSettled();
}

std::set<Ino> ClientParts::LogUnconfirmed() const {
  std::set<Ino> inodes = journal.Unconfirmed();
  inodes.insert(writing_back_.begin(), writing_back_.end());
  if (inodes.empty()) return inodes;
  std::vector<std::string> paths;
  for (auto& [ino, path] : cache.FindPaths(inodes)) paths.push_back(std::move(path));
  std::ranges::sort(paths);
  for (const std::string& path : paths) log::Error("a change may be lost", {{"path", path}});
  inodes.insert(link.root());
  return inodes;
}

// A reader's only items are file locks, which do not outlive the site.
void ClientParts::OnPause(uint64_t number) { journal.OnPause(link.read_only() ? 0 : number); }

void ClientParts::OnDenied(const wire::Farewell& farewell) {
  const bool fenced = farewell.cause == wire::Farewell::Cause::kFenced;
  const int error = fenced ? EIO : EACCES;
  if (calls.denial() == error) return;
  log::Error(fenced ? "the site no longer serves, so calls fail; unmount, and mount the other site"
                    : "the user is refused; calls get EACCES until that ends",
             {{"why", farewell.message}});
  calls.SetDenial(error);
  LeaveIfDrained();
}

void ClientParts::Sweep() {
  locks.Sweep();
  reader.Sweep();
  gate.Sweep();
  quota.Sweep();
  lost_mappings_.clear();
  file_locking.Sweep();
  context.After(link.cache_timeout(), [this] { Sweep(); });
}

// ---- News from the gateway ----

bool ClientParts::OnLinked(uint64_t applied) {
  if (!journal.OnLinked(applied)) return false;
  calls.SetDenial(0);
  locks.OnLinked();
  // The store gives root's unconfirmed files to nobody, so the cache must fetch them again.
  if (!std::exchange(squashed_, link.squashed()) && squashed_) {
    for (const Ino ino : journal.Unconfirmed()) locks.GiveUp({ino});
  }
  OnSettled();
  return true;
}

bool ClientParts::OnConfirmed(uint64_t number) {
  if (!journal.OnConfirmed(number)) return false;
  OnSettled();
  return true;
}

void ClientParts::OnSettled() {
  reader.OnSettled(journal.settled());
  locks.OnSettled();
  LeaveIfDrained();
}

void ClientParts::OnGranted(wire::Granted&& granted) {
  const Ino ino = granted.id.ino;
  if (ino == wire::kSnapshotsIno && !granted.gone && !context.snapshot_inodes.IsFrozen(ino)) {
    // With one link, tools know that the links do not count the subdirectories.
    const Inode folder{
        .mode = ModeOf(FileType::kDirectory, 0555), .links = 1, .parent = link.root()};
    granted = {.id = {ino}, .grant = granted.grant, .inode = folder};
  }
  cache.OnGranted(granted);
  locks.OnGranted(granted);
  if (const Inode* inode = cache.Peek(ino)) gate.OnGranted(ino, *inode);
  GiveUpIfOrphan(ino);
  cache.KeepWithinLimits();
}

void ClientParts::OnFlush(uint64_t number) {
  calls.Start({}, [this, number, last = journal.last()](Call& call) {
    if (!journal.IsSettled(call, last) && !MUTATION("mount-snapshot-without-journal"))
      return kLacking;
    link.Send(wire::Flushed{number});
    return 0;
  });
}

void ClientParts::Inspect(Ino ino) {
  const SnapshotInodes::Stored stored = context.snapshot_inodes.ToStored(ino);
  const auto grant = [this, ino, stored](wire::Inspected& found, SharedBytes&) {
    Ino& parent = found.inode.parent;
    parent = stored.ino == link.root() && IsInSnapshot(ino)
                 ? wire::kSnapshotsIno
                 : context.snapshot_inodes.ToLocal(stored.snapshot, parent);
    OnGranted({.id = {ino},
               .gone = found.gone,
               .inode = std::move(found.inode),
               .xattrs = std::move(found.xattrs)});
  };
  link.Ask<wire::Inspected>(wire::Inspect{.snapshot = stored.snapshot, .ino = stored.ino}, grant);
}

void ClientParts::ForgetRecords(LockId id) {
  cache.OnLost(id, [this](Ino ino) { return gate.IsKnown(ino); });
}

void ClientParts::OnLost(LockId id, absl::AnyInvocable<void()> released) {
  if (id.part == LockPart::kContent) return gate.OnLost(id.ino, std::move(released));
  file_locking.OnLost(id.ino);
  released();
}

// ---- For requests ----

int ClientParts::Refusal(Adds adds) const {
  if (link.read_only() || IsFencedOut()) return EROFS;
  // The owner of a lost file lock may be writing any file under it.
  if (handles.HasLostFileLock() && !MUTATION("mount-write-after-lost-file-lock")) return EIO;
  return adds == Adds::kSomething && quota.DisksAreFull() ? ENOSPC : 0;
}

int ClientParts::Change(Call& call, decltype(Item::change) change, Adds adds,
                        const SharedBytes& data) {
  if (const int error = Refusal(adds)) return error;
  if (const int error = permissions.CheckNames(call, change)) return error;
  Item item{context.executor.UnixNanos(), std::move(change)};
  const Inode* place = cache.Get(call, PlaceOf(item));
  if (place == nullptr) return kLacking;
  const auto* xattr = std::get_if<item::SetXattr>(&item.change);
  const uint64_t cost = Quota::kRecordBytes + (xattr != nullptr ? xattr->value.size() : 0);
  if (const int error = adds == Adds::kSomething ? quota.Check(*place, cost) : 0) return error;
  // An estimate of the stored bytes may be too high, so it gives no credit.
  const uint64_t stored = cache.IsCounted(PlaceOf(item)) ? place->stored : 0;
  if (const int error = cache.Change(call, std::move(item), data)) return error;
  call.last_item = journal.last();
  if (adds == Adds::kSomething) quota.OnAdded(*place, cost);
  if (place->stored < stored) quota.OnFreed(*place, stored - place->stored);
  return 0;
}

int ClientParts::AwaitDurable(Call& call, uint64_t number) {
  if (!journal.IsSettled(call, number)) return kLacking;
  return journal.WasLost(number) ? EIO : 0;
}

// The wait needs no lock, because no release takes effect before the lock's items.
int ClientParts::Acknowledge(Call& call, Named named, Replier reply) {
  if (!context.options.dirsync || call.last_item == 0) return reply ? reply(call, named) : 0;
  // After EINTR the program would make the change again.
  call.signal = Call::Signal::kOnlyFatal;
  // After a failure the kernel knows nothing of the change, although the cluster may have it.
  std::vector<LockId> held;
  for (const Call::Hold& hold : call.holds) held.push_back(hold.lock->id);
  call.undo = [this, held = std::move(held), undo = std::move(call.undo)]() mutable {
    for (const LockId id : held) locks.GiveUp(id);
    if (undo) undo();
  };
  // The gate may have forgotten a name by the time of the reply.
  named.name_timeout = {};
  call.sequel = [this, named, reply = std::move(reply),
                 inode = named.attributes.inode != nullptr ? *named.attributes.inode : Inode(),
                 expiry = gate.ExpiryOfNames()](Call& later) mutable {
    const int error = AwaitDurable(later, later.last_item);
    // The kernel keeps the old names of a failed request, and the gate no longer watches them.
    if (const env::Time now = context.executor.Now(); error == EIO && now < expiry) {
      context.After(expiry - now, [this, id = later.id] { calls.Wake(id); });
      return kLacking;
    }
    if (named.attributes.inode != nullptr) named.attributes.inode = &inode;
    return error == 0 && reply ? reply(later, named) : error;
  };
  return call.sequel(call);
}

Ino ClientParts::NewIno() {
  return ++last_ino_ >> kInoCounterBits == 0 ? MakeIno(link.session(), last_ino_) : Ino();
}

int ClientParts::Make(Call& call, item::Make make, uint32_t umask, Ino* ino) {
  if (const int error = Refusal(Adds::kSomething)) return error;
  if (IsInSnapshot(make.parent)) return EROFS;
  if (cache.Get(call, make.parent, make.nameless ? LockMode::kShared : LockMode::kExclusive) ==
      nullptr)
    return kLacking;
  const Credentials caller = permissions.CallerOf(call);
  make.uid = caller.uid;
  make.gid = caller.gid;
  InheritAcl(cache.XattrsOf(make.parent), umask, make);
  *ino = make.ino = NewIno();
  return *ino == Ino() ? ENOSPC : Change(call, std::move(make), Adds::kSomething);
}

Named ClientParts::NewName(Ino directory, std::string_view name, Ino ino) {
  Named named = Introduce(ino, CacheGate::Use::kNewName);
  gate.SetNameless(ino, name.empty());
  if (!name.empty()) named.name_timeout = gate.GiveNewName(directory, name, ino);
  if (!permissions.MayCacheNames(directory)) named.name_timeout = {};
  return named;
}

// Numbers are never reused, so the generation is free to make the kernel refuse forged handles, and
// those of other file systems. The kernel itself gives the root generation 0.
Named ClientParts::Introduce(Ino ino, CacheGate::Use use) {
  gate.Remember(ino, cache.InodeOf(ino));
  const SnapshotInodes::Stored stored = context.snapshot_inodes.ToStored(ino);
  const uint64_t generation = ino == link.root() ? 0 : Sign(stored.snapshot, stored.ino);
  return {.attributes = gate.GiveAttributes(ino, use),
          .generation = static_cast<uint32_t>(generation)};
}

uint64_t ClientParts::Sign(uint64_t snapshot, Ino ino) const {
  return SipHash({link.identity().cluster, link.identity().group},
                 {link.root().value, snapshot, ino.value});
}

HandleId ClientParts::OpenHandle(Ino ino) {
  gate.OnOpened(ino);
  return handles.Add(ino);
}

void ClientParts::CloseHandle(HandleId id) {
  const Handle* handle = handles.Find(id);
  if (handle == nullptr) return;
  const Ino ino = handle->ino;
  handles.Remove(id);
  file_locking.DropHandle(ino, id);
  reader.OnClosed(id);
  gate.OnClosed(ino);
  GiveUpIfOrphan(ino);
}

void ClientParts::GiveUpIfOrphan(Ino ino) {
  const Inode* inode = cache.Peek(ino);
  if (inode == nullptr || inode->links > 0 || gate.IsOpen(ino)) return;
  gate.PruneOrphan(ino);
  locks.GiveUp({ino});
  locks.GiveUp({ino, LockPart::kFileLocks});
}

void ClientParts::OnMappedPagesLost(Ino ino) {
  std::set<Ino> harmed = {ino};
  if (lost_mappings_.insert(ino).second) {
    log::Error(
        "changes to a shared mapping are lost, because the file has no room or cannot be written",
        {{"path", cache.FindPaths(harmed).at(ino)}});
  }
  harmed.insert(link.root());
  handles.OnLoss(harmed);
  ++lost_items_;
}

}  // namespace cairn::mount
