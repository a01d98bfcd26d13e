#include "src/cluster/member/store_handle.h"

namespace cairn::member {

StoreHandle StoreHandle::OfKind(HostView& host, std::string_view kind) {
  const placement::StoreRecord* const store = host.stores().Find(kind);
  return {host,
          store != nullptr && store->kind == kind ? std::optional(store->group) : std::nullopt};
}

void StoreHandle::Propose(std::string command, env::Time deadline, Done<std::string> done) const {
  auto work = [deadline, bytes = std::move(command)](StoreCopy& copy, Done<std::string> back) {
    if (!copy.serves()) return back(DoesNotServe());
    copy.replica().Propose(bytes, deadline, std::move(back));
  };
  Post<std::string>(deadline, std::move(work), std::move(done));
}

// The caller's map may be newer or older than that of `there`.
StoreCopy* StoreHandle::FindOn(HostView& there, std::optional<GroupId> group) {
  return group && there.LaneOf(*group) == there.lane() ? there.Find(*group) : nullptr;
}

Status StoreHandle::DoesNotServe() {
  return {StatusCode::kUnavailable, "its replica of the store does not serve; see `cairn status`"};
}

Status StoreHandle::NoAnswer() {
  return Status::OutcomeUnknown(StatusCode::kUnavailable, "the store has not answered in time");
}

}  // namespace cairn::member
