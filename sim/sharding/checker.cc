#include "sim/sharding/checker.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>
#include <set>
#include <utility>

#include "sim/checkers/reference.h"
#include "src/services/etcd/state/model.h"

namespace cairn::sim::shard {
namespace {

namespace pb = etcdserverpb;
using Kind = Call::Kind;

template <class Message>
Message Parsed(const std::string& bytes) {
  Message message;
  CHECK(message.ParseFromString(bytes));
  return message;
}

bool Wrote(const pb::TxnResponse& txn) {
  return std::ranges::any_of(txn.responses(), [](const pb::ResponseOp& op) {
    return op.has_response_put() || op.response_delete_range().deleted() > 0 ||
           (op.has_response_txn() && Wrote(op.response_txn()));
  });
}

// Whether a call that succeeded has a revision of its own.
bool HasRevision(const Call& call) {
  if (call.kind == Kind::kTxn) return Wrote(Parsed<pb::TxnResponse>(call.response));
  if (call.kind == Kind::kDelete)
    return Parsed<pb::DeleteRangeResponse>(call.response).deleted() > 0;
  return call.kind != Kind::kRange;
}

bool IsWrite(Kind kind) {
  return kind == Kind::kPut || kind == Kind::kDelete || kind == Kind::kTxn;
}

// Without the fields of its headers that depend on the member.
std::string Comparable(Kind kind, const std::string& response) {
  if (kind != Kind::kRange) {
    return ComparableAnswer(kind == Kind::kPut   ? command::Kind::kPut
                            : kind == Kind::kTxn ? command::Kind::kTxn
                                                 : command::Kind::kDeleteRange,
                            response);
  }
  auto range = Parsed<pb::RangeResponse>(response);
  range.clear_header();
  return range.SerializeAsString();
}

std::string Shown(Kind kind, const std::string& response) {
  return kind == Kind::kRange ? Parsed<pb::RangeResponse>(response).DebugString()
                              : Comparable(kind, response);
}

std::string Shown(const Call& call) {
  const std::string request =
      call.kind == Kind::kRange ? Parsed<pb::RangeRequest>(call.request).ShortDebugString()
      : call.kind == Kind::kTxn ? Parsed<pb::TxnRequest>(call.request).ShortDebugString()
                                : "";
  return fmt::format("{} of {} ms {}", call.method, call.invoked.since_start / env::milliseconds(1),
                     request);
}

std::string Shown(const Changes& changes) {
  std::string text;
  for (const auto& [key, kv] : changes) text += "{" + kv.ShortDebugString() + "} ";
  return text;
}

bool Same(const mvccpb::KeyValue& a, const mvccpb::KeyValue& b) {
  return a.SerializeAsString() == b.SerializeAsString();
}

bool Same(const Changes& a, const Changes& b) {
  return std::ranges::equal(a, b,
                            [](const auto& x, const auto& y) { return Same(x.second, y.second); });
}

class Replay {
 public:
  Replay(const History& history, Violations& violations)
      : history_(history), violations_(violations) {
    for (const auto& [revision, applied] : history.applied) steps_[revision];
    for (const auto& [number, call] : history.calls) Sort(call);
  }

  void Run() {
    for (const auto& [revision, step] : steps_) {
      if (!violations_.empty()) return;
      Change(revision, step.writer);
      if (!violations_.empty()) return;
      for (const Call* reader : step.readers) {
        model_.MoveTo(revision);
        CheckAnswer(*reader, revision);
      }
      model_.MoveTo(revision);
      CheckBank(revision);
    }
    for (const auto& [number, watch] : history_.watches) CheckWatch(watch);
    for (const auto& [number, call] : history_.calls) CheckMissingLease(call);
  }

 private:
  struct Step {
    const Call* writer = nullptr;
    std::vector<const Call*> readers;  // they have seen the state after the writer
  };

  void Report(std::string_view checker, int64_t revision, const std::string& what) {
    violations_.Report(checker, fmt::format("revision {}: {}", revision, what));
  }

  void Sort(const Call& call) {
    if (call.kind == Kind::kGrant) {
      const auto grant = Parsed<pb::LeaseGrantRequest>(call.request);
      model_.GrantLease(grant.id());
      may_end_[grant.id()] = call.invoked + env::seconds(grant.ttl()) / 2;  // clocks drift
      if (!call.unknown && call.status.ok()) granted_[grant.id()] = call.answered;
    } else if (call.kind == Kind::kRevoke) {
      env::Time& end = may_end_[Parsed<pb::LeaseRevokeRequest>(call.request).id()];
      end = std::min(end, call.invoked);
    } else if (call.kind == Kind::kAllow || call.kind == Kind::kForbid) {
      rights_.push_back(&call);
    }
    if (call.unknown && IsWrite(call.kind)) unknown_.push_back(&call);
    if (call.unknown || !call.status.ok() || call.kind == Kind::kGrant ||
        call.kind == Kind::kOther) {
      return;
    }
    // In a plain store, only changes of keys have revisions.
    if (call.revision <= history_.last_plain && !IsWrite(call.kind) && call.kind != Kind::kRange)
      return;
    const bool writes = HasRevision(call);
    const bool stale =
        call.kind == Kind::kRange && Parsed<pb::RangeRequest>(call.request).serializable();
    if (call.revision < call.floor + (writes ? 1 : 0) && !stale) {
      Report("real time", call.revision,
             fmt::format("{} began after a client had seen revision {}", Shown(call), call.floor));
    }
    Step& step = steps_[call.revision];
    if (!writes) return step.readers.push_back(&call);
    if (std::exchange(step.writer, &call) != nullptr) {
      Report("revisions", call.revision, "two calls have it, one is " + Shown(call));
    }
  }

