#include "src/cluster/membership/cluster.h"

#include <charconv>
#include <string>
#include <string_view>
#include <utility>

#include "src/base/check.h"
#include "src/base/hex.h"
#include "src/cluster/membership/removed.h"

namespace cairn::membership {
namespace {

constexpr std::string_view kPrefix = "member/";
constexpr std::string_view kRemovedPrefix = "removed/";
constexpr std::string_view kRemovedRecord("\x01", 1);  // the version of the record

// Always all 16 digits, so that the records sort by id.
std::string RecordKey(NodeId id, std::string_view prefix = kPrefix) {
  return std::string(prefix) + PaddedHex(id.value);
}

// The files are checksummed and only Save writes records, so an unreadable record is our own bug.
Member Decode(std::string_view record) {
  Result<Member> member = DecodeMember(record);
  CHECK(member.ok(), member.status().ToString());
  return *std::move(member);
}

}  // namespace

Cluster::Cluster(ClusterId id, const mvcc::Store& store, std::vector<Member> first)
    : id_(id), store_(store) {
  for (Member& member : first) {
    member.name.clear();
    const NodeId member_id = member.id;
    CHECK(first_.emplace(member_id, std::move(member)).second, "two members with one id");
  }
}

std::vector<Member> Cluster::Members() const {
  std::map<NodeId, Member> members = first_;
  store_.VisitSystem(kRemovedPrefix, [&](std::string_view key, std::string_view) {
    std::erase_if(members,
                  [&](const auto& m) { return RecordKey(m.first, kRemovedPrefix) == key; });
  });
  store_.VisitSystem(kPrefix, [&](std::string_view, std::string_view record) {
    Member member = Decode(record);
    const NodeId id = member.id;
    members[id] = std::move(member);
  });
  std::vector<Member> result;
  result.reserve(members.size());
  for (auto& [id, member] : members) result.push_back(std::move(member));
  return result;
}

std::optional<Member> Cluster::Find(NodeId id) const {
  if (const std::optional<std::string> record = store_.System(RecordKey(id)))
    return Decode(*record);
  const auto found = first_.find(id);
  if (found == first_.end() || Removed(id)) return std::nullopt;
  return found->second;
}

bool Cluster::Removed(NodeId id) const {
  return store_.System(RecordKey(id, kRemovedPrefix)).has_value();
}

std::vector<NodeId> RemovedMembers(const mvcc::Store& store) {
  std::vector<NodeId> ids;
  store.VisitSystem(kRemovedPrefix, [&](std::string_view key, std::string_view) {
    key.remove_prefix(kRemovedPrefix.size());
    std::from_chars(key.data(), key.data() + key.size(), ids.emplace_back().value, 16);
  });
  return ids;
}

std::vector<Member> Cluster::FirstMembers() const {
  std::vector<Member> members;
  members.reserve(first_.size());
  for (const auto& [id, member] : first_) members.push_back(member);
  return members;
}

void Cluster::Save(mvcc::WriteTxn& txn, const Member& member) {
  txn.SetSystem(RecordKey(member.id), EncodeMember(member));
  Changed();
}

void Cluster::Remove(mvcc::WriteTxn& txn, NodeId id) {
  txn.EraseSystem(RecordKey(id));
  txn.SetSystem(RecordKey(id, kRemovedPrefix), kRemovedRecord);
  Changed();
}

void Cluster::Assign(const std::vector<Member>& members) {
  first_.clear();
  for (const Member& member : members) first_.emplace(member.id, member);
  Changed();
}

void Cluster::Changed() {
  ++version_;
  if (observer_) observer_();
}

}  // namespace cairn::membership
