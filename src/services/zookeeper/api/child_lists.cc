#include "src/services/zookeeper/api/child_lists.h"

#include <iterator>
#include <utility>

#include "src/services/zookeeper/tree/path.h"

namespace cairn::zookeeper {
namespace {

// The memory that they take besides their text.
constexpr size_t kBytesOfAList = 256, kBytesOfAName = 64;

size_t CostOfName(std::string_view name) { return kBytesOfAName + name.size(); }

}  // namespace

bool ChildLists::MaybeWrite(std::string_view path, JuteWriter to) {
  const auto found = by_path_.find(path);
  if (found == by_path_.end() || !found->second->filled) return false;
  lists_.splice(lists_.begin(), lists_, found->second);
  const Names& names = found->second->names;
  to.Count(names.size());
  for (const std::string& name : names) to.String(name);
  return true;
}

ChildLists::Ticket ChildLists::Expect(std::string_view path, size_t count) {
  if (count * kBytesOfAName > limits_.list_bytes) return {};
  if (const auto found = by_path_.find(path); found != by_path_.end()) return found->second->ticket;
  Ticket ticket{std::string(path), ++last_ticket_};
  lists_.push_front({ticket});
  by_path_.emplace(lists_.front().ticket.path, lists_.begin());
  Resize(lists_.begin(), kBytesOfAList + path.size());
  return ticket;
}

// If a name has changed since Expect, its last change decides. Otherwise every scan since then is
// right about it.
void ChildLists::Fill(const Ticket& ticket, std::string_view names) {
  const auto found = by_path_.find(ticket.path);
  if (found == by_path_.end()) return;
  const Place list = found->second;
  if (list->filled || list->ticket.number != ticket.number) return;
  JuteReader r(names);
  const size_t count = r.Count();
  if (names.size() + count * kBytesOfAName > limits_.list_bytes) return Drop(list);
  size_t bytes = list->bytes;
  for (size_t i = 0; i < count; ++i) {
    std::string name(r.String());
    const size_t cost = CostOfName(name);
    if (!list->deleted.contains(name) && list->names.insert(std::move(name)).second) bytes += cost;
  }
  for (const std::string& name : std::exchange(list->deleted, {})) bytes -= CostOfName(name);
  list->filled = true;
  Resize(list, bytes);
}

void ChildLists::Follow(const Change& change) {
  if (change.added_nodes() == 0) return;
  const auto found = by_path_.find(ParentOf(change.path));
  if (found == by_path_.end()) return;
  const Place list = found->second;
  const std::string name(change.path.substr(change.path.rfind('/') + 1));
  size_t bytes = list->bytes;
  if (change.type == EventType::kCreated) {
    if (list->names.insert(name).second) bytes += CostOfName(name);
  } else {
    if (list->names.erase(name) > 0) bytes -= CostOfName(name);
    if (!list->filled && list->deleted.insert(name).second) bytes += CostOfName(name);
  }
  Resize(list, bytes);
}

void ChildLists::Resize(Place list, size_t bytes) {
  bytes_ += bytes - std::exchange(list->bytes, bytes);
  if (bytes > limits_.list_bytes) Drop(list);
  while (bytes_ > limits_.bytes) Drop(std::prev(lists_.end()));
}

void ChildLists::Drop(Place list) {
  bytes_ -= list->bytes;
  by_path_.erase(list->ticket.path);
  lists_.erase(list);
}

}  // namespace cairn::zookeeper
