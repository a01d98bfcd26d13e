// MemberJob: a background job of a member whose passes block, on a thread of their own.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "src/cluster/background/runner.h"
#include "src/operations/backups/wiring/own_cluster.h"

namespace cairn::backup {

class MemberJob {
 public:
  // What a pass learns of its member when it begins, and what it asks for.
  struct Turn {
    bool has_leader = false;
    bool leads = false;                       // the default store
    size_t rank = 0;                          // how many members have lower ids
    std::optional<env::Duration> pause = {};  // until the next pass; otherwise the usual backoff
  };
  using Pass = std::function<Status(Cluster&, Turn&)>;

  // `before_pass` runs on the first group's loop, and may be null.
  MemberJob(const frontend::Process& process, std::string name, Pass pass,
            std::function<void()> before_pass = nullptr);
  // Ends the pass, and waits for it.
  ~MemberJob() { cluster_.Stop(); }

  // The same, without waiting.
  void Stop();
  // Ends the pass without waiting, and begins the next one as soon as that is over.
  void Restart();
  // Begins the next pass now, or as soon as the present one is over.
  void Wake();
  void Describe(cairnpb::Vitals* vitals) const;

 private:
  env::Routine<Status> Run(background::Job& job);

  member::HostView& host_;
  OwnCluster cluster_;
  const Pass pass_;
  const std::function<void()> before_pass_;
  Turn turn_;
  bool stopped_ = false, woken_ = false;
  const std::unique_ptr<env::Worker> worker_;
  background::Runner runner_;
  background::Job job_;
};

}  // namespace cairn::backup
