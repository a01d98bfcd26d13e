// The ready node: Raft with its log on disk, its network and its timers. You write a StateMachine,
// and a group of Nodes keeps equal copies of it. docs/using/library.md is the tutorial, and
// docs/using/library.md#the-ready-node the reference.
//
// Threads:
//
//   - A Node has one thread, the *node's thread*. The state machine, readers and all callbacks run
//     there, one at a time. So a state machine needs no lock. While they run, the node does nothing
//     else, so they must not block.
//   - Any thread may call a Node. Only Start and the destructor must not overlap with calls from
//     your other threads.
//   - The node's thread cannot wait for itself. There, calls that would wait return kInvalid; use
//     those that take a Done.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <iosfwd>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace cairn {

class StreamingStateMachine;
class Tls;

// The state that is replicated. It must be empty when a Node starts with it. The node rebuilds it
// from the newest snapshot and the log. An exception from one of these functions stops the node.
class StateMachine {
 public:
  virtual ~StateMachine() = default;
  // Applies a committed command, and returns the answer for its proposer. Every node applies the
  // same commands in the same order. So use nothing but the arguments and the state: no clock, no
  // random numbers. `index` is the command's place in the log; it rises, with gaps.
  virtual std::string Apply(uint64_t index, std::string_view command) = 0;
  // Returns the whole state as bytes.
  virtual std::string Snapshot() = 0;
  // Replaces the whole state by one that Snapshot has returned, here or on another node.
  virtual void Restore(std::string_view snapshot) = 0;

  // For the node, which must work without RTTI.
  virtual StreamingStateMachine* AsStreamingStateMachine() { return nullptr; }
};

// For a state that is too large to be copied. Its snapshots are streams, and are saved while
// commands go on. Nodes with either kind of state machine can read each other's snapshots.
class StreamingStateMachine : public StateMachine {
 public:
  // Writes a state. It runs at most once, on another thread, and must not call the node. The stream
  // throws if the disk fails or the node stops; let that pass.
  using Saver = std::function<void(std::ostream& to)>;

  // Returns a saver of the present state, which later commands must not change. It should be quick:
  // share the parts of the state, and copy a part before Apply changes it. The saver is destroyed on
  // the node's thread, before the next Freeze or Load.
  virtual Saver Freeze() = 0;
  // Replaces the whole state by one that a saver has written. The bytes are verified already.
  virtual void Load(std::istream& from) = 0;

  // The same with strings. The node does not call these two.
  std::string Snapshot() final;
  void Restore(std::string_view snapshot) final;
  StreamingStateMachine* AsStreamingStateMachine() final { return this; }
};

// How a call has ended. After every failure but kUnknown, it has had no effect and never will.
enum class Outcome {
  kOk = 0,
  kUnknown = 1,      // it may have taken effect, or may still do so, at most once
  kUnavailable = 2,  // no majority was reached in time
  kBusy = 3,         // too many calls are unanswered
  kRefused = 4,      // the group's present state does not allow it
  kInvalid = 5,      // a wrong argument or option
  kStopped = 6,      // the node does not run
  kDamaged = 7,      // the data directory is damaged
  kFailed = 8,       // the disk, the system or your own code has failed
};

struct [[nodiscard]] Reply {
  Outcome outcome = Outcome::kOk;
  std::string value = {};  // what Apply or the reader has returned
  std::string error = {};  // for people; empty if ok()

  bool ok() const { return outcome == Outcome::kOk; }
};

struct MemberInfo {
  uint64_t id = 0;
  std::string address;
  bool voter = false;  // otherwise a learner
};

// A voter or learner, as its leader sees it.
struct FollowerInfo {
  uint64_t id = 0;
  uint64_t match_index = 0;  // it is known to have the log up to here on its disk
  uint64_t lag = 0;          // the entries of the leader's log beyond that
  bool connected = false;
  bool needs_snapshot = false;  // the leader's log is cut beyond what it has
};

// What one node knows. The group may be further.
struct NodeInfo {
  uint64_t leader = 0;  // 0: none is known
  uint64_t term = 0;
  uint64_t commit_index = 0;
  uint64_t applied_index = 0;
  uint64_t snapshot_index = 0;  // the newest durable snapshot covers the log up to here
  uint64_t first_index = 0;     // the log is cut below it
  bool voting = false;  // false for a learner, and while a node that began without data catches up
  std::vector<MemberInfo> members;
  Reply health;                              // why the node has stopped; ok() while it runs
  std::vector<FollowerInfo> followers = {};  // only at the leader
};

