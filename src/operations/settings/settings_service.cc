#include "src/operations/settings/settings_service.h"

#include <atomic>
#include <optional>
#include <string>
#include <utility>

#include "src/base/invalid.h"
#include "src/base/lifetime.h"
#include "src/base/log.h"
#include "src/base/text.h"
#include "src/cluster/apply/settings_applier.h"
#include "src/cluster/background/proposal.h"
#include "src/cluster/background/report.h"
#include "src/cluster/monitor/words.h"
#include "src/config/config.h"
#include "src/config/setting_rules.h"
#include "src/env/timer.h"
#include "src/operations/settings/calls.h"
#include "src/operations/settings/settings_report.h"
#include "src/services/frontend/call_table.h"
#include "src/services/frontend/config/values.h"
#include "src/services/frontend/quota.h"
#include "src/services/router/etcd_front_end.h"

namespace cairn::settings {
namespace {

using apply::SettingsRecord;
using frontend::SettingRow;
using frontend::SettingsChange;

constexpr char kQuotaSetting[] = "quota-backend-bytes";
constexpr env::Duration kSettingsTick = env::seconds(1);

// `taken` has passed the checks.
member::StoreDefaults StoreDefaultsOf(const config::FlagValues& taken) {
  const Result<config::Config> config = config::MakeConfig(taken);
  CHECK(config.ok());
  member::StoreDefaults defaults;
  if (config->quota_backend_bytes != 0) defaults.quota_bytes = config->quota_backend_bytes;
  if (config->auto_compaction.on()) defaults.compaction = config->auto_compaction;
  return defaults;
}

std::string ValueIn(const SettingsRecord& record, const std::string& name) {
  const auto found = record.values.find(name);
  return found != record.values.end() ? found->second : "";
}

// For the stores of one loop that have no quota of their own.
Status CheckStoresFit(uint64_t quota, member::HostView& view) {
  for (member::StoreCopy* const copy : view.OpenGroups()) {
    const placement::StoreRecord* const store =
        copy->record().is_shard() ? view.stores().Find(copy->record().owner) : &copy->record();
    const uint64_t bytes = frontend::DataBytes(copy->store().stats());
    if (store == nullptr || store->quota_bytes != 0 || bytes < quota) continue;
    return Invalid("the store " + copy->name() + " has " + monitor::Size(bytes) +
                   ", and would take no more writes with a quota of " + monitor::Size(quota) +
                   "; give more bytes, or make room first");
  }
  return OkStatus();
}

class SettingsService final : public frontend::Running {
 public:
  explicit SettingsService(SettingsParts parts)
      : parts_(std::move(parts)),
        executor_(parts_.host.executor()),
        own_(parts_.rules.Own()),
        follow_(executor_, [this] { Follow(); }) {
    parts_.host.SetClusterObserver([this] {
      *quota_may_be_old_ = true;  // until Follow has read the record
      follow_.Request();
    });
    parts_.front_end.replica_observers().Add(this, [this] { Doubt(); });
    parts_.front_end.ExtendFirst([this](etcd::StoreApi&) { Doubt(); });
    parts_.calls.Add(frontend::kListSettingsCall, this, &SettingsService::List);
    parts_.calls.Add(frontend::kChangeSettingsCall, this, &SettingsService::Change);
    Follow();
    // Nothing announces the cluster's identity, and a confirmation may fail.
    timer_.Every(kSettingsTick, [this] { Follow(); });
  }
  ~SettingsService() override {
    parts_.host.SetClusterObserver(nullptr);
    parts_.front_end.replica_observers().Remove(this);
  }

  void Stop(env::Duration, env::Task done) override {
    stopped_ = true;
    done();
  }
  void Describe(cairnpb::Vitals* vitals) const override {
    vitals->mutable_machine()->MergeFrom(description_);
  }

 private:
  // Whether this member uses the settings that name a place.
  enum class Places : uint8_t { kUnknown, kOurs, kOfAnotherCluster };

  member::GroupMember* first() const { return parts_.host.Find(kFirstGroup); }

  // ---- Following

  void Doubt() {
    current_ = false;
    *quota_may_be_old_ = true;
    ++doubts_;
    follow_.Request();
  }

  void Confirm() {
    if (current_ || first()->replica().leader() == NodeId()) return;
    if (std::exchange(asked_about_, doubts_) == doubts_) return;
    first()->replica().ReadIndex(executor_.Now() + parts_.front_end.limits().request_timeout,
                                 lifetime_.Guard([this, doubt = doubts_](const Status& fresh) {
                                   if (doubt == doubts_) OnConfirmed(fresh);
                                 }));
  }

  void OnConfirmed(const Status& fresh) {
    if (!fresh.ok()) {
      background::LogFailure("confirm the settings")(fresh);
      ++doubts_;
      return;
    }
    current_ = was_current_ = true;
    follow_.Request();
  }

