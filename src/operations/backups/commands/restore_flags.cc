#include "src/operations/backups/commands/restore_flags.h"

#include <utility>

#include "src/base/invalid.h"
#include "src/base/text.h"
#include "src/config/member_flags.h"
#include "src/operations/backups/commands/backup_sources.h"
#include "src/services/frontend/config/values.h"
#include "src/services/frontend/new_member.h"

namespace cairn::backup {

// It has the flags of `etcdctl snapshot restore`.
frontend::Command RestoreCommand() {
  return {
      "restore",
      frontend::Task::kRecovery,
      "make a member of a new cluster from a backup",
      R"(Takes a repository, a file of `cairn backup`, or one of `etcdctl snapshot save` from cairn or
from etcd. Run this for each member of the new cluster, with the same backup, before you start any of
them. They then fetch the bytes of objects and files from the repository. With - as FILE, it reads a
file of `cairn backup` from the standard input. See docs/operating/backup.md.)",
      {{"", "[FILE]", ""}},
      {{"",
        {{"store", "NAME",
          "restore only this store; an etcd store becomes the default store "
          "unless it is sharded"},
         {"without", "NAMES", "leave out these stores of a repository, for example damaged ones"},
         {"witness", "NAME",
          "the member that will be a witness; none if all hold data; default: the member with the "
          "name of the old witness"},
         {"skip-hash-check", "",
          "accept a snapshot with a wrong hash or none, such as a copy of etcd's member/snap/db"},
         {"bump-revision", "N",
          "as in etcd, raise the revision by exactly N, with --mark-compacted unless N is 0; "
          "default: revisions skip by the clock, so that no fencing token repeats"},
         {"mark-compacted", "",
          "mark older revisions as compacted, so that watchers read everything again; needs "
          "--bump-revision"},
         {"audit-log", "DIR", "note the restore in the audit log of this folder"},
         {"initial-memory-map-size", "N", "", "0"}}},
       frontend::RepositoryFlags(""),
       frontend::MemberFlags()},
      "cairn restore monday.cairn --data-dir=/var/lib/cairn",
      "0 if it is done. 1 if nothing was restored; the message says why. 2 if a flag is wrong."};
}

Result<RestoreFlags> ReadRestoreFlags(const frontend::Invocation& call,
                                      const membership::LookUp& look_up, config::Config* config) {
  const bool bumps = call.Has("bump-revision");
  const int64_t bump = bumps ? config::ParseInteger(call.Get("bump-revision")).value_or(-1) : 0;
  if (bump < 0)
    return Invalid("--bump-revision=" + Quoted(call.Get("bump-revision")) +
                   " is not a whole number");
  if (call.On("mark-compacted") != (bump > 0))
    return Invalid("--bump-revision and --mark-compacted go together; give both or none");
  RestoreFlags flags{Join(call.operands, ""), !call.On("skip-hash-check"),
                     static_cast<uint64_t>(bump), call.Get("store")};
  flags.services = call.services();
  flags.skips = !bumps;
  if (Status s = CheckRepositoryFlags(call); !s.ok()) return s;
  if (flags.backup.empty() != call.Has("repository"))
    return Invalid("`cairn restore` needs FILE or --repository=PLACE, and only one of them");
  if (call.Has("repository")) {
    Result<Access> access = ReadAccess(call);
    if (!access.ok()) return access.status();
    flags.repository = *std::move(access);
    flags.backup = call.Get("backup");
    const std::string without = Join(call.All("without"), ",");
    for (const std::string_view name : SplitList(without)) flags.without.emplace_back(name);
  }
  if (call.Has("witness")) flags.witness = call.Get("witness") == "none" ? "" : call.Get("witness");
  auto made = config::ReadMemberFlags(frontend::MemberWords(call), look_up);
  if (!made.ok()) return made.status();
  *config = *std::move(made);
  config->log.audit_folder = call.Get("audit-log");
  return flags;
}

}  // namespace cairn::backup
