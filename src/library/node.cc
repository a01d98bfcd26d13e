// cairn::Node: a node::Driver on the real system, with a thread of its own.
#include "cairn/node.h"

#include <atomic>
#include <future>
#include <mutex>
#include <optional>
#include <set>
#include <thread>
#include <utility>

#include "src/base/log.h"
#include "src/env/posix/address.h"
#include "src/env/posix/real_env.h"
#include "src/library/mailbox.h"
#include "src/library/node/driver.h"
#include "src/library/tls.h"
#include "src/raft/conf_change/conf_change.h"

namespace cairn {
namespace {

// The limit for unanswered calls. Each counts its command and this overhead.
constexpr size_t kMaxUnansweredBytes = 64 << 20;
constexpr size_t kCallOverhead = 512;
constexpr std::chrono::hours kLongest(24);

size_t CostOf(const node::Request& request) {
  const auto* command = std::get_if<node::Command>(&request);
  return kCallOverhead + (command != nullptr ? command->bytes.size() : 0);
}

Reply Invalid(std::string error) { return {Outcome::kInvalid, {}, std::move(error)}; }

Reply CheckMember(uint64_t id, const std::string& address) {
  if (id == 0) return Invalid("0 is not an id: ids begin with 1");
  const auto parsed = env::posix::ParseAddress({address});
  if (parsed.ok() && parsed->port != "0" && address.find("://") == std::string::npos) return {};
  return Invalid("the address '" + address + "' of " + node::NameOf(NodeId(id)) +
                 " is not valid: write host:port, with a port from 1 to 65535");
}

Reply CheckOptions(const NodeOptions& options) {
  if (options.directory.empty()) return Invalid("directory is empty: name one for the node's data");
  if (!options.members.contains(options.id)) {
    return Invalid("members must list this node's own id, " + std::to_string(options.id));
  }
  if (options.members.size() > raft::conf_change::kMaxMembers) {
    return Invalid("members has more than " + std::to_string(raft::conf_change::kMaxMembers));
  }
  std::set<std::string> seen;
  for (const auto& [id, address] : options.members) {
    if (Reply checked = CheckMember(id, address); !checked.ok()) return checked;
    if (!seen.insert(address).second) return Invalid("two members have the address " + address);
  }
  if (options.election_timeout.count() < 10 || options.election_timeout > kLongest) {
    return Invalid("election_timeout must be between 10 ms and a day");
  }
  if (options.request_timeout.count() < 1 || options.request_timeout > kLongest) {
    return Invalid("request_timeout must be between 1 ms and a day");
  }
  return {};
}

Reply CheckCall(const CallOptions& options, std::string_view command = {}) {
  if (command.size() > Node::kMaxCommandBytes) {
    return Invalid("a command has at most " + std::to_string(Node::kMaxCommandBytes) + " bytes");
  }
  if (options.timeout.count() < 0 || options.timeout > kLongest) {
    return Invalid("timeout must be between 0 and a day");
  }
  if ((options.client == 0) != (options.number == 0)) {
    return Invalid("client and number go together: call NewClient, and count from 1");
  }
  return {};
}

node::Command CommandOf(const CallOptions& options, std::string_view command) {
  return {node::Envelope{options.client, options.number, command}.Encode()};
}

}  // namespace

class Node::Impl {
 public:
  Reply Start(const NodeOptions& options, StateMachine& machine) {
    if (real_) return Invalid("a Node starts only once: make a new one");
    real_.emplace();
    std::promise<Reply> started;
    std::future<Reply> reply = started.get_future();
    try {
      thread_ = std::thread(&Impl::Run, this, node::Settings{options}, std::ref(machine),
                            std::move(started));
    } catch (const std::system_error& error) {
      return {Outcome::kFailed, {}, std::string("cannot start a thread: ") + error.what()};
    }
    return reply.get();
  }

  void Stop() {
    if (mailbox_) {
      mailbox_->Close([this] {
        driver_->Stop();
        real_->loop().Stop();
      });
    }
    if (OnOwnThread()) return;
    const std::lock_guard lock(join_mutex_);
    if (thread_.joinable()) thread_.join();
  }

