#include "src/operations/sites/standby_command.h"

#include <charconv>
#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "src/base/invalid.h"
#include "src/base/log.h"
#include "src/cluster/monitor/words.h"
#include "src/env/posix/real_env.h"
#include "src/operations/backups/repository/repository.h"
#include "src/operations/settings/calls.h"
#include "src/operations/sites/calls.h"
#include "src/services/frontend/client/options.h"
#include "src/services/frontend/client/output.h"
#include "src/services/frontend/login/live_file.h"

namespace cairn::standby {
namespace {

using apply::SitePhase;
using apply::SiteRole;

constexpr env::Duration kSitePollInterval = env::milliseconds(50);
// Members restart during a promotion, and a failure may pass. The work goes on without the command.
constexpr env::Duration kSiteFailureTimeout = env::seconds(15), kSiteSilence = env::seconds(60);
// A script may have set the followed site's repository only a moment ago.
constexpr env::Duration kFirstBackupTimeout = env::seconds(10);
constexpr env::Duration kQuietStep = env::seconds(3);

constexpr char kStillStandby[] =
    ". This cluster is still a standby. If no site takes writes now, run `cairn standby resume` on "
    "the one that has handed over";

env::Time SiteNow() { return env::posix::Loop().Now(); }

void SitePause(env::Duration time) {
  env::posix::Loop loop;
  loop.Schedule(loop.Now() + time, [&loop] { loop.Stop(); });
  loop.Run();
}

std::string StepOf(const apply::SiteRecord& site) {
  switch (site.phase) {
    case SitePhase::kCatchUp:
      return "making a backup, and waiting for the standbys; clients still write";
    case SitePhase::kPauseMounts:
      return "waiting for the mounts to save their changes";
    case SitePhase::kFetch:
      return "fetching the bytes of objects and files";
    case SitePhase::kVerify:
      return "reading all stores and bytes";
    case SitePhase::kClaim:
      return "taking the repository over";
    default:
      if (site.role == SiteRole::kHandingOver) return "making the last backup";
      if (site.is_final) return "switching the members";
      return site.order != 0 ? "applying the backup on the members" : "waiting for the repository";
  }
}

std::string BackupOfSite(const apply::SiteBackup& backup, int64_t now_seconds) {
  backup::Manifest manifest;
  manifest.unix_seconds = backup.unix_seconds;
  return "the backup " + std::to_string(backup.number) + ", which began at " + TimeOf(manifest) +
         " UTC, " + monitor::Ago(backup.unix_seconds * 1000, now_seconds * 1000);
}

class SiteClient {
 public:
  explicit SiteClient(frontend::RootClient& cluster) : cluster_(cluster) {}

  Result<SiteState> Get() { return UnlessRefused(cluster_.Ask(kGetSiteCall)); }
  Result<SiteState> Order(const SiteOrder& order) {
    return UnlessRefused(cluster_.Ask(kOrderSiteCall, order));
  }

  // Gives the order, and waits until the members have done it.
  Result<SiteState> Await(const SiteOrder& order,
                          const std::function<bool(const apply::SiteRecord&)>& is_done) {
    Result<SiteState> state = Order(order);
    if (!state.ok()) return state;
    SiteState last = *state;
    for (env::Time heard = SiteNow(), well = heard; !state.ok() || !is_done(state->site);) {
      // After a failure that has passed, the next attempt may take long, and must go on.
      const bool fails_again =
          state.ok() && (RepeatsOf(*state) == 0 || RepeatsOf(*state) != RepeatsOf(last));
      if (state.ok()) {
        last = *state;
        heard = SiteNow();
        SayIfLong(StepOf(last.site));
      }
      if (!state.ok() || state->failure.empty()) well = SiteNow();
      const bool locked_out = state.status().code() == StatusCode::kPermissionDenied ||
                              state.status().code() == StatusCode::kUnauthenticated;
      if (locked_out && HasSwitched(&last.site)) return last;
      if (locked_out || SiteNow() - heard > kSiteSilence)
        return Status(state.status().code(), state.status().message() + "; see `cairn status`");
      if (fails_again && SiteNow() - well > kSiteFailureTimeout) return GiveUp(*state);
      SitePause(kSitePollInterval);
      state = Get();
    }
    return state;
  }

