#include "sim/client.h"

#include <algorithm>

#include "sim/checkers/operation_tag.h"
#include "sim/transactions.h"
#include "src/services/etcd/state/txn/txn_answer.h"
#include "src/services/etcd/wiring/store_kind.h"
#include "src/store/command/command.h"
#include "src/store/lease/query.h"

namespace cairn::sim {

using env::Duration;
using env::milliseconds;
using env::sim::Process;

namespace {

Found FromKeyValue(const mvccpb::KeyValue& kv) {
  return {ParseValue(kv.value()), kv.mod_revision(), kv.version()};
}

}  // namespace

Clients::Clients(env::sim::World& world, Cluster& cluster, const RunOptions& options, GroupId group)
    : world_(world),
      cluster_(cluster),
      options_(options),
      group_(group),
      random_(world.random().Fork()) {
  for (size_t i = 0; i < options.clients; ++i) {
    clients_.push_back(
        std::make_unique<Client>(Client{.number = i, .member = i % options.members}));
  }
}

std::vector<std::string> Clients::keys() const {
  std::vector<std::string> keys;
  keys.reserve(options_.keys);
  for (size_t i = 0; i < options_.keys; ++i) keys.push_back(KeyName(i));
  return keys;
}

void Clients::Start() {
  stopped_ = false;
  for (const auto& client : clients_) Think(*client);
}

bool Clients::AllMadeProgress(size_t least) const {
  return std::all_of(clients_.begin(), clients_.end(),
                     [&](const auto& c) { return c->progress >= least || c->lease != 0; });
}

void Clients::ResetProgress() {
  for (const auto& client : clients_) client->progress = 0;
}

void Clients::Think(Client& client) {
  if (client.lease != 0) {
    if (world_.now() >= client.keep_until) return;
    // Like etcd's clients, after a third of its time. Sometimes later, so that the log holds less
    // than the full time.
    const uint64_t thousandths = random_.Chance(0.5) ? 333 : random_.Between(300, 900);
    world_.After(milliseconds(client.ttl * static_cast<int64_t>(thousandths)),
                 [this, &client] { Next(client); });
    return;
  }
  const auto time = random_.Below(static_cast<uint64_t>(options_.think_time_max.count()) + 1);
  world_.After(Duration(time), [this, &client] { Next(client); });
}

void Clients::Next(Client& client) {
  if (stopped_) return;
  if (resting_ && client.lease == 0) return Think(client);
  if (random_.Chance(0.1)) client.member = cluster_.AnyMember(random_, group_);
  const size_t number = Invoke(client.lease == 0 ? Draw(client) : KeepAlive(client));
  Ask(client, number, [this, &client] { Think(client); });
}

size_t Clients::Invoke(Operation drawn) {
  const size_t number = history_.Invoke(std::move(drawn));
  Operation& op = history_.at(number);
  op.asked_at = world_.now().since_start.count();
  if (op.writes()) {
    if (op.kind == OpKind::kGrant) op.lease = static_cast<int64_t>(number) + 1;
    MakeRequest(&op);
    TagOperation(number, &op.request);
  }
  return number;
}

Operation Clients::KeepAlive(const Client& client) {
  Operation op;
  op.client = client.number;
  op.member = client.member;
  op.kind = OpKind::kKeepAlive;
  op.lease = client.lease;
  return op;
}

// Some leases are kept alive for a while, each by its own client.
void Clients::MaybeKeep(const Operation& granted) {
  leases_.push_back(granted.lease);
  if (!random_.Chance(0.6)) return;
  clients_.push_back(std::make_unique<Client>(Client{.number = clients_.size(),
                                                     .member = granted.member,
                                                     .lease = granted.lease,
                                                     .ttl = granted.ttl}));
  clients_.back()->keep_until = world_.now() + milliseconds(random_.Below(10'000));
  Think(*clients_.back());
}

size_t Clients::KeptAlive() const {
  return static_cast<size_t>(std::ranges::count_if(clients_, [&](const auto& client) {
    return client->lease != 0 && world_.now() < client->keep_until;
  }));
}

Operation Clients::Draw(Client& client) {
  Operation op;
  op.client = client.number;
  op.member = client.member;
  // Keeps some leases alive at any time, so that a leader may be cut off while it handles a request
  // for one.
  if (KeptAlive() < 2 && random_.Chance(0.3)) {
    op.kind = OpKind::kGrant;
    op.ttl = 1;
    return op;
  }
  // Sometimes reads at one member what was written at another.
  const bool elsewhere = random_.Chance(0.4);
  const size_t other = cluster_.AnyMember(random_, group_);
  op.key = KeyName(random_.Below(options_.keys));
  const uint64_t dice = random_.Below(100);
  if (dice < 25) {
    op.kind = OpKind::kPut;
    if (!leases_.empty() && random_.Chance(0.3)) {
      // Keys that may disappear with their lease have separate names.
      op.key = "l" + std::to_string(random_.Below(3));
      op.lease = leases_[leases_.size() - 1 - random_.Below(std::min<size_t>(leases_.size(), 5))];
    }
  } else if (dice < 41) {
    op.kind = OpKind::kGet;
  } else if (dice < 47) {
    op.kind = OpKind::kDelete;
  } else if (dice < 63) {
    op.kind = OpKind::kSwap;
    op.expected = client.known[op.key];
  } else if (dice < 78) {
    op.kind = OpKind::kTxn;
    op.key.clear();
  } else if (dice < 84) {
    DrawLeaseOrCompact(dice, &op);
  } else {
    op.kind = dice < 92 ? OpKind::kRange : dice < 96 ? OpKind::kPast : OpKind::kStale;
    op.range_end = random_.Chance(0.5) ? "l" : "m";
    if (op.kind == OpKind::kPast) op.at = SomePastRevision();
  }
  if (op.kind == OpKind::kPut || op.kind == OpKind::kSwap) op.argument = ++last_value_;
  if (op.reads() && elsewhere) op.member = other;
  return op;
}

int64_t Clients::SomePastRevision() {
  return std::max<int64_t>(1, highest_revision_ - static_cast<int64_t>(random_.Below(40)));
}

void Clients::DrawLeaseOrCompact(uint64_t dice, Operation* op) {
  op->key.clear();
  if (dice % 3 == 0) {
    op->kind = OpKind::kCompact;
    op->at = SomePastRevision();
  } else if (dice % 3 == 1 || leases_.empty()) {
    op->kind = OpKind::kGrant;
    op->ttl = static_cast<int64_t>(random_.Chance(0.2) ? 6 : random_.Between(1, 3));
  } else {
    op->kind = OpKind::kRevoke;
    op->lease = leases_[random_.Below(leases_.size())];
  }
}

void Clients::MakeRequest(Operation* op) {
  const auto encode = [&](command::Kind kind, const auto& message) {
    command::Encode(kind, message.SerializeAsString(), &op->request);
  };
  if (op->kind == OpKind::kCompact) {
    etcdserverpb::CompactionRequest compact;
    compact.set_revision(op->at);
    encode(command::Kind::kCompact, compact);
  } else if (op->kind == OpKind::kGrant) {
    etcdserverpb::LeaseGrantRequest grant;
    grant.set_id(op->lease);
    grant.set_ttl(op->ttl);
    encode(command::Kind::kLeaseGrant, grant);
  } else if (op->kind == OpKind::kRevoke) {
    etcdserverpb::LeaseRevokeRequest revoke;
    revoke.set_id(op->lease);
    encode(command::Kind::kLeaseRevoke, revoke);
  } else if (op->kind == OpKind::kPut) {
    etcdserverpb::PutRequest put;
    put.set_lease(op->lease);
    put.set_key(op->key);
    put.set_value(PaddedValue(random_, op->argument, options_.value_bytes_max));
    encode(command::Kind::kPut, put);
  } else if (op->kind == OpKind::kDelete) {
    etcdserverpb::DeleteRangeRequest erase;
    erase.set_key(op->key);
    encode(command::Kind::kDeleteRange, erase);
  } else {
    etcdserverpb::TxnRequest txn;
    if (op->kind == OpKind::kSwap) {
      txn = Swap(*op);
    } else {
      txn = MakeTxn(random_, {options_.keys, highest_revision_, options_.value_bytes_max},
                    &last_value_);
      op->may = MayDo(txn, options_.keys);
    }
    encode(command::Kind::kTxn, txn);
  }
}

etcdserverpb::TxnRequest Clients::Swap(const Operation& op) {
  etcdserverpb::TxnRequest txn;
  auto* compare = txn.add_compare();
  compare->set_key(op.key);
  compare->set_result(etcdserverpb::Compare::EQUAL);
  if (op.expected == 0) {
    compare->set_target(etcdserverpb::Compare::CREATE);
    compare->set_create_revision(0);
  } else {
    // Values are padded, so the compare identifies the expected value by the revision that wrote
    // it.
    compare->set_target(etcdserverpb::Compare::MOD);
    compare->set_mod_revision(revision_of_.at(op.expected));
  }
  auto* put = txn.add_success()->mutable_request_put();
  put->set_key(op.key);
  put->set_value(PaddedValue(random_, op.argument, options_.value_bytes_max));
  txn.add_failure()->mutable_request_range()->set_key(op.key);
  return txn;
}

// Sends operation `number`. `then` runs when the client has an answer or has waited long enough.
void Clients::Ask(Client& client, size_t number, absl::AnyInvocable<void()> then) {
  ++busy_;
  const uint64_t request = ++last_request_;
  client.request = request;
  auto next = std::make_shared<absl::AnyInvocable<void()>>(std::move(then));
  const auto settle = [this, &client, number, request, next](Answer answer) {
    if (client.request != request) return;
    client.request = 0;
    --busy_;
    Record(client, number, std::move(answer));
    (*next)();
  };
  const Operation& op = history_.at(number);
  Process* process = cluster_.host(op.member).process();
  if (process == nullptr) {
    client.member = cluster_.AnyMember(random_, group_);
    world_.After(milliseconds(1), [settle] { settle({Outcome::kFailed, "connection refused"}); });
    return;
  }
  const uint64_t serial = process->serial();
  cluster_.Post(
      op.member, group_, [this, number, serial, settle](Process& loop, member::GroupMember* copy) {
        const Operation& asked = history_.at(number);
        const auto answer = [this, &loop, serial, settle, member = asked.member](Answer a) {
          if (!loop.alive()) return;
          // The answer leaves when the turn has reached this point, if the process is still alive then.
          world_.At(loop.Moment(), [this, serial, settle, member, a = std::move(a)]() mutable {
            const Process* now = cluster_.host(member).process();
            if (now != nullptr && now->serial() == serial) settle(std::move(a));
          });
        };
        if (copy == nullptr) return answer({Outcome::kFailed, "not open yet"});
        AskMember(loop, *copy, asked, answer);
      });
  const env::Time give_up = world_.now() + options_.request_timeout + milliseconds(200);
  Watch(client, request, op.member, serial, give_up, [settle](const char* why) {
    settle({Outcome::kUnknown, why});
  });
}

// Notices that the member has died, as a connection would, and ends the wait after some time.
void Clients::Watch(const Client& client, uint64_t request, size_t member, uint64_t serial,
                    env::Time give_up, const std::function<void(const char* why)>& lose) {
  world_.After(milliseconds(50), [this, &client, request, member, serial, give_up, lose] {
    if (client.request != request) return;
    const Process* process = cluster_.host(member).process();
    if (process == nullptr || process->serial() != serial) return lose("connection reset");
    if (world_.now() >= give_up) return lose("the client waits no longer");
    Watch(client, request, member, serial, give_up, lose);
  });
}

void Clients::AskMember(Process& process, member::GroupMember& member, const Operation& op,
                        absl::AnyInvocable<void(Answer)> answer) {
  if (op.writes()) {
    Propose(process, member, op, std::move(answer));
  } else if (op.kind == OpKind::kKeepAlive) {
    const std::string query = lease::Encode({command::QueryKind::kKeepAlive, op.lease});
    member.replica().AskLeader(query, process.Now() + options_.request_timeout,
                               [answer = std::move(answer)](Result<std::string> reply) mutable {
                                 if (!reply.ok())
                                   return answer({Outcome::kFailed, reply.status().ToString()});
                                 Answer kept{Outcome::kOk, ""};
                                 const auto ttl = lease::DecodeKeepAliveAnswer(*reply);
                                 CHECK(ttl.has_value());
                                 kept.ttl = *ttl;
                                 answer(std::move(kept));
                               });
  } else {
    Read(process, member, op, std::move(answer));
  }
}

void Clients::Propose(Process& process, member::GroupMember& member, const Operation& op,
                      absl::AnyInvocable<void(Answer)> answer) {
  member.replica().Propose(
      op.request, process.Now() + options_.request_timeout,
      [answer = std::move(answer), op, &process, &member](Result<std::string> reply) mutable {
        if (reply.ok() && reply->empty()) reply = LateAnswer(process, member);
        answer(reply.ok() ? Decode(op, *reply) : FromError(reply.status()));
      });
}

// Does in slices what the front end does for its clients.
Result<std::string> Clients::LateAnswer(Process& process, member::GroupMember& member) {
  const std::unique_ptr<etcd::LateTxn> late = etcd::MachineOf(member).TakeLateTxn();
  if (late == nullptr) return std::string();
  const auto answer = etcd::AnswerInOneGo(member.store(), process, std::move(*late));
  return answer.ok() ? answer : Status::OutcomeUnknown(answer.status());  // it was applied
}

void Clients::Read(Process& process, member::GroupMember& member, const Operation& op,
                   absl::AnyInvocable<void(Answer)> answer) {
  auto read = [answer = std::move(answer), op, &member](const Status& status) mutable {
    if (!status.ok()) {
      answer({Outcome::kFailed, status.ToString()});  // certain: a read changes nothing
      return;
    }
    Answer found{Outcome::kOk, ""};
    mvcc::RangeSpec spec;
    spec.keys = {op.key, op.range_end};
    spec.revision = op.at;
    const auto summary = member.store().Range(spec, [&](const mvcc::KeyValue& kv) {
      found.found[std::string(kv.key)] = {ParseValue(kv.value), kv.mod_revision, kv.version};
    });
    found.revision = member.store().revision();
    if (!summary.ok()) found = {Outcome::kFailed, summary.status().ToString()};
    answer(std::move(found));
  };
  if (op.kind == OpKind::kStale) {
    read(member.replica().health());  // the API checks this before every call
  } else {
    member.replica().ReadIndex(process.Now() + options_.request_timeout, std::move(read));
  }
}

Clients::Answer Clients::FromError(const Status& status) {
  return {status.outcome_unknown() ? Outcome::kUnknown : Outcome::kFailed, status.ToString()};
}

Clients::Answer Clients::Decode(const Operation& op, const std::string& bytes) {
  Answer answer{Outcome::kOk, ""};
  answer.reply = bytes;
  if (op.kind == OpKind::kPut) {
    etcdserverpb::PutResponse put;
    CHECK(put.ParseFromString(bytes));
    answer.revision = put.header().revision();
    answer.succeeded = true;
  } else if (op.kind == OpKind::kDelete) {
    etcdserverpb::DeleteRangeResponse erased;
    CHECK(erased.ParseFromString(bytes));
    answer.revision = erased.header().revision();
    answer.succeeded = erased.deleted() > 0;
  } else if (op.kind == OpKind::kCompact) {
    etcdserverpb::CompactionResponse compacted;
    CHECK(compacted.ParseFromString(bytes));
    answer.revision = compacted.header().revision();
  } else if (op.kind == OpKind::kGrant) {
    etcdserverpb::LeaseGrantResponse granted;
    CHECK(granted.ParseFromString(bytes));
    answer.revision = granted.header().revision();
    answer.ttl = granted.ttl();
  } else if (op.kind == OpKind::kRevoke) {
    etcdserverpb::LeaseRevokeResponse revoked;
    CHECK(revoked.ParseFromString(bytes));
    answer.revision = revoked.header().revision();
  } else {
    etcdserverpb::TxnResponse txn;
    CHECK(txn.ParseFromString(bytes));
    answer.revision = txn.header().revision();
    answer.succeeded = txn.succeeded();
    if (op.kind == OpKind::kTxn) return answer;
    CHECK_EQ(txn.responses_size(), 1);
    for (const auto& kv : txn.responses(0).response_range().kvs())
      answer.found[kv.key()] = FromKeyValue(kv);
  }
  return answer;
}

void Clients::Record(Client& client, size_t number, Answer answer) {
  Operation& op = history_.at(number);
  op.error = std::move(answer.error);
  op.revision = answer.revision;
  op.succeeded = answer.succeeded;
  op.found = std::move(answer.found);
  op.reply = std::move(answer.reply);
  if (op.kind == OpKind::kKeepAlive) op.ttl = answer.ttl;
  if (op.kind == OpKind::kTxn && answer.outcome == Outcome::kOk) {
    etcdserverpb::TxnRequest request;
    etcdserverpb::TxnResponse response;
    CHECK(request.ParseFromString(op.request.substr(1)) && response.ParseFromString(op.reply));
    op.did = Did(request, response, options_.keys);
  }
  history_.Return(number, answer.outcome);
  if (answer.outcome != Outcome::kOk) {
    // Another member may work better.
    if (random_.Chance(0.5)) client.member = cluster_.AnyMember(random_, group_);
    return;
  }
  ++client.progress;
  highest_revision_ = std::max(highest_revision_, op.revision);
  if (op.kind == OpKind::kGrant) MaybeKeep(Operation(op));
  if (op.kind == OpKind::kKeepAlive && op.ttl == 0) client.keep_until = world_.now();
  if (op.key.empty() && op.kind != OpKind::kTxn) return;
  if (op.kind == OpKind::kPast || op.kind == OpKind::kStale) return;
  for (const Effect& e : op.did) {
    // We do not know at which revision the value that it read was written.
    if (e.kind == Effect::Kind::kRead) continue;
    client.known[e.key] = e.value;
    if (e.value != 0) revision_of_[e.value] = op.revision;
  }
  if (op.kind == OpKind::kTxn) return;
  for (const auto& [key, found] : op.found) {
    client.known[key] = found.value;
    revision_of_[found.value] = found.mod_revision;
  }
  const bool wrote = op.kind == OpKind::kPut || (op.kind == OpKind::kSwap && op.succeeded);
  if (wrote) {
    client.known[op.key] = op.argument;
    revision_of_[op.argument] = op.revision;
  } else if (op.kind == OpKind::kDelete || (op.kind != OpKind::kRange && op.found.empty())) {
    client.known[op.key] = 0;
  }
}

bool Clients::ReadEverything(env::Time deadline) {
  size_t left = 0;
  for (size_t m = 0; m < cluster_.size(); ++m) {
    if (!cluster_.IsMember(m)) continue;
    auto reader = std::make_shared<absl::AnyInvocable<void()>>();
    clients_.push_back(std::make_unique<Client>(Client{.number = clients_.size(), .member = m}));
    Client& client = *clients_.back();
    ++left;
    *reader = [this, &client, &left, m, again = std::weak_ptr(reader)] {
      if (client.progress == 1) {
        --left;
        return;
      }
      Operation op;
      op.client = client.number;
      op.member = m;
      op.kind = OpKind::kRange;
      op.key = "k";
      op.range_end = "l";
      const size_t number = history_.Invoke(op);
      Ask(client, number, [this, again] {
        world_.After(milliseconds(50), [again] {
          if (auto once_more = again.lock(); once_more != nullptr) (*once_more)();
        });
      });
    };
    readers_.push_back(reader);
    (*reader)();
  }
  const bool all = world_.RunUntil(deadline, [&] { return left == 0; });
  readers_.clear();
  return all;
}

}  // namespace cairn::sim
