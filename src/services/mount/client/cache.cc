#include "src/services/mount/client/cache.h"

#include <algorithm>
#include <cerrno>
#include <utility>

namespace cairn::mount {
namespace {

// The first lookup fetches a directory of this size whole. Otherwise a lookup fetches a few names.
constexpr uint32_t kSmallDirectory = 128;
constexpr uint32_t kNamesPerLookup = 8;
constexpr size_t kScoutsPerDescent = 16, kMaxScoutsAhead = 128;
constexpr env::Duration kWalkMemory = env::seconds(2);

}  // namespace

struct Cache::SeekState {
  uint64_t tenure = 0;
  uint64_t version = 0;
  uint64_t last_item = 0;
  wire::Sought sought{};
  bool asking = false;
  Waiters waiters{};
};

// The cache as Apply sees it, for one run of a call.
class Cache::Editor final : public Records {
 public:
  Editor(Cache& cache, Call& call) : cache_(cache), call_(call) {}

  const Inode* GetInode(Ino ino, LockMode mode) override { return cache_.Get(call_, ino, mode); }
  bool GetEntry(Ino directory, std::string_view name, std::optional<Entry>* entry) override {
    return cache_.Find(call_, directory, name, entry);
  }
  const Xattrs* GetXattrs(Ino ino) override { return &cache_.XattrsOf(ino); }
  const FileLocks* GetFileLocks(Ino ino) override {
    return cache_.GetFileLocks(call_, ino, LockMode::kExclusive);
  }
  bool HasEnded(SessionId /*session*/) override { return false; }

  void AddInode(Ino ino, Inode inode) override {
    cache_.Add(ino, std::move(inode));
    cache_.locks_.HoldNew(call_, ino);
    changed.push_back(ino);
  }
  void PutInode(Ino ino, Inode inode) override {
    cache_.nodes_.at(ino).inode = std::move(inode);
    changed.push_back(ino);
  }
  void PutEntry(Ino directory, std::string_view name, std::optional<Entry> entry) override {
    Listing& listing = cache_.DirectoryOf(directory).listing;
    if (std::optional<Entry> old; listing.Find(name, &old) && old)
      cache_.last_places_[old->ino] = {directory, std::string(name)};
    cache_.names_ -= listing.size();
    listing.Put(name, entry);
    cache_.names_ += listing.size();
  }
  void PutXattrs(Ino ino, Xattrs xattrs) override {
    cache_.SetXattrs(cache_.nodes_.at(ino), std::move(xattrs));
  }
  void PutFileLocks(Ino ino, FileLocks locks) override {
    cache_.file_locks_.at(ino) = std::move(locks);
  }
  void WriteBytes(Ino ino, uint64_t offset, uint32_t length) override {
    EraseBytes(ino, offset, length);
  }
  void EraseBytes(Ino ino, uint64_t offset, uint64_t length) override {
    range = {ino, offset, length};
    // Apply counts exactly if the file has no holes, or nothing else.
    Node& node = cache_.nodes_.at(ino);
    if (node.inode.stored != node.inode.size && node.inode.stored != 0) node.counted = false;
  }

  Journal::Inodes changed;
  std::optional<item::Punch> range;  // of changed bytes

