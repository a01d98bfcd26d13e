#include "src/operations/imports/etcd/migration.h"

#include <optional>
#include <utility>
#include <vector>

#include "src/base/quoted.h"
#include "src/operations/imports/etcd/await.h"
#include "src/operations/imports/etcd/final_state.h"
#include "src/operations/imports/etcd/follower.h"
#include "src/operations/imports/etcd/freeze.h"
#include "src/operations/imports/etcd/live_database.h"
#include "src/operations/imports/etcd/source.h"
#include "src/services/etcd/restore/backup_file.h"

namespace cairn::etcd::migration {
namespace {

using restore::BackupRecords;

constexpr env::Duration kMigrationPollInterval = env::milliseconds(20);
constexpr env::Duration kBetweenReports = env::seconds(1);
// etcd writes its database every 100 ms. If the freeze takes this long, that member is down.
constexpr env::Duration kLocalTimeout = env::seconds(3);

Status Again(std::string why) { return {StatusCode::kAborted, std::move(why)}; }

// What can be read quickly from the local database.
struct LocalReading {
  std::vector<alarm::Alarm> alarms;
  auth::State auth;

  Status Read(const bolt::Reader& database) {
    if (Status s = restore::ReadAlarms(database, &alarms); !s.ok()) return s;
    return restore::ReadAuth(database, &auth);
  }
};

// The work from one snapshot on. Aborted: another attempt may succeed.
class Attempt {
 public:
  Attempt(env::posix::Loop& loop, client::Dialer& dialer, const Source& source,
          const Options& options)
      : loop_(loop),
        dialer_(dialer),
        source_(source),
        options_(options),
        member_(dialer.env(), options.folder, options.identity) {}

  Result<restore::MemberSummary> Run() {
    Result<restore::MemberSummary> made = MakeMember();
    if (!made.ok()) member_.Abandon();
    return made;
  }

 private:
  Result<restore::MemberSummary> MakeMember() {
    if (Status s = member_.Check(); !s.ok()) return s;
    if (Status s = has_local() ? TakeFirstReading() : OkStatus(); !s.ok()) return s;
    if (Status s = member_.Begin(); !s.ok()) return s;
    if (Status s = LoadSnapshot(); !s.ok()) return s;
    if (Status s = IsFrozen(records_.alarms) ? OkStatus() : Follow(); !s.ok()) return s;

    Settle(options_.identity.first_members.size() > 1, &records_);
    const auto point = member_.history().Finish(records_);
    if (!point.ok()) return point.status();
    // Release 0.5.0 made another state of the same users, which never closes the cluster.
    const std::string origin = std::to_string(source_.cluster()) + Fingerprint(records_, *point) +
                               (records_.has_auth() ? ",closes" : "");
    const ClusterId cluster = datadir::ClusterWithData(options_.identity.cluster, origin);
    auto finishing = member_.Finish(records_, *point, cluster, /*skips=*/false);
    Await<bool>(loop_, [&](auto done) { finishing.Start([done] { done(true); }); });
    return finishing.result();
  }

  // ---- Snapshots

  Result<restore::BackupFile> TakeSnapshot() {
    options_.say("taking a snapshot from " + source_.endpoint().text);
    env::FileSystem& files = dialer_.env().files;
    const std::string path = member_.ScratchPath();
    auto file = files.Open(path, env::OpenMode::kCreateNew);
    if (!file.ok()) return file.status();
    if (Status s = files.Remove(path); !s.ok()) return s;  // it stays usable while it is open
    return source_.TakeSnapshot(*std::move(file));
  }

  Status LoadSnapshot() {
    const auto snapshot = TakeSnapshot();
    if (!snapshot.ok()) return snapshot.status();
    options_.say("loading the snapshot");
    auto records = restore::ReadBackupRecords(snapshot->database());
    if (!records.ok()) return snapshot->Explain(records.status());
    records_ = *std::move(records);
    return snapshot->Explain(
        member_.history().Load(snapshot->database(), records_.compacted_revision));
  }

  Status EndFromSnapshot(Replay& replay) {
    const auto snapshot = TakeSnapshot();
    if (!snapshot.ok()) return snapshot.status();
    Tail tail;
    do {
      if (Status s = ReadTail(snapshot->database(), replay, &tail); !s.ok()) return s;
      if (Status s = ApplyTail(tail, replay); !s.ok()) return s;
    } while (!tail.complete);
    records_ = std::move(tail.records);
    return OkStatus();
  }

  // ---- Following

