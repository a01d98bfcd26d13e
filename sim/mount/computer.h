// Computer: a machine with a mount, its model kernel and some programs. All of them end together
// when the mount is killed.
#pragma once

#include <deque>
#include <memory>
#include <optional>
#include <string>

#include "sim/mount/program.h"
#include "sim/mount/snapshot_reader.h"

namespace cairn::sim::fs {

class Computer {
 public:
  struct Setting {
    PlainTree& tree;
    Violations& violations;
    Counts& counts;
    mount::ClientOptions options;
    Habits habits;
    size_t programs;  // 0: one that surveys the tree
  };

  Computer(env::sim::Host& host, Setting setting) : host_(host), setting_(std::move(setting)) {}

  env::sim::Host& host() { return host_; }
  // Does nothing while the mount runs.
  void Start();
  void Interrupt();
  void StopPrograms();
  void ReclaimRemoved();
  // These three only while it is idle. The programs make no calls of their own before Work.
  void Work();
  void Play(Act act, const std::string& name = "") { life_->programs.front().Play(act, name); }
  void Touch() { life_->programs.front().Touch(); }
  // Beside the programs. Does nothing before the mount has started, or while it reads one.
  void Read(ExpectedSnapshot& snapshot);
  // Drains the journal, and ends the process.
  void Unmount();

  bool running() const { return life_ != nullptr; }
  // It has started, and its programs have ended.
  bool idle() const;
  SessionId session() const { return running() ? life_->device.client().session() : SessionId(); }
  env::Address gateway() const {
    return running() ? life_->device.client().gateway() : env::Address();
  }
  // It rises whenever a member has welcomed the mount, or has refused its session.
  uint64_t greetings() const;
  std::string Describe() const;

 private:
  struct Life {
    Life(env::sim::Process& process, const Setting& setting)
        : device(process, setting.options, setting.tree),
          kernel(device, setting.tree, setting.counts) {}
    ~Life() { device.Unplug(); }

    Device device;
    ModelKernel kernel;
    std::deque<Program> programs;
    std::optional<SnapshotReader> reader;
  };

  void OnStarted(env::sim::Process& process);
  void OnDeath();

  env::sim::Host& host_;
  const Setting setting_;
  bool working_ = false;
  bool stopping_ = false;
  std::unique_ptr<Life> life_;
};

}  // namespace cairn::sim::fs
