// For tests: a state machine that applies everything at once and keeps only its position. Tests
// override what they look at.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "src/replication/replica/state_machine.h"

namespace cairn::replica {

class SimpleMachine : public StateMachine {
 public:
  Reply Apply(raft::EntryId id, std::string_view, bool) override {
    applied_ = id;
    return std::string("done");
  }
  Reply Continue() override { return std::nullopt; }
  Result<std::string> ApplyConf(raft::EntryId id, const raft::ConfState&, std::string_view,
                                bool) override {
    applied_ = id;
    return std::string("done");
  }
  void Skip(raft::EntryId id) override { applied_ = id; }
  raft::EntryId applied() const override { return applied_; }
  raft::EntryId durable() const override { return durable_; }
  void Flush() override { ++flushes; }
  bool overloaded() const override { return is_overloaded; }

  // As after a restart with everything up to `id`.
  void StartAt(raft::EntryId id) { applied_ = durable_ = id; }
  void BecomeDurable() { durable_ = applied_; }

  bool is_overloaded = false;
  int flushes = 0;

 protected:
  raft::EntryId applied_, durable_;
};

}  // namespace cairn::replica
