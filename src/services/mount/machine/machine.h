// Machine: the state machine of a file system. docs/internals/mount.md explains it. Use it on the
// store's loop.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <span>
#include <string>

#include "src/cluster/apply/common_commands.h"
#include "src/cluster/apply/kind_applier.h"
#include "src/cluster/version/versions.h"
#include "src/services/mount/machine/commands.h"
#include "src/services/mount/machine/step_work.h"
#include "src/store/auth/directory.h"

namespace cairn::mount {

class Machine final : public apply::KindApplier {
 public:
  // All outlive it. DataLoss: its records are damaged.
  static Result<std::unique_ptr<apply::KindApplier>> Open(
      mvcc::Store& store, lease::Lessor& lessor, alarm::Alarms& alarms,
      const auth::Directory* directory = nullptr);
  // `machine` must come from Open.
  static Machine& Of(apply::KindApplier& machine) { return static_cast<Machine&>(machine); }

  Result<std::string> Apply(apply::Context& context, command::Kind kind,
                            std::string_view body) override;
  void Committed() override;

  // Gets the events of each entry that has any, when the store shows that entry. Null removes it.
  using Observer = std::function<void(std::span<const Event>)>;
  void SetObserver(Observer observer) { observer_ = std::move(observer); }

  // While a long entry is being applied, these already show a part of it.
  const Head& head() const { return tables_.metadata.head(); }
  const std::map<SessionId, Session>& sessions() const { return tables_.metadata.sessions(); }
  // By member: its URLs, with commas. They are empty if it has no gateway.
  const std::map<uint64_t, std::string>& gateways() const { return tables_.metadata.gateways(); }
  const Snapshots& snapshots() const { return tables_.snapshots; }
  const std::map<Ino, Subtree>& subtrees() const { return tables_.metadata.subtrees(); }
  const std::set<Ino>& full_subtrees() const { return tables_.metadata.full_subtrees(); }
  bool IsOpenIn(ClusterId cluster) const { return head().cluster == cluster.value; }
  // Until then it serves no mount, and operators' changes wait: see old_rules.h. It does not
  // wait for the rules of format 7, because an alarm may hold those up for long.
  bool MayServe() const { return head().merges; }
  bool HasNewestRules(const version::Versions& versions) const {
    return head().merges && (head().locking_readers || !versions.Allows(kLockingReadersVersion));
  }

 private:
  class LongStep;

  Machine(mvcc::Store& store, lease::Lessor& lessor, alarm::Alarms& alarms)
      : lessor_(lessor), alarms_(alarms), common_(alarms, lessor), tables_(store, lessor) {}

  Result<std::string> Expire(Term term, std::string_view body);
  Result<std::string> BeginStep(apply::Context& context, cmd::Step step);
  Result<std::string> Do(const cmd::Open& open);
  Result<std::string> Do(const cmd::Suspend& suspend);
  Result<std::string> Do(const cmd::Announce& announce);
  Result<std::string> Do(const cmd::Attach& attach);
  Result<std::string> Do(const cmd::Evict& evict);
  Result<std::string> Do(const cmd::Sweep& sweep);
  Result<std::string> Do(const cmd::Forget& forget);
  Result<std::string> Do(const cmd::Reap& reap);
  Result<std::string> Do(const cmd::Relocate& relocate);
  Result<std::string> Do(const cmd::Upgrade& upgrade);
  Result<std::string> Do(const cmd::Flush& flush);
  Result<std::string> Do(const cmd::TakeSnapshot& take);
  Result<std::string> Do(const cmd::RemoveSnapshot& remove);
  Result<std::string> Do(const cmd::SetSchedule& set);
  Result<std::string> Do(const cmd::Prune& prune);
  Result<std::string> Do(const cmd::Fill& fill);
  Result<std::string> Do(const cmd::MakeSubtree& make);
  Result<std::string> Do(const cmd::SetQuota& set);
  Result<std::string> Do(const cmd::SetPause& set);

  bool IsRevoked(const Session& session) const;

  const auth::Directory* directory_ = nullptr;
  lease::Lessor& lessor_;
  const alarm::Alarms& alarms_;
  apply::CommonApplier common_;
  MachineTables tables_;
  Observer observer_;
};

}  // namespace cairn::mount
