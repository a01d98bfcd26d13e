#include "src/operations/past/past_command.h"

#include <absl/time/clock.h>

#include <algorithm>
#include <cstdio>
#include <memory>

#include "src/base/invalid.h"
#include "src/cluster/monitor/screen.h"
#include "src/cluster/monitor/words.h"
#include "src/env/posix/file.h"
#include "src/operations/backups/commands/backup_sources.h"
#include "src/operations/backups/repository/choice.h"
#include "src/operations/past/answer.h"
#include "src/operations/past/copier.h"
#include "src/services/frontend/client/blocking_client.h"
#include "src/services/frontend/client/output.h"
#include "src/services/frontend/etcd/errors.h"

namespace cairn::past {
namespace {

// One call may read many files of a distant repository.
constexpr env::Duration kLeastCallTimeout = env::seconds(60);
constexpr int64_t kBetweenLinesMs = 2000;

int64_t NowMs() { return absl::ToUnixMillis(absl::Now()); }

void TellLine(const std::string& line) { frontend::Complain(monitor::Printable(line), 0); }

std::optional<Status> FinalErrorForPast(const Status& why) {
  // A member of an older release lacks the call.
  if (why.code() == StatusCode::kUnimplemented) return std::nullopt;
  if (!etcd::IsEtcdError(why, Reason::kUserEmpty)) return client::FinalUnlessOutage(why);
  return Status(StatusCode::kUnauthenticated,
                "log in as a user of the cluster, with --user, or with --cert and --key");
}

Result<Session::Ask> ThroughCluster(const frontend::Invocation& call) {
  if (call.Has("master-key-file")) return Invalid("--master-key-file needs --repository");
  Result<client::Options> options = client::ReadOptions(call);
  if (!options.ok()) return options.status();
  const RetryRule retry{2, options->command_timeout};
  if (!call.Has("command-timeout"))
    options->command_timeout = std::max(options->command_timeout, kLeastCallTimeout);
  const std::shared_ptr<client::BlockingClient> cluster(
      new client::BlockingClient(*std::move(options), {FinalErrorForPast, retry}));
  return Session::Ask(
      [cluster](const PastQuery& query) { return cluster->Ask(kReadPastCall, query); });
}

// Whoever can open a repository can read all of it, so no permission applies.
Result<Session::Ask> FromRepository(const frontend::Invocation& call) {
  const Result<backup::Access> access = backup::ReadAccess(call);
  auto repository = access.ok() ? backup::OpenRepository(*access) : access.status();
  if (!repository.ok()) return repository.status();
  Result<backup::Manifest> newest = backup::Choose(**repository, call.Get("backup"));
  if (!newest.ok()) return newest.status();
  const auto load_keys =
      [file = call.Get("master-key-file")](const auto& read) -> Result<backup::SavedKeys> {
    const Result<std::string> record = file == "none" ? std::string() : read();
    if (!record.ok()) return record.status();
    env::posix::PosixFileSystem files;
    return backup::SavedKeys::Unwrap(*record, files, file);
  };
  const auto backups =
      std::make_shared<Backups>(*std::move(repository), *std::move(newest), load_keys);
  return Session::Ask([backups](const PastQuery& query) -> Result<PastReply> {
    const Result<Name> name = Name::Parse(query.name);
    if (!name.ok()) return name.status();
    return AnswerQuery({.backups = [&] { return backups.get(); }}, query, *name, Permit());
  });
}

// The part of a command line that all three share.
struct Wanted {
  Name name;
  int64_t at_ms;
  Session session;
};

Result<Wanted> ReadWanted(const frontend::Invocation& call) {
  const Result<Name> name = Name::Parse(call.operands[0]);
  if (!name.ok()) return name.status();
  const Result<int64_t> at_ms = call.Has("at") ? ParseTime(call.Get("at"), NowMs()) : int64_t{0};
  if (!at_ms.ok()) return Invalid("--at: " + at_ms.status().message());
  if (Status s = backup::CheckRepositoryFlags(call); !s.ok()) return s;
  const auto ask = call.Has("repository") ? FromRepository(call) : ThroughCluster(call);
  if (!ask.ok()) return ask.status();
  const env::posix::OwnIds ids = env::posix::ReadOwnIds();
  return Wanted{*name, *at_ms, Session(*ask, {ids.uid, ids.gid, ids.groups}, TellLine)};
}

// Says which state it has chosen, and how old that is.
Result<ItemVersion> FindWanted(const Wanted& wanted) {
  Result<ItemVersion> found = wanted.session.Find(wanted.name, wanted.at_ms);
  if (found.ok() && found->origin.kind != Origin::Kind::kPresent) {
    const Origin& origin = found->origin;
    TellLine("from " + OriginText(origin) + ", as of " + TimeText(origin.time_ms) + ", " +
             monitor::Ago(origin.time_ms, NowMs()));
  }
  return found;
}

std::string TypeOf(const Item& item) {
  if (item.is_folder) return "folder";
  return item.has_bytes ? "file" : item.target.empty() ? "special" : "link";
}

std::vector<client::Listing::Cell> CellsOf(const Item& item) {
  const client::Listing::Cell none("-", "null");
  const int64_t changed_ms = item.changed_ns / 1'000'000'000 * 1000;
  const std::string shown =
      item.name + (item.is_folder ? "/" : "") + (item.target.empty() ? "" : " -> " + item.target);
  return {TypeOf(item),
          item.has_bytes ? client::SizeCell(item.size) : none,
          item.changed_ns != 0 ? client::Listing::Cell(TimeText(changed_ms)) : none,
          {monitor::Printable(shown), Quoted(item.name)}};
}

client::Printed ListVersions(const Wanted& wanted, bool json) {
  const auto versions = wanted.session.Versions(wanted.name, wanted.at_ms);
  if (!versions.ok()) return versions.status();
  if (versions->empty()) {
    // Its error tells which times there are.
    const Result<ItemVersion> found = wanted.session.Find(wanted.name, wanted.at_ms);
    if (!found.ok()) return found.status();
  }
  client::Listing list({"AT", "TYPE", "SIZE", "FROM"});
  for (const auto& [origin, item] : *versions) {
    const std::vector<client::Listing::Cell> cells = CellsOf(item);
    list.Add({TimeText(origin.time_ms), cells[0], cells[1], OriginText(origin)});
  }
  return json ? client::JsonList("versions", list.objects()) : list.Table();
}

client::Printed ListItems(const frontend::Invocation& call, const Wanted& wanted) {
  if (call.On("versions")) return ListVersions(wanted, call.On("json"));
  const Result<ItemVersion> found = FindWanted(wanted);
  if (!found.ok()) return found.status();
  const Result<std::vector<Item>> items = found->item.is_folder
                                              ? wanted.session.List(wanted.name, found->origin)
                                              : std::vector{found->item};
  if (!items.ok()) return items.status();
  client::Listing list({"TYPE", "SIZE", "CHANGED", "NAME"});
  for (const Item& item : *items) list.Add(CellsOf(item));
  return call.On("json") ? client::JsonList("items", list.objects()) : list.Table();
}

client::Printed PrintBytes(const frontend::Invocation&, const Wanted& wanted) {
  const Result<ItemVersion> found = FindWanted(wanted);
  if (!found.ok()) return found.status();
  const Item& item = found->item;
  if (!item.has_bytes) {
    const std::string kind = item.is_folder        ? "a folder; use `cairn ls` or `cairn cp`"
                             : item.target.empty() ? "a special file"
                                                   : "a symbolic link to " + Quoted(item.target);
    return Status(StatusCode::kFailedPrecondition, Quoted(wanted.name.Text()) + " is " + kind);
  }
  uint64_t written = 0;
  const auto put = [&written](std::string_view bytes) {
    written += bytes.size();
    return std::fwrite(bytes.data(), 1, bytes.size(), stdout) == bytes.size();
  };
  const auto take = [&](uint64_t offset, std::string_view bytes) {
    bool works = true;
    while (works && written < offset)
      works = put(std::string(std::min<uint64_t>(offset - written, kPageBytes), '\0'));
    return works && put(bytes) ? OkStatus()
                               : Status(StatusCode::kAborted, "the output cannot be written");
  };
  if (Status s = wanted.session.Read(wanted.name, found->origin, item, take); !s.ok()) return s;
  return std::string();
}

std::string AmountOf(const Copier::Counts& counts) {
  return monitor::Counted(counts.files, "file", "files") + " with " + monitor::Size(counts.bytes);
}

client::Printed CopyItems(const frontend::Invocation& call, const Wanted& wanted) {
  std::string path = call.operands[1];
  if (path == "-") return PrintBytes(call, wanted);
  if (path.empty() || Name::Parse(path).ok()) {
    return Invalid(Quoted(path) +
                   " is no local path; see docs/using/past.md#putting-it-back for the way into the "
                   "cluster");
  }
  const Result<ItemVersion> found = FindWanted(wanted);
  if (!found.ok()) return found.status();
  // As with cp, an existing folder takes the copy under the source's name.
  std::string as = wanted.name.Last();
  Result<env::posix::Folder> into = env::posix::Folder::Open(path);
  if (into.ok()) {
    path += (path.ends_with('/') ? "" : "/") + as;
  } else if (found->item.is_folder || !path.ends_with('/')) {
    path.erase(path.find_last_not_of('/') + 1);
    as = path.substr(path.rfind('/') + 1);
    into = env::posix::Folder::Open(env::ParentOf(path));
  }
  if (!into.ok()) return Status(StatusCode::kFailedPrecondition, into.status().message());
  const auto show = [next_ms = NowMs() + kBetweenLinesMs](const Copier::Counts& counts) mutable {
    if (NowMs() < next_ms) return;
    next_ms = NowMs() + kBetweenLinesMs;
    TellLine(AmountOf(counts) + " so far");
  };
  Copier copier(wanted.session, found->origin, call.On("overwrite"), show);
  const Status copied = copier.Copy(wanted.name, found->item, *into, as);
  const Copier::Counts& counts = copier.counts();
  const std::string advice = call.On("overwrite") ? "" : "; --overwrite replaces files";
  if (!copied.ok()) {
    const bool exists = copied.code() == StatusCode::kAlreadyExists;
    return Status(StatusCode::kAborted, copied.message() + (exists ? advice : ""));
  }
  std::string line = "copied " + AmountOf(counts) + " to " + monitor::Printable(path);
  if (counts.failed + counts.kept == 0) return line + "\n";
  if (counts.failed > 0) line += "; left out " + monitor::Grouped(counts.failed);
  if (counts.kept > 0) line += "; kept " + monitor::Grouped(counts.kept) + " that existed" + advice;
  return Status(StatusCode::kAborted, line);
}

template <client::Printed (*Run)(const frontend::Invocation&, const Wanted&)>
Result<int> WithWanted(const frontend::Invocation& call) {
  const Result<Wanted> wanted = ReadWanted(call);
  return client::Finish(wanted.ok() ? Run(call, *wanted) : wanted.status());
}

std::vector<frontend::FlagGroup> FlagsWith(std::vector<frontend::Flag> own) {
  own.insert(own.begin(),
             {"at", "TIME", "how long ago, such as 90m or 2d, or when, such as 2027-01-05T09:00Z"});
  frontend::FlagGroup repository = frontend::RepositoryFlags("");
  repository.heading = "Without a cluster";
  repository.flags.push_back(frontend::kSavedMasterKeyFlag);
  return {{"", std::move(own)}, std::move(repository), client::ConnectionFlags()};
}

}  // namespace

std::vector<frontend::Command> PastCommands() {
  return {
      {"ls",
       frontend::Task::kRecovery,
       "list keys, nodes, objects or files as they were",
       R"(NAME is spelled as in permissions: store:NAME/KEY, zookeeper:/PATH, bucket:NAME/KEY,
fs:NAME/PATH or volume:NAME. With --at, it takes the history, a version, a snapshot or a backup,
whichever is newest at that time, and says which. See docs/using/past.md.)",
       {{"", "NAME", "", WithWanted<ListItems>}},
       FlagsWith({{"versions", "", "list the earlier versions of NAME itself"}, client::kJsonFlag}),
       "cairn ls fs:home/anna --at=1h\ncairn ls store:default/config --versions"},
      {"cat",
       frontend::Task::kRecovery,
       "print a key, node, object or file as it was",
       "NAME and --at are as for `cairn ls`. See docs/using/past.md.",
       {{"", "NAME", "", WithWanted<PrintBytes>}},
       FlagsWith({}),
       "cairn cat store:default/config --at=1h"},
      {"cp",
       frontend::Task::kRecovery,
       "copy anything as it was to local files",
       R"(NAME and --at are as for `cairn ls`. It copies a folder with all that is in it, and a volume
as a file for SQLite. If PATH is a folder, the copy goes into it. See docs/using/past.md.)",
       {{"", "NAME PATH", "", WithWanted<CopyItems>}},
       FlagsWith(
           {{"overwrite|force|f", "", "replace files that exist"}, {"recursive|r|R", "", ""}}),
       "cairn cp fs:home/anna/report.txt . --at=1h\ncairn cp volume:shop shop-then.db --at=2d",
       "0 if all is copied. 1 if not; the message says why. 2 if the command line is wrong."}};
}

}  // namespace cairn::past