  // Calls from the node's own thread take this way too. So no callback enters the replica again.
  Reply Begin(node::Request request, Done done, env::Duration timeout) {
    if (!done) return Invalid("the callback is missing");
    const size_t cost = CostOf(request);
    if (Reply admitted = Admit(cost); !admitted.ok()) return admitted;
    auto finish = [this, cost, then = std::move(done)](Reply reply) {
      unanswered_bytes_ -= cost;
      then(std::move(reply));
    };
    auto submit = [this, timeout, what = std::move(request), then = std::move(finish)]() mutable {
      driver_->Submit(std::move(what), std::move(then), timeout);
    };
    if (mailbox_->Send(std::move(submit))) return {};
    unanswered_bytes_ -= cost;
    return Stopped();
  }

  Reply Await(node::Request request, env::Duration timeout = {}) {
    if (OnOwnThread()) return Invalid("the node's thread cannot wait for itself: pass a callback");
    const size_t cost = CostOf(request);
    if (Reply admitted = Admit(cost); !admitted.ok()) return admitted;
    std::optional<Reply> reply = mailbox_->Await<Reply>(
        [&](auto answer) { driver_->Submit(std::move(request), std::move(answer), timeout); });
    unanswered_bytes_ -= cost;
    return reply ? *std::move(reply) : Stopped();
  }

  NodeInfo Info() {
    if (OnOwnThread()) return driver_->Info();
    if (mailbox_) {
      auto info =
          mailbox_->Await<NodeInfo>([this](const auto& answer) { answer(driver_->Info()); });
      if (info) return *std::move(info);
    }
    NodeInfo info;
    info.health = end();
    return info;
  }

  bool OnOwnThread() const { return own_thread_ == std::this_thread::get_id(); }

 private:
  void Run(node::Settings settings, StateMachine& machine, std::promise<Reply> started) {
    own_thread_ = std::this_thread::get_id();
    const env::Env plain = real_->env();
    std::unique_ptr<env::Network> secure;
    if (settings.tls) {
      auto wrapped = settings.tls->Wrap(plain);
      if (!wrapped.ok()) {
        own_thread_ = std::thread::id();
        SetEnd(Invalid(wrapped.status().message()));
        return started.set_value(end());
      }
      secure = *std::move(wrapped);
    }
    driver_.emplace(env::Env{plain.executor, plain.files, secure ? *secure : plain.network},
                    std::move(settings), machine);
    const Reply reply = driver_->Start();
    SetEnd(reply.ok() ? Reply{Outcome::kStopped, {}, "the node is stopping"} : reply);
    if (reply.ok()) mailbox_.emplace(real_->loop());
    started.set_value(reply);
    if (reply.ok()) real_->loop().Run();
    SetEnd(driver_->Info().health);
    driver_.reset();
    own_thread_ = std::thread::id();
  }

  // Ok: the cost is counted, and the caller takes it off again.
  Reply Admit(size_t cost) {
    if (!mailbox_) return Stopped();
    if ((unanswered_bytes_ += cost) <= kMaxUnansweredBytes) return {};
    unanswered_bytes_ -= cost;
    return {Outcome::kBusy, {}, "too many calls are unanswered: wait for some of them"};
  }

  Reply Stopped() { return {Outcome::kStopped, {}, end().error}; }
  Reply end() {
    const std::lock_guard lock(end_mutex_);
    return end_;
  }
  void SetEnd(Reply why) {
    const std::lock_guard lock(end_mutex_);
    end_ = std::move(why);
  }

  std::optional<env::posix::RealEnv> real_;
  std::optional<library::Mailbox> mailbox_;  // from a successful start on
  std::optional<node::Driver> driver_;       // belongs to the node's thread
  std::atomic<std::thread::id> own_thread_;
  std::atomic<size_t> unanswered_bytes_ = 0;

  std::mutex end_mutex_;
  Reply end_{Outcome::kStopped, {}, "the node was not started"};  // why no mailbox takes a call

