#include "src/program/cli/offline_flags.h"

#include <array>
#include <utility>

#include "src/base/invalid.h"
#include "src/base/text.h"
#include "src/cluster/member/log_folder.h"
#include "src/program/cli/backup_sources.h"
#include "src/program/cli/member_flags.h"
#include "src/services/frontend/config/values.h"
#include "src/services/frontend/new_member.h"

namespace cairn::cli {
namespace {

constexpr frontend::Flag kDataDirFlag = {"data-dir", "DIR", "the member's data directory"};
constexpr frontend::Flag kWalDirFlag = {"wal-dir", "DIR",
                                        "the directory of its log, if the member uses this flag"};

// Checks them in the same way as the server.
Result<std::vector<std::string>> ReadPeerUrls(const std::string& value) {
  const std::array<std::string, 1> flag = {"--initial-advertise-peer-urls=" + value};
  auto values = config::ReadFlags(config::ProcessFlags(), flag, {});
  if (!values.ok()) return values.status();
  auto config = config::MakeConfig(*values);
  if (!config.ok()) return config.status();
  return TextsOf(config->advertise_peer_urls);
}

}  // namespace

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

frontend::Command VerifyCommand() {
  return {"verify",
          frontend::Task::kRecovery,
          "read a stopped member's data and report damage",
          R"(Reads the log and the stores of a stopped member, and reports what is damaged and how
to repair it. For the bytes of objects and files, use `cairn objects check`. This command changes
nothing. Run it as the member's user.)",
          {{"", "--data-dir=DIR", ""}},
          {{"", {kDataDirFlag, kWalDirFlag}}},
          "cairn verify --data-dir=/var/lib/cairn",
          R"(0 if nothing is damaged. 1 if something is damaged or cannot be read. 2 if a flag is
wrong, the directory holds no member, or the member is running.)"};
}

frontend::Command RecoverCommand() {
  return {
      "recover",
      frontend::Task::kRecovery,
      "go on with one member after a majority is lost for good",
      R"(Turns the survivor into a new cluster of one member. Stop the member first, and run this
as the member's user. It first shows what it would do and what may be lost.

If there are several survivors, choose the one whose last entry has the highest term. If the terms
are equal, choose the highest number. Never start the other members with their old data again. Add
new members instead (cairn member add). See docs/operating/recovery.md.)",
      {{"", "--data-dir=DIR", ""}},
      {{"",
        {kDataDirFlag,
         kWalDirFlag,
         {"initial-advertise-peer-urls", "URLS",
          "the member's new peer URLs, if a copy of it continues elsewhere; new members will "
          "contact it there"},
         {"skip-sharded", "",
          "leave sharded stores that need a rebuild for a later run; one with a damaged root is "
          "lost for good"},
         {"yes", "", "do not ask; scripts need this"}}}},
      "cairn recover --data-dir=/var/lib/cairn",
      R"(0 if it is done or there is nothing to do. 1 if nothing was changed, or if it failed
midway; the message says which, and you can run it again. 2 if a flag is wrong, the directory holds
no member, or the member is running.)"};
}

Result<FolderFlags> ReadFolderFlags(const frontend::Invocation& call) {
  FolderFlags folder;
  folder.data_dir = env::NormalPath(call.Get("data-dir"));
  folder.yes = call.On("yes");
  folder.skip_sharded = call.On("skip-sharded");
  if (call.Has("wal-dir")) {
    folder.wal_dir = env::NormalPath(call.Get("wal-dir"));
    if (Status s = member::CheckLogPlace(folder.data_dir, folder.wal_dir); !s.ok()) return s;
  }
  if (call.Has("initial-advertise-peer-urls")) {
    auto urls = ReadPeerUrls(call.Get("initial-advertise-peer-urls"));
    if (!urls.ok()) return urls.status();
    folder.peer_urls = *std::move(urls);
  }
  return folder;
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
  flags.skips = !bumps;
  if (Status s = CheckRepositoryFlags(call); !s.ok()) return s;
  if (flags.backup.empty() != call.Has("repository"))
    return Invalid("`cairn restore` needs FILE or --repository=PLACE, and only one of them");
  if (call.Has("repository")) {
    Result<backup::Access> access = ReadAccess(call);
    if (!access.ok()) return access.status();
    flags.repository = *std::move(access);
    flags.backup = call.Get("backup");
    const std::string without = Join(call.All("without"), ",");
    for (const std::string_view name : SplitList(without)) flags.without.emplace_back(name);
  }
  if (call.Has("witness")) flags.witness = call.Get("witness") == "none" ? "" : call.Get("witness");
  auto made = ReadMemberFlags(frontend::MemberWords(call), look_up);
  if (!made.ok()) return made.status();
  *config = *std::move(made);
  config->log.audit_folder = call.Get("audit-log");
  return flags;
}

}  // namespace cairn::cli
