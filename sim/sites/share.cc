#include "sim/sites/share.h"

#include <algorithm>
#include <utility>

#include "src/env/bulk_file.h"
#include "src/env/fiber.h"
#include "src/env/forwarding_file_system.h"

namespace cairn::sim::sites {
namespace {

std::string PathInShare(const std::string& name) { return kRepository + ("/" + name); }
bool IsShared(std::string_view path) { return path.starts_with("/simulated-share"); }
Status ShareFails() { return {StatusCode::kInternal, "the share: input/output error"}; }

}  // namespace

class Share::Mounted final : public env::ForwardingFileSystem, public env::BulkFiles {
 public:
  Mounted(Share& share, env::sim::Process& process, const sites::Link& link)
      : ForwardingFileSystem(process.env().files), share_(share), process_(process), link_(link) {}

  Result<std::unique_ptr<env::File>> Open(const std::string& path, env::OpenMode mode) override {
    if (!IsShared(path)) return inner().Open(path, mode);
    const bool creates = mode == env::OpenMode::kCreate || mode == env::OpenMode::kCreateNew;
    if (Status s = creates ? Change(path) : LookUp(path); !s.ok()) return s;
    if (creates && share_.full_ > 0)
      return Status(StatusCode::kResourceExhausted, "the share: no space left");
    return share_.files().Open(path, mode);
  }
  Status CreateDirectories(const std::string& path) override {
    if (!IsShared(path)) return inner().CreateDirectories(path);
    if (Status s = Change(path); !s.ok()) return s;
    return share_.files().CreateDirectories(path);
  }
  Result<std::vector<std::string>> List(const std::string& path) override {
    if (!IsShared(path)) return inner().List(path);
    if (Status s = LookUp(path); !s.ok()) return s;
    std::erase_if(missing_, [&](const std::string& name) { return env::ParentOf(name) == path; });
    return share_.files().List(path);
  }
  bool Exists(const std::string& path) override {
    return IsShared(path) ? LookUp(path).ok() : inner().Exists(path);
  }
  Status Rename(const std::string& from, const std::string& to) override {
    if (!IsShared(to)) return inner().Rename(from, to);
    if (link_.late > 0 && process_.alive() && share_.random_.Chance(0.3)) return Postpone(from, to);
    if (Status s = Change(to, share_.settings_.write_time); !s.ok()) return s;
    if (Status s = share_.files().Rename(from, to); !s.ok()) return s;
    share_.OnWritten(to);
    return OkStatus();
  }
  Status Remove(const std::string& path) override {
    if (!IsShared(path)) return inner().Remove(path);
    if (Status s = Change(path); !s.ok()) return s;
    return share_.files().Remove(path);
  }
  Status SyncDirectory(const std::string& path) override {
    if (!IsShared(path)) return inner().SyncDirectory(path);
    // The write has arrived by now, and its caller does not learn so.
    return link_.fails > 0 || !process_.alive() ? ShareFails() : share_.files().SyncDirectory(path);
  }
  Result<std::unique_ptr<env::FileLock>> Lock(const std::string& path) override {
    if (!IsShared(path)) return inner().Lock(path);
    if (Status s = Change(path); !s.ok()) return s;
    if (share_.settings_.has_locks) return share_.files().Lock(path);
    return std::make_unique<env::FileLock>();
  }
  // A member that knows the size of its disk would fill the simulator's memory with its reserve.
  Result<env::DiskSpace> Space(const std::string& path) override {
    return path.ends_with("/member") ? env::DiskSpace() : inner().Space(path);
  }

  Result<std::unique_ptr<env::BulkFile>> OpenBulk(const std::string& path, env::OpenMode mode,
                                                  env::Caching caching) override {
    if (IsShared(path)) return Status(StatusCode::kNotFound, path + " is no large file");
    return Of(inner()).OpenBulk(path, mode, caching);
  }
  Status Link(const std::string& from, const std::string& to) override {
    return Of(inner()).Link(from, to);
  }
  Result<env::Mount> MountOf(const std::string& path) override { return Of(inner()).MountOf(path); }

 private:
  // Takes the time of one request.
  Status Reach(env::Duration most) {
    env::Fiber* const fiber = env::Fiber::current;
    CHECK(fiber != nullptr, "a loop waits for the repository");
    most += share_.settings_.latency + env::milliseconds(link_.slow > 0 ? 400 : 0);
    if (link_.hangs > 0) most = env::seconds(20);
    const bool hung = link_.hangs > 0;
    const env::Time end = fiber->Now() + env::sim::Upto(share_.random_, most);
    while (most > env::Duration(0) && fiber->Now() < end) {
      fiber->Sleep(std::min<env::Duration>(end - fiber->Now(), env::milliseconds(500)));
      if (hung && link_.hangs == 0) break;
    }
    return link_.fails + link_.hangs > 0 || !process_.alive() ? ShareFails() : OkStatus();
  }

