// State: all that the commands of ZooKeeper's store change. Job: a command that changes it in
// steps.
#pragma once

#include <array>
#include <cstdint>
#include <string>

#include "src/cluster/apply/context.h"
#include "src/services/zookeeper/machine/ensemble.h"
#include "src/services/zookeeper/machine/rights.h"
#include "src/services/zookeeper/machine/sessions.h"
#include "src/services/zookeeper/tree/tree.h"

namespace cairn::zookeeper {

class State {
 public:
  struct Numbers {
    TreeTotals tree;
    int64_t importer = 0;  // the session of the import that is open; 0: none is
    friend bool operator==(const Numbers&, const Numbers&) = default;
  };

  State(mvcc::Store& store, lease::Lessor& lessor)
      : tree(store, numbers.tree), sessions(tree, lessor) {}

  Status Load(const mvcc::Store& store);
  void SaveEnsemble();
  // Ends each entry that has begun the tree's transaction.
  void EndEntry(apply::Context& context);
  // As of the last whole entry.
  const Numbers& saved() const { return saved_; }

  Numbers numbers;
  Rights rights;
  Ensemble ensemble;
  Tree tree;
  Sessions sessions;
  std::array<std::string, 16> next_keys;  // a member only to avoid allocations

 private:
  Numbers saved_;
};

// Members may cut a job into different slices. Its steps are the same on all of them.
class Job : public apply::LongWork {
 public:
  explicit Job(State& state) : state_(state) {}
  replica::StateMachine::Reply Go(apply::Context& context) final;

 protected:
  // Does a little work. False: the job is finished.
  virtual bool Step() = 0;

  State& state_;
  std::string reply_;
};

}  // namespace cairn::zookeeper
