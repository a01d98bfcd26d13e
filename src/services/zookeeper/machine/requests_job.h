// RequestsJob: carries out the writes of one connection. Each request is decided by itself, and has
// a zxid of its own if it passes.
#pragma once

#include <cstdint>
#include <string>

#include "src/services/zookeeper/machine/commands.h"
#include "src/services/zookeeper/machine/state.h"

namespace cairn::zookeeper {

// Whether such a request belongs in a RequestsCommand.
bool IsWrite(Op op);
// Whether a write does more than delete, check or end something.
bool AddsData(const Request& request);

class RequestsJob final : public Job {
 public:
  struct Terms {
    bool reply_wanted = false;
    bool no_space = false;  // the alarm is raised
  };
  // `command` must outlive the job. Its connection must own the session.
  RequestsJob(State& state, const RequestsCommand& command, Terms terms);

 private:
  enum class Stage : uint8_t { kNext, kMulti, kWriting, kClosing };
  struct Multi {
    size_t operations = 0;
    size_t passed = 0;
    Error error = Error::kOk;  // of the first operation that has not passed
  };

  bool Step() override;
  void BeginRequest();
  void PrefetchNodes();
  void DoSingle(Op op);
  void DoNextOfMulti();
  void FailMulti();
  Error DoImportControl(Op op);
  Error Do(const Operation& operation);
  void WriteResult(Op op);
  // Ends the request without a change of the nodes.
  void Abandon(Error error);
  void Answer(Error error);
  bool imports() const { return state_.numbers.importer == command_.session; }

  const RequestsCommand& command_;
  const Terms terms_;
  const Author author_;
  JuteReader frames_;
  size_t prefetched_ = 0;  // how many of those frames
  Stage stage_ = Stage::kNext;
  // Of the present request:
  int32_t xid_ = 0;
  JuteReader body_{{}};
  Multi multi_;
  std::string result_;
};

}  // namespace cairn::zookeeper
