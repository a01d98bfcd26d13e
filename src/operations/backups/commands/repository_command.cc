#include "src/operations/backups/commands/repository_command.h"

#include <algorithm>
#include <cstdio>
#include <set>
#include <utility>

#include "src/base/invalid.h"
#include "src/base/log.h"
#include "src/base/text.h"
#include "src/cluster/monitor/words.h"
#include "src/operations/backups/commands/backup_sources.h"
#include "src/operations/backups/repository/choice.h"
#include "src/operations/backups/repository/marks.h"
#include "src/operations/backups/repository/upkeep.h"
#include "src/operations/backups/transfer/refill.h"
#include "src/services/frontend/client/output.h"

namespace cairn::backup {
namespace {

using client::Printed;
using frontend::Invocation;

template <Printed (*kVerb)(const Invocation&, const Repository&)>
Result<int> WithRepository(const Invocation& call) {
  const Result<Access> access = ReadAccess(call);
  if (!access.ok()) return access.status();
  const auto repository = OpenRepository(
      *access, call.Is("create") ? Repository::Mode::kOpenOrCreate : Repository::Mode::kOpen);
  if (!repository.ok()) return client::Failed(repository.status());
  return client::Finish(kVerb(call, **repository));
}

Printed CreateRepository(const Invocation&, const Repository& repository) {
  return std::string(repository.is_new() ? "created the repository\n" : "it exists already\n");
}

std::string StateOf(const Manifest& manifest, bool finished, bool damaged) {
  if (!finished) return "unfinished";
  if (damaged) return "damaged";
  return manifest.whole() ? "whole" : "lacks " + GapsOf(manifest);
}

// Lists `shown`, which is a part of `contents`.
Result<client::Listing> ListingOf(const Repository& repository, const Contents& contents,
                                  const Contents& shown) {
  using Cell = client::Listing::Cell;
  const Result<Marks> marks = Marks::Read(repository);
  if (!marks.ok()) return marks.status();
  const Result<std::set<BackupId>> damaged = KnownDamaged(repository, shown);
  if (!damaged.ok()) return damaged.status();
  client::Listing listing({"BACKUP", "TIME-UTC", "CLUSTER", "MADE-BY", "SIZE", "ADDED", "STATE",
                           "IDENTITY", "PINNED-BY"});
  const Cell none("-", "null");
  for (auto each = shown.rbegin(); each != shown.rend(); ++each) {
    const auto& [id, stages] = *each;
    const Result<Manifest> manifest = repository.Read(id, stages);
    const StatusCode code = manifest.status().code();
    const std::string pinner = marks->IsKept(id) ? "keep" : "restore";
    const Cell pin = marks->IsPinned(id) ? Cell(pinner) : none;
    if (manifest.ok()) {
      listing.Add(
          {NameIn(contents, id), TimeOf(*manifest), log::Hex(manifest->cluster),
           monitor::Printable(manifest->scheduled_by.empty() ? "command" : manifest->scheduled_by),
           client::SizeCell(manifest->bytes), client::SizeCell(manifest->added_bytes),
           StateOf(*manifest, stages.finished(), damaged->contains(id)),
           manifest->identity == 0 ? none : Cell(log::Hex(manifest->identity)), pin});
    } else if (code == StatusCode::kDataLoss) {
      listing.Add(
          {NameIn(contents, id), none, none, none, none, none, std::string("damaged"), none, pin});
    } else if (code != StatusCode::kNotFound) {
      return manifest.status();
    }
  }
  return listing;
}

Printed ListBackups(const Invocation& call, const Repository& repository) {
  const Result<Contents> contents = repository.List();
  if (!contents.ok()) return contents.status();
  const Result<client::Listing> listing = ListingOf(repository, *contents, *contents);
  if (!listing.ok()) return listing.status();
  return call.On("json") ? client::JsonList("backups", listing->objects()) : listing->Table();
}

Printed ShowBackup(const Invocation& call, const Repository& repository) {
  const Result<Contents> contents = repository.List();
  if (!contents.ok()) return contents.status();
  std::string name = Join(call.operands, "");
  // Looking does no harm, so the newest of any cluster will do.
  for (const auto& [id, stages] : *contents) {
    if (stages.finished() && (name.empty() || name == "latest")) name = NameIn(*contents, id);
  }
  const Result<Manifest> manifest = Choose(repository, name);
  if (!manifest.ok()) return manifest.status();
  Contents shown;
  shown[manifest->id].has[kDone] = true;
  const Result<client::Listing> head = ListingOf(repository, *contents, shown);
  if (!head.ok()) return head.status();
  if (head->objects().empty()) return Status(StatusCode::kNotFound, "it has just been removed");
  client::Listing stores({"STORE", "KIND", "SIZE"});
  for (const SavedStore& saved : manifest->stores) {
    cairnpb::BackupStore store;
    if (store.ParseFromString(saved.description))
      stores.Add({saved.name, store.kind(), client::SizeCell(saved.bytes)});
  }
  if (!call.On("json")) return head->Table() + "\n" + stores.Table();
  std::string json = head->objects().front();
  json.back() = ',';
  return json + client::JsonList("stores", stores.objects()).substr(1);
}

Printed CheckBackups(const Invocation&, const Repository& repository) {
  uint64_t told = 0;
  const auto checked = Check(repository, [&](const Checked& so_far) {
    if (std::exchange(told, so_far.bytes >> 30) != so_far.bytes >> 30)
      std::fprintf(stderr, "%s so far\n", monitor::Size(so_far.bytes).c_str());
  });
  if (!checked.ok()) return checked.status();
  if (checked->sound.empty() && checked->problems.empty())
    return repository.Explain({StatusCode::kNotFound, "it has no finished backup"});
  const std::string sound = monitor::Counted(checked->sound.size(), "backup is", "backups are");
  if (checked->problems.empty())
    return "read " + monitor::Size(checked->bytes) + "; " + sound + " sound\n";
  for (const std::string& problem : checked->problems)
    std::fprintf(stderr, "%s\n", monitor::Printable(problem).c_str());
  if (checked->damaged.empty()) {
    return Status(StatusCode::kDataLoss,
                  "these files have good copies, so " + sound + " sound. Look after the storage");
  }
  return Status(
      StatusCode::kDataLoss,
      sound + " sound, and these are damaged: " + Join(checked->damaged, " ") +
          ". Make a new backup, which replaces the bad files, and then `cairn repository rm` them");
}

std::string BackupsInWords(const std::vector<BackupId>& ids) {
  std::string which = monitor::Counted(ids.size(), "backup", "backups") + (ids.empty() ? "" : ":");
  for (const BackupId id : ids) which += " " + std::to_string(id.number);
  return which;
}

Result<std::vector<BackupId>> RemoveEach(const Repository& repository,
                                         const std::vector<BackupId>& ids) {
  for (const BackupId id : ids) {
    if (Status s = repository.Remove(id); !s.ok()) return s;
  }
  return ids;
}

Printed RemoveAndSweep(const Invocation& call, const Repository& repository,
                       const std::vector<BackupId>& ids) {
  const std::string which = BackupsInWords(ids);
  if (call.On("dry-run")) return "would remove " + which + "\n";
  if (Status s = ids.empty() ? OkStatus() : client::ConfirmAlways(call, "Remove " + which + "?");
      !s.ok()) {
    return s;
  }
  const auto removed =
      call.Is("rm") ? RemoveEach(repository, ids) : RemoveUnpinned(repository, ids);
  if (!removed.ok()) return removed.status();
  frontend::Say("removed " + BackupsInWords(*removed));
  const Result<uint64_t> packs = Sweep(repository);
  if (!packs.ok()) return packs.status();
  const std::string told =
      "removed " + monitor::Counted(*packs, "file", "files") + " that no backup needs\n";
  if (!repository.place().KeepsRemoved()) return told;
  return told + "This frees no room, because the bucket keeps removed files as old versions.\n" +
         (repository.place().ExpiresRemoved()
              ? "Its lifecycle rule deletes them later.\n"
              : "Give it a lifecycle rule that expires noncurrent versions.\n");
}

Result<std::vector<BackupId>> NamedBackups(const Invocation& call, const Repository& repository) {
  const Result<Contents> contents = repository.List();
  if (!contents.ok()) return contents.status();
  std::vector<BackupId> ids;
  for (const std::string& name : call.operands) {
    const Result<BackupId> id = repository.Find(*contents, name);
    if (!id.ok()) return id.status();
    ids.push_back(*id);
  }
  return ids;
}

Printed RemoveBackups(const Invocation& call, const Repository& repository) {
  const auto ids = NamedBackups(call, repository);
  const auto marks = ids.ok() ? Marks::Read(repository) : ids.status();
  if (!marks.ok()) return marks.status();
  for (const BackupId id : *ids) {
    const std::string name = "the backup " + std::to_string(id.number);
    if (marks->IsKept(id))
      return Status(StatusCode::kFailedPrecondition,
                    name + " is kept; `cairn repository release` it first");
    if (marks->IsPinned(id))
      std::fprintf(stderr, "cairn: an unfinished restore needs %s\n", name.c_str());
  }
  return RemoveAndSweep(call, repository, *ids);
}

Printed KeepBackups(const Invocation& call, const Repository& repository) {
  std::vector<BackupId> ids;
  for (const std::string& name : call.operands) {
    const Result<Manifest> manifest = Choose(repository, name);
    if (!manifest.ok()) return manifest.status();
    if (Status s = PinBackup(repository, manifest->id, /*restore=*/0, /*now=*/0); !s.ok()) return s;
    ids.push_back(manifest->id);
  }
  return "keeping " + BackupsInWords(ids) + "\n";
}

Printed ReleaseBackups(const Invocation& call, const Repository& repository) {
  const auto ids = NamedBackups(call, repository);
  const auto marks = ids.ok() ? Marks::Read(repository) : ids.status();
  if (!marks.ok()) return marks.status();
  for (const Pin& pin : marks->pins) {
    if (std::ranges::count(*ids, pin.backup) == 0) continue;
    if (Status s = ClearMark(repository, PinMark(pin)); !s.ok()) return s;
  }
  return "released " + BackupsInWords(*ids) + "\n";
}

Printed PruneBackups(const Invocation& call, const Repository& repository) {
  const auto rule = frontend::Retention::Parse(Join(call.All("keep"), ","));
  if (!rule.ok()) return Invalid("--keep: " + rule.status().message());
  const auto expired = Expired(repository, *rule, [](const Manifest&) { return true; });
  return expired.ok() ? RemoveAndSweep(call, repository, *expired) : expired.status();
}

Printed RefillCluster(const Invocation& call, const Repository& repository) {
  const Result<uint64_t> rate = ReadRate(call);
  if (!rate.ok()) return rate.status();
  const auto cluster = ReachCluster(call, /*retries=*/true);
  if (!cluster.ok()) return cluster.status();
  const Result<uint64_t> sent =
      Refill(**cluster, repository, {.bytes_a_second = *rate, .awaits_old_disks = true});
  if (!sent.ok()) return sent.status();
  return "sent " + monitor::Size(*sent) + "; the cluster has the bytes of all objects and files\n";
}

Printed ChangeKeyOf(const Repository& repository, const std::string& passphrase) {
  const Result<Marks> marks = Marks::Read(repository);
  if (!marks.ok()) return marks.status();
  if (Status s = repository.ChangeKey(passphrase); !s.ok()) return s;
  if (std::ranges::any_of(marks->pins, [](const Pin& pin) { return pin.restore != 0; })) {
    std::fputs("cairn: a restore or a standby reads this repository, and needs the new key too\n",
               stderr);
  }
  return std::string(
      "changed the key; put it into the members' key files now\n"
      "The old key opens nothing that is written from now on. With an older copy of the file\n"
      "`config`, it still opens the earlier files. To replace them, run `cairn backup --full`, "
      "and\n"
      "remove the earlier backups.\n");
}

Result<int> ChangeKey(const Invocation& call) {
  const Result<std::string> passphrase = ReadPassphrase(call, "new-key-file");
  Result<Access> access = passphrase.ok() ? ReadAccess(call) : passphrase.status();
  if (!access.ok()) return access.status();
  if (access->passphrase == *passphrase) return Invalid("--new-key-file has the old key");
  auto repository = OpenRepository(*access);
  if (repository.status().code() == StatusCode::kFailedPrecondition) {  // this may be a repetition
    access->passphrase = *passphrase;
    if (auto again = OpenRepository(*access); again.ok()) repository = std::move(again);
  }
  return client::Finish(repository.ok() ? ChangeKeyOf(**repository, *passphrase)
                                        : repository.status());
}

}  // namespace

frontend::Command RepositoryCommand() {
  return {
      "repository",
      frontend::Task::kRecovery,
      "list, check and prune the backups in a repository",
      R"(`cairn backup --repository` makes the backups. Only refill needs the cluster. All verbs
may run beside backups, and may be killed. For S3, set AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and
perhaps AWS_REGION. See docs/operating/backup.md.)",
      {{"create", "--repository=PLACE", "make an empty one; the first backup does that too",
        WithRepository<CreateRepository>},
       {"ls", "--repository=PLACE", "list the backups", WithRepository<ListBackups>},
       {"status", "[NUMBER] --repository=PLACE", "show a backup's stores; default: the newest",
        WithRepository<ShowBackup>},
       {"check", "--repository=PLACE", "read all backups, and name what is damaged or missing",
        WithRepository<CheckBackups>},
       {"prune", "--repository=PLACE --keep=RULE", "remove the backups that a rule does not keep",
        WithRepository<PruneBackups>},
       {"keep", "NUMBER... --repository=PLACE", "let no prune remove these backups",
        WithRepository<KeepBackups>},
       {"release", "NUMBER... --repository=PLACE", "undo that, and end the pins of their restores",
        WithRepository<ReleaseBackups>},
       {"rm", "NUMBER... --repository=PLACE", "remove these backups",
        WithRepository<RemoveBackups>},
       {"change-key", "--repository=PLACE --new-key-file=FILE", "replace the key that opens it",
        ChangeKey},
       {"refill", "--repository=PLACE", "give the running cluster the bytes that its disks lack",
        WithRepository<RefillCluster>}},
      {{"", {frontend::kRepositoryFlag, frontend::kEncryptionKeyFlag, frontend::kCredentialsFlag}},
       {"create", {kPlainFlag}},
       {"ls status", {client::kJsonFlag}},
       {"prune", {{"keep", "RULE", "such as last=3,hourly=24,daily=7,weekly=4,monthly=12"}}},
       {"prune rm",
        {{"dry-run", "", "only say which backups would go"},
         {"yes", "", "do not ask; scripts need this"}}},
       {"change-key",
        {{"new-key-file", "FILE", "has the key that replaces --encryption-key-file"}}},
       {"refill", {kLimitRateFlag}},
       client::ConnectionFlags("refill")},
      "cairn repository prune --repository=/mnt/backups --keep=daily=7,weekly=4"};
}

}  // namespace cairn::backup
