#include "src/services/sharding/gateway/paced_read.h"

#include <algorithm>
#include <functional>

#include "src/services/sharding/gateway/protocol.h"

namespace cairn::sharding {

Status CallHasEnded() { return {StatusCode::kAborted, "the call has ended"}; }

void PacedRead::Start(const Now& now, env::Time deadline) {
  deadline_ = deadline;
  skip_ = sent_;
  RangeRead::Spec spec{
      .request = request_, .segments = {}, .caller = caller_, .deadline = deadline};
  AppendSegments(now, {request_.key, request_.range_end}, &spec.segments);
  read_ = RangeRead::Start(context(), std::move(spec), std::bind_front(&PacedRead::Send, this),
                           Then<&PacedRead::OnRead>(this));
}

void PacedRead::OnNow(const Result<Now>& now) {
  now.ok() ? Start(*now, deadline_) : OnRead(now.status());
}

Result<bool> PacedRead::Send(std::string_view fields) {
  const size_t skipped = std::min<size_t>(skip_, fields.size());
  skip_ -= skipped;
  fields.remove_prefix(skipped);
  if (fields.empty()) return true;
  sent_ += fields.size();
  deadline_ = env::Time::Never();
  const std::shared_ptr<Client> client = client_.lock();
  if (Status status = client->SendKeys(fields); !status.ok()) return status;
  return HasRoom();
}

bool PacedRead::HasRoom() {
  http::CallOutput output = client_.lock()->Output();
  if (output.HasRoom(etcd::Pieces::kPieceBytes)) return true;
  AwaitReader(output.unsent_bytes());
  return false;
}

// The shards keep old versions for as long as the read lasts.
void PacedRead::AwaitReader(size_t unsent) {
  timer_.Cancel();
  if (unsent == 0) return;  // it waits for memory, which is not the reader's fault
  timer_.At(Time() + context().limits.reader_timeout, Guard([this, unsent] {
              const std::shared_ptr<Client> client = client_.lock();
              const size_t left = client->Output().unsent_bytes();
              if (left < unsent) return AwaitReader(left);
              client->OnStalled(
                  {StatusCode::kCancelled, "etcdserver: the client does not read the answer"});
            }));
}

void PacedRead::OnDrained() {
  timer_.Cancel();
  if (const std::shared_ptr<RangeRead> read = read_; read != nullptr && HasRoom()) read->Resume();
}

void PacedRead::OnRead(const Result<RangeRead::Totals>& totals) {
  read_.reset();
  const std::shared_ptr<Client> client = client_.lock();
  if (totals.ok() || !MayPass(totals.status())) return client->OnSent(totals);
  deadline_ = std::min(deadline_, Time() + context().limits.request_timeout);
  const env::Time next = Time() + context().PauseAfter(tries_++);
  if (next >= deadline_) return client->OnSent(GivenUp(totals.status()));
  context().executor.Schedule(
      next, Guard([this] { context().store.AskNow(deadline_, Then<&PacedRead::OnNow>(this)); }));
}

}  // namespace cairn::sharding