  Status Change(const std::string& path, env::Duration most = {}) {
    if (Status s = Reach(most); !s.ok()) return s;
    if (link_.unmounted > 0) return {StatusCode::kPermissionDenied, path + ": permission denied"};
    for (std::string at = path; at != "/"; at = env::ParentOf(at)) missing_.erase(at);
    return OkStatus();
  }

  // A client of NFS remembers a missing name until it lists the folder.
  Status LookUp(const std::string& path) {
    if (Status s = Reach({}); !s.ok()) return s;
    std::string absent = link_.unmounted > 0 ? path : "";
    for (std::string at = path; at != "/" && link_.unmounted == 0; at = env::ParentOf(at)) {
      const bool exists = share_.files().Exists(at);
      if (exists && missing_.contains(at)) ++share_.counts_["stale missing names"];
      if (!exists || missing_.contains(at)) absent = at;
      if (exists && missing_.empty()) break;
    }
    if (absent.empty()) return OkStatus();
    if (share_.settings_.remembers_missing_names && link_.unmounted == 0) missing_.insert(absent);
    return {StatusCode::kNotFound, path + ": no such file or directory"};
  }

  Status Postpone(const std::string& from, const std::string& to) {
    const Result<std::string> bytes = env::ReadWholeFile(share_.files(), from);
    if (!bytes.ok()) return bytes.status();
    const auto land = [&share = share_, to, whole = *bytes] {
      if (!env::ReplaceFile(share.files(), "/late", whole).ok()) return;
      if (!share.files().Rename("/late", to).ok()) return;
      ++share.counts_["late writes"];
      share.OnWritten(to);
    };
    process_.world().After(env::sim::Upto(share_.random_, env::seconds(10)), land);
    return ShareFails();
  }

  Share& share_;
  env::sim::Process& process_;
  const sites::Link& link_;
  std::set<std::string> missing_;
};

Share::Share(env::sim::World& world, const Settings& settings, Counts& counts)
    : settings_(settings),
      counts_(counts),
      server_(world.AddHost("share").Start([](env::sim::Process&) {})),
      random_(world.random().Fork()) {
  CHECK(files().CreateDirectories(env::ParentOf(kRepository)).ok());
}

std::unique_ptr<env::FileSystem> Share::Mount(env::sim::Process& process, const Link& link) {
  return std::make_unique<Mounted>(*this, process, link);
}

void Share::Fill(int change) { full_ += change; }

void Share::OnWritten(const std::string& path) {
  const std::string name = path.substr(PathInShare("").size());
  written_.push_back(name);
  rotten_.erase(name);
  on_written(name);
  // Of packs, rather the large ones. Otherwise few would have rotten bytes in sound records.
  const double chance =
      name.starts_with("data/") ? static_cast<double>(disk().FileBytes(path)) / 30'000 : 0.5;
  if (rotting_[name.substr(0, name.find('/'))] > 0 && random_.Chance(chance)) Rot(name);
}

void Share::RotOldFile(const std::string& folder) {
  for (size_t i = written_.size(); i-- > 0;) {
    if (written_[i].starts_with(folder) && random_.Chance(0.3)) return Rot(written_[i]);
  }
}

void Share::Rot(const std::string& name) {
  const std::string path = PathInShare(name);
  const uint64_t bytes = disk().FileBytes(path);
  if (bytes == 0 || rotten_.contains(name)) return;
  const uint64_t offset = random_.Below(bytes);
  disk().FlipBit(path, offset, 0);
  rotten_[name] = {offset, std::string(disk().Peek(path))};
  ++counts_["rotten files"];
  on_rotten(name);
}

void Share::MendFiles() {
  for (const auto& [name, flip] : std::exchange(rotten_, {})) {
    const std::string path = PathInShare(name);
    if (disk().Peek(path) == flip.damaged) disk().FlipBit(path, flip.offset, 0);
  }
}

bool Share::KeepsMarks() const {
  return full_ == 0 && std::ranges::none_of(rotten_, [](const auto& file) {
           return file.first.starts_with("sites/");
         });
}

}  // namespace cairn::sim::sites