  // Returns when the history and `records_` are those of the frozen etcd.
  Status Follow() {
    restore::History& history = member_.history();
    Replay replay(history.revision(), [&](const mvcc::Change& next) { return history.Add(next); });
    std::optional<Follower> follower(std::in_place, dialer_, source_, replay);
    const env::Duration timeout = has_local() ? kLocalTimeout : env::Duration(0);
    env::Time reached = loop_.NowExact();
    for (env::Time next_poll;;) {
      loop_.RunTurn(kMigrationPollInterval);
      if (Status s = follower->Step(); !s.ok()) return s;
      if (loop_.Now() < next_poll) continue;
      next_poll = loop_.Now() + kMigrationPollInterval;
      const Result<bool> ended = has_local() ? MaybeEndFromLocal(replay) : false;
      if (!ended.ok() || *ended) return ended.status();
      const std::optional<env::Time> frozen = follower->frozen_since();
      if (frozen && loop_.Now() >= *frozen + timeout) break;
      if (!follower->lag()) continue;
      const Result<int64_t>& lag = *follower->lag();
      if (lag.ok()) reached = loop_.Now();
      if (loop_.Now() > reached + options_.timeout) return GaveUp(lag.status());
      Report(replay, lag);
    }
    follower.reset();
    options_.say("etcd is frozen, but no database on this machine shows it");
    return EndFromSnapshot(replay);
  }

  void Report(const Replay& replay, const Result<int64_t>& lag) {
    if (loop_.Now() < next_report_) return;
    const std::string at = " at revision " + std::to_string(replay.whole());
    const std::string line = lag.ok() ? "following" + at + ", " + std::to_string(*lag) + " behind"
                                      : "waiting" + at + " for " + lag.status().message();
    if (std::exchange(reported_, line) == line) return;
    options_.say(line);
    next_report_ = loop_.Now() + kBetweenReports;
  }

  // ---- The database in --etcd-data-dir

  bool has_local() const { return !options_.etcd_data_dir.empty(); }

  Result<bool> ReadLocal(absl::FunctionRef<Status(const bolt::Reader&)> read) {
    const std::string path = options_.etcd_data_dir + "/member/snap/db";
    const Result<bool> whole = ReadLiveDatabase(dialer_.env().files, path, read);
    if (whole.ok()) return whole;
    return Status(whole.status().code(),
                  "--etcd-data-dir: cannot use " + Quoted(path) + ": " + whole.status().message());
  }

  // Comes before the snapshot. The call to etcd ensures that the snapshot has all that it shows.
  Status TakeFirstReading() {
    const Result<bool> whole = ReadLocal([this](const bolt::Reader& database) {
      const Result<bool> known = KnowsMember(database, source_.member());
      if (!known.ok()) return known.status();
      if (!*known) return Status(StatusCode::kInvalidArgument, "it belongs to another cluster");
      return first_reading_.Read(database);
    });
    if (!whole.ok()) return whole.status();
    if (!*whole) return Again("etcd's database was busy");
    const auto alarms = source_.Alarms();
    if (!alarms.ok()) return Again(source_.Explain(alarms.status()).message());
    if (IsFrozen(first_reading_.alarms) && !IsFrozen(*alarms)) {
      return Again(
          "--etcd-data-dir still shows an earlier freeze; start the etcd that it belongs to");
    }
    return OkStatus();
  }

  // The users must come from the source's snapshot, see source.h. They are still right if the local
  // ones have not changed since before that snapshot.
  Status CheckSameUsers(const auth::State& now) const {
    const auth::State& before = first_reading_.auth;
    if (now.revision == before.revision && now.enabled == before.enabled) return OkStatus();
    return Again("users or roles have changed");
  }

  Result<bool> MaybeEndFromLocal(Replay& replay) {
    LocalReading reading;
    const auto glance = [&](const bolt::Reader& database) { return reading.Read(database); };
    if (Result<bool> whole = ReadLocal(glance); !whole.ok() || !*whole) return whole;
    if (Status s = CheckSameUsers(reading.auth); !s.ok()) return s;
    if (!IsFrozen(reading.alarms)) return false;
    Tail tail;
    const auto read = [&](const bolt::Reader& database) {
      return ReadTail(database, replay, &tail);
    };
    do {
      if (Result<bool> whole = ReadLocal(read); !whole.ok() || !*whole) return whole;
      if (Status s = CheckSameUsers(tail.records.auth); !s.ok()) return s;
      if (Status s = ApplyTail(tail, replay); !s.ok()) return s;
    } while (!tail.complete);
    records_.compacted_revision = tail.records.compacted_revision;
    records_.leases = std::move(tail.records.leases);
    records_.alarms = std::move(tail.records.alarms);
    return true;
  }

  env::posix::Loop& loop_;
  client::Dialer& dialer_;
  const Source& source_;
  const Options& options_;
  restore::FilledMember member_;
  BackupRecords records_;
  LocalReading first_reading_;
  std::string reported_;
  env::Time next_report_;
};

}  // namespace

Result<restore::MemberSummary> Migrate(env::posix::Loop& loop, client::Dialer& dialer,
                                       const Options& options) {
  restore::MemberSummary made;
  const auto attempt = [&](const Source& source) {
    Result<restore::MemberSummary> member = Attempt(loop, dialer, source, options).Run();
    if (!member.ok()) return member.status();
    made = *std::move(member);
    return OkStatus();
  };
  if (Status s = WithSource(loop, dialer, options.timeout, options.say, attempt); !s.ok()) return s;
  return made;
}

}  // namespace cairn::etcd::migration