  Places WhosePlaces() const {
    const uint64_t identity = parts_.host.identity();
    if (!was_current_ || identity == 0) return Places::kUnknown;
    return record_.owner == identity ? Places::kOurs : Places::kOfAnotherCluster;
  }

  void Follow() {
    if (stopped_ || first() == nullptr) return;
    Confirm();
    // A damaged state is empty, and one that is rebuilt from the log goes back for a while.
    SettingsRecord stored = apply::ReadSettings(first()->store());
    if (stored.number > record_.number) {
      record_ = std::move(stored);
      // A start without a majority sees only what was flushed.
      if (used_) first()->store().Flush();
    }
    const std::pair wanted(record_.number, WhosePlaces());
    if (std::exchange(used_, wanted) != wanted) Use(wanted.second);
    *quota_may_be_old_ = !current_;
  }

  void Use(Places places) {
    config::SettingRules::Resolved resolved =
        parts_.rules.Resolve(record_.values, places == Places::kOurs);
    if (places == Places::kUnknown) resolved.paused.clear();
    description_ = DescriptionOf(resolved, places);
    std::vector<std::string> taken;
    taken.reserve(resolved.taken.given.size());
    for (const auto& [name, setting] : resolved.taken.given)
      taken.push_back(name + "=" + setting.value);
    if (taken_ == taken) return;
    if (taken_ || !taken.empty())
      log::Info("using the cluster's settings", {{"settings", Join(taken, " ")}});
    taken_ = std::move(taken);
    member::StoreDefaults defaults = StoreDefaultsOf(resolved.taken);
    // Other loops use the former quota until the new one reaches them, and must not raise an alarm
    // by it. So its flag stays true from now on, and the new quota gets a flag of its own.
    *quota_may_be_old_ = true;
    quota_may_be_old_ = std::make_shared<std::atomic<bool>>(!current_);
    if (!own_.contains(kQuotaSetting))
      defaults.quota_may_be_old = [flag = quota_may_be_old_] { return flag->load(); };
    parts_.host.SetStoreDefaults(std::move(defaults));
    parts_.tell_services(resolved.flags);
  }

  cairnpb::Machine DescriptionOf(const config::SettingRules::Resolved& resolved,
                                 Places places) const {
    cairnpb::Machine machine;
    for (const auto& [name, value] : own_) {
      cairnpb::OwnSetting& own = *machine.add_own_settings();
      own.set_name(name);
      own.set_value(monitor::Printable(value));
      const auto set = record_.values.find(name);
      const bool paused = places != Places::kOurs && parts_.rules.GoesWithPlace(name);
      if (set != record_.values.end() && !paused)
        own.set_cluster_value(monitor::Printable(set->second));
    }
    for (const std::string& why : resolved.unusable)
      machine.add_unusable_settings(monitor::Printable(why));
    for (const std::string& place : resolved.paused)
      machine.add_paused_settings(monitor::Printable(place));
    return machine;
  }

  // ---- The calls

  // Waits for a read or a proposal. Ok: `record_` is current, and first() is there.
  env::Routine<Status> FollowAfter(env::Future<Status> ended) {
    const Status outcome = co_await ended;
    // The completion runs inside the replica, from where stores must not be changed.
    const env::Future<> turn = env::NextTurn(executor_);
    co_await turn;
    if (stopped_ || first() == nullptr)
      co_return Status(StatusCode::kUnavailable, "this member stops");
    if (outcome.ok()) was_current_ = true;
    Follow();
    co_return outcome;
  }

  env::Routine<Status> CatchUp(env::Time deadline) {
    return FollowAfter(background::ReadIndex(first()->replica(), deadline));
  }

  frontend::SettingList Listing() const {
    std::map<std::string, SettingRow> rows;
    for (const auto& [name, value] : record_.values)
      rows[name] = {name, value, "", SettingRow::State::kUnknown};
    const cairnpb::Report report = parts_.report();
    for (const config::FlagSpec* flag : parts_.rules.All()) {
      const std::string name(flag->name), fallback(flag->fallback);
      const auto [at, unset] = rows.try_emplace(name, SettingRow{name, fallback, fallback});
      SettingRow& row = at->second;
      row.fallback = fallback;
      const bool paused =
          parts_.rules.GoesWithPlace(name) && WhosePlaces() == Places::kOfAnotherCluster;
      if (!unset) row.state = paused ? SettingRow::State::kPaused : SettingRow::State::kSet;
      row.others = OtherValues(parts_.rules, report, name, row.value);
    }
    frontend::SettingList list;
    for (auto& named : rows) list.rows.push_back(std::move(named.second));
    return list;
  }

