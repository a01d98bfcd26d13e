#include "src/services/mount/client/calls.h"

#include <cerrno>
#include <utility>

namespace cairn::mount {

Calls::Calls(Context& context, absl::AnyInvocable<void(Call&)> let_go)
    : context_(context),
      let_go_(std::move(let_go)),
      run_woken_(context.executor, [this] { RunWoken(); }) {}

void Calls::Start(Request request, absl::AnyInvocable<int(Call&)> body,
                  absl::AnyInvocable<void()> undo) {
  ++context_.stats.calls;
  Call call{.id = ++last_id_, .request = request, .body = std::move(body), .undo = std::move(undo)};
  const int result = refusing() ? refusal_ : Run(call);
  if (result != kLacking) return Finish(call, result);
  ++context_.stats.calls_that_waited;
  call.began = context_.executor.Now();
  if (request != Request()) by_request_[request] = call.id;
  const CallId id = call.id;
  waiting_.emplace(id, std::make_unique<Call>(std::move(call)));
}

int Calls::Run(Call& call) {
  call.keeps_below = {};
  const int result = call.sequel ? call.sequel(call) : call.body(call);
  if (result != kLacking) return result;
  if (call.failure != 0) return call.failure;
  if (denial_ != 0 && call.request != Request()) return denial_;
  if (call.signalled && call.signal == Call::Signal::kEndsWait) return EINTR;
  let_go_(call);
  return kLacking;
}

void Calls::Finish(Call& call, int result) {
  if (result != kReplied && call.request != Request()) context_.kernel.Reply(call.request, result);
  call.keeps_below = {};
  let_go_(call);
  if (result > 0 && call.undo) call.undo();
}

void Calls::FinishWaiting(Call& call, int result) {
  const auto owner = waiting_.extract(call.id);
  by_request_.erase(call.request);
  Finish(call, result);
}

Call* Calls::Find(CallId id) {
  const auto it = waiting_.find(id);
  return it == waiting_.end() ? nullptr : it->second.get();
}

void Calls::Wake(CallId id) {
  Call* call = Find(id);
  if (call == nullptr || std::exchange(call->woken, true)) return;
  woken_.push_back(id);
  run_woken_.Request();
}

void Calls::Wake(Waiters& waiters) {
  for (const CallId id : waiters) Wake(id);
  waiters.clear();
}

void Calls::WakeAll() {
  for (auto& [id, call] : waiting_) {
    call->keeps_below = {};
    let_go_(*call);
    Wake(id);
  }
}

void Calls::RunWoken() {
  for (const CallId id : std::exchange(woken_, {})) {
    Call* call = Find(id);
    if (call == nullptr) continue;
    call->woken = false;
    if (const int result = Run(*call); result != kLacking) FinishWaiting(*call, result);
  }
}

void Calls::Interrupt(Request request, bool fatal) {
  const auto it = by_request_.find(request);
  if (it == by_request_.end()) return;
  Call& call = *Find(it->second);
  if (call.signal == Call::Signal::kOnlyFatal && !fatal) return;
  const env::Duration rest =
      call.began + context_.options.interrupt_after - context_.executor.Now();
  if (fatal || call.signal == Call::Signal::kEndsWait || rest <= env::Duration(0))
    return FinishWaiting(call, EINTR);
  if (std::exchange(call.signalled, true)) return;
  context_.After(rest, [this, id = call.id] {
    if (const Call* late = Find(id)) Interrupt(late->request, false);
  });
}

void Calls::SetDenial(int error) {
  denial_ = error;
  if (error == 0) return;
  for (const auto& [id, call] : waiting_) Wake(id);
}

void Calls::Refuse(int error) {
  refusal_ = error;
  while (!waiting_.empty()) FinishWaiting(*waiting_.begin()->second, error);
}

}  // namespace cairn::mount
