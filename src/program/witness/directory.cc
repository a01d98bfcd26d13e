#include "src/program/witness/directory.h"

#include <utility>

#include "src/base/log.h"
#include "src/base/quoted.h"
#include "src/cluster/membership/lineage.h"

namespace cairn::witness {

bool Directory::IsNew(env::FileSystem& files, const std::string& data_dir) {
  const StatusCode code = Directory(files, data_dir).Read().status().code();
  return code == StatusCode::kNotFound || code == StatusCode::kDataLoss;
}

Status Directory::CheckHoldsNoData(env::FileSystem& files, const std::string& data_dir) {
  if (!files.Exists(data_dir + "/member")) return OkStatus();
  return {StatusCode::kFailedPrecondition,
          "the data directory " + Quoted(data_dir) +
              " belongs to a member with data; start that with `cairn server`, or give the witness "
              "an empty directory"};
}

Result<Directory> Directory::Open(env::FileSystem& files, const config::Config& config) {
  Directory directory(files, config.data_dir);
  const auto cannot_use = [&](const Status& why) {
    const bool in_use = why.code() == StatusCode::kUnavailable;
    return Status(why.code(), "cannot use the data directory " + Quoted(config.data_dir) + ": " +
                                  (in_use ? "another process uses it" : why.message()) +
                                  std::string(datadir::AsWhom(why)));
  };
  if (Status s = files.CreateDirectories(directory.folder_); !s.ok()) return cannot_use(s);
  auto lock = files.Lock(directory.folder_ + "/LOCK");
  if (!lock.ok()) return cannot_use(lock.status());
  directory.lock_ = *std::move(lock);
  const Status opened = config.joined ? directory.Begin(config) : directory.Adopt(config);
  if (!opened.ok()) return cannot_use(opened);
  return directory;
}

// A log without an identity may be anybody's. It must be gone for good before there is one.
Status Directory::Begin(const config::Config& config) {
  if (Status s = env::RemoveTree(*files_, log_folder()); !s.ok()) return s;
  if (Status s = membership::ForgetLineage(*files_, folder_); !s.ok()) return s;
  if (Status s = env::SyncFoldersAbove(*files_, log_folder()); !s.ok()) return s;
  identity_ = {.cluster = config.joined->cluster,
               .self = config.joined->self,
               .name = config.name,
               .token = {},
               .first_members = config.joined->first_members,
               .complete = true};
  return Save();
}

Status Directory::Adopt(const config::Config& config) {
  auto found = Read();
  if (!found.ok()) return found.status();
  identity_ = *std::move(found);
  const std::string whose = "it belongs to the witness " + Quoted(identity_.name) + " (id " +
                            log::Hex(identity_.self.value) + ")";
  if (identity_.removed) {
    return {StatusCode::kAborted, whose +
                                      ", which was removed from its cluster; add it again, and "
                                      "start it with an empty directory"};
  }
  if (config.name_given && config.name != identity_.name) {
    return {StatusCode::kFailedPrecondition, whose + "; correct --data-dir or --name"};
  }
  return OkStatus();
}

Status Directory::MarkRemoved() {
  identity_.removed = true;
  return Save();
}

Result<config::Identity> Directory::Read() const {
  const auto bytes = env::ReadWholeFile(*files_, folder_ + "/identity");
  if (!bytes.ok()) return bytes.status();
  return datadir::DecodeIdentity(*bytes);
}

Status Directory::Save() {
  return env::ReplaceFile(*files_, folder_ + "/identity", datadir::EncodeIdentity(identity_));
}

}  // namespace cairn::witness
