// Replay: feeds the committed log to the model, and so finds out what each write must have answered
// and when each session ended.
#pragma once

#include <map>
#include <utility>

#include "sim/checkers/reference.h"
#include "sim/checkers/violations.h"
#include "sim/counts.h"
#include "sim/zookeeper/model.h"
#include "src/env/time.h"

namespace cairn::sim::zk {

// Whether the command is an expiry, or has a closeSession.
bool EndsSession(std::string_view command);

class Replay {
 public:
  struct Outcome {
    Model::Answer answer;
    int64_t zxid_before = 0, zxid_after = 0;
  };
  struct Session {
    LogIndex opened;
    uint64_t owner = 0;
    env::Time ended = env::Time::Never();  // when a member first knew of it
    bool expired = false;                  // not closed by its client
    std::map<int32_t, Outcome> writes;     // by xid; without those that came too late

    bool alive() const { return ended == env::Time::Never(); }
  };

  Replay(Counts& counts, Violations& violations);

  void Apply(const Committed& entry);

  const Model& model() const { return model_; }
  const std::map<int64_t, Session>& sessions() const { return sessions_; }

 private:
  Session* Alive(int64_t id);
  void Connect(const Committed& entry, std::string_view body, bool open);
  void Requests(const Committed& entry, std::string_view body);
  void Expire(const Committed& entry, std::string_view body);
  void Sweep(std::string_view body);
  void End(const Committed& entry, int64_t id);

  Counts& counts_;
  Violations& violations_;
  Model model_;
  std::map<int64_t, Session> sessions_;
  bool started_ = false;
  std::map<NodeId, std::string> servers_;  // the lines of /zookeeper/config
};

}  // namespace cairn::sim::zk
