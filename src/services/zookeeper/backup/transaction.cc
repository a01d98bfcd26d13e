#include "src/services/zookeeper/backup/transaction.h"

#include "src/services/zookeeper/backup/snapshot_format.h"
#include "src/services/zookeeper/tree/path.h"
#include "src/services/zookeeper/wire/stored_owner.h"

namespace cairn::zookeeper {
namespace {

using ChangeKind = NodeChange::Kind;

// No client sends these.
constexpr Op kCreateSessionOp{-10}, kDeleteContainerOp{20};
constexpr size_t kDigestBytes = sizeof(int32_t) + sizeof(int64_t);

NodeChange ReadTarget(ChangeKind kind, JuteReader& r) {
  const NodeChange change{.kind = kind, .path = r.String()};
  const bool adds_or_removes = kind == ChangeKind::kCreate || kind == ChangeKind::kDelete;
  if (!change.path.starts_with('/') || (adds_or_removes && change.path == kRootPath)) r.Fail();
  return change;
}

NodeChange ReadCreation(Op op, int64_t session, JuteReader& r) {
  NodeChange change = ReadTarget(ChangeKind::kCreate, r);
  change.data = r.Buffer();
  change.acl = ReadAcl(r);
  if ((op == Op::kCreate || op == Op::kCreate2) && r.Bool()) change.owner = session;
  change.version = r.Int();
  if (op == Op::kCreateContainer) change.owner = kContainerOwner;
  if (op != Op::kCreateTtl) return change;
  const int64_t ttl_ms = r.Long();
  if (ttl_ms > 0 && ttl_ms <= kMaxTtlMs) {
    change.owner = OwnerOfTtl(ttl_ms);
  } else {
    r.Fail();
  }
  return change;
}

// Reads a transaction that is no multi, or one part of a multi.
void ReadPart(Op op, int64_t session, JuteReader& r, std::vector<NodeChange>* changes) {
  if (op == Op::kCreate || op == Op::kCreate2 || op == Op::kCreateContainer ||
      op == Op::kCreateTtl) {
    changes->push_back(ReadCreation(op, session, r));
  } else if (op == Op::kDelete || op == kDeleteContainerOp) {
    changes->push_back(ReadTarget(ChangeKind::kDelete, r));
  } else if (op == Op::kSetData || op == Op::kReconfig) {
    NodeChange& change = changes->emplace_back(ReadTarget(ChangeKind::kSetData, r));
    change.data = r.Buffer();
    change.version = r.Int();
  } else if (op == Op::kSetAcl) {
    NodeChange& change = changes->emplace_back(ReadTarget(ChangeKind::kSetAcl, r));
    change.acl = ReadAcl(r);
    change.version = r.Int();
  } else if (op == Op::kCheck) {
    r.String();
    r.Int();
  } else if (op == Op::kError || op == kCreateSessionOp) {
    r.Int();
  } else {
    r.Fail();
  }
}

// If one part has failed, none takes effect. The log still has the parts before it.
void ReadMulti(int64_t session, JuteReader& r, std::vector<NodeChange>* changes) {
  bool failed = false;
  for (size_t n = r.Count(); n > 0 && r.ok(); --n) {
    const Op op{r.Int()};
    JuteReader part(r.String());
    ReadPart(op, session, part, changes);
    if (!part.ok()) r.Fail();
    failed = failed || op == Op::kError;
  }
  if (failed) changes->clear();
}

bool IsDigest(std::string_view rest) {
  return rest.size() == kDigestBytes && JuteReader(rest).Int() == snapshot_format::kDigestVersion;
}

// Since 3.6 it lists the session's nodes, unless that is switched off. A list cannot be taken for a
// digest, because two paths need more bytes.
void ReadCloseSession(JuteReader& r, std::vector<NodeChange>* changes) {
  if (r.rest().empty() || IsDigest(r.rest())) return;
  for (size_t n = r.Count(); n > 0 && r.ok(); --n) {
    changes->push_back(ReadTarget(ChangeKind::kDelete, r));
  }
}

}  // namespace

std::optional<Transaction> ParseTransaction(std::string_view bytes) {
  JuteReader r(bytes);
  const int64_t session = r.Long();
  r.Int();  // the client's number of the request
  Transaction transaction{.zxid = r.Long(), .time_ms = r.Long()};
  const Op op{r.Int()};
  if (op == Op::kMulti) {
    ReadMulti(session, r, &transaction.changes);
  } else if (op == Op::kCloseSession) {
    transaction.closed_session = session;
    ReadCloseSession(r, &transaction.changes);
  } else {
    ReadPart(op, session, r, &transaction.changes);
  }
  if (!r.ok() || transaction.zxid < 0) return std::nullopt;
  if (IsDigest(r.rest())) {
    r.Int();
    transaction.digest = r.Long();
  }
  return transaction;
}

}  // namespace cairn::zookeeper
