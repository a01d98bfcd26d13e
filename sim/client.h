// Clients: each sends one request at a time to some member, and records what it asked and what it
// heard. It never repeats a request; one with unknown outcome stays open in the history.
//
// The clients take the place of the front end: they post requests to the member's loop and get
// answers there. An answer counts only once it has left the member, so a member that dies first has
// said nothing.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "proto/etcd/rpc.pb.h"
#include "sim/checkers/history.h"
#include "sim/cluster.h"

namespace cairn::sim {

class Clients {
 public:
  Clients(env::sim::World& world, Cluster& cluster, const RunOptions& options,
          GroupId group = kFirstGroup);

  // Starts every client. They continue until Stop.
  void Start();
  // Sends no new requests.
  void Stop() { stopped_ = true; }
  // While this is on, only leases are kept alive.
  void SetResting(bool on) { resting_ = on; }
  bool Idle() const { return busy_ == 0; }
  // Reads every key at every member, one after another. Returns false if a read did not succeed by
  // `deadline`.
  bool ReadEverything(env::Time deadline);

  const History& history() const { return history_; }
  std::vector<std::string> keys() const;
  // Whether each client had at least this many successful requests since the last ResetProgress.
  bool AllMadeProgress(size_t least) const;
  void ResetProgress();

 private:
  struct Client {
    size_t number = 0;
    size_t member = 0;
    size_t progress = 0;
    uint64_t request = 0;  // the pending one; answers to earlier requests are ignored
    // Not 0: this client only keeps this lease alive.
    int64_t lease = 0;
    int64_t ttl = 0;
    env::Time keep_until = {};
    // The values that it last read or wrote. Its swaps expect these.
    std::map<std::string, Value> known = {};
  };
  struct Answer {
    Outcome outcome = Outcome::kUnknown;
    std::string error;
    int64_t revision = 0;
    bool succeeded = false;
    std::map<std::string, Found> found = {};
    std::string reply = {};
    int64_t ttl = 0;
  };

  void Next(Client& client);
  void Think(Client& client);
  size_t Invoke(Operation drawn);
  Operation Draw(Client& client);
  void DrawLeaseOrCompact(uint64_t dice, Operation* op);
  int64_t SomePastRevision();
  size_t KeptAlive() const;  // the number of leases that clients keep alive
  Operation KeepAlive(const Client& client);
  void MaybeKeep(const Operation& granted);
  // Builds the command of an operation that writes, without the tag.
  void MakeRequest(Operation* op);
  etcdserverpb::TxnRequest Swap(const Operation& op);
  void Ask(Client& client, size_t number, absl::AnyInvocable<void()> then);
  void Watch(const Client& client, uint64_t request, size_t member, uint64_t serial,
             env::Time give_up, const std::function<void(const char* why)>& lose);
  void AskMember(env::sim::Process& process, member::GroupMember& member, const Operation& op,
                 absl::AnyInvocable<void(Answer)> answer);
  static Result<std::string> LateAnswer(env::sim::Process& process, member::GroupMember& member);
  void Propose(env::sim::Process& process, member::GroupMember& member, const Operation& op,
               absl::AnyInvocable<void(Answer)> answer);
  void Read(env::sim::Process& process, member::GroupMember& member, const Operation& op,
            absl::AnyInvocable<void(Answer)> answer);
  static Answer FromError(const Status& status);
  static Answer Decode(const Operation& op, const std::string& bytes);
  void Record(Client& client, size_t number, Answer answer);

  env::sim::World& world_;
  Cluster& cluster_;
  const RunOptions& options_;
  const GroupId group_;
  Random random_;
  History history_;
  std::vector<std::unique_ptr<Client>> clients_;
  Value last_value_ = 0;
  std::vector<int64_t> leases_;   // all leases that were granted
  int64_t highest_revision_ = 1;  // the highest that any client heard of
  // The revision that wrote a value, as far as clients heard.
  std::map<Value, int64_t> revision_of_;
  std::vector<std::shared_ptr<absl::AnyInvocable<void()>>> readers_;
  size_t busy_ = 0;  // the number of clients that wait for an answer
  uint64_t last_request_ = 0;
  bool stopped_ = false;
  bool resting_ = false;
};

}  // namespace cairn::sim
