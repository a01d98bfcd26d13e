#include "src/config/data_dir.h"

#include <algorithm>
#include <array>
#include <iterator>
#include <utility>

#include "src/base/check.h"
#include "src/base/log.h"
#include "src/base/text.h"
#include "src/cluster/member/log_folder.h"
#include "src/cluster/member/repair/lost_log.h"
#include "src/cluster/membership/lineage.h"

namespace cairn::config {
namespace {

Status Refused(std::string message) {
  return {StatusCode::kFailedPrecondition, std::move(message)};
}

}  // namespace

std::vector<std::string> PeerPlaces(const std::vector<membership::Member>& members) {
  std::vector<std::string> urls;
  for (const membership::Member& member : members) {
    urls.insert(urls.end(), member.peer_urls.begin(), member.peer_urls.end());
  }
  return membership::Places(urls);
}

// The --initial flags say how a cluster begins, and etcd ignores them afterwards. An operator may
// update them, leave them, or rewrite them when the member moves. Only a different token means a
// different cluster.
bool DescribesAnotherCluster(const Config& config, const Identity& found) {
  return config.initial_cluster_given && !config.initial_cluster_state_existing &&
         config.initial_cluster_token_given && !found.token.empty() &&
         found.token != config.initial_cluster_token;
}

bool NamesAnyOf(const Config& config, const std::vector<membership::Member>& members) {
  std::vector<std::string> common;
  std::ranges::set_intersection(PeerPlaces(config.initial_cluster), PeerPlaces(members),
                                std::back_inserter(common));
  return !common.empty();
}

// Either all members have moved, or --data-dir is wrong or holds a copy from another cluster.
bool NamesOtherPlaces(const Config& config, const std::vector<membership::Member>& expected) {
  return config.initial_cluster_given && !config.initial_cluster_state_existing &&
         !NamesAnyOf(config, expected);
}

// A restore without flags makes such a member. As in etcd, it becomes the one that starts with it.
bool IsAnonymous(const Identity& found) {
  return found.name == "default" && found.alone() &&
         PeerPlaces(found.first_members) == membership::Places({"http://localhost:2380"});
}

// What to do for a member whose log is gone for good, if the others cannot simply send it another.
std::string HowToDoWithoutLog(const Config& config, const Identity& found) {
  const std::string note = "write why into " +
                           Quoted(config.wal_dir + "/" + std::string(member::kRejoinName)) +
                           " (make the folder if need be)";
  if (!found.alone()) return note + ": then the others restore the member";
  return "restore a backup. Or, to lose only the last writes, " + note +
         ", and run `cairn recover --data-dir=" + config.data_dir + " --wal-dir=" + config.wal_dir +
         " --yes`";
}

DataDir::DataDir(env::FileSystem& files, const Config& config)
    : files_(files),
      data_dir_(config.data_dir),
      member_dir_(config.data_dir + "/member"),
      wal_dir_(config.wal_dir) {}

Result<std::unique_ptr<DataDir>> DataDir::Open(env::FileSystem& files, Random& random,
                                               const Config& config) {
  std::unique_ptr<DataDir> dir(new DataDir(files, config));
  if (Status s = dir->RefuseForeignFiles(config.data_dir); !s.ok()) return s;
  const bool there = files.Exists(config.data_dir);
  if (Status s = files.CreateDirectories(dir->member_dir_); !s.ok()) {
    return Status(s.code(),
                  (there ? "cannot use the data directory " : "cannot create the data directory ") +
                      Quoted(config.data_dir) + ": " + s.message() +
                      std::string(there ? datadir::AsWhom(s) : ""));
  }
  const bool own_wal_dir = dir->wal_dir_ != dir->member_dir_ + "/wal";
  if (Status s = dir->LockAll(config.data_dir, own_wal_dir); !s.ok()) return s;
  if (Status s = dir->Load(random, config); !s.ok()) return s;
  return dir;
}

Status DataDir::LockAll(const std::string& data_dir, bool own_wal_dir) {
  if (own_wal_dir) {
    if (Status s = files_.CreateDirectories(wal_dir_); !s.ok()) {
      return {s.code(),
              "cannot create the log's directory " + Quoted(wal_dir_) + ": " + s.message()};
    }
  }
  const std::array<std::pair<std::string, std::string>, 2> paths = {
      std::pair{member_dir_ + "/LOCK", data_dir}, std::pair{wal_dir_ + "/LOCK", wal_dir_}};
  for (const auto& [path, shown] : std::span(paths).first(own_wal_dir ? 2 : 1)) {
    auto lock = files_.Lock(path);
    if (!lock.ok() && lock.status().code() == StatusCode::kUnavailable) {
      return {StatusCode::kUnavailable, "the data directory " + Quoted(shown) +
                                            " is in use by another process; stop it, or give this "
                                            "member a directory of its own"};
    }
    if (!lock.ok()) {
      return {lock.status().code(), "cannot lock the data directory " + Quoted(shown) + ": " +
                                        lock.status().message() +
                                        std::string(datadir::AsWhom(lock.status()))};
    }
    locks_.push_back(*std::move(lock));
  }
  return OkStatus();
}

Status DataDir::RefuseForeignFiles(const std::string& data_dir) {
  if (files_.Exists(data_dir + "/witness/identity")) {
    return Refused("the data directory " + Quoted(data_dir) +
                   " belongs to a witness; start that with `cairn witness`, or give this member an "
                   "empty directory");
  }
  for (const std::string_view name : {"/member/snap/db", "/member/snap", "/proxy"}) {
    if (!files_.Exists(data_dir + std::string(name))) continue;
    return Refused("the data directory " + Quoted(data_dir) + " holds data of etcd (" +
                   Quoted(name.substr(1)) +
                   "), which is another format; docs/operating/migration.md says how to move it");
  }
  return OkStatus();
}

Status DataDir::Load(Random& random, const Config& config) {
  auto found = datadir::ReadIdentity(files_, config.data_dir);
  if (found.ok() && !found->identity.complete) {
    if (Status s = datadir::CheckWhoseLog(files_, wal_dir_, &found->identity); !s.ok()) return s;
    return Begin(random, config, found->identity);
  }
  if (found.ok()) {
    if (Status s = Adopt(std::move(found->identity), config); !s.ok()) return s;
    if (!found->damage.ok()) {
      log::Warn(
          "one of the two copies of the data directory's identity is damaged; the other one "
          "replaces it",
          {{"error", found->damage}});
    }
    if (Status s = ForgetRestore(); !s.ok()) return s;
    identity_.forced = config.force_new_cluster;
    return IsSaved() ? OkStatus() : Save();
  }
  if (found.status().code() == StatusCode::kDataLoss) {
    return {StatusCode::kDataLoss,
            found.status().message() + "; restore it from a copy, or replace this member"};
  }
  if (found.status().code() != StatusCode::kNotFound) return found.status();
  if (Status s = RefuseRemains(); !s.ok()) return s;
  return Begin(random, config, std::nullopt);
}

// A crash right after a restore may leave its mark. Later, it would permit another restore to
// remove this member's data if the identity were missing.
Status DataDir::ForgetRestore() {
  const std::string mark = member_dir_ + "/" + std::string(datadir::kRestoreMark);
  if (!files_.Exists(mark)) return OkStatus();
  if (Status s = files_.Remove(mark); !s.ok()) return s;
  return files_.SyncDirectory(member_dir_);
}

// Without an identity: what an unfinished restore left, or a log of an unknown member.
Status DataDir::RefuseRemains() {
  if (files_.Exists(member_dir_ + "/" + std::string(datadir::kRestoreMark))) {
    return Refused("a restore into " + Quoted(data_dir_) +
                   " did not finish; run `cairn restore` again (or `cairn migrate`, if that began "
                   "it), or give this member an empty directory");
  }
  const auto has_log = HasLog();
  if (!has_log.ok()) return has_log.status();
  if (!*has_log) return OkStatus();
  return Refused("there is a log in " + Quoted(wal_dir_) + " but " +
                 Quoted(member_dir_ + "/identity") +
                 " is missing, so it is not known whose it is; restore the file, or correct "
                 "--data-dir. If this member is to begin without data, empty the log's folder too");
}

// The first start, or the first one after starts that ended before the member could begin.
Status DataDir::Begin(Random& random, const Config& config,
                      const std::optional<Identity>& unfinished) {
  if (!config.first_start.ok()) return config.first_start;
  CHECK(
      config.joined || !config.initial_cluster_state_existing || config.initial_cluster_state_auto,
      "the cluster was asked who this member is");
  if (config.joined) {
    identity_ = {.cluster = config.joined->cluster,
                 .self = config.joined->self,
                 .name = config.name,
                 // etcdctl member add does not print the cluster's token
                 .token = config.initial_cluster_token_given ? config.initial_cluster_token : "",
                 .first_members = config.joined->first_members};
  } else {
    identity_ = {.cluster = config.initial_cluster.size() > 1 ? config.cluster
                                                              : datadir::DrawClusterId(random),
                 .self = config.self,
                 .name = config.name,
                 .token = config.initial_cluster_token,
                 .first_members = config.initial_cluster};
  }
  identity_.forced = config.force_new_cluster;
  identity_.log = unfinished ? unfinished->log : 0;
  // An interrupted start left this folder for another member, or did not record for which one.
  if (!unfinished || unfinished->self != identity_.self ||
      unfinished->cluster != identity_.cluster) {
    if (Status s = member::ForgetRejoin(files_, wal_dir_); !s.ok()) return s;
  }
  if (config.others_have_begun || config.joined) {
    // This must precede anything that marks the folder as used.
    const Status s = member::NoteRejoin(files_, wal_dir_,
                                        "it started without data after the others had begun, and "
                                        "they cannot tell for certain whether it took part");
    if (!s.ok()) return s;
  }
  if (Status s = membership::ForgetLineage(files_, member_dir_); !s.ok()) return s;
  if (Status s = NoteExpectedMembers(config); !s.ok()) return s;
  if (Status s = Save(); !s.ok()) return s;
  // The directory entries that lead to the file must be as durable as the file.
  return files_.SyncDirectory(config.data_dir);
}

// The operator may keep the flags of the joining, or go back to those of the founding. But a founder
// counts only while it is a member at that place. A recovered copy has its original's founders.
Status DataDir::NoteExpectedMembers(const Config& config) {
  if (!config.joined) return datadir::ForgetExpectedMembers(files_, data_dir_);
  std::vector<membership::Member> expected = config.joined->members;
  expected.insert(expected.end(), config.initial_cluster.begin(), config.initial_cluster.end());
  return datadir::NoteExpectedMembers(files_, data_dir_, expected);
}

Status DataDir::Adopt(Identity found, const Config& config) {
  const std::string whose =
      "the data directory " + Quoted(config.data_dir) + " belongs to member " + Quoted(found.name) +
      " (id " + log::Hex(found.self.value) + ") of cluster " + log::Hex(found.cluster.value);
  if (found.removed) {
    return {StatusCode::kAborted,
            whose +
                ", which is no longer a member: it was removed from the cluster, or had lost its "
                "data when it began with this directory. To bring the machine back, empty the "
                "directory, and start it with --initial-cluster-state=existing or auto"};
  }
  if (config.name_given && config.name != found.name && IsAnonymous(found)) {
    found.name = config.name;
    found.token = config.initial_cluster_token;
  }
  if (config.name_given && config.name != found.name) {
    // Version 0.1.0 stored a name with its quotes and blanks, which flags now drop.
    const bool literal = found.name.find_first_of("'\" \t\r") != std::string::npos;
    return Refused(
        whose + ", not to member " + Quoted(config.name) + "; correct --data-dir or --name" +
        (literal ? ". If it is the right directory, leave out --name, and give --data-dir=" +
                       config.data_dir
                 : ""));
  }
  if (DescribesAnotherCluster(config, found)) {
    return Refused(whose + " (--initial-cluster=" + datadir::ToString(found.first_members) +
                   " --initial-cluster-token=" + found.token +
                   "), but the flags describe member id " + log::Hex(config.self.value) +
                   "; correct them or --data-dir. If it is the right directory, leave out "
                   "--initial-cluster-token");
  }
  const auto expected = datadir::ExpectedMembers(files_, data_dir_, found);
  if (NamesOtherPlaces(config, expected)) {
    // In a cluster of several, a copy would vote under the same id as the original, and
    // acknowledged entries could be lost.
    if (!found.alone() && !found.converted) {
      return Refused(whose + ", which expects one of " + datadir::ToString(expected) +
                     ", but the flags name none of these places; correct --initial-cluster or "
                     "--data-dir. If all members have moved since, give "
                     "--initial-cluster-state=existing");
    }
    if (warns_) {
      log::Warn(
          "--initial-cluster names none of this cluster's first members; it is ignored in favour "
          "of "
          "the data directory",
          {{"data-dir", config.data_dir}, {"began-with", datadir::ToString(expected)}});
    }
  }
  if (Status s = CheckLog(config, whose, &found); !s.ok()) return s;
  identity_ = std::move(found);
  return OkStatus();
}

// Whether the member that was found may start with what is in the log's folder.
Status DataDir::CheckLog(const Config& config, const std::string& whose, Identity* identity) {
  const Identity& found = *identity;
  const auto contents = member::InspectLogFolder(files_, wal_dir_);
  if (!contents.ok()) return contents.status();
  // This looks like the mount point of an unmounted disk. A log begun there would replace the real
  // one.
  if (found.complete && contents->empty) {
    return Refused(whose + " but the folder of its log, " + Quoted(wal_dir_) +
                   ", is empty: is its disk mounted? If the log is gone for good, " +
                   HowToDoWithoutLog(config, found));
  }
  if (Status s = datadir::CheckWhoseLog(files_, wal_dir_, identity); !s.ok()) return s;
  // A member of a larger cluster that lost its log begins a new one and is readmitted
  // (docs/internals/snapshots.md#damage). If the log has a directory of its own, the flag may be
  // wrong and the log may still exist.
  const bool own_place = wal_dir_ == member_dir_ + "/wal";
  const auto rejoin = member::FindRejoin(files_, wal_dir_);
  if (!rejoin.ok()) return rejoin.status();
  const bool may_lose_log = (own_place || rejoin->has_value()) && !found.alone();
  if (found.complete && !contents->has_log() && !may_lose_log) {
    return Refused(whose + " but its log in " + Quoted(wal_dir_) +
                   " is missing; is --wal-dir right? If the log is gone for good, " +
                   HowToDoWithoutLog(config, found));
  }
  return OkStatus();
}

Result<bool> DataDir::HasLog() {
  const auto contents = member::InspectLogFolder(files_, wal_dir_);
  if (!contents.ok()) return contents.status();
  return contents->has_log();
}

Status DataDir::NoteLog(uint64_t log_id) {
  Identity next = identity_;
  next.log = log_id;
  return Change(std::move(next));
}

Status DataDir::MarkComplete() {
  Identity next = identity_;
  next.complete = true;
  return Change(std::move(next));
}

Status DataDir::MarkRemoved() {
  Identity next = identity_;
  next.removed = true;
  return Change(std::move(next));
}

Status DataDir::NoteAlone(bool alone) {
  Identity next = identity_;
  next.noted_alone = alone;
  return Change(std::move(next));
}

Status DataDir::CheckPlaceBefore(env::FileSystem& files, const Config& config) {
  const std::string& before = config.data_dir_before;
  if (before == config.data_dir) return OkStatus();
  const auto found = datadir::ReadIdentity(files, before);
  const bool lives =
      found.ok() ? found->identity.complete : found.status().code() == StatusCode::kDataLoss;
  if (!lives) return OkStatus();
  return Refused("the data directory " + Quoted(config.data_dir) + " holds no member, but " +
                 Quoted(before) +
                 " does, which version 0.1.0 used with the same settings; rename that directory, "
                 "or correct --data-dir");
}

Result<bool> DataDir::IsNew(env::FileSystem& files, const Config& config) {
  DataDir dir(files, config);
  if (Status s = dir.RefuseForeignFiles(config.data_dir); !s.ok()) return s;
  const auto found = datadir::ReadIdentity(files, config.data_dir);
  if (found.ok()) return !found->identity.complete;
  if (found.status().code() != StatusCode::kNotFound) return false;
  if (Status s = dir.RefuseRemains(); !s.ok()) return s;
  return true;
}

Result<Identity> DataDir::TryAgain(env::FileSystem& files, const Config& config) {
  const Result<bool> is_new = IsNew(files, config);
  if (!is_new.ok()) return is_new.status();
  if (*is_new) {
    return Refused("the data directory " + Quoted(config.data_dir) +
                   " holds no member, so a start would begin without data; correct --data-dir");
  }
  auto found = datadir::ReadIdentity(files, config.data_dir);
  if (!found.ok()) return found.status();
  DataDir dir(files, config);
  dir.warns_ = false;
  if (Status s = dir.Adopt(std::move(found->identity), config); !s.ok()) return s;
  return dir.identity_;
}

// Whether both files hold the current identity.
bool DataDir::IsSaved() {
  for (const std::string_view name : {"/identity", "/identity.copy"}) {
    const auto saved = ReadWholeFile(files_, member_dir_ + std::string(name));
    if (!saved.ok()) return false;
    const auto decoded = datadir::DecodeIdentity(*saved);
    if (!decoded.ok() || *decoded != identity_) return false;
  }
  return true;
}

Status DataDir::Save() { return datadir::WriteIdentity(files_, data_dir_, identity_); }

// A failed write leaves the identity in memory unchanged, so the next call tries again.
Status DataDir::Change(Identity next) {
  if (next == identity_) return OkStatus();
  if (Status s = datadir::WriteIdentity(files_, data_dir_, next); !s.ok()) return s;
  identity_ = std::move(next);
  return OkStatus();
}

}  // namespace cairn::config