  // The call's answer, if it ran on the model now.
  Result<std::string> Do(const Call& call) {
    if (!call.fence_key.empty()) {
      const pb::RangeResponse lock = model_.At(model_.revision(), call.fence_key, "");
      if (lock.kvs().empty() || lock.kvs(0).create_revision() > call.fence_revision) {
        return Status(StatusCode::kFailedPrecondition, "the lock is lost");
      }
    }
    const auto bytes = [](const auto& response) -> Result<std::string> {
      if (!response.ok()) return response.status();
      return response->SerializeAsString();
    };
    if (call.kind == Kind::kRange)
      return bytes(model_.Range(Parsed<pb::RangeRequest>(call.request)));
    if (call.kind == Kind::kPut) return bytes(model_.Put(Parsed<pb::PutRequest>(call.request)));
    if (call.kind == Kind::kTxn) return bytes(model_.Txn(Parsed<pb::TxnRequest>(call.request)));
    return model_.DeleteRange(Parsed<pb::DeleteRangeRequest>(call.request)).SerializeAsString();
  }

  void CheckAnswer(const Call& call, int64_t revision) {
    const Result<std::string> expected = Do(call);
    if (!expected.ok() ||
        Comparable(call.kind, *expected) != Comparable(call.kind, call.response)) {
      Report(
          "answers", revision,
          fmt::format("{} got\n{}instead of\n{}", Shown(call), Shown(call.kind, call.response),
                      expected.ok() ? Shown(call.kind, *expected) : expected.status().ToString()));
    }
    if (call.kind == Kind::kRange && call.limited) CheckRightToRead(call);
  }

  // The model's changes in `revision`.
  Changes Made(int64_t revision) const {
    Changes made;
    if (model_.revision() < revision) return made;
    const pb::RangeResponse before = model_.At(revision - 1, kBankBegin, kKeysEnd);
    for (const mvccpb::KeyValue& kv : before.kvs()) {
      made[kv.key()].set_key(kv.key());
      made[kv.key()].set_mod_revision(revision);
    }
    const pb::RangeResponse after = model_.At(revision, kBankBegin, kKeysEnd);
    for (const mvccpb::KeyValue& kv : after.kvs()) {
      made[kv.key()] = kv;
      if (kv.mod_revision() != revision) made.erase(kv.key());
    }
    return made;
  }

  // Lets the model make the changes that the shards have applied.
  void Change(int64_t revision, const Call* writer) {
    const auto applied = history_.applied.find(revision);
    const Changes none;
    const Changes& changes = applied == history_.applied.end() ? none : applied->second.changes;
    if (revision == 1 && writer == nullptr && changes.empty()) return;  // a read of the empty store
    model_.MoveTo(revision - 1);
    if (writer == nullptr && !changes.empty()) {
      writer = DoUnknown(revision, applied->second);
      if (writer == nullptr) EndLeases(revision, applied->second);
    } else if (writer != nullptr && IsWrite(writer->kind)) {
      CheckAnswer(*writer, revision);
    } else if (writer != nullptr && writer->kind == Kind::kRevoke) {
      model_.EndLeases({Parsed<pb::LeaseRevokeRequest>(writer->request).id()});
    }
    if (const Changes made = Made(revision); !Same(made, changes)) {
      Report(
          "changes", revision,
          fmt::format("the shards applied {}, but {} explains {}", Shown(changes),
                      writer != nullptr ? Shown(*writer) : "no call; a lease's end", Shown(made)));
    }
    // The right to revoke is checked before the lease ends.
    if (writer == nullptr || !writer->limited || !IsWrite(writer->kind) ||
        changes.lower_bound(kGuardedBegin) == changes.end()) {
      return;
    }
    if (writer->unknown && MayBeEndOfLeases(revision, applied->second)) return;
    const auto last =
        std::ranges::find_if(rights_.rbegin(), rights_.rend(),
                             [&](const Call* change) { return change->revision < revision; });
    if (last != rights_.rend() && (*last)->kind == Kind::kForbid) {
      Report("access", revision, Shown(*writer) + " has written without the right");
    }
  }

  // An unanswered delete makes the same changes as the end of its keys' leases.
  bool MayBeEndOfLeases(int64_t revision, const History::Revision& applied) {
    return std::ranges::all_of(applied.changes, [&](const auto& change) {
      const pb::RangeResponse before = model_.At(revision - 1, change.first, "");
      return change.second.version() == 0 && !before.kvs().empty() && before.kvs(0).lease() != 0 &&
             applied.seen >= may_end_[before.kvs(0).lease()];
    });
  }

