#include "src/services/primary/pair/primary.h"

#include <utility>

#include "src/base/checksum.h"
#include "src/base/mutation.h"
#include "src/base/quoted.h"

namespace cairn::primary {
namespace {

Reply FailureReply(std::string_view failure) {
  return {Outcome::kFailed,
          "the request has no effect, because the program " + std::string(failure)};
}

}  // namespace

Primary::Primary(Store& store, const PairOptions& options, Machine& machine, Requests& requests,
                 Reign reign, std::function<void(const Status&)> over)
    : executor_(store.executor()),
      options_(options),
      machine_(machine),
      memory_(machine.memory()),
      requests_(requests),
      revision_(reign.revision),
      over_(std::move(over)),
      log_(
          store, options, reign, [this] { Serve(); }, [this](const Status& why) { End(why); }) {
  machine_.SetLongTimeout(false);
}

void Primary::Serve() {
  while (!halted_ && !machine_.busy() && log_.has_room()) {
    if (memory_.CheckpointIsDue(options_)) return Save();
    RequestPtr request = requests_.Take();
    if (request == nullptr) return;
    Begin(std::move(request));
  }
}

void Primary::Begin(RequestPtr request) {
  memory_.AdvanceTo(executor_.UnixNanos());
  memory_.ForgetOldKeys(executor_.Now(), options_);
  // The first request with this key may not be committed yet, so these replies wait too.
  if (const Memory::Remembered* first = memory_.Find(request->key)) {
    Reply reply =
        first->failed ? FailureReply(first->text) : Reply{Outcome::kAnswered, first->text};
    if (first->input_hash != Checksum(request->input))
      reply = {Outcome::kKeyReused, "this Idempotency-Key was used for another request"};
    return ReplyWhenCommitted(std::move(request), std::move(reply));
  }
  if (!request->key.empty() && memory_.remembered_bytes() >= options_.max_remembered_bytes) {
    return requests_.Finish(*request, {Outcome::kTooMany,
                                       "the answers of the last ten minutes fill the memory for "
                                       "Idempotency-Keys; try again later"});
  }
  running_ = std::move(request);
  machine_.Ask(running_->input,
               [this](Result<std::string> answer) { OnAnswer(std::move(answer)); });
}

void Primary::OnAnswer(Result<std::string> answer) {
  const RequestPtr request = std::exchange(running_, nullptr);
  const std::string failure = answer.status().message();
  std::string text = answer.ok() ? *std::move(answer) : std::string();
  Record record{memory_.time(), request->key, request->input, failure, Checksum(text)};
  memory_.Note(record, text);
  if (MUTATION("pair-time-not-logged")) record.time = 0;
  log_.Add(record);
  if (failure.empty()) {
    ReplyWhenCommitted(request, {Outcome::kAnswered, std::move(text)});
    return Serve();
  }
  ReplyWhenCommitted(request, FailureReply(failure));
  StepDown("at request " + std::to_string(memory_.requests()) + ", " +
           Quoted(request->input.substr(0, 80)) + ", the program " + failure);
}

void Primary::ReplyWhenCommitted(RequestPtr request, Reply reply) {
  if (MUTATION("pair-answer-before-commit")) return requests_.Finish(*request, std::move(reply));
  const size_t bytes = reply.text.size() + sizeof(Request);
  log_.Await(bytes, [this, request = std::move(request),
                     reply = std::move(reply)](LogWriter::Fate fate) mutable {
    if (fate == LogWriter::Fate::kCommitted) return requests_.Finish(*request, std::move(reply));
    requests_.Return(request, /*in_doubt=*/fate == LogWriter::Fate::kUnknown);
  });
}

// A state enters the log only after a new program has loaded it. Otherwise one bug in saving or
// loading would stop every copy, when the requests that could rebuild the state are already cut.
void Primary::Save() {
  machine_.AskForState([this](Result<std::string> answer) {
    if (!answer.ok()) return OnSaveFailed(std::string(kSavingFailed) + answer.status().message());
    const auto state = std::make_shared<const std::string>(*std::move(answer));
    Checkpoint checkpoint{.state = *state};
    executor_.FillSecret(checkpoint.seed);
    machine_.Restart(checkpoint, [this, state, checkpoint](const Result<std::string>& loaded) {
      if (!loaded.ok())
        return OnSaveFailed(std::string(kLoadingFailed) + loaded.status().message());
      log_.AddCheckpoint(memory_.Save(checkpoint));
      Serve();
    });
  });
}

// The record keeps the next primary from trying again at once.
void Primary::OnSaveFailed(const std::string& failure) {
  log_.Add({.time = memory_.time(), .input = options_.save_line, .failure = failure});
  StepDown("there is no new checkpoint: the program " + failure);
}

void Primary::StepDown(const std::string& why) {
  Halt();
  log_.Await(0, [this, why](LogWriter::Fate) { End({StatusCode::kAborted, why}); });
}

void Primary::Halt() {
  halted_ = true;
  machine_.Stop();
  if (running_ != nullptr) requests_.Return(std::exchange(running_, nullptr), /*in_doubt=*/false);
}

void Primary::Abandon() {
  over_ = nullptr;
  Halt();
  log_.Abandon();
}

void Primary::End(const Status& why) {
  Halt();
  if (over_ != nullptr) std::exchange(over_, nullptr)(why);
}

}  // namespace cairn::primary
