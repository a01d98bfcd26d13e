#include "src/services/mount/wiring/fs_command.h"

#include <optional>
#include <string>
#include <vector>

#include "src/base/invalid.h"
#include "src/base/quoted.h"
#include "src/cluster/monitor/words.h"
#include "src/cluster/placement/store_map.h"
#include "src/services/frontend/client/options.h"
#include "src/services/frontend/client/output.h"
#include "src/services/frontend/config/values.h"
#include "src/services/frontend/saved_cluster.h"
#include "src/services/mount/tree/records.h"
#include "src/services/mount/wiring/fill_command.h"
#include "src/services/mount/wiring/requests.h"

namespace cairn::mount {
namespace {

using FsVerb = OperatorRequest::Verb;

constexpr int kIncompleteCheck = 3;  // the exit status, as of `cairn objects check`

Result<uint64_t> ReadQuota(const std::string& text) {
  const std::optional<int64_t> bytes = config::ParseSize(text);
  if (bytes || text == "none") return static_cast<uint64_t>(bytes.value_or(0));
  return Invalid(Quoted(text) + " is not a quota; give a size such as 500MB or 8GiB, or none");
}

Result<uint64_t> ReadSessionNumber(const std::string& text) {
  const int64_t number = config::ParsePadded(text).value_or(0);
  if (number > 0) return static_cast<uint64_t>(number);
  return Invalid(Quoted(text) + " is not the number of a session, as `cairn fs status` shows it");
}

Result<OperatorRequest> ReadSchedule(const frontend::Invocation& call) {
  const Result<Schedule> schedule = ParseSchedule(call.Get("keep"), call.Get("every"));
  if (!schedule.ok()) return schedule.status();
  return ScheduleRequest(call.operands.back(), *schedule);
}

// It takes "home monday" and "home@monday".
Result<OperatorRequest> ReadSnapshot(FsVerb verb, const std::vector<std::string>& words) {
  const size_t at = words.size() > 1 ? words[0].size() : words[0].find('@');
  if (at == std::string::npos)
    return Invalid("name the snapshot too, as in " + Quoted(words[0] + " monday"));
  const std::string name = words.size() > 1 ? words[1] : words[0].substr(at + 1);
  // Names with a dot in front are for Cairn's own snapshots.
  if (!IsValidName(name) || monitor::Printable(name) != name ||
      (verb == FsVerb::kSnapshot && name.front() == '.')) {
    return Invalid(
        Quoted(name) +
        " cannot name a snapshot; use up to 255 bytes of text, without a slash or a dot in front");
  }
  return OperatorRequest{verb, words[0].substr(0, at), 0, name};
}

// It takes "home:/anna".
Result<OperatorRequest> ReadSubtree(FsVerb verb, const frontend::Invocation& call,
                                    const std::string& quota) {
  const std::string& word = call.operands[0];
  const size_t colon = word.find(":/");
  const auto path = ParseSubtreePath(colon == word.npos ? "" : word.substr(colon + 1));
  if (!path)
    return Invalid(Quoted(word) +
                   " cannot name a subtree; write it as home:/anna, without a comma or a star");
  const Result<uint64_t> bytes = ReadQuota(quota);
  if (!bytes.ok()) return bytes.status();
  OperatorRequest request{verb, word.substr(0, colon), *bytes, *path};
  if (!call.Has("owner")) return request;
  const Result<SubtreeOwner> owner = ParseOwner(call.Get("owner"));
  if (!owner.ok()) return owner.status();
  request.owner = *owner;
  return request;
}

Result<OperatorRequest> ReadFsRequest(FsVerb verb, const frontend::Invocation& call) {
  const std::vector<std::string>& words = call.operands;
  if (verb == FsVerb::kSchedule) return ReadSchedule(call);
  if (verb == FsVerb::kSnapshot || verb == FsVerb::kRemoveSnapshot)
    return ReadSnapshot(verb, words);
  if (verb == FsVerb::kSubtree)
    return ReadSubtree(verb, call, call.Has("quota") ? call.Get("quota") : "none");
  if (verb == FsVerb::kQuota && words[0].find(':') != std::string::npos)
    return ReadSubtree(FsVerb::kSubtreeQuota, call, words[1]);
  if (verb == FsVerb::kSnapshots || verb == FsVerb::kSubtrees)
    return OperatorRequest{verb, words[0], uint64_t{call.On("json")}};
  Result<uint64_t> number = uint64_t{call.On("force") || call.On("json")};
  if (verb == FsVerb::kCreate && call.Has("quota")) number = ReadQuota(call.Get("quota"));
  if (verb == FsVerb::kQuota) number = ReadQuota(words[1]);
  if (verb == FsVerb::kEvict) number = ReadSessionNumber(words[1]);
  if (!number.ok()) return number.status();
  if (verb == FsVerb::kCreate || (call.On("json") && !words.empty())) {
    if (Status s = placement::CheckName(words[0]); !s.ok()) return s;
  }
  return OperatorRequest{call.On("json") ? FsVerb::kList : verb, words.empty() ? "" : words[0],
                         *number};
}

Result<int> RunFs(FsVerb verb, const frontend::Invocation& call) {
  const Result<OperatorRequest> request = ReadFsRequest(verb, call);
  if (!request.ok()) return request.status();
  const auto cluster = call.connect();
  if (!cluster.ok()) return client::Finish(cluster.status());
  if (verb == FsVerb::kRemove || verb == FsVerb::kEvict) {
    const auto show = [&]() -> client::Printed {
      const auto status = Perform(**cluster, {FsVerb::kStatus, request->name});
      if (!status.ok()) return status.status();
      if (!status->refusal.empty()) return Status(StatusCode::kNotFound, status->refusal);
      return status->output;
    };
    const std::string question = verb == FsVerb::kEvict
                                     ? "End the session " + std::to_string(request->number) +
                                           ", and lose its unsaved changes?"
                                     : "Delete the file system " + Quoted(request->name) +
                                           " and all its files and snapshots for good?";
    if (Status s = client::Confirm(call, question, show); !s.ok()) return client::Failed(s);
  }
  if (verb == FsVerb::kRemoveSnapshot) {
    const std::string question = "Delete the snapshot " + Quoted(request->text) + " for good?";
    if (Status s = client::ConfirmAlways(call, question); !s.ok()) return client::Finish(s);
  }
  const Result<OperatorAnswer> answer = Perform(**cluster, *request);
  if (!answer.ok()) return client::Failed(answer.status());
  const Result<int> status = client::Finish(answer->output);
  if (answer->incomplete) return frontend::Complain(answer->refusal, kIncompleteCheck);
  return answer->refusal.empty() ? status : client::Failed({StatusCode::kAborted, answer->refusal});
}

Result<int> CreateOrFill(const frontend::Invocation& call) {
  if (call.Is("create") && !NamesBackup(call)) return RunFs(FsVerb::kCreate, call);
  if (!call.Has("quota")) return RunFill(call, std::nullopt);
  const Result<uint64_t> quota = ReadQuota(call.Get("quota"));
  if (!quota.ok()) return quota.status();
  return RunFill(call, QuotaInMap(*quota));
}

// The default schedule takes its first snapshot only after an hour, so another replaces it in time.
Result<int> MakeFs(const frontend::Invocation& call) {
  if (!call.Has("keep") && !call.Has("every")) return CreateOrFill(call);
  if (const auto request = ReadSchedule(call); !request.ok()) return request.status();
  Result<int> made = CreateOrFill(call);
  if (made.ok() && *made == 0) return RunFs(FsVerb::kSchedule, call);
  if (made.ok() && call.On("skip-lost"))
    frontend::Complain("--keep has had no effect; run `cairn fs schedule`", 0);
  return made;
}

template <FsVerb kVerb>
Result<int> Fs(const frontend::Invocation& call) {
  return RunFs(kVerb, call);
}

}  // namespace

frontend::Command FsCommand() {
  return {
      "fs",
      frontend::Task::kData,
      "shared file systems, for `cairn mount`",
      R"(A SIZE is like 500MB or 8GiB, or none. A snapshot is NAME SNAPSHOT, or NAME@SNAPSHOT.
With authentication on, this needs the role root of the
default store. See docs/operating/file-systems.md.)",
      {{"create", "NAME", "make a file system, empty or from a backup", MakeFs},
       {"clone", "ORIGIN NAME", "make one that shares the bytes of OLD or OLD@SNAPSHOT", MakeFs},
       {"ls", "", "list all file systems", Fs<FsVerb::kList>},
       {"status", "NAME", "show one, with the sessions of its mounts", Fs<FsVerb::kStatus>},
       {"quota", "NAME SIZE", "set its quota, or with NAME:/PATH that of a subtree",
        Fs<FsVerb::kQuota>},
       {"subtree", "NAME:/PATH", "give a new or existing folder its own quota and permissions",
        Fs<FsVerb::kSubtree>},
       {"subtrees", "NAME", "list its subtrees; root's `rmdir` on a mount removes one",
        Fs<FsVerb::kSubtrees>},
       {"snapshot", "NAME [SNAPSHOT]", "keep its present state under /.snapshots/SNAPSHOT",
        Fs<FsVerb::kSnapshot>},
       {"snapshots", "NAME", "list its snapshots", Fs<FsVerb::kSnapshots>},
       {"rm-snapshot", "NAME [SNAPSHOT]", "delete a snapshot", Fs<FsVerb::kRemoveSnapshot>},
       {"schedule", "NAME --keep=RULE", "take and delete snapshots by a rule",
        Fs<FsVerb::kSchedule>},
       {"evict", "NAME SESSION", "end a mount; unsaved changes are lost", Fs<FsVerb::kEvict>},
       {"fsck", "NAME", "check all records, and have the disks read all bytes", Fs<FsVerb::kFsck>},
       {"disarm", "NAME", "clear its alarms", Fs<FsVerb::kDisarm>},
       {"rm", "NAME", "delete it with all its files and snapshots", Fs<FsVerb::kRemove>}},
      {{"create clone subtree",
        {{"quota", "SIZE", "limit for the size of all its files; default: none, or its origin's"}}},
       {"subtree",
        {{"owner", "UID:GID",
          "the subtree's owner; a new folder gets mode 0700, or else root and mode 1777"}}},
       {"create clone",
        {{"path", "FOLDER", "take only this folder of the origin; it becomes the root"}}},
       {"create",
        {{"from", "FILE", "a file of `cairn backup`; this cluster must still have the bytes"},
         {"from-fs", "ORIGIN", "OLD or OLD@SNAPSHOT in the backup, if not NAME"},
         frontend::kSavedMasterKeyFlag,
         {"allow-plain", "", "restore encrypted bytes into a cluster without a master key"},
         {"skip-lost", "",
          "leave out and list the files whose bytes are lost; if any, exit with 1"}}},
       frontend::RepositoryFlags("create"),
       {"ls status snapshots subtrees",
        {{"json", "", "print JSON; `status` has the columns of `ls`"}}},
       {"create clone schedule",
        {{"keep", "RULE",
          "the snapshots to keep, such as hourly=48,daily=30, or none. A new file system has the "
          "rule default: hourly=24,daily=7, while there is room"},
         {"every", "DURATION",
          "how often to take one; default: once in the rule's shortest period, or hourly with "
          "last"}}},
       {"evict rm rm-snapshot", {{"yes", "", "do not ask; scripts need this for rm-snapshot"}}},
       {"rm", {{"force", "", "also while it is mounted"}}},
       client::ConnectionFlags()},
      "cairn fs create home --quota=100GiB",
      "0 if it is done. 1 if not, or if `fsck` has found a problem. 2 if a flag is wrong. "
      "3 if `fsck` has found none, but could not read every copy."};
}

}  // namespace cairn::mount
