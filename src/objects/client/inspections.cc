#include "src/objects/client/inspections.h"

#include <vector>

#include "src/base/wire.h"
#include "src/objects/cipher/keys.h"
#include "src/objects/client/liveness.h"
#include "src/objects/ledger/absence.h"
#include "src/objects/ledger/key_table.h"
#include "src/objects/ledger/ledger.h"
#include "src/objects/ledger/new_extent.h"
#include "src/objects/ledger/placement.h"
#include "src/objects/ledger/records.h"

namespace cairn::objects {
namespace {

// The store's loop reads one record for each.
constexpr size_t kMaxInspectedExtents = 4096;

Result<std::string> LookUpExtent(mvcc::Store& store, ExtentId extent) {
  pb::ExtentRecord record;
  const Result<bool> found = ReadRecord(store, LedgerKey::Extent(extent.number), &record);
  if (!found.ok()) return found.status();
  if (!*found || record.random() != extent.random || IsDead(record)) {
    return Status(StatusCode::kNotFound, "the extent was freed");
  }
  pb::LedgerReply reply;
  reply.set_key(DataKeyOf(ReadWrappedKeys(store), extent.number));
  const NodeRecords nodes = ReadNodes(store);
  NoteAbsences(nodes, &record);
  DescribeChain(record, nodes, &reply);
  return reply.SerializeAsString();
}

Result<std::string> ReviewExtents(mvcc::Store& store, const std::vector<ExtentId>& extents) {
  const NodeRecords nodes = ReadNodes(store);
  const pb::Coding coding = ReadLedgerState(store).coding();
  std::string verdicts;
  pb::ExtentRecord record;
  for (const ExtentId extent : extents) {
    const Result<bool> found = ReadRecord(store, LedgerKey::Extent(extent.number), &record);
    if (!found.ok()) return found.status();
    if (*found) NoteAbsences(nodes, &record);
    const bool retires = *found && (record.has_stripe() ? ShouldRetireStripe(record, coding, nodes)
                                                        : ShouldRetire(record, nodes));
    verdicts.push_back(retires ? 1 : 0);
  }
  return verdicts;
}

std::string ListPorts(const mvcc::Store& store, bool standalone) {
  std::string ports;
  WireWriter out(&ports);
  for (const pb::NodeRecord& node : ReadNodes(store)) {
    if (node.standalone() != standalone) continue;
    out.String(node.name());
    out.String(node.address());
  }
  return ports;
}

}  // namespace

std::string EncodeInspection(Inspection kind, std::span<const ExtentId> extents) {
  std::string question;
  WireWriter out(&question);
  out.U8(static_cast<uint8_t>(kind));
  for (const ExtentId extent : extents) {
    out.U64(extent.number);
    out.U64(extent.random);
  }
  return question;
}

Result<std::string> AnswerInspection(mvcc::Store& store, std::string_view question) {
  WireReader in(question);
  const auto kind = static_cast<Inspection>(in.U8());
  if (kind == Inspection::kLiveness) return AnswerLivenessQuestion(store, question);
  std::vector<ExtentId> extents;
  while (!in.rest().empty() && extents.size() < kMaxInspectedExtents)
    extents.push_back({in.U64(), in.U64()});
  if (!in.done()) return command::Malformed();
  if (kind == Inspection::kLocate && extents.size() == 1) return LookUpExtent(store, extents[0]);
  if (kind == Inspection::kKeys) return store.System(kLedgerKeysRecord).value_or("");
  if (kind == Inspection::kReview) return ReviewExtents(store, extents);
  if (kind == Inspection::kPorts) return ListPorts(store, /*standalone=*/false);
  if (kind == Inspection::kDataNodes) return ListPorts(store, /*standalone=*/true);
  return command::Malformed();
}

}  // namespace cairn::objects
