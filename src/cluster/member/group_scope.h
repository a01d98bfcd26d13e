// GroupScope: the executor and the sender of one open group. They pass everything on to those of
// the process. After Close, no task or timer that went through the scope runs any more. So the
// parts of a group can be destroyed at any point, as if their process had died.
//
// The other ways into a group end with their owners: a destroyed Worker drops its completions, and
// so does Wal::Close.
#pragma once

#include <memory>
#include <span>
#include <string_view>
#include <utility>

#include "src/env/executor.h"
#include "src/net/transport/transport.h"

namespace cairn::member {

class GroupScope final : public env::Executor, public transport::Sender {
 public:
  explicit GroupScope(env::Executor& process) : process_(process) {}
  GroupScope(const GroupScope&) = delete;
  GroupScope& operator=(const GroupScope&) = delete;
  ~GroupScope() override { Close(); }

  // Null, as initially: all frames are lost.
  void SendThrough(transport::Sender* sender) { sender_ = sender; }
  // Runs before each frame.
  void SetSendObserver(env::Task observer) { send_observer_ = std::move(observer); }
  void Close() {
    *open_ = false;
    sender_ = nullptr;
    send_observer_ = nullptr;
  }
  // Wraps `callback` for somebody outside the group. It does nothing after Close.
  template <class Callback>
  auto Guard(Callback callback) const {
    return [open = open_, callback = std::move(callback)](auto&&... arguments) mutable {
      if (*open) callback(std::forward<decltype(arguments)>(arguments)...);
    };
  }

  env::Time Now() const override { return process_.Now(); }
  env::Time NowExact() const override { return process_.NowExact(); }
  env::Time BootTime() const override { return process_.BootTime(); }
  int64_t UnixNanos() const override { return process_.UnixNanos(); }
  void Post(env::Task task) override { process_.Post(Own(std::move(task))); }
  void AtTurnEnd(env::Task task) override { process_.AtTurnEnd(Own(std::move(task))); }
  env::TimerId Schedule(env::Time at, env::Task task) override {
    return process_.Schedule(at, Own(std::move(task)));
  }
  bool Cancel(env::TimerId id) override { return process_.Cancel(id); }
  std::unique_ptr<env::Worker> NewWorker(std::string_view name, env::Priority priority) override {
    return process_.NewWorker(name, priority);
  }
  Random& random() override { return process_.random(); }
  void FillSecret(std::span<char> bytes) override { process_.FillSecret(bytes); }
  env::Lane lane() const override { return process_.lane(); }
  env::Executor& loop() override { return process_.loop(); }
  env::Task Scoped(env::Task task) override { return process_.Scoped(Own(std::move(task))); }
  bool IsCurrent() const override { return process_.IsCurrent(); }

  bool Send(NodeId to, transport::Channel channel, transport::Frame frame) override {
    if (send_observer_) send_observer_();
    return sender_ != nullptr && sender_->Send(to, channel, std::move(frame));
  }
  void Flush() override {
    if (sender_ != nullptr) sender_->Flush();
  }

 private:
  env::Task Own(env::Task task) const { return Guard(std::move(task)); }

  env::Executor& process_;
  transport::Sender* sender_ = nullptr;
  env::Task send_observer_;
  const std::shared_ptr<bool> open_ = std::make_shared<bool>(true);
};

}  // namespace cairn::member
