#include "src/operations/backups/commands/restore_command.h"

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "src/base/invalid.h"
#include "src/base/log.h"
#include "src/base/quoted.h"
#include "src/cluster/placement/store_map.h"
#include "src/env/posix/pipe.h"
#include "src/env/posix/real_env.h"
#include "src/objects/node/store_kind.h"
#include "src/operations/backups/commands/backup_sources.h"
#include "src/operations/backups/repository/choice.h"
#include "src/operations/backups/repository/marks.h"
#include "src/operations/backups/repository/needed_key.h"
#include "src/operations/backups/repository/upkeep.h"
#include "src/operations/backups/transfer/attached_bytes.h"
#include "src/operations/backups/transfer/saved.h"
#include "src/operations/logs/audit_log.h"
#include "src/operations/offline/new_member.h"
#include "src/operations/offline/outside_data.h"
#include "src/operations/offline/restore_archive.h"
#include "src/operations/offline/skipping.h"
#include "src/services/etcd/restore/backup_file.h"
#include "src/services/etcd/restore/restore.h"
#include "src/services/mount/machine/commands.h"

namespace cairn::backup {
namespace {

std::vector<std::string> KindsOf(const offline::RestoredArchive& restored) {
  std::vector<std::string> kinds;
  kinds.reserve(restored.stores.size());
  for (const offline::RestoredArchive::Store& store : restored.stores) kinds.push_back(store.kind);
  return kinds;
}

constexpr char kNoteOnRefill[] =
    "The members then fetch the bytes of objects and files.\n"
    "Run `cairn repository refill`: it returns when all bytes are back, and reports damage.\n"
    "Then check each file system with `cairn fs fsck`.\n"
    "Nothing is freed until `cairn objects resume`, and no object or snapshot expires.\n"
    "Data nodes and workers need new tokens.\n";

std::string NoteOnKey(const NeededKey& key) {
  if (key.id() == 0) return "";
  return "Objects and files need the master key " + log::Hex(key.id()) +
         ". Give each member a --master-key-file with it.\n";
}

// A backup has no flags, and its settings for the schedule are paused. So a cluster that replaces the
// saved one would run without backups.
std::string NoteOnSchedule(const Manifest& manifest, const Access& access) {
  const std::string every = manifest.every_seconds == 0
                                ? ""
                                : " --backup-every=" + std::to_string(manifest.every_seconds) + "s";
  return "The new cluster makes no backups. Unless this is a trial, start them once it serves:\n"
         "`cairn settings set backup-repository=" +
         access.place +
         "`.\nIf the old members had flags instead, give each\n"
         "--backup-repository=" +
         access.place + every + " and your other --backup-* flags.\n";
}

// The member may run in another folder.
Access WithRealPaths(Access access) {
  if (!IsUrl(access.place)) access.place = env::posix::RealPath(access.place);
  const std::string bundle = "AWS_CA_BUNDLE=";
  for (std::string& variable : access.variables) {
    if (variable.starts_with(bundle) && variable != bundle)
      variable = bundle + env::posix::RealPath(variable.substr(bundle.size()));
  }
  return access;
}

// The last backup of a dying site often has gaps, while the one before has none.
Status RefuseGapsIfAvoidable(const Repository& repository, const Manifest& newest) {
  const Result<Contents> contents = repository.List();
  if (!contents.ok() || newest.whole()) return contents.status();
  for (const auto& [id, stages] : *contents) {
    const Result<Manifest> other = repository.Read(id, stages);
    if (!stages.finished() || !other.ok() || !other->whole() || !Continues(newest, *other))
      continue;
    return {StatusCode::kFailedPrecondition,
            "the newest backup, of " + TimeOf(newest) + ", lacks " + GapsOf(newest) +
                ". Take it with --backup=" + NameIn(*contents, newest.id) +
                ", or the whole one of " + TimeOf(*other) +
                " with --backup=" + NameIn(*contents, id)};
  }
  return OkStatus();
}

// Stores that are not wanted are not read, so their damage does no harm.
Status LeaveOut(const RestoreFlags& flags, Manifest* manifest) {
  for (const std::string& name : flags.without) {
    if (name == placement::kDefaultStore && (flags.store.empty() || flags.store == name))
      return Invalid(
          "the default store has the users, so it is needed; --store restores one other alone");
    if (std::erase_if(manifest->stores, [&](const auto& store) { return store.name == name; }) == 0)
      return Invalid("--without: the backup has no store " + Quoted(name));
  }
  if (const SavedStore* only = manifest->Find(flags.store)) manifest->stores = {*only};
  if (manifest->Find(objects::kStoreName) != nullptr) return OkStatus();
  // Without that store, a file system would be names without bytes.
  std::erase_if(manifest->stores, [](const SavedStore& saved) {
    cairnpb::BackupStore store;
    return store.ParseFromString(saved.description) && store.kind() == mount::kStoreKind;
  });
  if (!manifest->stores.empty()) return OkStatus();
  return Invalid("a file system comes back alone with `cairn fs create --repository`");
}

// A store that comes back alone needs the root of a closed cluster, who is in the default store.
// Returns a warning if the operator does without that.
Result<std::string> AddStoreOfUsers(const Repository& repository, const RestoreFlags& flags,
                                    Manifest all, Manifest* manifest) {
  const std::string name(placement::kDefaultStore);
  if (manifest->Find(name) != nullptr) return std::string();
  if (std::ranges::count(flags.without, name) > 0)
    return std::string("Without the saved users, it is OPEN unless the store has its own.\n");
  std::erase_if(all.stores, [&](const auto& store) { return store.name != name; });
  if (all.stores.empty()) return std::string();
  const archive::Input trial = AsArchive(repository, all);
  std::string buffer(1 << 20, '\0');
  Result<size_t> read = trial(buffer);
  while (read.ok() && *read > 0) read = trial(buffer);
  if (read.status().code() == StatusCode::kDataLoss) {
    return Status(
        StatusCode::kDataLoss,
        "the saved users are damaged, so the store would be open unless it has its own. Take "
        "another --backup, or accept that with --without=default");
  }
  if (!read.ok()) return read.status();
  manifest->stores.insert(manifest->stores.begin(), all.stores.front());
  return std::string();
}

// Returns a warning. An operator who has not named the backup gets an error instead.
Result<std::string> PrepareBackup(const Repository& repository, const RestoreFlags& flags,
                                  Manifest* manifest) {
  // An identity names only a cluster, and "latest" whichever backup is the newest.
  const bool named = !flags.backup.empty() && flags.backup != "latest" &&
                     flags.backup != log::Hex(manifest->identity);
  if (Status s = named ? OkStatus() : RefuseGapsIfAvoidable(repository, *manifest); !s.ok())
    return s;
  Manifest all = *manifest;
  if (Status s = LeaveOut(flags, manifest); !s.ok()) return s;
  const Result<std::string> on_users = AddStoreOfUsers(repository, flags, std::move(all), manifest);
  if (!on_users.ok()) return on_users.status();
  std::string warning = *on_users;
  if (!manifest->whole()) {
    warning += "This backup LACKS " + GapsOf(*manifest) +
               ". An earlier one may have it: see `cairn repository ls`.\n";
  }
  if (manifest->Find(objects::kStoreName) == nullptr) return warning;
  const Status found = FindBytes(repository, *manifest);
  if (found.ok()) return warning;
  if (found.code() != StatusCode::kDataLoss) return found;
  if (named) return warning + "Some objects or files may LACK bytes: " + found.message() + ".\n";
  const Result<Contents> contents = repository.List();
  if (!contents.ok()) return contents.status();
  return Status(found.code(),
                "some objects or files would lack bytes: " + found.message() +
                    ". To restore the rest, give --backup=" + NameIn(*contents, manifest->id));
}

// Without the note a member fetches no bytes, so it must be durable before the member's identity.
// It is written when the restore opens its first store. By then the restore has locked the folder,
// cleared it, and marked it as unfinished.
void NoteRefillBeforeStores(const RefillNote& note, datadir::OfflineFolder* folder) {
  const member::FilesKind::Open open = folder->files.open;
  folder->files.open = [open, path = RefillNoteIn(folder->data_dir), bytes = codec::Encode(note)](
                           env::FileSystem& files,
                           const std::string& set) -> Result<std::unique_ptr<mvcc::SortedFiles>> {
    if (!files.Exists(path)) {
      if (Status s = env::ReplaceFile(files, path, bytes); !s.ok()) return s;
    }
    return open(files, set);
  };
}

Result<offline::RestoredArchive> RunArchiveRestore(env::posix::RealEnv& real,
                                                   datadir::RestoreOptions options,
                                                   offline::ArchiveOptions archive) {
  Result<offline::RestoredArchive> restored = Status(StatusCode::kInternal, "it did not end");
  const auto restoring = offline::RestoreArchive(real.env(), std::move(options), std::move(archive),
                                                 [&](Result<offline::RestoredArchive> result) {
                                                   restored = std::move(result);
                                                   real.loop().Stop();
                                                 });
  real.loop().Run();
  return restored;
}

// The members read the bytes from the file itself. Those from a pipe wait in the data directory.
Result<std::string> RestoreFromFile(env::posix::RealEnv& real, datadir::RestoreOptions options,
                                    const RestoreFlags& flags) {
  using env::posix::Pipe;
  env::FileSystem& files = real.env().files;
  const std::string data_dir = options.folder.data_dir;
  const bool wants_bytes = flags.store.empty() || flags.store == objects::kStoreName;
  offline::ArchiveOptions archive{.store = flags.store, .witness = flags.witness};
  std::unique_ptr<Pipe> pipe;
  std::string bytes_at;  // empty: the backup has none
  if (Pipe::IsNamedBy(flags.backup)) {
    auto opened = Pipe::Open(flags.backup, Pipe::Direction::kIn);
    if (!opened.ok()) return opened.status();
    pipe = *std::move(opened);
    // The attachments come last. By then the restore has locked the folder, and it has not ended.
    const auto keep = [&, write = AttachmentsInto(files, RefillBytesIn(data_dir))](
                          std::string_view name, std::string_view bytes) {
      if (!wants_bytes) return OkStatus();
      if (Status s = write(name, bytes); !s.ok() || !bytes_at.empty()) return s;
      bytes_at = RefillBytesIn(data_dir);
      return env::ReplaceFile(files, RefillNoteIn(data_dir), codec::Encode(RefillNote()));
    };
    archive.pipe =
        archive::TapAttachments([&pipe](std::span<char> into) { return pipe->Read(into); }, keep);
  } else if (wants_bytes && archive::HasAttachments(files, flags.backup)) {
    bytes_at = env::posix::RealPath(flags.backup);
    NoteRefillBeforeStores({{bytes_at}}, &options.folder);
  }
  const Result<offline::RestoredArchive> restored =
      RunArchiveRestore(real, std::move(options), std::move(archive));
  if (!restored.ok()) return restored.status();
  const std::vector<std::string> kinds = KindsOf(*restored);
  std::string told = Describe(*restored);
  if (pipe == nullptr && flags.store.empty()) told += NoteOnKey(NeededKey::Of(files, flags.backup));
  if (bytes_at.empty() || kinds.empty()) {
    return told + offline::NotesOn(flags.services, kinds, &frontend::OutsideData::after_backup) +
           offline::NotesOn(flags.services, kinds, &frontend::OutsideData::after_going_back);
  }
  return told + "The bytes are in " + Quoted(bytes_at) +
         ". That is the repository for the refill, and must stay until its end.\n" + kNoteOnRefill;
}

Result<std::string> RestoreFromRepository(env::posix::RealEnv& real,
                                          datadir::RestoreOptions options,
                                          const RestoreFlags& flags) {
  const auto repository = OpenRepository(*flags.repository);
  if (!repository.ok()) return repository.status();
  Result<Manifest> manifest = Choose(**repository, flags.backup);
  if (!manifest.ok()) return manifest.status();
  RestorePin pin(**repository, codec::Encode(options.identity.self, options.folder.data_dir));
  if (Status s = pin.Set(manifest->id); !s.ok()) return s;
  const std::vector<SavedStore> all = manifest->stores;
  const Result<std::string> warning = PrepareBackup(**repository, flags, &*manifest);
  if (!warning.ok()) return warning;
  const Access access = WithRealPaths(*flags.repository);
  if (manifest->Find(objects::kStoreName) != nullptr)
    NoteRefillBeforeStores({access, pin.restore()}, &options.folder);
  options.backup = "backup " + std::to_string(manifest->id.number);
  Result<offline::RestoredArchive> restored = RunArchiveRestore(
      real, std::move(options), {flags.store, flags.witness, AsArchive(**repository, *manifest)});
  if (restored.status().code() == StatusCode::kDataLoss) {
    return Status(StatusCode::kDataLoss,
                  restored.status().message() +
                      ". Leave it out with --without or --store, or give a --backup "
                      "that `cairn repository check` finds sound");
  }
  if (!restored.ok()) return restored.status();
  for (const SavedStore& store : all) {
    if (manifest->Find(store.name) == nullptr) restored->left_out.push_back(store.name);
  }
  const std::string told =
      Describe(*restored) + *warning +
      (restored->stores.empty()
           ? ""
           : NoteOnKey(NeededKey::Of(**repository, *manifest)) + NoteOnSchedule(*manifest, access));
  if (std::ranges::count(KindsOf(*restored), objects::kStoreName) == 0) {
    pin.End();
    return told;
  }
  pin.Keep();
  return told + kNoteOnRefill;
}

Result<std::string> RunRestore(env::posix::RealEnv& real, datadir::RestoreOptions options,
                               const RestoreFlags& flags) {
  if (flags.repository) return RestoreFromRepository(real, std::move(options), flags);
  if (env::posix::Pipe::IsNamedBy(flags.backup) ||
      archive::IsArchive(real.env().files, flags.backup))
    return RestoreFromFile(real, std::move(options), flags);
  if (!flags.store.empty()) {
    const auto file = etcd::restore::BackupFile::Open(real.env().files, flags.backup, false);
    if (!file.ok()) return file.status();
    return Invalid(Quoted(flags.backup) + " is a backup of a single store; leave out --store");
  }
  Result<std::string> outcome = Status(StatusCode::kInternal, "it did not end");
  const auto restoring = etcd::restore::Restore(
      real.env(), std::move(options), [&](const Result<etcd::restore::Restored>& restored) {
        outcome = restored.ok() ? Result<std::string>(Describe(*restored)) : restored.status();
        real.loop().Stop();
      });
  real.loop().Run();
  return outcome;
}

}  // namespace

int RestoreMember(const config::Config& config, const RestoreFlags& flags) {
  env::posix::RealEnv real;
  datadir::RestoreOptions options{
      .backup = flags.backup,
      .check_hash = flags.check_hash,
      .bump_revision = flags.bump_revision,
      .identity = offline::NewIdentity(config, real.env().executor.random()),
      .folder = offline::NewFolder(config),
      .skips = flags.skips};
  logging::LogNames names;
  names.SetSelf(kNobody, config.name);
  const auto audit_log = logging::AuditLog::Open(config.log, logging::UnixNow, names);
  if (!audit_log.ok())
    return frontend::Complain(audit_log.status().message(), frontend::kBadCommandLine);
  Result<std::string> told = RunRestore(real, std::move(options), flags);
  // A witness gets no directory.
  if (told.ok() && flags.skips && datadir::ReadIdentity(real.env().files, config.data_dir).ok())
    *told += offline::kNoteOnSkip;
  audit::Write(audit::Kind::kChange, {.service = "process",
                                      .call = "Restore",
                                      .user = logging::UserOfProcess(),
                                      .target = config.data_dir,
                                      .key = flags.backup,
                                      .error = told.status().message()});
  if (!told.ok()) return frontend::Complain(told.status().message(), frontend::kFailed);
  std::fputs(told->c_str(), stdout);
  return 0;
}

}  // namespace cairn::backup
