#include "sim/zookeeper/program.h"

namespace cairn::sim::zk {

Program::Program(const Setting& setting)
    : setting_(setting), client_(setting.process.env(), ClientOptions()) {}

zookeeper::Client::Options Program::ClientOptions() {
  zookeeper::Client::Options options = setting_.client;
  options.on_state = [this](zookeeper::Client::State) { Restart(); };
  options.on_event = [this](zookeeper::EventType, const std::string&) { OnEvent(); };
  return options;
}

void Program::Restart() {
  ++attempt_;
  Release();
  if (client_.connected()) Begin();
}

void Program::Ask(const zookeeper::Call& call, std::function<void(const Reply&)> then) {
  client_.Send(call, [this, attempt = attempt_, next = std::move(then)](const Reply& reply) {
    if (attempt == attempt_ && !reply.lost()) next(reply);
  });
}

void Program::AskAndRestart(const zookeeper::Call& call) {
  Ask(call, [this](const Reply&) { Restart(); });
}

void Program::List(std::string_view folder, bool watch,
                   std::function<void(const std::vector<std::string>&)> then) {
  Ask(call::GetChildren(folder, watch), [this, folder, next = std::move(then)](const Reply& reply) {
    if (!reply.ok()) return AskAndRestart(call::Create(folder, ""));
    zookeeper::JuteReader reader(reply.body);
    next(ReadSortedNames(reader));
  });
}

void Program::Wait(env::Duration longest, std::function<void()> then) {
  const env::Time at = setting_.process.Now() + env::sim::Upto(random(), longest);
  setting_.process.Schedule(at, [this, attempt = attempt_, next = std::move(then)] {
    if (attempt == attempt_) next();
  });
}

void Program::Hold(std::string_view what, env::Duration longest, zookeeper::Call release) {
  hold_ = {what, session(), now(), now()};
  ++setting_.rounds;
  Wait(longest, [this, call = std::move(release)] {
    Release();
    Ask(call, [this](const Reply&) { RestartSoon(); });
  });
}

void Program::Release() {
  if (!hold_) return;
  hold_->to = now();
  setting_.ledger.holds.push_back(*hold_);
  hold_.reset();
}

}  // namespace cairn::sim::zk
