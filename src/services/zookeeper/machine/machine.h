// Machine: the state machine of ZooKeeper's store. Every member that has a copy runs it, whether or
// not it listens for ZooKeeper's clients.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "src/cluster/apply/common_commands.h"
#include "src/cluster/apply/kind_applier.h"
#include "src/services/zookeeper/machine/state.h"
#include "src/store/alarm/alarms.h"
#include "src/store/lease/lessor.h"

namespace cairn::zookeeper {

// The name of the store, and of its kind.
inline constexpr std::string_view kStoreName = "zookeeper";

// Hears of an entry as soon as readers can see it, and before its client gets a reply.
class MachineObserver {
 public:
  virtual void OnSessionMoved(const SessionMove& move) = 0;
  virtual void OnChanges(const Changes& changes) = 0;
  virtual void OnOverQuota(std::string_view path) = 0;

 protected:
  ~MachineObserver() = default;
};

class Machine final : public apply::KindApplier {
 public:
  // All arguments must outlive the machine. DataLoss: its records are damaged.
  static Result<std::unique_ptr<Machine>> Open(mvcc::Store& store, lease::Lessor& lessor,
                                               alarm::Alarms& alarms);

  // The reply to kOpen and kAttach is the session's timeout as a jute int; 0: it has expired.
  Result<std::string> Apply(apply::Context& context, command::Kind kind,
                            std::string_view body) override;
  void Expect(command::Kind kind, std::string_view body) override;
  void Committed() override;

  // There is only one observer; null removes it.
  void SetObserver(MachineObserver* observer) { observer_ = observer; }

  // Call this before the first entry. `directory` outlives the machine.
  void SetUsers(const auth::Directory* directory) { state_.rights = Rights(directory); }
  const Rights& rights() const { return state_.rights; }

  mvcc::Store& store() const { return store_; }
  const lease::Lessor& lessor() const { return lessor_; }
  bool corrupt() const { return alarms_.IsRaised(alarm::Type::kCorrupt); }
  // These are as of the last whole entry.
  bool started() const { return nodes() > 0; }
  int64_t zxid() const { return state_.saved().tree.zxid_base + store_.revision(); }
  int64_t nodes() const { return state_.saved().tree.nodes; }
  int64_t importer() const { return state_.saved().importer; }
  const Ensemble& ensemble() const { return state_.ensemble; }

 private:
  Machine(mvcc::Store& store, lease::Lessor& lessor, alarm::Alarms& alarms)
      : store_(store),
        lessor_(lessor),
        alarms_(alarms),
        common_(alarms, lessor),
        state_(store, lessor) {}

  Result<std::string> ApplyRequests(apply::Context& context, std::string_view body);
  Result<std::string> ApplyExpiry(apply::Context& context, std::string_view body);
  Result<std::string> ApplySweep(apply::Context& context, std::string_view body);
  // These change a few records, and finish in one call.
  Result<std::string> ApplyShort(apply::Context& context, CommandKind kind, std::string_view body);
  Result<std::string> ApplyStart(std::string_view body);
  Result<std::string> ApplySession(CommandKind kind, std::string_view body);
  Result<std::string> ApplyServer(std::string_view body);

  mvcc::Store& store_;
  lease::Lessor& lessor_;
  const alarm::Alarms& alarms_;
  apply::CommonApplier common_;
  State state_;
  MachineObserver* observer_ = nullptr;
  RequestsCommand requests_;  // of the entry that is being applied
  // Members only to avoid allocations:
  RequestsCommand expected_;
  std::string key_;
};

}  // namespace cairn::zookeeper
