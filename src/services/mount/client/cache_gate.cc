#include "src/services/mount/client/cache_gate.h"

#include <algorithm>
#include <utility>

#include "src/base/mutation.h"

namespace cairn::mount {
namespace {

// In units of the cache's timeout. The kernel counts from when it applies a reply, which is later.
constexpr int kNameMemory = 2;
// A wait for names may last until they expire. So a directory that others change gets none cached.
constexpr int kContendedTime = 10;

// It differs from every entry, and from an absent name.
constexpr Ino kUnsureIno{UINT64_MAX};

// While the mtime is hidden, each read asks for the attributes. That ends once it has cost about as
// much since the last write as fetching the file again.
constexpr uint64_t kLeastOldMtimeReplies = 16, kBytesPerOldMtimeReply = 4096;

uint32_t AccessHash(const Inode& inode) {
  uint64_t hash = 0;
  for (const uint32_t part : {inode.mode, inode.uid, inode.gid, inode.links})
    hash = (hash + part) * 0x9e3779b97f4a7c15;
  return static_cast<uint32_t>(hash >> 32);
}

}  // namespace

CacheGate::CacheGate(Context& context, GatewaySession& link, Calls& calls, Cache& cache,
                     Reader& reader)
    : context_(context), link_(link), calls_(calls), cache_(cache), reader_(reader) {}

// ---- The kernel's references ----

bool CacheGate::IsOpen(Ino ino) const {
  const auto it = known_.find(ino);
  return it != known_.end() && it->second.opens > 0;
}

bool CacheGate::MayBeInUse(Ino ino) const {
  const auto it = known_.find(ino);
  return it != known_.end() && (it->second.lasting || context_.kernel.CanPrune());
}

void CacheGate::OnOrphaned(Ino ino) {
  const auto it = known_.find(ino);
  if (it != known_.end() && !it->second.may_have_stale_names) it->second.lasting = true;
}

void CacheGate::PruneOrphan(Ino ino) {
  if (IsKnown(ino) && known_.at(ino).may_have_stale_names && context_.kernel.CanPrune())
    context_.kernel.Prune(ino);
}

void CacheGate::Remember(Ino ino, const Inode& inode) {
  const auto [it, added] = known_.try_emplace(ino);
  if (added) {
    it->second.least_size = inode.size;
    it->second.access = AccessHash(inode);
    it->second.is_regular = inode.type() == FileType::kRegular;
    it->second.lasting = !it->second.is_regular;
  }
  ++it->second.lookups;
}

void CacheGate::Forget(Ino ino, uint64_t lookups) {
  const auto it = known_.find(ino);
  if (it == known_.end() || ino == link_.root()) return;
  it->second.lookups -= std::min(lookups, it->second.lookups);
  if (it->second.lookups > 0 || it->second.opens > 0) return;
  known_.erase(it);
  paddings_.erase(ino);
}

void CacheGate::OnClosed(Ino ino) {
  if (Known& known = known_.at(ino); --known.opens == 0) {
    known.may_be_mapped = known.may_get_old_size = false;
    reads_.erase(ino);
  }
  Forget(ino, 0);
}

// ---- Attributes ----

bool CacheGate::IsShut(Ino ino, const Inode& inode) const {
  if (MUTATION("mount-gate-open-early")) return false;
  if (inode.is_directory()) {
    const auto it = names_.find(ino);
    return it != names_.end() && !it->second.suspect.empty();
  }
  // Without a handle nobody gets at the pages, and OPEN passes the gate itself.
  const auto it = known_.find(ino);
  if (it == known_.end() || it->second.opens == 0) return false;
  const Known& known = it->second;
  return known.has_stale_pages || known.round > rounds_done_ || known.least_size < inode.size;
}

// The kernel raises its size only when the appending thread wakes up. If attributes bring that size
// first, their thread clears the rest of the last page, where the next append may be by then.
bool CacheGate::IsRaisingSize(Ino ino, const Known& known) const {
  const auto it = paddings_.find(ino);
  return it != paddings_.end() && it->second.appended && known.opens > 1 &&
         !known.may_get_old_size &&
         context_.executor.Now() < it->second.answered + context_.options.drop_timeout;
}

PageRisk CacheGate::RiskOf(Ino ino, const Known& known, const Inode& inode) const {
  const bool has_good_pages = known.has_pages && !known.has_stale_pages;
  const bool has_old_mtime = known.mtime != 0 && known.mtime != inode.mtime;
  const bool by_mtime = has_good_pages && has_old_mtime && known.old_mtime_replies_left > 0;
  if (IsRaisingSize(ino, known)) return by_mtime ? PageRisk::kBoth : PageRisk::kSize;
  return by_mtime ? PageRisk::kMtime : PageRisk::kNone;
}

Attributes CacheGate::GiveAttributes(Ino ino, Use use) {
  const Inode& inode = cache_.InodeOf(ino);
  Attributes given{ino, &inode};
  const auto it = known_.find(ino);
  if (it == known_.end()) return given;
  Known& known = it->second;
  if (const uint32_t access = AccessHash(inode); known.access != access)
    known.access = use == Use::kSet ? access : 0;
  if (use == Use::kNewName && known.lookups > 1) known.may_get_old_size = true;

  const bool is_current = known.access != 0 && known.least_size == inode.size;
  const AttributeReply reply = ChooseAttributeReply(use, RiskOf(ino, known, inode), is_current);
  using enum AttributeReply;
  given.only_for_caller = reply == kHideSize || reply == kHideMtime;
  if (reply == kOldMtime) given.mtime = known.mtime;
  switch (reply) {
    case kHideSize:
      return given;
    case kHideMtime:
    case kOldMtime:
      --known.old_mtime_replies_left;
      if (MUTATION("mount-hidden-mtime-cached")) break;
      return given;
    case kUncached:
      known.mtime = inode.mtime;
      return given;
    case kCached:
      break;
  }
  known.mtime = inode.mtime;
  if (IsShut(ino, inode) || !cache_.IsCounted(ino)) return given;
  known.has_attributes = true;
  given.timeout = link_.cache_timeout();
  return given;
}

void CacheGate::OnAclGiven(Ino ino) {
  if (const auto it = known_.find(ino); it != known_.end()) it->second.has_attributes = true;
}

bool CacheGate::MayHaveAttributes(Ino ino) const {
  const auto it = known_.find(ino);
  return it != known_.end() && (it->second.has_attributes || it->second.attribute_drops > 0);
}

void CacheGate::DropAttributes(Ino ino, absl::AnyInvocable<void()> done) {
  if (!MayHaveAttributes(ino)) return done();
  Known& known = known_.at(ino);
  known.has_attributes = false;
  ++known.attribute_drops;
  RepeatDrop(ino, context_.executor.Now() + kNameMemory * link_.cache_timeout(), std::move(done));
}

void CacheGate::RepeatDrop(Ino ino, env::Time deadline, absl::AnyInvocable<void()> done) {
  auto dropped = [this, ino, deadline, done = std::move(done)](bool found) mutable {
    const auto it = known_.find(ino);
    if (it == known_.end()) return done();
    if (found || context_.executor.Now() >= deadline) {
      if (it->second.attribute_drops > 0) --it->second.attribute_drops;
      return done();
    }
    // Either a FORGET is on its way here, or a reply with the attributes is on its way there.
    context_.After(env::milliseconds(1), [this, ino, deadline, done = std::move(done)]() mutable {
      RepeatDrop(ino, deadline, std::move(done));
    });
  };
  context_.kernel.DropAttributes(ino, context_.lifetime.Guard(std::move(dropped)));
}

void CacheGate::OnGranted(Ino ino, const Inode& inode) {
  if (const auto it = known_.find(ino); it != known_.end())
    it->second.least_size = std::min(it->second.least_size, inode.size);
}

void CacheGate::OnLost(Ino ino, absl::AnyInvocable<void()> released) {
  if (const auto it = names_.find(ino); it != names_.end()) {
    Names& names = it->second;
    names.contended_until = context_.executor.Now() + kContendedTime * link_.cache_timeout();
    for (auto& [name, given] : std::exchange(names.current, {})) Suspect(names, name, given);
  }
  if (const auto it = known_.find(ino); it != known_.end()) {
    Known& known = it->second;
    known.has_stale_pages = known.has_stale_pages || known.has_pages;
    known.mtime = 0;
    known.may_have_stale_names = true;
    known.lacks_last_page = false;
    if (const auto padding = paddings_.find(ino); padding != paddings_.end())
      padding->second.appended = false;
    if (known.opens > 0 && known.is_regular) lost_while_open_.insert(ino);
    // Mappings do not pass the gate, so they get the drop at once.
    if (known.opens > 0 && known.has_stale_pages) DropPages(ino, known);
    if (known.round > rounds_done_ && MUTATION("mount-revocation-waits-for-drop")) {
      return context_.kernel.DropPages(ino, 0, 0, context_.lifetime.Guard(std::move(released)));
    }
  }
  DropAttributes(ino, std::move(released));
}

// ---- Names ----

bool CacheGate::IsContended(Ino directory) const {
  const auto it = names_.find(directory);
  return it != names_.end() && context_.executor.Now() < it->second.contended_until;
}

env::Duration CacheGate::GiveName(Ino directory, std::string_view name, Ino ino) {
  Names& names = names_[directory];
  const env::Time now = context_.executor.Now();
  // The kernel has given its absent name up, or makes it now. A drop would hit the new directory,
  // and break `getcwd` in it.
  if (const auto old = names.suspect.find(name); old != names.suspect.end() &&
                                                 old->second.ino == Ino() && ino != Ino() &&
                                                 cache_.InodeOf(ino).is_directory()) {
    names.suspect.erase(old);
  }
  if (now < names.contended_until || !names.suspect.empty()) return {};
  auto it = names.current.lower_bound(name);
  if (it == names.current.end() || it->first != name)
    it = names.current.emplace_hint(it, name, GivenName{});
  it->second = {ino, std::max(it->second.until, now + kNameMemory * link_.cache_timeout())};
  return link_.cache_timeout();
}

void CacheGate::Prolong(Ino directory, std::string_view name, Named& named) {
  Attributes& attributes = named.attributes;
  if (named.name_timeout == env::Duration(0) || attributes.timeout == env::Duration(0) ||
      attributes.inode->is_directory() || IsOpen(attributes.ino) ||
      prolonged_.size() >= context_.options.max_prolonged)
    return;
  const env::Time now = context_.executor.Now();
  named.name_timeout = attributes.timeout = std::max(attributes.timeout, link_.long_timeout());
  prolonged_.emplace_back(now, attributes.ino);
  if (MUTATION("mount-prolonged-name-forgotten")) return;
  env::Time& until = names_.at(directory).current.find(name)->second.until;
  until = std::max(until, now + named.name_timeout + link_.cache_timeout());
  prolonged_until_ = std::max(prolonged_until_, until);
}

bool CacheGate::IsProlonged(Ino directory, std::string_view name, Ino ino) const {
  const auto names = names_.find(directory);
  const auto known = known_.find(ino);
  if (names == names_.end() || known == known_.end() || !known->second.has_attributes) return false;
  const auto given = names->second.current.find(name);
  return given != names->second.current.end() && given->second.ino == ino &&
         given->second.until > context_.executor.Now() + kNameMemory * link_.cache_timeout();
}

env::Time CacheGate::ExpiryOfNames() const {
  return std::max(prolonged_until_, context_.executor.Now() + kNameMemory * link_.cache_timeout());
}

void CacheGate::DropProlonged() {
  for (const auto& [since, ino] : std::exchange(prolonged_, {}))
    if (MayHaveAttributes(ino)) context_.kernel.DropAttributes(ino, [](bool) {});
}

env::Duration CacheGate::GiveNewName(Ino directory, std::string_view name, Ino ino) {
  const env::Duration timeout = GiveName(directory, name, ino);
  if (timeout == env::Duration(0)) OnUnlinked(directory, name);
  return timeout;
}

void CacheGate::OnUnlinked(Ino directory, std::string_view name) {
  GivenNames& current = names_[directory].current;
  if (const auto it = current.find(name); it != current.end()) current.erase(it);
}

void CacheGate::Suspect(Names& names, std::string name, GivenName given) {
  given.drop = 0;
  const auto [it, added] = names.suspect.try_emplace(std::move(name), given);
  if (added) return;
  it->second = {it->second.ino == given.ino && it->second.drop == 0 ? given.ino : kUnsureIno,
                std::max(it->second.until, given.until)};
}

void CacheGate::OnRenamed(const item::Rename& rename, Ino moved, Ino replaced) {
  struct Cached {
    std::optional<GivenName> current, suspect;
  };
  const auto take = [this](Ino directory, const std::string& name) {
    Names& names = names_[directory];
    Cached cached;
    if (auto node = names.current.extract(name)) cached.current = node.mapped();
    if (const auto it = names.suspect.find(name); it != names.suspect.end())
      cached.suspect = it->second;
    return cached;
  };
  const auto put = [this](const Cached& cached, Ino directory, const std::string& name, Ino ino) {
    Names& names = names_[directory];
    if (cached.current) names.current[name] = *cached.current;
    if (!cached.suspect) return;
    // The kernel may have looked the name up before somebody else replaced it.
    Suspect(names, name, *cached.suspect);
    if (cached.suspect->ino != ino) DropAttributes(directory, [] {});
  };
  const Cached from = take(rename.from_parent, rename.from_name);
  const Cached to = take(rename.to_parent, rename.to_name);
  put(from, rename.to_parent, rename.to_name, moved);
  if (rename.how == item::Rename::How::kExchange)
    put(to, rename.from_parent, rename.from_name, replaced);
}

int CacheGate::PassDirectory(Call& call, Ino ino) {
  const auto found = names_.find(ino);
  if (found == names_.end() || MUTATION("mount-gate-open-early")) return 0;
  Names& names = found->second;
  const env::Time now = context_.executor.Now();
  env::Time deadline;
  for (auto it = names.suspect.begin(); it != names.suspect.end();) {
    auto& [name, given] = *it;
    if (given.until <= now) {
      it = names.suspect.erase(it);
      continue;
    }
    if (given.drop == 0) {
      std::optional<Entry> entry;
      if (!cache_.Find(call, ino, name, &entry, names.suspect.size() > 16)) return kLacking;
      // An unchanged name stays, because a drop would break `getcwd` below it.
      if (entry ? given.ino == entry->ino
                : given.ino == Ino() || given.ino == wire::kSnapshotsIno) {
        env::Time& until = names.current.try_emplace(name, given).first->second.until;
        until = std::max(until, given.until);
        it = names.suspect.erase(it);
        continue;
      }
      given.drop = DropName(ino, names, name);
    }
    deadline = std::max(deadline, given.until);
    ++it;
  }
  if (names.suspect.empty()) return 0;
  // The caller may be the one that blocks the drop: `mkdir` asks while it holds the directory.

  context_.After(deadline - now, [this, id = call.id] { calls_.Wake(id); });
  return call.Await(names.waiters);
}

uint64_t CacheGate::DropName(Ino directory, Names& names, const std::string& name) {
  ++names.drops;
  const uint64_t drop = ++context_.stats.names_dropped;
  context_.kernel.DropName(directory, name, context_.lifetime.Guard([this, &names, name, drop] {
    // Sweep keeps `names` while a drop is in progress.
    const auto it = names.suspect.find(name);
    if (it != names.suspect.end() && it->second.drop == drop) names.suspect.erase(it);
    if (--names.drops == 0) calls_.Wake(names.waiters);
  }));
  return drop;
}

void CacheGate::Sweep() {
  const env::Time now = context_.executor.Now();
  const auto expired = [now](const auto& given) { return given.second.until <= now; };
  for (auto it = names_.begin(); it != names_.end();) {
    Names& names = it->second;
    std::erase_if(names.current, expired);
    std::erase_if(names.suspect, expired);
    const bool unused = names.current.empty() && names.suspect.empty() && names.drops == 0 &&
                        names.contended_until <= now;
    it = unused ? names_.erase(it) : std::next(it);
  }
  for (const Ino ino : std::exchange(lost_while_open_, {})) RefreshSize(ino);
  // The kernel's timeouts outlast the lease if the machine has slept, or if a reply was held up.
  if (!link_.HasLease() && !MUTATION("mount-prolonged-after-lease")) DropProlonged();
  while (!prolonged_.empty() && now - prolonged_.front().first > link_.lease())
    prolonged_.pop_front();
}

// Mappings, `sendfile` and appends go by the kernel's size, and never make it ask. So the mount asks.
void CacheGate::RefreshSize(Ino ino) {
  calls_.Start({}, [this, ino, passage = Passage()](Call& call) mutable {
    if (!IsOpen(ino) || passage.round != 0) return 0;
    const Inode* inode = cache_.Get(call, ino);
    if (inode == nullptr) return kLacking;
    return known_.at(ino).least_size < inode->size ? PassFile(call, ino, passage) : 0;
  });
}

// ---- Pages ----

void CacheGate::OnPagesRead(const Call& call, Ino ino, uint64_t offset, uint64_t length) {
  known_[ino].has_pages = true;
  const RecentReads read{offset, offset + length, context_.kernel.CallerOf(call.request).thread};
  RecentReads& all = reads_.try_emplace(ino, read).first->second;
  all = {std::min(all.from, read.from), std::max(all.to, read.to),
         all.thread == read.thread ? read.thread : 0};
}

// The kernel sends a file's writes one at a time, so no read before the last one can be in between.
bool CacheGate::TakeOvertakingReads(const Call& call, Ino ino, const Written& write) {
  const auto reads = reads_.extract(ino);
  if (reads.empty() || MUTATION("mount-read-overtakes-write")) return false;
  const auto [from, to, thread] = reads.mapped();
  if (thread != 0 && thread == context_.kernel.CallerOf(call.request).thread) return false;
  return write.offset < to && from < write.offset + write.length;
}

void CacheGate::OnBytesWritten(const Call& call, Ino ino, const Written& write) {
  Known& known = known_[ino];
  const uint64_t end = write.offset + write.length;
  const bool overwrites = write.offset < write.old_size;
  const bool overtaken = TakeOvertakingReads(call, ino, write);
  known.has_pages = known.has_pages || write.cached;
  if (const auto it = paddings_.find(ino); it != paddings_.end()) {
    Padding& padding = it->second;
    padding.appended = write.append && !write.cached && !write.misplaced;
    const bool missed = overtaken && (padding.refetched || overwrites);
    if (padding.is_cached() && end > padding.from && (!write.cached || write.misplaced || missed))
      DropPadding(ino, known, padding);
    padding.from = std::max(padding.from, end);
    padding.refetched = false;
  }
  if (overtaken && overwrites) DropPages(ino, known, write.offset, write.length);
  if (write.misplaced) return OnPagesStale(ino);
  OnGrown(ino, end);
}

void CacheGate::OnWriteAnswered(Ino ino) {
  Known& known = known_[ino];
  known.lacks_last_page =
      CachedPadding(ino) == nullptr && !known.has_stale_pages && known.round <= rounds_done_;
  if (const auto it = paddings_.find(ino); it != paddings_.end())
    it->second.answered = context_.executor.Now();
}

void CacheGate::OnTruncated(Ino ino, uint64_t size) {
  Known& known = known_[ino];
  known.least_size = size;
  known.lacks_last_page = false;
}

void CacheGate::OnPagesStale(Ino ino) {
  Known& known = known_[ino];
  known.has_stale_pages = known.has_stale_pages || known.has_pages;
}

void CacheGate::OnWritten(Ino ino) {
  const uint64_t replies =
      kLeastOldMtimeReplies + cache_.InodeOf(ino).stored / kBytesPerOldMtimeReply;
  known_[ino].old_mtime_replies_left =
      static_cast<uint32_t>(std::min<uint64_t>(replies, UINT32_MAX));
}

void CacheGate::OnGrown(Ino ino, uint64_t size) {
  Known& known = known_[ino];
  known.least_size = std::max(known.least_size, size);
}

void CacheGate::DropPages(Ino ino, Known& known, uint64_t offset, uint64_t length) {
  if (length == 0) known.has_pages = known.has_stale_pages = false;
  rounds_.emplace_back();
  known.round = rounds_done_ + rounds_.size();
  if (Padding* padding = length == 0 ? CachedPadding(ino) : nullptr)
    OnPaddingDropped(*padding, known.round);
  ++context_.stats.pages_dropped;
  context_.kernel.DropPages(ino, offset, length, context_.lifetime.Guard([this] {
    ++rounds_done_;
    calls_.Wake(rounds_.front());
    rounds_.pop_front();
  }));
}

int CacheGate::PassFile(Call& call, Ino ino, Passage& passage) {
  // One round is enough, even if the gate has shut again: later changes overlap with this call.
  if (passage.round == 0) {
    const Reader::File file = cache_.FileOf(ino);
    if (!IsShut(ino, cache_.InodeOf(ino))) return 0;
    Known& known = known_.at(ino);
    if (known.least_size < file.size && !MUTATION("mount-size-not-stored")) {
      if (std::exchange(passage.size, file.size) != file.size) passage.last_byte = {};
      Reader::Pieces byte;
      const int error = reader_.Read(call, file, {}, file.size - 1, 1, passage.last_byte, &byte);
      if (error == kLacking) return kLacking;
      // A drop first writes a dirty mapped page back, so that the byte cannot undo a change in it.
      if (known.has_pages || known.has_stale_pages) DropPages(ino, known);
      context_.kernel.StoreByte(ino, file.size - 1, error == 0 ? byte[0][0] : '\0', [] {});
      ++context_.stats.sizes_stored;
      known.has_stale_pages = true;
      known.lacks_last_page = false;
    }
    known.least_size = file.size;
    if (known.has_stale_pages) DropPages(ino, known);
    passage.round = known.round;
  }
  if (passage.round <= rounds_done_) return 0;
  return call.Await(rounds_[passage.round - rounds_done_ - 1]);
}

// ---- Padding ----

CacheGate::Padding* CacheGate::CachedPadding(Ino ino) {
  const auto it = paddings_.find(ino);
  return it != paddings_.end() && it->second.is_cached() ? &it->second : nullptr;
}

void CacheGate::OnPadded(Ino ino, uint64_t size, uint64_t to) {
  Known& known = known_[ino];
  Padding& padding = paddings_[ino];
  const bool cached = padding.is_cached();
  padding.from = cached ? std::min(padding.from, size) : size;
  padding.to = cached ? std::max(padding.to, to) : to;
  // A write keeps an absent page locked unless it fills it. So the first read cannot overtake it.
  if (!known.lacks_last_page || to - size >= context_.kernel.PageBytes()) padding.refetched = true;
  known.lacks_last_page = false;
}

void CacheGate::DropPadding(Ino ino, Known& known, Padding& padding) {
  DropPages(ino, known, padding.from, padding.to - padding.from);
  OnPaddingDropped(padding, known.round);
}

void CacheGate::OnPaddingDropped(Padding& padding, uint64_t round) const {
  const bool pending = std::exchange(padding.round, round) > rounds_done_;
  padding.safe_size = pending ? std::min(padding.safe_size, padding.from) : padding.from;
  if (!pending) padding.deadline = {};
  padding.to = 0;
}

bool CacheGate::ExposesPadding(Ino ino, uint64_t size) const {
  const auto it = paddings_.find(ino);
  return it != paddings_.end() && it->second.round > rounds_done_ && size > it->second.safe_size;
}

int CacheGate::PassSize(Call& call, Ino ino, uint64_t size) {
  if (!ExposesPadding(ino, size)) return 0;
  return call.Await(rounds_[paddings_.at(ino).round - rounds_done_ - 1]);
}

int CacheGate::PassSizeOrTimeOut(Call& call, Ino ino, uint64_t size) {
  if (!ExposesPadding(ino, size)) return 0;
  const env::Time now = context_.executor.Now();
  env::Time& deadline = paddings_.at(ino).deadline;
  if (deadline == env::Time{}) deadline = now + context_.options.drop_timeout;
  if (now >= deadline) return 0;
  context_.After(deadline - now, [this, id = call.id] { calls_.Wake(id); });
  return PassSize(call, ino, size);
}

}  // namespace cairn::mount
