#include "src/cluster/datadir/new_member.h"

#include <openssl/evp.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <utility>
#include <vector>

#include "src/base/check.h"
#include "src/base/log.h"
#include "src/base/text.h"
#include "src/cluster/member/log_folder.h"
#include "src/cluster/member/repair/lost_log.h"
#include "src/replication/wal/segment_files.h"
#include "src/store/mvcc/files/files_home.h"

namespace cairn::datadir {
namespace {

// The state is that after this entry, which nobody has. Finish may name a later one.
constexpr raft::EntryId kFirstEntry{Term(1), LogIndex(1)};

Status Occupied(const std::string& folder) {
  return {StatusCode::kFailedPrecondition,
          Quoted(folder) +
              " holds data already; give the new member an empty directory, or remove this one if "
              "nobody needs it"};
}

// The first bytes of its SHA-256.
uint64_t MarkOf(std::string_view origin) {
  std::array<unsigned char, EVP_MAX_MD_SIZE> digest{};
  CHECK(EVP_Digest(origin.data(), origin.size(), digest.data(), nullptr, EVP_sha256(), nullptr) ==
        1);
  uint64_t bits = 0;
  std::memcpy(&bits, digest.data(), sizeof bits);
  return bits;
}

}  // namespace

// The folder in which a member will be made.
class NewMember::Place {
 public:
  Place(env::FileSystem& files, const OfflineFolder& folder)
      : files_(files),
        data_dir_(folder.data_dir),
        member_(folder.data_dir + "/member"),
        log_(LogFolder(folder)) {}

  // Changes nothing. FailedPrecondition: something is there, other than an interrupted restore.
  Status Check() {
    const auto names = files_.List(member_);
    if (!names.ok() && files_.Exists(member_)) return names.status();
    if (names.ok()) {
      const auto has = [&](std::string_view name) { return std::ranges::count(*names, name) > 0; };
      const bool unused = std::ranges::all_of(*names, [](const std::string& name) {
        return name == "LOCK" || name.starts_with(kRestoreMark);
      });
      const bool unfinished = has(kRestoreMark) && !has("identity") && !has("identity.copy");
      if (!unused && !unfinished) return Occupied(member_);
    }
    const auto contents = member::InspectLogFolder(files_, log_);
    if (!contents.ok()) return contents.status();
    const auto rejoin = member::FindRejoin(files_, log_);
    if (!rejoin.ok()) return rejoin.status();
    if (*rejoin || (contents->has_log() && !IsOwnLog())) return Occupied(log_);
    return OkStatus();
  }

  Status Lock() {
    std::vector<std::string> folders = {member_};
    if (log_ != member_ + "/wal") folders.push_back(log_);
    for (const std::string& folder : folders) {
      if (Status s = files_.CreateDirectories(folder); !s.ok()) return s;
      auto lock = files_.Lock(folder + "/LOCK");
      if (!lock.ok()) {
        return {lock.status().code(), "cannot use " + Quoted(folder) + ": " +
                                          lock.status().message() +
                                          std::string(AsWhom(lock.status()))};
      }
      locks_.push_back(*std::move(lock));
    }
    return Check();
  }

  // Removes what an interrupted restore left, and begins a new one. The mark holds the id of the
  // new log. It must be durable before a log that may be on another disk, whose head comes before
  // its segments: only so the next restore knows whose log that is.
  Status Begin(uint64_t log_id) {
    if (Status s = ClearAllButMark(); !s.ok()) return s;
    if (Status s = ReplaceFile(files_, MarkPath(), std::to_string(log_id)); !s.ok()) return s;
    if (Status s = env::SyncFoldersAbove(files_, member_); !s.ok()) return s;
    if (Status s = files_.CreateDirectories(log_); !s.ok()) return s;
    return ReplaceFile(files_, log_ + "/" + wal::kIdentityName,
                       wal::EncodeIdentity(log_id, /*highest_segment=*/0));
  }

