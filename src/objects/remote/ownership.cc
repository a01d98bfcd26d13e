#include "src/objects/remote/ownership.h"

#include <algorithm>

#include "src/objects/chain/roster.h"
#include "src/objects/ledger/absence.h"
#include "src/objects/ledger/ledger.h"
#include "src/objects/ledger/placement.h"

namespace cairn::objects {
namespace {

constexpr size_t kScansInPermitStep = 8;
constexpr size_t kReferencesInScan = 256;

bool IsDiskOf(const Peer& peer, const NodeRecords& nodes, uint64_t disk) {
  const FoundDisk found = FindDisk(nodes, disk);
  return peer.kind != PeerKind::kWorker && found.disk != nullptr && found.node->standalone() &&
         found.node->name() == peer.name;
}

// The ledger takes a machine with the name or the address of another for that one.
Status CheckRegistration(const NodeRecords& nodes, const Peer& peer,
                         const pb::NodeRecord& started) {
  if (!started.standalone()) return NotOwn();
  if (started.name() != peer.name)
    return {StatusCode::kAlreadyExists, "the token was made for the name " + peer.name};
  for (const pb::NodeRecord& node : nodes) {
    if (node.name() == peer.name && !node.standalone() &&
        std::ranges::count(node.disks(), pb::DiskRecord::UP, &pb::DiskRecord::state) > 0) {
      return {StatusCode::kAlreadyExists,
              "the machine at " + node.address() + " has the name " + node.name()};
    }
  }
  for (const pb::DiskRecord& disk : started.disks()) {
    const FoundDisk holder = FindDisk(nodes, disk.id());
    if (!holder.up() || holder.node->name() == peer.name ||
        holder.node->address() != started.address())
      continue;
    return {StatusCode::kFailedPrecondition,
            disk.path() + " is still a disk of " + holder.node->name() +
                "; stop this node until `cairn disk ls` shows it as away"};
  }
  return OkStatus();
}

void AddDataRange(DataRange range, std::vector<DataRange>& to) {
  if (to.empty() || range.begin < to.back().begin || range.begin > to.back().end)
    return to.push_back(range);
  to.back().end = std::max(to.back().end, range.end);
}

}  // namespace

std::shared_ptr<const Roster> ReadRoster(const mvcc::Store& store, ClusterId cluster,
                                         uint64_t known) {
  const pb::LedgerState state = ReadLedgerState(store);
  if (state.tokens_version() <= known) return nullptr;
  const pb::Tokens all = ReadTokens(store);
  Roster roster{state.tokens_version(), all.last_id(), all.members_secret(), {}};
  for (const pb::TokenRecord& token : all.tokens()) {
    if (token.cluster() == cluster.value)
      roster.holders[token.id()] = {token.name(), static_cast<PeerKind>(token.use())};
  }
  return std::make_shared<const Roster>(std::move(roster));
}

PortKey KeyOfToken(const mvcc::Store& store, ClusterId cluster, uint64_t id) {
  const pb::LedgerState state = ReadLedgerState(store);
  return {cluster, state.store_id(), TokenSecret(ReadTokens(store).members_secret(), cluster, id),
          id};
}

Status NotOwn() { return {StatusCode::kPermissionDenied, "it is not the caller's own"}; }

Status CheckOwnCommand(mvcc::Store& store, const Peer& peer, const pb::LedgerCommand& command) {
  const auto by_session = [&](const auto& what) {
    return CheckSessionOwner(store, what.session(), peer.token);
  };
  if (command.has_create_extent()) return by_session(command.create_extent());
  if (command.has_seal()) return by_session(command.seal());
  if (command.has_release()) return by_session(command.release());
  const NodeRecords nodes = ReadNodes(store);
  if (command.has_register_node()) return CheckRegistration(nodes, peer, command.register_node());
  if (!command.has_damage()) return NotOwn();
  return IsDiskOf(peer, nodes, command.damage().disk()) ? OkStatus() : NotOwn();
}

Status PermitSearch::ScanReferences(mvcc::Store& store) {
  const uint64_t extent = request_.subject.number, list = lists_.back();
  const std::string from =
      from_.empty() ? std::string(LedgerKey::Reference(extent, list, 0).view()) : from_;
  const LedgerKey end = LedgerKey::Reference(extent, list + 1, 0);
  const auto scan = store.Scan({.keys = {from, end.view()}});
  if (!scan.ok()) return scan.status();
  pb::Reference reference;
  const auto add = [&](const mvcc::KeyValue& kv) {
    from_ = std::string(kv.key) + '\0';
    if (ParseRecord(kv.value, &reference))
      AddDataRange({reference.offset(), reference.offset() + reference.length()}, input_);
  };
  // A step may meet only deleted keys.
  for (from_.clear(); from_.empty();) {
    const Result<bool> more = (*scan)->Step(kReferencesInScan, SIZE_MAX, add);
    if (!more.ok()) return more.status();
    if (*more) continue;
    from_.clear();
    lists_.pop_back();
    break;
  }
  return OkStatus();
}

Result<std::string> PermitSearch::Step(mvcc::Store& store) {
  for (size_t i = 0; i < kScansInPermitStep && !lists_.empty(); ++i) {
    if (Status s = ScanReferences(store); !s.ok()) return s;
  }
  if (!lists_.empty()) return std::string();
  pb::ExtentRecord extent;
  const Result<bool> found = ReadRecord(store, LedgerKey::Extent(request_.subject.number), &extent);
  if (!found.ok()) return found.status();
  if (!*found || extent.random() != request_.subject.random)
    return Status(StatusCode::kNotFound, "the extent was freed");
  const NodeRecords nodes = ReadNodes(store);
  const bool appends = request_.purpose == PermitRequest::kAppend;
  if (appends && (extent.sealed() || extent.session() == 0))
    return Status(StatusCode::kAborted, "the extent is sealed");
  const auto is_own = [&](const pb::Copy& copy) { return IsDiskOf(peer_, nodes, copy.disk()); };
  if (appends && peer_.kind == PeerKind::kWorker) {
    if (Status s = CheckSessionOwner(store, extent.session(), peer_.token); !s.ok()) return s;
  } else if (input_.empty() && std::ranges::none_of(extent.copies(), is_own)) {
    return NotOwn();
  }
  NoteAbsences(nodes, &extent);
  Permit permit;
  for (const pb::Copy& copy : ReadableCopies(extent)) permit.places.push_back(PlaceOf(copy, nodes));
  std::ranges::sort(input_, {}, &DataRange::begin);
  for (const DataRange range : input_) AddDataRange(range, permit.input);
  return EncodeFields(permit);
}

}  // namespace cairn::objects
