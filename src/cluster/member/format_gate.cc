#include "src/cluster/member/format_gate.h"

#include <string>

#include "src/replication/replica/errors.h"

namespace cairn::member {
namespace {

// The memory that a waiting request needs in addition to its own bytes.
constexpr size_t kHeldRequestBytes = 512;

}  // namespace

void FormatGate::Propose(std::string_view command, env::Time deadline, ProposeDone done) {
  if (Passes()) [[likely]]
    return replica_.Propose(command, deadline, std::move(done));
  PassLater(&Replica::Propose, command, deadline, std::move(done));
}

void FormatGate::ProposeConfChange(std::string_view command, env::Time deadline, ProposeDone done) {
  if (Passes()) return replica_.ProposeConfChange(command, deadline, std::move(done));
  PassLater(&Replica::ProposeConfChange, command, deadline, std::move(done));
}

void FormatGate::AskLeader(std::string_view query, env::Time deadline, QueryDone done) {
  if (Passes()) return replica_.AskLeader(query, deadline, std::move(done));
  PassLater(&Replica::AskLeader, query, deadline, std::move(done));
}

void FormatGate::ReadIndex(env::Time deadline, ReadDone done) {
  if (Passes()) [[likely]]
    return replica_.ReadIndex(deadline, std::move(done));
  Hold(0, deadline, [this, deadline, answer = std::move(done)](const Status& waited) mutable {
    waited.ok() ? replica_.ReadIndex(deadline, std::move(answer)) : answer(waited);
  });
}

// The group may close in the next turn, and all requests must be answered by then.
void FormatGate::Stop(const Status& why) {
  replica_.Stop(why);
  Release();
}

void FormatGate::End(const Status& why) {
  replica_.End(why);
  Release();
}

void FormatGate::PassLater(Request request, std::string_view bytes, env::Time deadline,
                           ProposeDone done) {
  Hold(bytes.size(), deadline,
       [this, request, kept = std::string(bytes), deadline,
        answer = std::move(done)](const Status& waited) mutable {
         waited.ok() ? (replica_.*request)(kept, deadline, std::move(answer)) : answer(waited);
       });
}

void FormatGate::Hold(size_t bytes, env::Time deadline, Resume resume) {
  const size_t cost = bytes + kHeldRequestBytes;
  if (!held_.empty() && !HasRoomFor(cost)) {
    return executor_.Post(
        [refuse = std::move(resume)]() mutable { refuse(replica::TooManyRequests()); });
  }
  held_bytes_ += cost;
  const auto held = held_.emplace(held_.end(), executor_, std::move(resume));
  if (deadline == env::Time::Never()) return;
  held->timeout.At(deadline, [this, held, cost] {
    Resume refuse = std::move(held->resume);
    held_.erase(held);
    held_bytes_ -= cost;
    refuse(replica::TimedOut());
  });
}

void FormatGate::Review() {
  if (!held_.empty() && IsOpen()) release_.Soon([this] { Release(); });
}

// The replica answers no request inside the call that takes it.
void FormatGate::Release() {
  held_bytes_ = 0;
  for (Held& held : std::exchange(held_, {})) held.resume(OkStatus());
}

}  // namespace cairn::member