  // Everything else is durable.
  Status Finish(const Identity& identity) {
    for (const std::string& folder : {member_ + "/store", member_, data_dir_}) {
      if (Status s = files_.SyncDirectory(folder); !s.ok()) return s;
    }
    if (Status s = env::SyncFoldersAbove(files_, data_dir_); !s.ok()) return s;
    if (Status s = WriteIdentity(files_, data_dir_, identity); !s.ok()) return s;
    if (Status s = files_.Remove(MarkPath()); !s.ok()) return s;
    return files_.SyncDirectory(member_);
  }

  // The mark goes last, because only with it the rest may be removed.
  Status Clear() {
    if (Status s = ClearAllButMark(); !s.ok()) return s;
    return env::RemoveTree(files_, MarkPath());
  }

 private:
  std::string MarkPath() const { return member_ + "/" + std::string(kRestoreMark); }

  // The identity goes first: no start may take the rest for a member.
  Status ClearAllButMark() {
    for (const char* name : {"/identity", "/identity.copy"}) {
      if (Status s = env::RemoveTree(files_, member_ + name); !s.ok()) return s;
    }
    if (Status s = files_.SyncDirectory(member_); !s.ok()) return s;
    if (IsOwnLog()) {
      if (Status s = RemoveLog(); !s.ok()) return s;
    }
    // The refill note has a repository's secrets, and the next restore may have another source.
    for (const char* name : {"/store", "/groups", "/refill", "/refill.new", "/refill.bytes"}) {
      if (Status s = env::RemoveTree(files_, member_ + name); !s.ok()) return s;
    }
    return files_.SyncDirectory(member_);
  }

  // Whether an interrupted restore began the log.
  bool IsOwnLog() {
    if (log_ == member_ + "/wal") return files_.Exists(MarkPath());
    const auto mark = ReadWholeFile(files_, MarkPath());
    const auto head = wal::ReadIdentity(files_, log_);
    return mark.ok() && head.ok() && *head && *mark == std::to_string((*head)->prefix.log_id);
  }

  Status RemoveLog() {
    if (log_ == member_ + "/wal") return env::RemoveTree(files_, log_);
    const auto contents = member::InspectLogFolder(files_, log_);
    if (!contents.ok() || !contents->exists) return contents.status();
    for (const std::string& name : contents->files) {
      // Without its head, nobody would know whose log the rest is.
      if (name == wal::kIdentityName) {
        if (Status s = files_.SyncDirectory(log_); !s.ok()) return s;
      }
      if (Status s = files_.Remove(log_ + "/" + name); !s.ok()) return s;
    }
    return files_.SyncDirectory(log_);
  }