  // Returns the site to follow. Nothing changes.
  Result<TrialOutcome> Try(Trial trial) {
    const env::Time until = SiteNow() + kFirstBackupTimeout;
    for (trial.id = backup::RandomNumber() | 1;; SitePause(kSitePollInterval)) {
      Result<TrialOutcome> outcome = cluster_.Ask(kTryToFollowCall, trial);
      if (!outcome.ok() || (!outcome->pending && outcome->refusal.ok())) return outcome;
      if (outcome->pending) continue;
      const std::string why = monitor::Printable(outcome->refusal.message());
      if (outcome->refusal.code() != StatusCode::kNotFound || SiteNow() >= until)
        return Status(StatusCode::kFailedPrecondition, why + ". Nothing has changed");
      SayIfLong("waiting: " + why);
      SitePause(10 * kSitePollInterval);
      trial.id += 2;
    }
  }

  // InvalidArgument: the members refuse them.
  Status Set(const frontend::SettingsChange& change) {
    if (change.values.empty()) return OkStatus();
    const auto answer = cluster_.Ask(frontend::kChangeSettingsCall, change);
    if (!answer.ok() || answer->refusal.empty()) return answer.status();
    return Invalid(monitor::Printable(answer->refusal));
  }

 private:
  static Result<SiteState> UnlessRefused(Result<SiteState> state) {
    if (!state.ok() || state->refusal.empty()) return state;
    return Status(StatusCode::kFailedPrecondition, monitor::Printable(state->refusal));
  }

  // 0: the obstacle is no failure, and simply lasts.
  static uint64_t RepeatsOf(const SiteState& state) {
    uint64_t repeats = 0;
    for (const auto& [id, obstacle] : state.site.obstacles)
      repeats += obstacle.text == state.failure ? obstacle.repeats : 0;
    return repeats;
  }

  // Behind the fence, only the switch changes the users.
  static bool HasSwitched(apply::SiteRecord* site) {
    if (site->role != SiteRole::kPromoting) return false;
    if (!site->is_final) {
      site->backup = site->candidate.backup;
      site->planned = site->candidate.planned;
    }
    if (site->backup.number == 0) return false;
    frontend::Say("The users are those of the backup now, so log in as its root.");
    site->role = SiteRole::kActive;
    return true;
  }

  // An order that stayed would take effect whenever its obstacle goes, perhaps hours later.
  Status GiveUp(const SiteState& state) {
    const std::string why = monitor::Printable(state.failure);
    const Result<SiteState> after =
        state.site.revocable ? Order({SiteOrder::Kind::kResume}) : state;
    if (!after.ok() || after->site.number == state.site.number || after->site.cancels)
      return {StatusCode::kUnavailable, why + ". The members go on trying; see `cairn status`"};
    return {StatusCode::kUnavailable,
            why + (after->site.follows()
                       ? kStillStandby
                       : ". The hand-over is taken back, so this cluster takes writes")};
  }

  void SayIfLong(const std::string& step) {
    if (std::exchange(step_, step) != step) step_due_ = SiteNow() + kQuietStep;
    if (SiteNow() < step_due_) return;
    frontend::Say(step);
    step_due_ = env::Time::Never();
  }