  env::Routine<Result<frontend::SettingList>> List(const frontend::OpenCall& call) {
    const bool led = first()->replica().leader() != NodeId();
    if (led) {
      env::Routine<Status> catching_up = CatchUp(call.deadline);
      const Status fresh = co_await catching_up;
      if (!fresh.ok()) co_return fresh;
    }
    frontend::SettingList list = Listing();
    list.outdated = !led;
    co_return list;
  }

  // A typing error must not stop the writes to every store.
  env::Routine<Status> CheckQuota(const SettingsRecord& next, env::Time deadline) const {
    const std::string value = ValueIn(next, kQuotaSetting);
    const int64_t given = config::ParseInteger(value).value_or(0);
    const int64_t quota = given != 0 ? given : frontend::kDefaultQuotaBytes;
    if (value == ValueIn(record_, kQuotaSetting) || quota < 0 ||
        (value.empty() && own_.contains(kQuotaSetting)))
      co_return OkStatus();
    const env::Future<std::vector<std::optional<Status>>> checked;
    parts_.host.AskAll<Status>(
        deadline, std::bind_front(CheckStoresFit, static_cast<uint64_t>(quota)), checked.Setter());
    const std::vector<std::optional<Status>> loops = co_await checked;
    for (const std::optional<Status>& fits : loops) {
      if (!fits)
        co_return Status(StatusCode::kUnavailable, "a store has not told its size in time");
      if (!fits->ok()) co_return *fits;
    }
    co_return OkStatus();
  }

  // Adds the names of the settings that change. Without any, the result is of no use.
  Result<SettingsRecord> NextRecord(const SettingsChange& change,
                                    std::vector<std::string>* changed) const {
    auto values = parts_.rules.Change(record_.values, change.values);
    if (!values.ok()) return values.status();
    SettingsRecord next{record_.number + 1, record_.owner, *std::move(values)};
    if (change.only_first && record_.number > 0) return next;
    bool claims = false;
    for (const auto& [name, value] : change.values) {
      const bool place = parts_.rules.IsPlace(name) && !value.empty();
      claims = claims || place;
      if (ValueIn(record_, name) != ValueIn(next, name) ||
          (place && WhosePlaces() != Places::kOurs))
        changed->push_back(name);
    }
    if (changed->empty()) return next;
    if (claims) next.owner = parts_.host.identity();
    if (claims && next.owner == 0)
      return Status(StatusCode::kUnavailable, "the cluster has no identity yet; try again");
    return next;
  }

  // Each round that fails has lost to another change. The deadline ends them.
  env::Routine<Result<frontend::SettingsChanged>> Change(
      const frontend::Incoming<frontend::kChangeSettingsCall>& call) {
    const SettingsChange& change = call.request;
    frontend::SettingsChanged answer;
    for (;;) {
      env::Routine<Status> catching_up = CatchUp(call.deadline);
      const Status fresh = co_await catching_up;
      if (!fresh.ok()) co_return fresh;
      answer.changed.clear();
      Result<SettingsRecord> next = NextRecord(change, &answer.changed);
      // `cairn init` never lowers the quota, and must not fail on large data from a restore.
      if (next.ok() && !change.only_first) {
        const env::Routine<Status> checking = CheckQuota(*next, call.deadline);
        const Status fits = co_await checking;
        if (!fits.ok()) next = fits;
      }
      if (next.status().code() == StatusCode::kInvalidArgument) {
        // As an error, it would send the client on to the other members.
        answer = {next.status().message(), {}, {}};
        break;
      }
      if (!next.ok()) co_return next.status();
      if (answer.changed.empty() || change.dry_run) break;
      std::string entry;
      command::Encode(command::Kind::kSettings, codec::Encode(*next), &entry);
      env::Routine<Status> proposing =
          FollowAfter(background::Propose(first()->replica(), entry, call.deadline));
      const Status applied = co_await proposing;
      if (applied.ok()) break;
      if (applied.code() != StatusCode::kAborted) co_return applied;
    }
    answer.now = Listing();
    co_return answer;
  }

  const SettingsParts parts_;
  env::Executor& executor_;
  const config::SettingRules::Values own_;
  SettingsRecord record_;                            // the newest that this member has seen
  std::optional<std::pair<uint64_t, Places>> used_;  // with the record's number
  std::optional<std::vector<std::string>> taken_;    // what the services have got
  cairnpb::Machine description_;
  bool current_ = false;      // the present leader has confirmed that this member lacks no entry
  bool was_current_ = false;  // some leader has, since the start
  bool stopped_ = false;
  uint64_t doubts_ = 0, asked_about_ = 0;
  env::TurnTask follow_;
  std::shared_ptr<std::atomic<bool>> quota_may_be_old_ = std::make_shared<std::atomic<bool>>(true);
  env::Timer timer_{executor_};
  Lifetime lifetime_;
};

}  // namespace

std::unique_ptr<frontend::Running> ServeSettings(SettingsParts parts) {
  return std::make_unique<SettingsService>(std::move(parts));
}

}  // namespace cairn::settings
