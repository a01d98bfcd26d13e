// Machine: what etcd's commands do. It is a chain of small appliers. Each handles its own kinds of
// command and passes on all others. Those that may refuse commands come first.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "src/cluster/apply/kind_applier.h"
#include "src/cluster/membership/cluster.h"
#include "src/cluster/version/versions.h"
#include "src/store/alarm/alarms.h"
#include "src/store/auth/directory.h"
#include "src/store/lease/lessor.h"
#include "src/store/mvcc/store.h"

namespace cairn::etcd {

class GuardApplier;
class OnceApplier;
class RequestRecords;
struct LateTxn;
struct Past;

// A kind of store that builds on this one derives from it, and takes its own commands first.
class Machine : public apply::KindApplier {
 public:
  // Everything passed here must outlive the machine. Make it, and load `lessor`, before the first entry.
  // Only the first group has commands for members, versions and the map.
  Machine(
      mvcc::Store& store, membership::Cluster& cluster, alarm::Alarms& alarms,
      auth::Directory& directory, lease::Lessor& lessor, version::Versions& versions,
      GroupId group = kFirstGroup, std::function<void()> map_changed = [] {});
  ~Machine() override;

  Result<std::string> Apply(apply::Context& context, command::Kind kind,
                            std::string_view body) override;
  void Expect(command::Kind kind, std::string_view body) override;
  bool MayBatch(command::Kind kind, std::string_view body) const override;

  // The wanted reply to a KV command is empty exactly if this is not null. The front end must then
  // begin the real reply from it, inside the command's completion. The store then still shows what
  // the command has left (Replica::Propose).
  std::unique_ptr<LateTxn> TakeLateTxn();

  RequestRecords& requests();
  // Not Ok if the constructor could not read its records. The machine must then get no entries.
  const Status& loaded() const { return loaded_; }

 protected:
  // For a kind that may answer a KV command without Apply.
  void DropLateTxn();

 private:
  mvcc::Store& store_;
  std::unique_ptr<LateTxn> late_;
  Past* past_ = nullptr;  // see KvApplier
  LogIndex last_command_;
  std::unique_ptr<GuardApplier> chain_;  // the first applier of the chain
  std::unique_ptr<OnceApplier> once_;    // takes request ids off, in front of the chain
  Status loaded_;
};

}  // namespace cairn::etcd
