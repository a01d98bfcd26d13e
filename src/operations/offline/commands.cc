#include "src/operations/offline/commands.h"

#include <array>
#include <cstdio>
#include <utility>

#include "src/base/log.h"
#include "src/base/text.h"
#include "src/cluster/member/log_folder.h"
#include "src/config/config.h"
#include "src/env/disk_reads.h"
#include "src/env/posix/limits.h"
#include "src/env/posix/question.h"
#include "src/env/posix/real_env.h"
#include "src/operations/offline/lone_member.h"
#include "src/operations/offline/offline.h"
#include "src/operations/offline/outside_data.h"
#include "src/operations/offline/skipping.h"

namespace cairn::offline {
namespace {

using frontend::Complain;
using frontend::kBadCommandLine;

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

// A missing folder, or a member that runs in it, is the caller's mistake.
int CannotInspect(const Status& why) {
  const bool mistake =
      why.code() == StatusCode::kNotFound || why.code() == StatusCode::kUnavailable;
  return Complain(why.message(), mistake ? kBadCommandLine : frontend::kFailed);
}

}  // namespace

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
  folder.services = call.services();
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

int Verify(const FolderFlags& flags) {
  env::posix::RealEnv real;
  const OfflineFolder folder = RealFolder(flags.data_dir, flags.wal_dir, env::posix::MemoryLimit());
  auto lock = LockFolder(real.env().files, folder);
  if (!lock.ok()) return CannotInspect(lock.status());
  env::UncachedFiles disk(real.env().files);
  auto found = Inspect({real.loop(), disk, real.env().network}, folder);
  if (!found.ok()) return CannotInspect(found.status());
  std::fputs(Describe(*found).c_str(), stdout);
  return found->whole() ? 0 : frontend::kFailed;
}

int Recover(const FolderFlags& flags) {
  env::posix::RealEnv real;
  const OfflineFolder folder = RealFolder(flags.data_dir, flags.wal_dir, env::posix::MemoryLimit());
  auto plan = PlanLoneMember(real.env(), folder, flags.peer_urls, flags.skip_sharded);
  if (!plan.ok()) return CannotInspect(plan.status());
  const std::string place = DescribePlace(*plan);
  plan->stores.commands = RecoverCommands(flags.services);
  plan->stores.skips_at = real.loop().UnixNanos();
  std::fputs(Describe(*plan).c_str(), stdout);
  if (plan->alone_already && !flags.yes) {
    std::fputs("Nothing was changed. If the directory is a copy, give --yes.\n", stdout);
    std::fputs(place.c_str(), stdout);
    return 0;
  }
  std::fflush(stdout);
  if (!flags.yes && !(env::posix::CanAsk() && env::posix::Agrees("Do it?"))) {
    std::fputs("Nothing was changed. Give --yes to do it.\n", stdout);
    return frontend::kFailed;
  }
  Status outcome;
  const auto making =
      MakeLoneMember(real.env(), folder, *plan, /*new_cluster=*/true, [&](const Status& status) {
        outcome = status;
        real.loop().Stop();
      });
  real.loop().Run();
  if (!outcome.ok()) return Complain(outcome.message(), frontend::kFailed);
  std::fputs(
      plan->alone_already
          ? "Its cluster's identity is renewed.\n"
          : "This member is a cluster of its own now. Start it without --initial-cluster, or with "
            "--initial-cluster-state=existing.\n",
      stdout);
  std::fputs(kNoteOnSkip, stdout);
  if (plan->site.fence == NodeId()) {
    std::fputs(
        "Backups by the cluster's settings pause. The status warns until you set backup-repository "
        "again, or remove it.\n",
        stdout);
  }
  if (!plan->site.record.follows()) {
    const Result<uint64_t> identity = ReadClusterIdentity(real.env(), folder);
    std::printf("A standby of this site follows it again after `cairn standby follow --from=%s`.\n",
                identity.ok() ? log::Hex(*identity).c_str() : "IDENTITY");
  }
  std::fputs(place.c_str(), stdout);
  if (plan->site.record.replaces_data) return 0;  // the notes are about data of its own
  std::fputs(
      NotesOn(flags.services, plan->stores.KeptKinds(), &frontend::OutsideData::after_going_back)
          .c_str(),
      stdout);
  return 0;
}

}  // namespace cairn::offline