struct NodeOptions {
  // Not 0. The id of a removed member cannot be used again.
  uint64_t id = 0;
  // The data directory, for this node alone. It is created if it is missing.
  std::string directory = {};
  // The address, "host:port", of each member, this node included. Nodes without data found a new
  // group once all of these run, with the same ids. If one of these is in a group already, they
  // join that when it calls them. From then on the log says who is a member, and this only
  // overrides addresses.
  std::map<uint64_t, std::string> members = {};
  // Where to listen, if not at this node's address in `members`.
  std::string listen = {};
  // A name that the directory and the other members must have too. Groups that were founded apart
  // do not mix even with the same name.
  std::string group = {};

  // A follower that hears no leader for this long starts an election. A leader sends ten heartbeats
  // in this time.
  std::chrono::milliseconds election_timeout{1000};
  // Calls that need the other nodes give up after this time.
  std::chrono::milliseconds request_timeout{5000};
  // A snapshot is taken when the log has grown by this much, and by the last snapshot's size.
  uint64_t snapshot_after_bytes = 64 << 20;

  // Runs when the leader, the role or the members have changed, and when the node has stopped. It
  // must not throw.
  std::function<void(const NodeInfo&)> on_change = {};

  // From MakeTls in cairn/tls.h. Null: plain TCP.
  std::shared_ptr<const Tls> tls = {};
};

struct CallOptions {
  // In place of request_timeout, unless it is 0. The node looks at the time with each heartbeat.
  std::chrono::milliseconds timeout{0};
  // For Propose: an id from NewClient, and a number that rises with each of its commands, from 1.
  // A command that is repeated with the same two is applied once, and gets its first answer again.
  uint64_t client = 0;
  uint64_t number = 0;
};

class Node {
 public:
  // Looks at the state machine, and changes nothing. An exception fails this read alone.
  using Reader = std::function<std::string()>;
  // Gets the end of a call that does not wait. It must not throw.
  using Done = std::function<void(Reply)>;

  static constexpr size_t kMaxCommandBytes = 4 << 20;

  Node();
  Node(const Node&) = delete;
  Node& operator=(const Node&) = delete;
  // Stops the node. Do not destroy a node on its own thread.
  ~Node();

  // Locks the directory, restores the newest snapshot and listens. It does not wait for the other
  // nodes. `machine` must live until the node is stopped. A Node starts at most once.
  Reply Start(const NodeOptions& options, StateMachine& machine);
  // Ends all calls, and releases directory and port. No callback runs after it has returned. On the
  // node's thread it only begins all that.
  void Stop();

  // Replicates a command, from any node. Ok: it is durable on a majority and applied here.
  Reply Propose(std::string_view command);
  // A linearizable read, from any node. `reader` runs once the state holds every command that any
  // node acknowledged before this call.
  Reply Read(Reader reader);
  // Runs `reader` on the present state, however old. It needs no other node.
  Reply ReadStale(Reader reader);

  // These two do not wait. Ok: `done` runs exactly once, never inside the call. Otherwise it never
  // runs. Calls that are unanswered at the same time may take effect in any order.
  Reply Propose(std::string_view command, Done done);
  Reply Read(Reader reader, Done done);

  // The same four with options.
  Reply Propose(const CallOptions& options, std::string_view command);
  Reply Read(const CallOptions& options, Reader reader);
  Reply Propose(const CallOptions& options, std::string_view command, Done done);
  Reply Read(const CallOptions& options, Reader reader, Done done);
  // Makes an id for CallOptions::client, which is valid at all nodes.
  Reply NewClient(uint64_t* client);

  // Changes of the members, from any node. A learner gets all commands, but does not vote. Promote
  // waits for it to catch up, and makes it a voter. A removed node stops.
  Reply AddLearner(uint64_t id, std::string_view address);
  Reply Promote(uint64_t id);
  Reply Remove(uint64_t id);
  // Records a member's new address, before or after the member is started there. From then on that
  // address comes first on all nodes, whatever their options say.
  Reply ChangeAddress(uint64_t id, std::string_view address);

  // At the leader: hands leadership to the voter `id`, or with 0 to any other.
  Reply TransferLeadership(uint64_t id);

  // Waits until a durable snapshot has all that this node has applied, however long that takes.
  Reply TakeSnapshot();

  NodeInfo Info();

 private:
  class Impl;
  std::unique_ptr<Impl> impl_;
};

enum class LogLevel { kDebug = 0, kInfo = 1, kWarning = 2, kError = 3 };

// Sends the log lines of all nodes in this process, from `least` up, to `logger`. It may run on
// several threads at once, and must not call a node. Set it while no node runs. Without one,
// warnings and errors go to stderr.
void SetLogger(LogLevel least, std::function<void(LogLevel, std::string_view line)> logger);

}  // namespace cairn
