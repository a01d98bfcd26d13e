#include "src/operations/offline/kept_site.h"

#include <utility>

#include "src/base/file_fields.h"
#include "src/base/quoted.h"
#include "src/cluster/apply/fence.h"
#include "src/cluster/membership/lineage.h"
#include "src/replication/replica/batch.h"
#include "src/store/mvcc/skips.h"

namespace cairn::offline {
namespace {

using apply::SiteRole;

std::string RecoveringFile(const std::string& data_dir) { return data_dir + "/member/recovering"; }

// Nothing: no recovery was interrupted.
Result<std::optional<uint64_t>> ReadRecovering(env::FileSystem& files, const std::string& path) {
  const Result<std::string> bytes = env::ReadWholeFile(files, path);
  if (bytes.status().code() == StatusCode::kNotFound) return std::optional<uint64_t>();
  if (!bytes.ok()) return bytes.status();
  const std::optional<std::string_view> body = codec::WithoutChecksum(*bytes);
  if (const auto identity = body ? codec::Parse<uint64_t>(*body) : std::nullopt) return identity;
  return Status(StatusCode::kDataLoss, Quoted(path) + " is damaged; take another survivor");
}

// As the appliers do.
template <class Record>
void TakeIfNext(std::string_view body, Record* record) {
  std::optional<Record> next = codec::Parse<Record>(body);
  if (next && next->number == record->number + 1) *record = *std::move(next);
}

// The state has stopped at the limit of its memory. These two records need none of the rest.
Status ApplyRestOfLog(env::FileSystem& files, const OfflineFolder& folder, LogIndex applied,
                      LogIndex keep, apply::SiteRecord* site, apply::SettingsRecord* settings) {
  if (applied >= keep) return OkStatus();
  const auto log = wal::Recover(files, LogFolder(folder), /*without_data=*/true);
  if (!log.ok()) return log.status();
  const auto visit = [&](const raft::Entry& entry) {
    replica::VisitCommands(entry, [&](replica::CommandTag, std::string_view command) {
      if (command.empty()) return;
      const command::Kind kind{static_cast<uint8_t>(command[0])};
      if (kind == command::Kind::kSite) TakeIfNext(command.substr(1), site);
      if (kind == command::Kind::kSettings) TakeIfNext(command.substr(1), settings);
    });
    return true;
  };
  return wal::VisitEntries(files, LogFolder(folder), *log, folder.group, applied.Next(), keep,
                           visit);
}

// src/operations/sites/switch.cc writes these files.
bool StageAwaitsSwitch(env::FileSystem& files, const OfflineFolder& folder) {
  const std::string stage = folder.data_dir + "/member/standby";
  return files.Exists(stage + "/plan") || files.Exists(stage + "/switch");
}

}  // namespace

std::vector<std::string> KeptSite::CommandsFor(uint64_t identity) const {
  if (!has_commands) return {};
  std::vector<std::string> commands = {apply::SiteCommand(record.Recovered(identity).value())};
  if (settings) {
    const apply::SettingsRecord next{settings->number + 1, identity, settings->values};
    command::Encode(command::Kind::kSettings, codec::Encode(next), &commands.emplace_back());
  }
  return commands;
}

Result<KeptSite> ReadKeptSite(env::Env env, const OfflineFolder& folder, const KeptState& state,
                              LogIndex keep) {
  const mvcc::Store& store = state.store();
  auto stored = codec::Parse<apply::SiteRecord>(store.System(apply::kSiteKey).value_or(""))
                    .value_or(apply::SiteRecord());
  apply::SettingsRecord settings = apply::ReadSettings(store);
  if (Status s = ApplyRestOfLog(env.files, folder, store.applied().index, keep, &stored, &settings);
      !s.ok())
    return s;
  const Result<uint64_t> present = ReadClusterIdentity(env, folder);
  if (!present.ok()) return present.status();
  const auto before = ReadRecovering(env.files, RecoveringFile(folder.data_dir));
  if (!before.ok()) return before.status();
  uint64_t identity = stored.owner == *present ? *present : before->value_or(*present);
  // The member has lost its lineage. A restored one has none either, but its skip is still due.
  if (identity == 0 && apply::IsFenced(store) && !store.System(mvcc::kSkipDueRecord))
    identity = stored.owner;

  KeptSite site;
  site.record = stored.owner == identity
                    ? stored
                    : apply::SiteRecord{.number = stored.number, .owner = identity};
  site.has_commands = stored.number > 0 || state.versions().agreed() >= apply::kSites;
  site.interrupted = before->has_value();
  if (StageAwaitsSwitch(env.files, folder)) {  // the record may lag behind the stage
    site.record.role = SiteRole::kPromoting;
    site.record.is_final = true;
  }
  const Result<apply::SiteRecord> next = site.record.Recovered(identity);
  if (!next.ok()) return next.status();
  site.fence = next->fence;
  // An interrupted run may have passed the record on, and not yet the settings.
  const bool own_settings = settings.owner == identity || settings.owner == *before;
  if (next->role != SiteRole::kActive && own_settings) site.settings = std::move(settings);
  return site;
}

std::string Describe(const KeptSite& site) {
  switch (site.record.role) {
    case SiteRole::kActive:
      return "";
    case SiteRole::kStandby:
      return "This cluster stays a standby, and takes no writes.\n";
    case SiteRole::kPromoting:
      return "This cluster stays a standby, and takes no writes. Its promotion or rehearsal ends; "
             "repeat that afterwards.\n";
    case SiteRole::kHandingOver:
    case SiteRole::kHandedOver:
      return "This cluster has handed over, and still takes no writes. `cairn standby resume` "
             "takes that back, unless another site has taken over.\n";
    case SiteRole::kSuperseded:
      return "This cluster stays superseded by another site, and takes no writes.\n";
  }
  return "";
}

Result<uint64_t> ReadClusterIdentity(env::Env env, const OfflineFolder& folder) {
  membership::LineageFile file(env, folder.data_dir + "/member");
  if (Status s = file.Load(); !s.ok()) return s;
  return file.get().identity;
}

Status MarkRecovering(env::FileSystem& files, const OfflineFolder& folder, const KeptSite& site) {
  return env::ReplaceFile(files, RecoveringFile(folder.data_dir),
                          codec::WithChecksum(codec::Encode(site.record.owner)));
}

Status EndRecovering(env::FileSystem& files, const OfflineFolder& folder) {
  if (Status s = files.Remove(RecoveringFile(folder.data_dir)); !s.ok()) return s;
  return files.SyncDirectory(folder.data_dir + "/member");
}

Status CheckNotRecovering(env::FileSystem& files, const std::string& data_dir) {
  if (!files.Exists(RecoveringFile(data_dir))) return OkStatus();
  return {StatusCode::kFailedPrecondition,
          "a recovery of " + Quoted(data_dir) + " did not finish; run `cairn recover` again"};
}

}  // namespace cairn::offline
