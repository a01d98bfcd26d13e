// A gateway has two sides. The *port* is on the data loop, and has the connections and the bytes of
// files. The *coordinator* has the stores. They share nothing but these calls.
//
// Each loop with stores has a coordinator. A link begins at that of the first loop. From Admit on, all
// its calls go to and from the loop of its file system, so they stay in order.
//
// Either side may end a link, and ignores what still comes for it.
#pragma once

#include <cstdint>
#include <deque>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "src/base/lifetime.h"
#include "src/env/executor.h"
#include "src/services/mount/machine/commands.h"
#include "src/services/mount/machine/sources.h"
#include "src/services/mount/wire/frames.h"

namespace cairn::mount {

struct LinkId : StrongInt<LinkId> {
  using StrongInt::StrongInt;
};

// The file system for which segments are claimed.
struct Tenant {
  GroupId group{};
  uint64_t floor = 0;  // its Head's, at any time since it has opened
};

enum class Inlining : uint8_t {
  kSmall,    // batches within GatewayOptions::inline_batch_bytes
  kNothing,  // the cleaner is behind
  kAll,      // the disks are full, but accepted writes must not be lost
};

class CoordinatorSide {
 public:
  virtual void Open(LinkId link, wire::Hello hello, std::string common_name, std::string peer) = 0;
  // A frame of the control connection. `stuck`: the journal has waited long for the disks.
  virtual void Serve(LinkId link, wire::Frame request, bool stuck) = 0;
  // Batches come in order, and their bytes are durable and claimed.
  virtual void Submit(LinkId link, op::Batch batch, size_t weight) = 0;
  // With `fresh`, it first catches up with the leader. The answer is PortSide::Fetch.
  virtual void Locate(LinkId link, wire::Read read, bool fresh) = 0;
  virtual void Close(LinkId link) = 0;
  // A request has failed through no fault of the mount.
  virtual void CountFailure() = 0;

 protected:
  ~CoordinatorSide() = default;
};

class PortSide {
 public:
  virtual void Admit(LinkId link, wire::Welcome welcome, Tenant tenant, env::Lane lane) = 0;
  // These two are as in LinkTraffic, and come only if the gateway has a meter.
  virtual void Identify(LinkId link, std::string user, std::string file_system) = 0;
  virtual void SetUrgent(LinkId link, bool urgent) = 0;
  virtual void Send(LinkId link, wire::Frame frame) = 0;
  virtual void SetInlining(LinkId link, Inlining inlining) = 0;
  virtual void Fetch(LinkId link, uint64_t call, Result<std::vector<Source>> sources) = 0;
  virtual void End(LinkId link, wire::Farewell farewell) = 0;

 protected:
  ~PortSide() = default;
};

// Carries calls to an object on another loop, in order, with one Post for each turn.
template <class Target>
class Bridge {
 public:
  Bridge(env::Executor& from, env::Executor& to)
      : flush_(from, [this, &to] {
          to.Post(lifetime_.Guard([this, calls = std::exchange(calls_, {})]() mutable {
            for (auto& call : calls) call(*target_);
          }));
        }) {}

  // Before the first call.
  void Connect(Target& target) { target_ = &target; }

  template <class... Parameters, class... Arguments>
  void Call(void (Target::*method)(Parameters...), Arguments... arguments) {
    calls_.emplace_back([method, ... kept = std::move(arguments)](Target& target) mutable {
      (target.*method)(std::move(kept)...);
    });
    flush_.Request();
  }

 private:
  Target* target_ = nullptr;
  std::vector<absl::AnyInvocable<void(Target&)>> calls_;
  env::TurnTask flush_;
  Lifetime lifetime_;
};

// By env::Lane.
template <class Target>
using Bridges = std::deque<Bridge<Target>>;

}  // namespace cairn::mount