  // Finds a call without an answer that makes these changes.
  const Call* DoUnknown(int64_t revision, const History::Revision& applied) {
    for (const Call* call : unknown_) {
      if (call->invoked > applied.seen || call->floor >= revision) continue;
      if (Do(*call).ok() && Same(Made(revision), applied.changes)) {
        // Only a new value proves which call it was. That call must not have a second effect.
        const auto proves = [call](const auto& change) {
          const std::string& value = change.second.value();
          return !value.empty() && call->request.find(value) != std::string::npos;
        };
        if (std::ranges::any_of(applied.changes, proves)) std::erase(unknown_, call);
        return call;
      }
      model_.MoveTo(revision - 1);
    }
    return nullptr;
  }

  void EndLeases(int64_t revision, const History::Revision& applied) {
    std::set<int64_t> leases;
    for (const auto& [key, kv] : applied.changes) {
      const pb::RangeResponse before = model_.At(revision - 1, key, "");
      if (kv.version() == 0 && !before.kvs().empty()) leases.insert(before.kvs(0).lease());
    }
    leases.erase(0);
    for (const int64_t lease : leases) {
      if (applied.seen < may_end_[lease]) Report("leases", revision, "a lease ends too early");
    }
    model_.EndLeases(leases);
  }

  // A lease that the store has lost deletes no key, so only refusals show the loss.
  void CheckMissingLease(const Call& call) {
    if (call.kind != Kind::kPut || !call.status.message().ends_with("lease not found")) return;
    const int64_t lease = Parsed<pb::PutRequest>(call.request).lease();
    const auto granted = granted_.find(lease);
    if (granted == granted_.end() || call.invoked <= granted->second) return;
    if (call.answered < may_end_[lease])
      Report("leases", call.floor, Shown(call) + " does not find a live lease");
  }

  void CheckRightToRead(const Call& call) {
    const auto range = Parsed<pb::RangeRequest>(call.request);
    if (range.serializable() ||
        (range.key() < kGuardedBegin && range.range_end() <= kGuardedBegin)) {
      return;
    }
    const auto last =
        std::ranges::find_if(rights_.rbegin(), rights_.rend(),
                             [&](const Call* change) { return change->invoked <= call.answered; });
    if (last != rights_.rend() && (*last)->kind == Kind::kForbid &&
        (*last)->answered < call.invoked) {
      Report("access", call.revision, Shown(call) + " has read without the right");
    }
  }

  // All answers, events and backups equal the model's. So their sums are right if this one is.
  void CheckBank(int64_t revision) {
    const pb::RangeResponse accounts = model_.At(revision, kBankBegin, kBankEnd);
    int64_t sum = 0;
    for (const mvccpb::KeyValue& kv : accounts.kvs()) sum += std::atoll(kv.value().c_str());
    if (!accounts.kvs().empty() && sum != kAccounts * kFirstBalance) {
      Report("bank", revision, fmt::format("the sum is {}", sum));
    }
  }

  void CheckWatch(const Watched& watch) {
    std::map<int64_t, Changes> shown;
    for (const mvccpb::Event& event : watch.events) {
      const int64_t revision = event.kv().mod_revision();
      if (!shown[revision].emplace(event.kv().key(), event.kv()).second) {
        return Report("watches", revision, "an event comes twice");
      }
      // The previous version is missing if it is compacted.
      const pb::RangeResponse before = model_.At(revision - 1, event.kv().key(), "");
      if (event.has_prev_kv() ? before.kvs().empty() || !Same(before.kvs(0), event.prev_kv())
                              : !before.kvs().empty() && revision > history_.most_compacted) {
        return Report("watches", revision, "a wrong previous version: " + event.ShortDebugString());
      }
    }
    for (auto at = history_.applied.lower_bound(watch.first);
         at != history_.applied.end() && at->first <= watch.last; ++at) {
      const Changes& all = at->second.changes;
      const Changes expected(all.lower_bound(watch.key), all.lower_bound(watch.range_end));
      if (!Same(shown[at->first], expected)) {
        return Report(
            "watches", at->first,
            fmt::format("a watch of [{}, {}) from {} shows {} instead of {}", watch.key,
                        watch.range_end, watch.first, Shown(shown[at->first]), Shown(expected)));
      }
      shown.erase(at->first);
    }
    if (!shown.empty()) Report("watches", shown.begin()->first, "an event that has not happened");
  }

  const History& history_;
  Violations& violations_;
  etcd::Model model_;
  std::map<int64_t, Step> steps_;
  std::vector<const Call*> unknown_;
  std::vector<const Call*> rights_;  // one client makes them, and repeats each until it is answered
  std::map<int64_t, env::Time> granted_, may_end_;  // by lease
};

}  // namespace

void Check(const History& history, Violations& violations) { Replay(history, violations).Run(); }

}  // namespace cairn::sim::shard
