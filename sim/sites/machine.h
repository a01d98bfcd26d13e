// Machine: a host that runs a whole member, as `cairn server` does. It starts it again after each end.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "sim/checkers/violations.h"
#include "sim/sites/history.h"
#include "sim/sites/share.h"
#include "src/cluster/member/host_view.h"

namespace cairn::sim::sites {

inline constexpr char kDataDir[] = "/data";
// By the machine's number, which is unique in both sites.
std::string HostAddress(size_t machine);

class Machine {
 public:
  struct Plan {
    size_t number = 0, site = 0;
    std::string name;
    std::vector<std::string> flags;  // besides those for its own names and files
    bool has_master_key = false;
  };

  Machine(env::sim::World& world, Share& share, Violations& violations, Plan plan);
  ~Machine();

  const Plan& plan() const { return plan_; }
  env::sim::Host& host() const { return host_; }
  // Null unless the member runs. It stays valid in the turn in which it crashes.
  member::HostView* view() const;

  // Does nothing while it runs, or is held down.
  void Start();
  // It stays down until as many calls of Release.
  void Hold() { ++holds_; }
  void Release();
  // Runs `cairn recover` before each start, until that has succeeded or refused.
  void Recover(std::function<void(bool recovered)> done) { after_recovery_ = std::move(done); }
  bool recovers() const { return after_recovery_ != nullptr; }
  // As `cairn backup --repository`.
  void SaveByHand();

  Link link;
  Era* era = nullptr;
  int cuts = 0;  // from its peers
  std::function<void()> on_switched, on_recovered, on_ended;

 private:
  class Life;

  env::sim::Host& host_;
  Share& share_;
  Violations& violations_;
  const Plan plan_;
  int holds_ = 0;
  bool switches_ = false;  // a crash may make it begin its switch again
  std::function<void(bool)> after_recovery_;
  std::unique_ptr<Life> life_;
};

}  // namespace cairn::sim::sites
