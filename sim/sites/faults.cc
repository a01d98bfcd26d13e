#include "sim/sites/faults.h"

#include <utility>

#include "src/base/log.h"

namespace cairn::sim::sites {

using env::sim::CrashKind;

Faults::Faults(Scene& scene) : scene_(scene), random_(scene.world.random().Fork()) {
  for (const Fault fault :
       {Fault::kKill, Fault::kPowerLoss, Fault::kCrashAtFileOp, Fault::kCrashAtTask,
        Fault::kAllPowerLoss, Fault::kPause, Fault::kIsolate}) {
    if (scene.options.fault_on[static_cast<int>(fault)]) faults_.push_back(fault);
  }
}

void Faults::Start() {
  strikes_ = scene_.options.AnyFault();
  StrikeLater();
}

void Faults::StrikeLater() {
  scene_.world.After(env::sim::Upto(random_, scene_.options.fault_gap_max), [this] {
    Strike(AnyOf(random_, scene_.sites));
    if (strikes_) StrikeLater();
  });
}

void Faults::Strike(Site& preferred) {
  const std::vector<Mishap>& mishaps = scene_.settings.mishaps;
  if (!strikes_ || faults_.size() + mishaps.size() == 0) return;
  Site& site = random_.Chance(0.8) ? preferred : scene_.Other(preferred);
  Machine& member = *AnyOf(random_, site.members);
  const size_t choice = random_.Below(faults_.size() + 2 * mishaps.size());
  ++count_;
  if (choice < faults_.size()) {
    log::Info("sim: fault", {{"kind", FaultName(faults_[choice])}, {"at", member.plan().name}});
    if (member.host().process() != nullptr) Bring(faults_[choice], site, member);
    return;
  }
  const Mishap mishap = mishaps[(choice - faults_.size()) / 2];
  log::Info("sim: fault",
            {{"kind", kMishapNames[static_cast<size_t>(mishap)]}, {"at", member.plan().name}});
  Bring(mishap, site, member);
}

void Faults::Bring(Fault fault, Site& site, Machine& member) {
  env::sim::Process& process = *member.host().process();
  const CrashKind any = OneOf(random_, {CrashKind::kProcess, CrashKind::kPower});
  ++scene_.counts["faults of members"];
  site.calm_since = scene_.now();
  switch (fault) {
    case Fault::kKill:
      return HoldDown(member, CrashKind::kProcess, ShortTime());
    case Fault::kPowerLoss:
      return HoldDown(member, CrashKind::kPower, ShortTime());
    case Fault::kCrashAtFileOp:
      return process.CrashAtFileOperation(random_.Between(1, 60), any);
    case Fault::kCrashAtTask:
      return process.CrashAtTask(random_.Between(1, 300), any);
    case Fault::kAllPowerLoss:
      for (Machine* each : site.members) HoldDown(*each, CrashKind::kPower, ShortTime());
      return;
    case Fault::kPause:
      process.Pause();
      return EndAfter(AnyTime(), [&member] {
        if (member.host().process() != nullptr) member.host().process()->Resume();
      });
    default:
      return Cut(site, member);
  }
}

void Faults::Bring(Mishap mishap, Site& site, Machine& member) {
  Share& share = scene_.share;
  switch (mishap) {
    case Mishap::kStaysDown:
      if (site.running() < site.members.size() || site.members.size() == 1) return;
      ++scene_.counts["members that stay down"];
      return HoldDown(member, CrashKind::kPower, env::seconds(OneOf(random_, {15, 1000})));
    case Mishap::kSiteDown:
      for (const env::Duration length = AnyTime(); Machine * each : site.members)
        HoldDown(*each, CrashKind::kPower, length);
      return;
    case Mishap::kMajorityLost:
      return LoseMajority(site, member);
    case Mishap::kAway:
      ++scene_.counts["absences of the repository"];
      return Impair(site, member,
                    OneOf(random_, {&Link::fails, &Link::fails, &Link::hangs, &Link::unmounted}));
    case Mishap::kBlind:
      return Blind(site, member);
    case Mishap::kSlow:
      return Impair(site, member, &Link::slow);
    case Mishap::kLate:
      return Impair(site, member, &Link::late);
    case Mishap::kFull:
      share.Fill(+1);
      return EndAfter(AnyTime(), [&share] { share.Fill(-1); });
    default:
      const std::string folder = OneOf(random_, {"data", "data", "backups", "sites"});
      if (random_.Chance(0.3)) return share.RotOldFile(folder);
      share.RotNewFiles(folder, +1);
      return EndAfter(folder == "data" ? AnyTime() : ShortTime(),
                      [&share, folder] { share.RotNewFiles(folder, -1); });
  }
}

void Faults::HoldDown(Machine& member, CrashKind kind, env::Duration length) {
  member.Hold();
  member.host().Kill(kind);
  EndAfter(length, [&member] { member.Release(); });
}

void Faults::Cut(Site& site, Machine& member) {
  const auto update = [&network = scene_.world.network(), all = site.members] {
    for (const Machine* from : all) {
      for (const Machine* to : all) {
        from != to && from->cuts + to->cuts > 0 ? network.Block(from->host(), to->host())
                                                : network.Unblock(from->host(), to->host());
      }
    }
  };
  ++member.cuts;
  update();
  EndAfter(AnyTime(), [&member, update] {
    --member.cuts;
    update();
  });
}

// A survivor that has missed a change of the site's role cannot know it, so that one is not chosen.
void Faults::LoseMajority(Site& site, Machine& survivor) {
  member::HostView* const view = survivor.view();
  member::StoreCopy* const first = view != nullptr ? view->Find(kFirstGroup) : nullptr;
  const auto recovers = [](const Machine* member) { return member->recovers(); };
  if (site.members.size() == 1 || first == nullptr || survivor.era != site.era ||
      site.era->identity != view->identity() || std::ranges::any_of(site.members, recovers) ||
      apply::ReadSite(first->store(), view->identity()).number != site.record.number)
    return;
  const placement::StoreRecord* const store = view->stores().Find(kNamedStore);
  const bool loses_store = store != nullptr && !store->IsHolder(view->self());
  std::vector<Machine*> lost = site.members;
  std::erase(lost, &survivor);
  for (Machine* member : lost) {
    member->Hold();
    member->host().Kill(CrashKind::kPower);
  }
  HoldDown(survivor, CrashKind::kProcess, ShortTime());
  // If the recovery refuses, the others turn up again.
  survivor.Recover([&site, &survivor, lost, loses_store](bool recovered) {
    if (recovered) site.members = {&survivor};
    if (recovered) survivor.link = {};
    if (recovered && loses_store) site.lost_store_in = site.era;
    for (Machine* member : lost) {
      if (!recovered) member->Release();
    }
  });
}

// One member goes on seeing the repository.
void Faults::Blind(Site& site, const Machine& seer) {
  if (!blinded_.insert(&site).second) return;
  for (Machine* member : site.members) {
    if (member == &seer || random_.Chance(0.3)) continue;
    ++scene_.counts["blind members"];
    ++(member->link.*OneOf(random_, {&Link::fails, &Link::unmounted}));
  }
}

void Faults::Impair(Site& site, Machine& member, int Link::*fault) {
  std::vector<Machine*> hit = {&member};
  if (random_.Chance(0.75)) hit = site.members;
  if (hit.size() == site.members.size() && random_.Chance(0.5)) {
    const std::vector<Machine*>& others = scene_.Other(site).members;
    hit.insert(hit.end(), others.begin(), others.end());
  }
  for (Machine* each : hit) ++(each->link.*fault);
  EndAfter(AnyTime(), [hit, fault] {
    for (Machine* each : hit) each->link.*fault = std::max(each->link.*fault - 1, 0);
  });
}

env::Duration Faults::AnyTime() {
  return env::sim::Upto(random_, env::seconds(OneOf(random_, {2, 6, 12, 30})));
}

void Faults::EndAfter(env::Duration length, env::Task end) {
  ends_[++last_end_] = std::move(end);
  scene_.world.After(length, [this, number = last_end_] {
    if (auto ended = ends_.extract(number)) ended.mapped()();
  });
}

void Faults::Stop() {
  strikes_ = false;
  for (auto& [number, end] : std::exchange(ends_, {})) end();
}

void Faults::HealAll() {
  Stop();
  scene_.share.MendFiles();
  for (Machine& machine : scene_.machines) machine.link = {};
}

}  // namespace cairn::sim::sites