  std::mutex join_mutex_;
  std::thread thread_;
};

Node::Node() : impl_(std::make_unique<Impl>()) {}

Node::~Node() {
  CHECK(!impl_->OnOwnThread(), "a node cannot be destroyed in one of its callbacks");
  Stop();
}

Reply Node::Start(const NodeOptions& options, StateMachine& machine) {
  Reply checked = CheckOptions(options);
  return checked.ok() ? impl_->Start(options, machine) : checked;
}

void Node::Stop() { impl_->Stop(); }

Reply Node::Propose(std::string_view command) { return Propose(CallOptions(), command); }

Reply Node::Read(Reader reader) { return Read(CallOptions(), std::move(reader)); }

Reply Node::ReadStale(Reader reader) {
  return impl_->Await(node::Read{std::move(reader), /*stale=*/true});
}

Reply Node::Propose(std::string_view command, Done done) {
  return Propose(CallOptions(), command, std::move(done));
}

Reply Node::Read(Reader reader, Done done) {
  return Read(CallOptions(), std::move(reader), std::move(done));
}

Reply Node::Propose(const CallOptions& options, std::string_view command) {
  Reply checked = CheckCall(options, command);
  return checked.ok() ? impl_->Await(CommandOf(options, command), options.timeout) : checked;
}

Reply Node::Read(const CallOptions& options, Reader reader) {
  Reply checked = CheckCall(options);
  return checked.ok() ? impl_->Await(node::Read{std::move(reader)}, options.timeout) : checked;
}

Reply Node::Propose(const CallOptions& options, std::string_view command, Done done) {
  if (Reply checked = CheckCall(options, command); !checked.ok()) return checked;
  return impl_->Begin(CommandOf(options, command), std::move(done), options.timeout);
}

Reply Node::Read(const CallOptions& options, Reader reader, Done done) {
  if (Reply checked = CheckCall(options); !checked.ok()) return checked;
  return impl_->Begin(node::Read{std::move(reader)}, std::move(done), options.timeout);
}

Reply Node::NewClient(uint64_t* client) {
  Reply reply = impl_->Await(node::NewClient{});
  *client = reply.ok() ? std::stoull(reply.value) : 0;
  return reply;
}

Reply Node::AddLearner(uint64_t id, std::string_view address) {
  const node::Change change{node::Change::Kind::kAddLearner, NodeId(id), std::string(address)};
  Reply checked = CheckMember(id, change.address);
  return checked.ok() ? impl_->Await(change) : checked;
}

Reply Node::Promote(uint64_t id) {
  return impl_->Await(node::Change{node::Change::Kind::kPromote, NodeId(id)});
}

Reply Node::Remove(uint64_t id) {
  return impl_->Await(node::Change{node::Change::Kind::kRemove, NodeId(id)});
}

Reply Node::ChangeAddress(uint64_t id, std::string_view address) {
  const node::Change change{node::Change::Kind::kMove, NodeId(id), std::string(address)};
  Reply checked = CheckMember(id, change.address);
  return checked.ok() ? impl_->Await(change) : checked;
}

Reply Node::TransferLeadership(uint64_t id) { return impl_->Await(node::Transfer{NodeId(id)}); }

Reply Node::TakeSnapshot() { return impl_->Await(node::TakeSnapshot{}); }

NodeInfo Node::Info() { return impl_->Info(); }

void SetLogger(LogLevel least, std::function<void(LogLevel, std::string_view line)> logger) {
  static_assert(static_cast<int>(LogLevel::kError) == static_cast<int>(log::Level::kError));
  log::Sink sink;
  if (logger) {
    sink = [write = std::move(logger)](log::Level level, std::string_view message,
                                       std::span<const log::Field> fields) {
      std::string line(message);
      for (const log::Field& field : fields)
        line += " " + std::string(field.key) + "=" + field.value;
      write(static_cast<LogLevel>(level), line);
    };
  }
  log::SetSink(std::move(sink), static_cast<log::Level>(least));
}

}  // namespace cairn