  env::FileSystem& files_;
  const std::string data_dir_;
  const std::string member_;
  const std::string log_;
  FolderLock locks_;
};

NewMember::NewMember(env::Env env, OfflineFolder folder, Identity identity)
    : env_(env), folder_(std::move(folder)), place_(std::make_unique<Place>(env.files, folder_)) {
  made_.data_dir = folder_.data_dir;
  made_.identity = std::move(identity);
}

NewMember::~NewMember() = default;

Status NewMember::Check() { return place_->Check(); }

std::string NewMember::ScratchPath() const {
  return folder_.data_dir + "/member/" + std::string(kRestoreMark) + ".scratch";
}

void NewMember::Begin(Done done) {
  done_ = std::move(done);
  if (Status s = BeginLog(); !s.ok()) EndWith(s, nullptr);
}

// The log comes first: with a log and without an identity, no start accepts the folder.
Status NewMember::BeginLog() {
  if (Status s = place_->Lock(); !s.ok()) return s;
  begun_ = true;
  if (Status s = env::RemoveTree(env_.files, ScratchPath()); !s.ok()) return s;
  const uint64_t log_id = wal::DrawLogId(env_.executor.random());
  made_.identity.log = log_id;
  if (Status s = place_->Begin(log_id); !s.ok()) return s;
  wal::Options options;
  options.directory = LogFolder(folder_);
  options.log_id = log_id;
  options.segment_bytes = folder_.segment_bytes;
  auto log = wal::Wal::Open(env_, options);
  if (!log.ok()) return log.status();
  log_ = *std::move(log);
  BeginLogAfter(folder_.group, kFirstEntry,
                [this](const Status& written) { EndWith(written, &NewMember::OpenFiles); });
  return OkStatus();
}

void NewMember::BeginLogAfter(GroupId group, raft::EntryId last, wal::Wal::Done done) {
  wal::Write write;
  write.group = group;
  write.hard_state = raft::HardState{last.term, kNobody, last.index};
  write.reset = last;
  log_->Append(std::move(write), std::move(done));
}

Status NewMember::OpenFiles() {
  auto home = mvcc::FilesHome::Open(env_.files, folder_.data_dir + "/member/store");
  if (!home.ok()) return home.status();
  set_ = home->current();
  auto opened = folder_.files.open(env_.files, set_);
  if (!opened.ok()) return opened.status();
  files_ = *std::move(opened);
  return OkStatus();
}

void NewMember::Finish(absl::FunctionRef<void(mvcc::Store&)> write,
                       const std::map<GroupId, raft::EntryId>& groups, std::string_view origin,
                       Done done) {
  done_ = std::move(done);
  made_.identity.cluster.value ^= MarkOf(origin);

  auto store = mvcc::Store::Open(env_.executor, std::move(files_), {});
  if (!store.ok()) return EndWith(store.status(), nullptr);
  store_ = *std::move(store);
  write(*store_);
  std::map<GroupId, raft::EntryId> logs = groups;
  if (store_->applied() != kFirstEntry) logs[folder_.group] = store_->applied();
  if (logs.empty()) return Flush();
  const auto left = std::make_shared<size_t>(logs.size());
  for (const auto& [group, last] : logs) {
    BeginLogAfter(group, last, [this, left](const Status& written) {
      if (!written.ok()) return EndWith(written, nullptr);
      if (--*left == 0) Flush();
    });
  }
}

void NewMember::Flush() {
  store_->observers().flush.Add(this, [this](const Status& flushed) {
    if (flushed.ok() && store_->durable() != store_->applied()) return;
    EndWith(flushed, &NewMember::PutInPlace);
  });
  store_->Flush();
}

Status NewMember::PutInPlace() {
  log_.reset();
  store_.reset();
  // Without the mark, a release before 0.3 would take the tables for damage.
  if (Status s = wal::UpgradeIdentity(env_.files, LogFolder(folder_)); !s.ok()) return s;
  if (Status s = env_.files.SyncDirectory(set_); !s.ok()) return s;
  made_.identity.complete = true;
  if (Status s = place_->Finish(made_.identity); !s.ok()) return s;
  begun_ = false;
  return OkStatus();
}

// The last step gets a turn of its own, because it ends the object that calls this.
void NewMember::EndWith(const Status& so_far, Status (NewMember::*last_step)()) {
  env_.executor.Post(lifetime_.Guard([this, so_far, last_step] {
    if (done_ == nullptr) return;
    const Status status = so_far.ok() ? (this->*last_step)() : so_far;
    std::exchange(done_, nullptr)(status);
  }));
}

void NewMember::Abandon() {
  log_.reset();
  files_.reset();
  store_.reset();
  if (!std::exchange(begun_, false)) return;
  // What cannot be removed stays useless, and the next attempt tries again.
  Status cleared = env::RemoveTree(env_.files, ScratchPath());
  if (cleared.ok()) cleared = place_->Clear();
  if (!cleared.ok()) log::Warn("cannot clean up", {{"error", cleared}});
}

std::string NextSteps(const Identity& identity, const std::string& witness) {
  std::vector<std::string> others;
  for (const membership::Member& member : identity.first_members) {
    if (member.id != identity.self && member.name != witness) others.push_back(member.name);
  }
  if (others.empty()) return "Start it with its usual flags.\n";
  return "Restore the other members (" + Join(others, ", ") +
         ") from the same file before you start any of them.\n";
}

std::string DescribePlace(const MadeMember& member) {
  const Identity& identity = member.identity;
  return "member " + identity.name + " (id " + log::Hex(identity.self.value) + ") of cluster " +
         log::Hex(identity.cluster.value) + " is in " + Quoted(member.data_dir) + "\n";
}

}  // namespace cairn::datadir
