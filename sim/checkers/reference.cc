#include "sim/checkers/reference.h"

#include <set>

#include "src/base/check.h"
#include "src/store/lease/entries.h"

namespace cairn::sim {
namespace {

void Strip(etcdserverpb::ResponseHeader* header) {
  const int64_t revision = header->revision();
  header->Clear();
  header->set_revision(revision);
}

void Strip(etcdserverpb::TxnResponse* txn) {
  Strip(txn->mutable_header());
  for (auto& r : *txn->mutable_responses()) {
    if (r.has_response_range()) Strip(r.mutable_response_range()->mutable_header());
    if (r.has_response_put()) Strip(r.mutable_response_put()->mutable_header());
    if (r.has_response_delete_range()) Strip(r.mutable_response_delete_range()->mutable_header());
    if (r.has_response_txn()) Strip(r.mutable_response_txn());
  }
}

template <class Response>
void Strip(Response* response) {
  Strip(response->mutable_header());
}

template <class Response>
std::string Canonical(Response response) {
  Strip(&response);
  return response.DebugString();
}

template <class Response>
Result<std::string> Answer(Result<Response> response) {
  if (!response.ok()) return response.status();
  return Canonical(std::move(*response));
}

}  // namespace

std::string ComparableAnswer(command::Kind kind, const std::string& reply) {
  const auto parse = [&](auto response) {
    CHECK(response.ParseFromString(reply), "a client accepted a malformed answer");
    return Canonical(std::move(response));
  };
  switch (kind) {
    case command::Kind::kPut:
      return parse(etcdserverpb::PutResponse());
    case command::Kind::kDeleteRange:
      return parse(etcdserverpb::DeleteRangeResponse());
    case command::Kind::kTxn:
      return parse(etcdserverpb::TxnResponse());
    case command::Kind::kCompact:
      return parse(etcdserverpb::CompactionResponse());
    case command::Kind::kLeaseGrant:
      return parse(etcdserverpb::LeaseGrantResponse());
    case command::Kind::kLeaseRevoke:
      return parse(etcdserverpb::LeaseRevokeResponse());
    default:
      return reply;
  }
}

Reference::Reference(const std::vector<Committed>& log) {
  for (const Committed& entry : log) {
    ended_.emplace_back();
    answers_.push_back(entry.command.empty() ? Result<std::string>(std::string()) : Do(entry));
  }
}

Result<std::string> Reference::Do(const Committed& entry) {
  const std::string_view body = std::string_view(entry.command).substr(1);
  const auto parse = [&](auto request) {
    CHECK(request.ParseFromArray(body.data(), static_cast<int>(body.size())),
          "a command in the log that cannot be parsed");
    return request;
  };
  switch (static_cast<command::Kind>(entry.command[0])) {
    case command::Kind::kPut:
      return Answer(model_.Put(parse(etcdserverpb::PutRequest())));
    case command::Kind::kRehearsal: {
      etcdserverpb::PutRequest put;
      CHECK(put.ParseFromString(entry.command.substr(2)));
      return Answer(model_.Put(put));
    }
    case command::Kind::kDeleteRange:
      return Canonical(model_.DeleteRange(parse(etcdserverpb::DeleteRangeRequest())));
    case command::Kind::kTxn:
      return Answer(model_.Txn(parse(etcdserverpb::TxnRequest())));
    case command::Kind::kCompact:
      return Answer(model_.Compact(parse(etcdserverpb::CompactionRequest())));
    case command::Kind::kLeaseGrant: {
      const auto request = parse(etcdserverpb::LeaseGrantRequest());
      if (!model_.GrantLease(request.id())) {
        return Status(StatusCode::kFailedPrecondition, "lease already exists");
      }
      granted_[request.id()] = entry.id.index;
      etcdserverpb::LeaseGrantResponse response;
      response.mutable_header()->set_revision(model_.revision());
      response.set_id(request.id());
      response.set_ttl(request.ttl());
      return Canonical(response);
    }
    case command::Kind::kLeaseRevoke: {
      const auto request = parse(etcdserverpb::LeaseRevokeRequest());
      if (!model_.HasLease(request.id())) {
        return Status(StatusCode::kNotFound, "requested lease not found");
      }
      (void)EndLeases({request.id()});
      etcdserverpb::LeaseRevokeResponse response;
      response.mutable_header()->set_revision(model_.revision());
      return Canonical(response);
    }
    case command::Kind::kLeaseExpire: {
      const auto expire = lease::DecodeExpire(body);
      CHECK(expire.has_value());
      // A leader's decision is valid only in its own term.
      if (expire->term != entry.id.term) return std::string();
      // It is also valid only for leases that the leader knew.
      std::vector<int64_t> known;
      for (const int64_t id : expire->ids) {
        if (model_.HasLease(id) && granted_[id] <= expire->decided_at) known.push_back(id);
      }
      return EndLeases(known);
    }
    default:
      return std::string();
  }
}

Result<std::string> Reference::EndLeases(const std::vector<int64_t>& ids) {
  std::set<int64_t> there;
  for (const int64_t id : ids) {
    if (!model_.HasLease(id)) continue;
    there.insert(id);
    ended_.back().push_back(id);
  }
  model_.EndLeases(there);
  return std::string();
}

etcdserverpb::RangeResponse Reference::At(int64_t revision, const std::string& key,
                                          const std::string& range_end) const {
  return model_.At(revision, key, range_end);
}

std::vector<mvccpb::Event> Reference::Changes(int64_t revision) const {
  std::vector<mvccpb::Event> events;
  if (revision <= 1) return events;  // an empty store
  const std::string all("\0", 1);
  std::map<std::string, mvccpb::KeyValue> before;
  const etcdserverpb::RangeResponse old_state = At(revision - 1, all, all);
  const etcdserverpb::RangeResponse new_state = At(revision, all, all);
  for (const auto& kv : old_state.kvs()) before[kv.key()] = kv;
  std::map<std::string, mvccpb::Event> changed;
  for (const auto& kv : new_state.kvs()) {
    if (kv.mod_revision() == revision) {
      mvccpb::Event& event = changed[kv.key()];
      *event.mutable_kv() = kv;
      if (const auto old = before.find(kv.key()); old != before.end())
        *event.mutable_prev_kv() = old->second;
    }
    before.erase(kv.key());
  }
  for (const auto& [key, kv] : before) {
    mvccpb::Event& event = changed[key];
    event.set_type(mvccpb::Event::DELETE);
    event.mutable_kv()->set_key(key);
    event.mutable_kv()->set_mod_revision(revision);
    *event.mutable_prev_kv() = kv;
  }
  for (auto& [key, event] : changed) events.push_back(std::move(event));
  return events;
}

}  // namespace cairn::sim
