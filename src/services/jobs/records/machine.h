// Machine: applies the command of jobs in the store `files`, and passes all others on to that store's
// own machine.
#pragma once

#include <compare>
#include <cstdint>
#include <functional>
#include <memory>
#include <utility>

#include "src/cluster/apply/kind_applier.h"

namespace cairn::alarm {
class Alarms;
}
namespace cairn::lease {
class Lessor;
}

namespace cairn::jobs {

// Names a record that an entry has written or deleted. A job sorts before its tasks.
struct RecordChange {
  enum Kind : uint8_t { kJob, kMap, kReduce };

  uint64_t job = 0;
  Kind kind = kJob;
  uint32_t index = 0;

  friend auto operator<=>(const RecordChange&, const RecordChange&) = default;
};

class Machine : public apply::KindApplier {
 public:
  // `files` comes from objects::NewMachine. The others outlive the machine.
  static std::unique_ptr<Machine> Make(std::unique_ptr<apply::KindApplier> files,
                                       const lease::Lessor& lessor, const alarm::Alarms& alarms);

  // It is called when the entry is visible, and should only note the change. Null removes it.
  virtual void SetObserver(std::function<void(const RecordChange&)> observer) = 0;
};

}  // namespace cairn::jobs