 private:
  Cache& cache_;
  Call& call_;
};

Cache::Cache(Context& context, GatewaySession& link, Calls& calls, Journal& journal,
             LockCache& locks, Reader& reader)
    : context_(context),
      link_(link),
      calls_(calls),
      journal_(journal),
      locks_(locks),
      reader_(reader) {}

// ---- Records ----

Cache::Node& Cache::Add(Ino ino, Inode inode) {
  Node& node = nodes_[ino];
  node.inode = std::move(inode);
  node.tenure = node.version = ++last_version_;
  return node;
}

void Cache::SetXattrs(Node& node, Xattrs xattrs) {
  node.xattrs = std::make_unique<Xattrs>(std::move(xattrs));
}

void Cache::OnGranted(wire::Granted& granted) {
  // Records that are here already stay, because the journal may have changed them.
  if (granted.gone) return;
  if (granted.id.part == LockPart::kFileLocks) {
    file_locks_.try_emplace(granted.id.ino, std::move(granted.file_locks));
  } else if (!nodes_.contains(granted.id.ino)) {
    Node& node = Add(granted.id.ino, std::move(granted.inode));
    if (!granted.xattrs.empty()) SetXattrs(node, std::move(granted.xattrs));
  }
}

void Cache::OnLost(LockId id, absl::FunctionRef<bool(Ino)> is_known_to_kernel) {
  if (id.part == LockPart::kFileLocks) {
    file_locks_.erase(id.ino);
    return;
  }
  const auto it = nodes_.find(id.ino);
  if (const Directory* directory = it->second.directory.get()) {
    names_ -= directory->listing.size();
    directory->listing.VisitKnown([&](std::string_view name, Entry entry) {
      if (nodes_.contains(entry.ino) || is_known_to_kernel(entry.ino))
        last_places_[entry.ino] = {id.ino, std::string(name)};
    });
  }
  nodes_.erase(it);
  if (!is_known_to_kernel(id.ino)) last_places_.erase(id.ino);
}

void Cache::OnForgottenByKernel(Ino ino) {
  if (!nodes_.contains(ino)) last_places_.erase(ino);
}

const Inode* Cache::Get(Call& call, Ino ino, LockMode mode) {
  return locks_.Hold(call, {ino}, mode) ? &InodeOf(ino) : nullptr;
}

const Inode* Cache::Peek(Ino ino) const {
  const auto it = nodes_.find(ino);
  return it == nodes_.end() ? nullptr : &it->second.inode;
}

std::map<Ino, std::string> Cache::FindPaths(std::set<Ino>& inodes) const {
  std::map<Ino, std::pair<Ino, std::string_view>> places;
  for (const auto& [directory, node] : nodes_) {
    if (node.directory == nullptr) continue;
    node.directory->listing.VisitKnown([&, parent = directory](std::string_view name, Entry entry) {
      if (entry.type != FileType::kDirectory && !inodes.contains(entry.ino)) return;
      // Of several names it takes the least, so that the order of the table does not show.
      auto& place = places.try_emplace(entry.ino, parent, name).first->second;
      place = std::min(place, std::pair(parent, name));
    });
  }
  for (const auto& [ino, place] : last_places_) places.try_emplace(ino, place.first, place.second);
  std::map<Ino, std::string> paths;
  for (Ino at : std::set(inodes)) {
    std::string& path = paths[at];
    for (; places.contains(at) && path.size() < kMaxTargetBytes; at = places.at(at).first) {
      path.insert(0, "/" + std::string(places.at(at).second));
      inodes.insert(places.at(at).first);
    }
    if (at != link_.root()) path.insert(0, "(inode " + std::to_string(at.value) + ")");
    if (path.empty()) path.push_back('/');
    // A directory knows its parent, also if that listing is gone.
    for (const Inode* inode = Peek(at);
         inode != nullptr && inode->is_directory() && inodes.insert(inode->parent).second;)
      inode = Peek(inode->parent);
  }
  return paths;
}

const Xattrs& Cache::XattrsOf(Ino ino) const {
  static const Xattrs none;
  const Node& node = nodes_.at(ino);
  return node.xattrs != nullptr ? *node.xattrs : none;
}

Reader::File Cache::FileOf(Ino ino) const {
  const Node& node = nodes_.at(ino);
  return {ino, node.inode.size, node.tenure, node.version};
}

const FileLocks* Cache::GetFileLocks(Call& call, Ino ino, LockMode mode) {
  return locks_.Hold(call, {ino, LockPart::kFileLocks}, mode) ? &file_locks_.at(ino) : nullptr;
}

void Cache::DropFileLocksOf(SessionId session) {
  for (auto& [ino, locks] : file_locks_)
    std::erase_if(locks, [session](const FileLock& lock) { return lock.session == session; });
}

int Cache::Change(Call& call, Item item, const SharedBytes& data) {
  // In an outage, another mount may get in the way of a change. An unlock only makes that less likely.
  const auto* lock = std::get_if<item::SetFileLock>(&item.change);
  if ((lock == nullptr || !lock->unlock) && !journal_.IsLinked(call)) return kLacking;
  if (!journal_.IsUnpaused(call) || !journal_.HasRoom(call, data.size())) return kLacking;
  Editor editor(*this, call);
  if (const int error = Apply(item, link_.session(), editor)) return error;
  if (context_.options.on_change) context_.options.on_change(call.request, item);
  const uint64_t number = journal_.Add(std::move(item), data, std::move(editor.changed));
  locks_.NoteItem(call, number);
  if (const auto& range = editor.range) {
    nodes_.at(range->ino).version = ++last_version_;
    reader_.OnChange(range->ino, number, range->offset, range->length, data);
  }
  KeepWithinLimits();
  return 0;
}

void Cache::KeepWithinLimits() {
  locks_.KeepWithinLimit();
  // Names go with their directory's lock. A few locks at a time, in case one listing is to blame.
  for (int i = 0; i < 4 && names_ > context_.options.max_names; ++i) locks_.GiveUpOldest();
}

// ---- Holes ----

int Cache::Seek(Call& call, Ino ino, bool hole, Seeking& seeking, uint64_t* offset) {
  const Node& node = nodes_.at(ino);
  if (seeking == nullptr || seeking->tenure != node.tenure) {
    seeking = std::make_shared<SeekState>(SeekState{node.tenure,
                                                    node.version,
                                                    locks_.Find({ino})->last_item,
                                                    {.offset = *offset, .more = true}});
  }
  if (!journal_.IsSettled(call, seeking->last_item)) return kLacking;
  *offset = seeking->sought.offset;
  if (!seeking->sought.more) return seeking->sought.gone ? ESTALE : 0;
  if (!std::exchange(seeking->asking, true)) {
    const SnapshotInodes::Stored stored = context_.snapshot_inodes.ToStored(ino);
    link_.Ask<wire::Sought>(wire::Seek{0, stored.snapshot, stored.ino, *offset, hole},
                            [this, seeking](const wire::Sought& sought, SharedBytes&) {
                              seeking->sought = sought;
                              seeking->asking = false;
                              calls_.Wake(seeking->waiters);
                            });
  }
  return call.AwaitHolding(seeking->waiters);
}

int Cache::CountStored(Call& call, Ino ino, Seeking& seeking) {
  Node& node = nodes_.at(ino);
  if (node.counted) return 0;
  uint64_t end = kMaxFileBytes;
  if (const int error = Seek(call, ino, /*hole=*/true, seeking, &end)) return error;
  node.inode.stored = std::min(node.inode.size, seeking->sought.stored);
  node.counted = node.version == seeking->version;
  return 0;
}

// ---- Directories ----

Cache::Directory& Cache::DirectoryOf(Ino ino) {
  Node& node = nodes_.at(ino);
  if (node.directory == nullptr) node.directory = std::make_unique<Directory>(node.inode.size == 0);
  return *node.directory;
}

void Cache::Fetch(Call& call, Ino ino, const std::string& from, uint32_t limit) {
  Directory& directory = DirectoryOf(ino);
  if (directory.gone) {
    call.failure = ESTALE;
    return;
  }
  call.AwaitHolding(directory.waiters);
  if (std::exchange(directory.fetching, true)) return;
  // The first name may be known already, so one would be no progress.
  limit = std::max(2u, std::min(limit, context_.options.list_page));
  const SnapshotInodes::Stored stored = context_.snapshot_inodes.ToStored(ino);
  link_.Ask<wire::Listed>(
      wire::List{
          .directory = stored.ino, .from = from, .limit = limit, .snapshot = stored.snapshot},
      [this, ino, from, stored, last_call = calls_.last_id(), tenure = nodes_.at(ino).tenure](
          wire::Listed& listed, SharedBytes&) {
        const auto it = nodes_.find(ino);
        if (it == nodes_.end() || it->second.tenure != tenure) return;
        Directory& fetched = *it->second.directory;
        fetched.fetching = false;
        names_ -= fetched.listing.size();
        SnapshotInodes& numbers = context_.snapshot_inodes;
        for (auto& [name, entry] : listed.entries) {
          entry.ino = ino == wire::kSnapshotsIno ? numbers.ToLocal(entry.ino.value, link_.root())
                                                 : numbers.ToLocal(stored.snapshot, entry.ino);
        }
        if (ino == wire::kSnapshotsIno) fetched.listing = Listing(/*empty=*/false);
        fetched.fresh_for = last_call;
        fetched.gone = listed.gone;
        if (!listed.gone) fetched.listing.Merge(from, listed);
        names_ += fetched.listing.size();
        calls_.Wake(fetched.waiters);
        KeepWithinLimits();
      });
}

bool Cache::RefreshSnapshots(Call& call) {
  if (call.id <= DirectoryOf(wire::kSnapshotsIno).fresh_for) return true;
  Fetch(call, wire::kSnapshotsIno, "", wire::kMaxListed);
  return false;
}

bool Cache::Find(Call& call, Ino directory, std::string_view name, std::optional<Entry>* entry,
                 bool in_order) {
  const Listing& listing = DirectoryOf(directory).listing;
  if (directory == wire::kSnapshotsIno) {
    if (listing.Find(name, entry) && *entry) return true;
    if (!RefreshSnapshots(call)) return false;
  }
  if (listing.Find(name, entry)) return true;
  if (listing.size() == 0 && InodeOf(directory).size < kSmallDirectory) {
    Fetch(call, directory, "", kSmallDirectory);
  } else {
    Fetch(call, directory, std::string(name), in_order ? kSmallDirectory : kNamesPerLookup);
  }
  return false;
}

bool Cache::Walk(Call& call, Ino directory, std::string_view after,
                 absl::FunctionRef<bool(std::string_view, Entry)> visit) {
  if (directory == wire::kSnapshotsIno && !RefreshSnapshots(call)) return false;
  Directory& cached = DirectoryOf(directory);
  if (!std::exchange(cached.listed, true) && directory != link_.root())
    OnDescent(InodeOf(directory).parent);
  if (after.empty()) cached.ahead = {};
  bool visited = false;
  std::optional<std::string> unknown =
      cached.listing.Walk(after, [&](std::string_view name, Entry entry) {
        visited = true;
        return visit(name, entry);
      });
  if (visited || !unknown) return true;
  Fetch(call, directory, *unknown, wire::kMaxListed);
  return false;
}

bool Cache::GetNamed(Call& call, Ino directory, std::string_view name, LockMode mode,
                     std::optional<Entry>* entry) {
  if (Get(call, directory, mode) == nullptr || !Find(call, directory, name, entry)) return false;
  if (!*entry) return true;
  const bool missing = locks_.IsMissing({(*entry)->ino}, mode);
  if (Get(call, (*entry)->ino, mode) != nullptr) return true;
  if (missing && link_.HasLease()) AskAhead(directory, name, (*entry)->type, mode);
  return false;
}

void Cache::AskAhead(Ino directory, std::string_view name, FileType type, LockMode mode) {
  Directory& cached = DirectoryOf(directory);
  if (!cached.listed) return;
  size_t& ahead = cached.ahead[mode == LockMode::kExclusive ? 1 : 0];
  if (ahead == 0) {
    // A single miss in the middle is a person who picks one file.
    ahead = context_.options.first_ask_ahead;
    bool first = false;
    cached.listing.Walk("", [&](std::string_view other, Entry) {
      first = other == name;
      return false;
    });
    if (!first) return;
  }
  if (type != FileType::kDirectory) stats_files_until_ = context_.executor.Now() + kWalkMemory;
  size_t left = std::exchange(ahead, std::min(2 * ahead, context_.options.max_ask_ahead));
  cached.listing.Walk(name, [&](std::string_view, Entry entry) {
    locks_.AskAhead({entry.ino}, mode);
    return left-- > 1;
  });
}

void Cache::OnDescent(Ino parent) {
  const auto it = nodes_.find(parent);
  if (it == nodes_.end() || it->second.directory == nullptr || parent == wire::kSnapshotsIno)
    return;
  Directory& walked = *it->second.directory;
  if (!walked.listed || ++walked.descents < 2) return;
  const size_t ahead = std::min(kScoutsPerDescent * walked.descents, kMaxScoutsAhead);
  if (walked.scouts >= walked.descents + ahead / 2) return;
  const auto budget = std::make_shared<size_t>(
      std::min(context_.options.max_scouted, context_.options.max_locks / 4));
  walked.listing.Walk(std::string(walked.last_scouted), [&](std::string_view name, Entry entry) {
    walked.last_scouted = name;
    if (entry.type == FileType::kDirectory && ++walked.scouts >= walked.descents)
      Scout(entry.ino, budget);
    return walked.scouts < walked.descents + ahead;
  });
}

void Cache::Scout(Ino directory, const std::shared_ptr<size_t>& budget) {
  auto body = [this, directory, budget](Call& call) {
    if (*budget == 0) return 0;
    const Inode* inode = Get(call, directory);
    if (inode == nullptr) return kLacking;
    const Listing& listing = DirectoryOf(directory).listing;
    if (listing.size() == 0 && inode->size > 0 && DirectoryOf(directory).fresh_for == 0) {
      Fetch(call, directory, "", kSmallDirectory);
      return kLacking;
    }
    listing.Walk("", [&](std::string_view, Entry entry) {
      if (entry.type == FileType::kDirectory) {
        Scout(entry.ino, budget);
      } else if (context_.executor.Now() < stats_files_until_) {
        locks_.AskAhead({entry.ino}, LockMode::kShared);
      }
      return --*budget > 0;
    });
    return 0;
  };
  // Not inside the walk of a listing, because the end of a call may release locks.
  context_.executor.Post(context_.lifetime.Guard([this, body] { calls_.Start({}, body); }));
}

}  // namespace cairn::mount
