#include "src/cluster/member/store_handle.h"

namespace cairn::member {

void StoreHandle::Propose(std::string command, env::Time deadline, Done<std::string> done) const {
  auto work = [deadline, bytes = std::move(command)](GroupMember& copy, Done<std::string> back) {
    if (!copy.serves()) return back(DoesNotServe());
    copy.replica().Propose(bytes, deadline, std::move(back));
  };
  Post<std::string>(deadline, std::move(work), std::move(done));
}

void StoreHandle::Read(env::Time deadline, std::function<Result<std::string>(GroupMember&)> read,
                       Done<std::string> done) const {
  auto work = [deadline, run = std::move(read)](GroupMember& copy, const Done<std::string>& back) {
    if (!copy.serves()) return back(DoesNotServe());
    copy.replica().ReadIndex(deadline, [&copy, run, back](const Status& fresh) {
      back(fresh.ok() ? run(copy) : fresh);
    });
  };
  Post<std::string>(deadline, std::move(work), std::move(done));
}

Status StoreHandle::DoesNotServe() {
  return {StatusCode::kUnavailable, "its replica of the store does not serve; see `cairn status`"};
}

Status StoreHandle::NoAnswer() {
  return Status::OutcomeUnknown(StatusCode::kUnavailable, "the store has not answered in time");
}

}  // namespace cairn::member
