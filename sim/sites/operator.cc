#include "sim/sites/operator.h"

#include <utility>

#include "proto/cairn/stores.pb.h"
#include "src/base/log.h"
#include "src/operations/disks/calls.h"
#include "src/operations/settings/calls.h"
#include "src/services/frontend/store_calls.h"

namespace cairn::sim::sites {

namespace {

using OrderKind = standby::SiteOrder::Kind;

// The second site must not save its own data into the repository.
bool NeedsRepository(const Site& site) { return site.era->root().site == 0 || !site.serves(); }

}  // namespace

Operator::Operator(env::sim::Process& process, Scene& scene, Judge& judge)
    : process_(process), random_(process.random()), scene_(scene), judge_(judge), line_(process) {}

env::Routine<> Operator::SetUp() {
  const Settings& settings = scene_.settings;
  for (const Site& site : scene_.sites) co_await Prepare(site);
  std::map<std::string, std::string> first = {
      {"backup-repository", kRepository},
      {"backup-plain", "true"},
      {"backup-every", std::to_string(settings.backup_every_seconds) + "s"}};
  if (settings.prunes) first["backup-keep"] = "last=2";
  const std::map<std::string, std::string> second = {{kOwnSetting, "8h"}};
  for (bool done = false; !done;) done = co_await Set(scene_.sites[0], first);
  for (bool done = !settings.second_has_own_setting; !done;)
    done = co_await Set(scene_.sites[1], second);
}

env::Routine<> Operator::Prepare(const Site& site) {
  cairnpb::StoreRequest store;
  store.set_name(kNamedStore);
  store.set_copies(
      std::min(scene_.settings.named_copies, static_cast<uint32_t>(site.members.size())));
  for (bool done = false; !done;) {
    co_await env::Sleep(process_, env::milliseconds(300));
    const auto made = co_await line_.Ask(AnyMember(site), frontend::kCreateStoreCall, store);
    done = made.ok() || made.status().code() == StatusCode::kAlreadyExists;
  }
  for (bool done = false; !done;) {
    co_await env::Sleep(process_, env::milliseconds(300));
    const auto making = line_.S3(AnyMember(site), "PUT", "");
    const s3::ClientAnswer answer = co_await making;
    done = answer.status == 200 || answer.status == 409;
  }
}

env::Routine<> Operator::Work() {
  for (;;) {
    const env::Future<> rest = env::Sleep(process_, env::sim::Upto(random_, env::seconds(3)));
    wake_ = rest.Setter();
    co_await rest;
    if (mood == Mood::kRests) continue;
    const bool errs = mood == Mood::kSwitches && random_.Chance(scene_.settings.mistakes);
    const std::optional<Step> step = errs ? AnyStep() : SensibleStep(AnyOf(random_, scene_.sites));
    if (step) co_await Take(*step);
  }
}

// ---- What to do

Operator::Step Operator::AnyStep() {
  Step step{&AnyOf(random_, scene_.sites),
            static_cast<Verb>(random_.Below(static_cast<size_t>(Verb::kEnd)))};
  if (random_.Chance(0.4)) step.from = AnyOf(random_, scene_.history.eras()).identity;
  if (random_.Chance(0.1)) step.from = random_.Next();
  if (random_.Chance(0.1)) step.repository += "-mistyped";
  if (random_.Chance(0.4)) step.backup = std::to_string(random_.Below(scene_.backups.size() + 3));
  return step;
}

// People differ in their patience.
bool Operator::IsStuck(const Site& site) {
  return scene_.now() - site.role_since > env::sim::Upto(random_, 4 * scene_.settings.patience);
}

const Backup* Operator::NewestBackup(const Site* of) const {
  for (size_t i = scene_.backups.size(); i-- > 0;) {
    const Backup& backup = scene_.backups[i];
    if (backup.manifest.whole() && (of == nullptr || backup.era->site == of->index)) return &backup;
  }
  return nullptr;
}

std::optional<Operator::Step> Operator::SensibleStep(const Site& site) {
  const Site& other = scene_.Other(site);
  if (site.record.follows() && site.record.role != apply::SiteRole::kPromoting)
    return StepOfStandby(site);
  if ((!site.has_repository && NeedsRepository(site)) || (site.serves() && site.has_lost_store()))
    return Step{&site, Verb::kRepair};
  if (site.serves()) return StepOfServing(site);
  if (!site.record.follows() && site.record.successor != 0) {
    if (other.record.role == apply::SiteRole::kPromoting) return std::nullopt;
    return Step{&site, Verb::kFollow};
  }
  return IsStuck(site) ? std::optional(Step{&site, Verb::kResume}) : std::nullopt;
}

std::optional<Operator::Step> Operator::StepOfServing(const Site& site) {
  const Site& other = scene_.Other(site);
  if (site.record.order != 0) {
    const bool gives_up = mood == Mood::kMends || (IsStuck(site) && random_.Chance(0.3));
    return gives_up ? std::optional(Step{&site, Verb::kResume}) : std::nullopt;
  }
  if (other.serves()) {
    // A site that has lost its repository should stop by itself.
    if (judge_.IsOverdue(site) && (mood == Mood::kSwitches && random_.Chance(0.97))) return {};
    const bool yields = judge_.IsOverdue(site) ||
                        (!judge_.IsOverdue(other) && (site.index == 1 || !site.has_repository));
    const Backup* const newest = NewestBackup(&other);
    if (!yields || newest == nullptr) return std::nullopt;
    return Step{&site, Verb::kFollow, newest->manifest.identity};
  }
  if (mood == Mood::kMends || other.record.source == 0) return std::nullopt;
  if (random_.Chance(0.1)) return Step{&site, Verb::kBackUp};
  if (random_.Chance(0.3 * (1 - scene_.settings.forces))) return Step{&site, Verb::kHandOver};
  return std::nullopt;
}

std::optional<Operator::Step> Operator::StepOfStandby(const Site& site) {
  const Site& other = scene_.Other(site);
  const Backup* const newest = NewestBackup(nullptr);
  if (!site.has_repository) return Step{&site, Verb::kRepair};
  const bool lost = site.record.source == 0 || !site.record.refusal.empty();
  if (lost && newest != nullptr && random_.Chance(0.3))
    return Step{&site, Verb::kFollow, newest->manifest.identity};
  if (other.record.role == apply::SiteRole::kHandedOver && other.record.successor == 0)
    return Step{&site, random_.Chance(0.8) ? Verb::kPromote : Verb::kForce};
  if (mood == Mood::kSwitches) {
    if (random_.Chance(0.25 * scene_.settings.forces)) return Step{&site, Verb::kForce};
    if (random_.Chance(0.07)) return Step{&site, Verb::kRehearse};
    // A site that is down may come back.
    if (!other.record.follows() && (other.running() > 0 || random_.Chance(0.7)))
      return std::nullopt;
  } else if (other.serves()) {
    return std::nullopt;
  }
  if (other.record.role == apply::SiteRole::kPromoting) return std::nullopt;
  if (!site.record.replaces_data) return Step{&site, Verb::kResume};
  Step force{&site, Verb::kForce};
  // The newest backup may be rotten.
  if (lost && newest != nullptr && random_.Chance(0.3)) {
    const Backup& chosen = random_.Chance(0.5) ? *newest : AnyOf(random_, scene_.backups);
    force.backup = std::to_string(chosen.manifest.id.number);
  }
  return force;
}

// ---- The commands

env::Routine<> Operator::Take(Step step) {
  const Site& site = *step.site;
  standby::SiteOrder order;
  if (step.verb == Verb::kFollow) {
    co_await Follow(step);
  } else if (step.verb == Verb::kBackUp) {
    // A standby's own backup would mix two histories.
    if (site.has_repository && site.serves()) AnyOf(random_, site.members)->SaveByHand();
  } else if (step.verb == Verb::kRepair) {
    co_await Repair(site);
  } else {
    order.kind = step.verb == Verb::kHandOver   ? OrderKind::kHandOver
                 : step.verb == Verb::kResume   ? OrderKind::kResume
                 : step.verb == Verb::kRehearse ? OrderKind::kRehearse
                                                : OrderKind::kPromote;
    order.only_planned = step.verb == Verb::kPromote;
    if (step.verb == Verb::kForce) order.wanted_backup = step.backup;
    co_await Order(site, order);
  }
}

// As docs/operating/recovery.md says. The repository comes last, because it shows that this is done.
env::Routine<> Operator::Repair(const Site& site) {
  if (site.has_lost_store()) {
    cairnpb::StoreRequest store;
    store.set_name(kNamedStore);
    [[maybe_unused]] const auto removed =
        co_await line_.Ask(AnyMember(site), frontend::kRemoveStoreCall, store);
  }
  if (site.era->origin == Era::Origin::kRecovered && site.serves()) {
    const auto resuming =
        line_.Call(AnyMember(site), objects::calls::kResume.path, "", env::seconds(3));
    [[maybe_unused]] const auto resumed = co_await resuming;  // the next repair tries again
  }
  const std::map<std::string, std::string> repository = {{"backup-repository", kRepository}};
  if (NeedsRepository(site)) co_await Set(site, repository);
}

env::Routine<> Operator::Follow(const Step& step) {
  const Site& site = *step.site;
  const Machine& member = AnyMember(site);
  const standby::Trial trial{
      random_.Next() | 1, {{"backup-repository", step.repository}}, step.from};
  Result<standby::TrialOutcome> found = standby::TrialOutcome{.pending = true};
  for (int polls = 0; polls < 30 && found.ok() && found->pending; ++polls) {
    co_await env::Sleep(process_, env::milliseconds(10 * polls));
    found = co_await line_.Ask(member, standby::kTryToFollowCall, trial);
  }
  if (!found.ok() || found->pending) co_return;
  if (!found->refusal.ok()) {
    log::Info("sim: cannot follow", {{"site", site.name}, {"refusal", found->refusal}});
    ++scene_.counts["refused orders"];
    co_return;
  }
  const standby::SiteOrder order{.wanted_source = found->source, .passed_over = found->others};
  const bool obeyed = co_await Order(site, order);
  const bool interrupted = mood == Mood::kSwitches && random_.Chance(scene_.settings.mistakes);
  if (obeyed && !interrupted) co_await Set(site, trial.settings);
}

env::Routine<bool> Operator::Order(const Site& site, standby::SiteOrder order) {
  judge_.OnOrderSent(site, order);
  const auto state = co_await line_.Ask(AnyMember(site), standby::kOrderSiteCall, order);
  log::Info("sim: order", {{"site", site.name},
                           {"order", standby::DescribeSiteOrder(order, nullptr).request},
                           {"from", log::Hex(order.wanted_source)},
                           {"only-planned", order.only_planned},
                           {"backup", order.wanted_backup},
                           {"refusal", state.ok() ? state->refusal : state.status().message()},
                           {"failure", state.ok() ? state->failure : ""}});
  if (!state.ok()) co_return false;
  judge_.OnOrderAnswered(site, order, state->site);
  const bool obeyed = state->refusal.empty();
  if (!obeyed) ++scene_.counts["refused orders"];
  co_return obeyed;
}

env::Routine<bool> Operator::Set(const Site& site, std::map<std::string, std::string> values) {
  const frontend::SettingsChange change{std::move(values)};
  const auto answer = co_await line_.Ask(AnyMember(site), frontend::kChangeSettingsCall, change);
  if (answer.ok()) CHECK(answer->refusal.empty(), answer->refusal);
  if (!answer.ok()) co_await env::Sleep(process_, env::milliseconds(100));
  co_return answer.ok();
}

}  // namespace cairn::sim::sites
