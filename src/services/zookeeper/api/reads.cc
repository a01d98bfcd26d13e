#include "src/services/zookeeper/api/reads.h"

#include <utility>

#include "src/services/zookeeper/api/long_reads.h"
#include "src/services/zookeeper/tree/acl.h"

namespace cairn::zookeeper {
namespace {

constexpr size_t kUsualNameBytes = 64;
// The size of its reply is unknown in advance. Java's client takes no more than this by default.
constexpr size_t kMultiReadBytes = 1 << 20;

// The requests that read one node first.
ReadProgress ReadNode(const ReadContext& context, Op op, JuteReader& r, ReadTerms terms,
                      ReadAnswer& answer) {
  const std::string_view path = ReadPath(r);
  const bool watch = op != Op::kGetAcl && op != Op::kGetAllChildrenNumber && r.Bool();
  if (!r.ok()) return {};
  const Rights& rights = context.machine.rights();
  if (!rights.MayRead(context.caller, path) &&
      !(op == Op::kExists && rights.LeadsToOwn(context.caller, path))) {
    answer.error = Error::kNoAuth;
    return {};
  }
  JuteWriter w(&answer.body);
  Node node;
  bool too_large = false;
  answer.error = Error::kNoNode;
  const Reader::Found found =
      context.reader.Read(path, {.may_wait = terms.may_wait}, &node, [&](const NodeRecord& record) {
        const int32_t needed = op == Op::kGetAcl ? kMayRead | kMayAdminister : kMayRead;
        answer.error = context.Allows(record.acl, needed) ? Error::kOk : Error::kNoAuth;
        if (answer.error != Error::kOk) return;
        too_large = op == Op::kGetData && record.node.data_length > terms.max_data_bytes;
        if (op == Op::kGetData && !too_large) w.Buffer(record.data);
        if (op == Op::kGetAcl) ShowAcl(record.acl, context.Allows(record.acl, kMayAdminister), w);
      });
  if (found == Reader::Found::kOnDisk) return {.on_disk = true};
  if (found == Reader::Found::kFailed) {
    answer.failure = context.reader.failure();
    return {};
  }
  const bool lists = op == Op::kGetChildren || op == Op::kGetChildren2;
  if (lists && answer.error == Error::kOk) {
    too_large = node.counters.children * kUsualNameBytes > terms.max_data_bytes;
  }
  if (too_large) return {.too_large = true};
  const bool awaits_creation = op == Op::kExists && answer.error == Error::kNoNode;
  if (watch && (answer.error == Error::kOk || awaits_creation)) {
    context.watches.Add(lists ? WatchKind::kChildren : WatchKind::kData, path);
  }
  if (answer.error != Error::kOk) return {};
  if (op == Op::kGetAllChildrenNumber) return {.rest = CountDescendants(context, path)};
  if (lists) {
    const auto stat = op == Op::kGetChildren2 ? std::optional(node.ToStat()) : std::nullopt;
    return {.rest = ListChildren(context, path, context.machine.store().revision(),
                                 node.counters.children, stat, w),
            .expected_bytes = node.counters.children * kUsualNameBytes};
  }
  Write(w, node.ToStat());
  return {};
}

Error AddWatch(WatchTable::Set& watches, JuteReader& r, JuteWriter reply) {
  const std::string_view path = ReadPath(r);
  const int32_t mode = r.Int();
  if (!r.ok() || (mode != 0 && mode != 1)) return Error::kBadArguments;
  watches.Add(mode == 0 ? WatchKind::kPersistent : WatchKind::kRecursive, path);
  reply.Int(0);
  return Error::kOk;
}

Error CheckOrRemoveWatches(WatchTable::Set& watches, Op op, JuteReader& r) {
  constexpr int32_t kAnyType = 3;
  constexpr std::pair<int32_t, WatchKind> kTypes[] = {{1, WatchKind::kChildren},
                                                      {2, WatchKind::kData},
                                                      {4, WatchKind::kPersistent},
                                                      {5, WatchKind::kRecursive}};
  const std::string_view path = ReadPath(r);
  const int32_t asked = r.Int();
  bool found = false;
  for (const auto& [type, kind] : kTypes) {
    if (asked != type && asked != kAnyType) continue;
    found |= op == Op::kCheckWatches ? watches.Has(kind, path) : watches.Remove(kind, path);
  }
  return found ? Error::kOk : Error::kNoWatcher;
}

ReadProgress Dispatch(const ReadContext& context, const Request& request, JuteReader& r,
                      ReadTerms terms, ReadAnswer& answer) {
  switch (request.op) {
    case Op::kSync:
      JuteWriter(&answer.body).String(r.String());
      return {};
    case Op::kAddWatch:
      answer.error = AddWatch(context.watches, r, JuteWriter(&answer.body));
      return {};
    case Op::kCheckWatches:
    case Op::kRemoveWatches:
      answer.error = CheckOrRemoveWatches(context.watches, request.op, r);
      return {};
    case Op::kSetWatches:
    case Op::kSetWatches2:
      return {.rest = RestoreWatches(context, request)};
    case Op::kMultiRead:
      if (kMultiReadBytes > terms.max_data_bytes) return {.too_large = true};
      return {.rest = ReadMany(context, request), .expected_bytes = kMultiReadBytes};
    case Op::kGetEphemerals:
      return {.rest = ListEphemerals(context, r.String())};
    default:
      return ReadNode(context, request.op, r, terms, answer);
  }
}

}  // namespace

bool ReadContext::Allows(std::string_view acl, int32_t permissions) const {
  return Permits(acl, caller, permissions);
}

bool IsRead(Op op) {
  switch (op) {
    case Op::kExists:
    case Op::kGetData:
    case Op::kGetAcl:
    case Op::kGetChildren:
    case Op::kGetChildren2:
    case Op::kGetAllChildrenNumber:
    case Op::kGetEphemerals:
    case Op::kMultiRead:
    case Op::kSync:
    case Op::kAddWatch:
    case Op::kCheckWatches:
    case Op::kRemoveWatches:
    case Op::kSetWatches:
    case Op::kSetWatches2:
      return true;
    default:
      return false;
  }
}

ReadProgress BeginRead(const ReadContext& context, const Request& request, ReadTerms terms,
                       ReadAnswer& answer) {
  JuteReader r(request.body);
  ReadProgress progress = Dispatch(context, request, r, terms, answer);
  if (r.ok()) return progress;
  answer.error = Error::kMarshalling;
  return {};
}

}  // namespace cairn::zookeeper