  frontend::RootClient& cluster_;
  std::string step_;
  env::Time step_due_;
};

Result<uint64_t> ReadSourceIdentity(const std::string& text) {
  uint64_t identity = 0;
  const char* const end = text.data() + text.size();
  if (text.empty() || (std::from_chars(text.data(), end, identity, 16).ptr == end && identity != 0))
    return identity;
  return Invalid("--from takes a cluster's identity, as `cairn repository ls` shows it");
}

// A login goes to the site that takes writes, also if its file once named the other.
Status CheckIsMeant(const frontend::Invocation& call, const SiteState& state) {
  const Result<client::Options> options = client::ReadOptions(call);
  if (!options.ok() || options->file == nullptr || call.Has("endpoints") ||
      !client::LiveFile::Renews(options->file->state().file) ||
      state.site.role != SiteRole::kActive || state.site.backup.number == 0)
    return options.status();
  return {StatusCode::kFailedPrecondition,
          "your login has led to " + options->endpoints.front().text +
              ", which has taken over and serves. Run this on a member of the other site, or give "
              "--endpoints"};
}

client::Printed FollowSite(SiteClient& site, const frontend::Invocation& call) {
  const Result<uint64_t> source = ReadSourceIdentity(call.Get("from"));
  if (!source.ok()) return source.status();
  frontend::SettingsChange settings{.values = {}, .dry_run = true};
  for (const std::string flag : {"repository", "encryption-key-file", "credentials-file"}) {
    if (call.Has(flag)) settings.values["backup-" + flag] = call.Get(flag);
  }
  const Result<SiteState> before = site.Get();
  if (!before.ok()) return before.status();
  if (Status s = CheckIsMeant(call, *before); !s.ok()) return s;
  if (before->repository.empty() && !call.Has("repository"))
    return Invalid("give the followed site's --repository");
  if (Status s = site.Set(settings); !s.ok()) return s;
  const Result<TrialOutcome> found = site.Try({0, settings.values, *source});
  if (!found.ok()) return found.status();
  // After a hand-over, the other site has all of this one's data.
  if (before->site.role == SiteRole::kActive || before->site.role == SiteRole::kSuperseded) {
    const Status sure = client::ConfirmAlways(
        call, "Give up all data and users of this cluster, and follow another site?");
    if (!sure.ok()) return sure;
  }
  // The role comes first, or the schedule would save this cluster into the repository.
  const SiteOrder order{.kind = SiteOrder::Kind::kFollow,
                        .wanted_source = found->source,
                        .passed_over = found->others};
  if (Status s = site.Order(order).status(); !s.ok()) return s;
  settings.dry_run = false;
  if (Status s = site.Set(settings); !s.ok()) return s;
  const auto state = site.Await(order, [](const auto& record) { return record.source != 0; });
  if (!state.ok()) return state.status();
  return "This cluster is a standby of the site that saves into " +
         monitor::Printable(state->repository) + ".\n`cairn status` shows its lag.\n";
}

Status RefusalOf(const apply::SiteRecord& site, const std::string& advice) {
  const std::string why = site.refusal.empty() ? "another order has ended it" : site.refusal;
  return {StatusCode::kFailedPrecondition, monitor::Printable(why) + advice};
}

Status ConfirmTakeover(const frontend::Invocation& call, const SiteState& state) {
  if (!call.On("yes") && state.site.follows()) {
    frontend::Say(call.Has("backup") ? "All writes after that backup would be lost."
                                     : "The other site has not handed over, so its last writes "
                                       "would be lost.");
    if (state.applied.number != 0)
      frontend::Say("This cluster has " + BackupOfSite(state.applied, state.now_seconds) + ".");
  }
  if (state.site.follows()) {
    frontend::Say(
        "If the other site is only cut off, STOP IT: it takes writes until it reaches "
        "the repository.");
  }
  return client::ConfirmAlways(call, "Take over from the other site?");
}

client::Printed PromoteSite(SiteClient& site, const frontend::Invocation& call) {
  const auto has_ended = [](const apply::SiteRecord& record) {
    return record.role != SiteRole::kPromoting;
  };
  SiteOrder order{.kind = SiteOrder::Kind::kPromote,
                  .only_planned = !call.On("yes") && !call.Has("backup")};
  Result<SiteState> state = order.only_planned ? site.Await(order, has_ended) : site.Get();
  if (!state.ok()) return state.status();
  if (!order.only_planned || (state->site.follows() && state->site.refusal.empty())) {
    if (Status s = ConfirmTakeover(call, *state); !s.ok()) return s;
    order.only_planned = false;
    order.wanted_backup = call.Get("backup");
    state = site.Await(order, has_ended);
    if (!state.ok()) return state.status();
  }
  if (state->site.follows()) return RefusalOf(state->site, kStillStandby);
  std::string told =
      "This cluster serves, from " + BackupOfSite(state->site.backup, state->now_seconds) + ".\n";
  if (!state->site.planned)
    told += "Writes that the other site has acknowledged since then may be LOST.\n";
  if (!state->site.lacks.empty()) {
    told += "Some objects and files are UNREADABLE: " + monitor::Printable(state->site.lacks) +
            ".\n`cairn status` says what is still missing.\n";
  } else if (state->site.planned) {
    told += "The other site had handed over, so no write is lost.\n";
  }
  if (!state->witness.empty())
    told += "Start the witness " + state->witness + " again, with an empty directory.\n";
  return told +
         "Point the clients at this cluster, unless they have a `cairn login`, and mount the file "
         "systems again.\n"
         "`cairn standby follow` on the other site makes that the standby.\n";
}

client::Printed RehearseSite(SiteClient& site, const frontend::Invocation&) {
  // A promotion would take the steps before kVerify too.
  const env::Time began = SiteNow();
  env::Time staged = began;
  const auto state = site.Await({.kind = SiteOrder::Kind::kRehearse}, [&](const auto& record) {
    if (record.rehearses && record.phase != SitePhase::kVerify) staged = SiteNow();
    return !record.rehearses;
  });
  if (!state.ok()) return state.status();
  const apply::SiteRecord& record = state->site;
  if (record.rehearsal.switch_ms == 0) return RefusalOf(record, ". So a promotion is not proven");
  const env::Duration time =
      staged - began + env::milliseconds(static_cast<int64_t>(record.rehearsal.switch_ms));
  std::string told = "A promotion would serve " +
                     BackupOfSite(record.candidate.backup, state->now_seconds) +
                     ".\nAll its stores are sound, and so are " +
                     monitor::Size(record.rehearsal.bytes) + " of objects and files.\n";
  if (!record.lacks.empty())
    told += "Not all members are ready: " + monitor::Printable(record.lacks) + ".\n";
  return told + "It would take about " +
         monitor::Span(static_cast<uint64_t>(std::chrono::ceil<env::seconds>(time).count())) +
         ". This cluster is still a standby.\n";
}

client::Printed HandOverSite(SiteClient& site, const frontend::Invocation& call) {
  if (Status s = client::ConfirmAlways(call, "Stop all writes of this cluster?"); !s.ok()) return s;
  const auto state = site.Await({.kind = SiteOrder::Kind::kHandOver}, [](const auto& record) {
    return record.role != SiteRole::kHandingOver && record.order == 0;
  });
  if (!state.ok()) return state.status();
  if (state->site.role != SiteRole::kHandedOver)
    return Status(StatusCode::kAborted, "the hand-over has not ended; see `cairn status`");
  return "This cluster takes no more writes. The backup " +
         std::to_string(state->site.backup.number) +
         " has all that it has acknowledged.\nRun `cairn standby promote` on the standby, or "
         "`cairn standby resume` here to go on.\n";
}

client::Printed ResumeSite(SiteClient& site, const frontend::Invocation&) {
  const auto state = site.Await({.kind = SiteOrder::Kind::kResume},
                                [](const auto& record) { return !record.cancels; });
  if (!state.ok()) return state.status();
  if (state->site.follows()) return std::string("This cluster is still a standby.\n");
  if (state->site.role == SiteRole::kActive) {
    if (state->repository.empty()) return std::string("This cluster takes writes.\n");
    return "This cluster takes writes.\nIts backups go to " +
           monitor::Printable(state->repository) + ".\n";
  }
  return Status(StatusCode::kFailedPrecondition,
                "a standby has taken the hand-over; follow it with `cairn standby follow`");
}

template <client::Printed (*kVerb)(SiteClient&, const frontend::Invocation&)>
Result<int> RunSiteVerb(const frontend::Invocation& call) {
  const auto cluster = call.connect();
  if (!cluster.ok()) return client::Finish(cluster.status());
  SiteClient site(**cluster);
  return client::Finish(kVerb(site, call));
}

}  // namespace

frontend::Command StandbyCommand() {
  return {
      "standby",
      frontend::Task::kRecovery,
      "keep a second site up to date from the backups, and switch to it",
      R"(A standby applies each backup of another site as it arrives in their repository, and takes no
writes. `cairn status` shows its lag. For a planned switch, which loses nothing, run `hand-over` on
the site that serves, and then `promote` on the standby. After a disaster, run only `promote`.
`rehearse` proves that a promotion would work, while the other site goes on serving.

The members do the work, so they go on if the command is interrupted. With authentication on, this
needs the role root. See docs/operating/standby.md.)",
      {{"follow", "", "make this cluster a standby; its own data is given up",
        RunSiteVerb<FollowSite>},
       {"rehearse", "", "prove that a promotion would serve all data, and change nothing",
        RunSiteVerb<RehearseSite>},
       {"promote", "", "take the repository over, and serve its data", RunSiteVerb<PromoteSite>},
       {"hand-over", "", "stop all writes, and make a last backup", RunSiteVerb<HandOverSite>},
       {"resume", "", "take back a hand-over, a rehearsal, or a promotion before its takeover",
        RunSiteVerb<ResumeSite>}},
      {{"follow",
        {{"repository", "PLACE", "the followed site's folder, or https://HOST/BUCKET/PREFIX"},
         {"encryption-key-file", "FILE", "on each member: the repository's key"},
         {"credentials-file", "FILE", "on each member: the variables AWS_... for the repository"},
         {"from", "IDENTITY", "the site to follow, if several save into the repository"}}},
       {"promote",
        {{"backup", "NUMBER", "serve from this backup (default: the newest whole one)"}}},
       {"follow promote hand-over", {{"yes", "", "do not ask; scripts need this"}}},
       client::ConnectionFlags()},
      "cairn standby follow --repository=/mnt/backups --yes\ncairn standby promote"};
}

}  // namespace cairn::standby
