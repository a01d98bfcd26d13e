#include "src/objects/client/batching_client.h"

#include "src/objects/catalog/commands.h"
#include "src/objects/catalog/limits.h"
#include "src/objects/catalog/lists.h"
#include "src/objects/client/long_write.h"
#include "src/objects/client/session.h"

namespace cairn::objects {
namespace {

// A command ends once it has this size.
constexpr size_t kBatchBytes = 256 << 10;

Status TooManyOpen() {
  return {StatusCode::kResourceExhausted, Reason::kTooManyRequests,
          "too many requests wait for the store of the objects"};
}

void AnswerWrites(const Result<std::string>& answer,
                  std::vector<Done<catalogpb::WriteReply>>& dones) {
  catalogpb::BatchReply batch;
  Status status = answer.status();
  if (answer.ok() && !(batch.ParseFromString(*answer) &&
                       static_cast<size_t>(batch.replies_size()) == dones.size())) {
    status = Status::OutcomeUnknown(StatusCode::kInternal, "the store's answer is malformed");
  }
  for (size_t i = 0; i < dones.size(); ++i) {
    Done<catalogpb::WriteReply> done = std::move(dones[i]);
    if (status.ok()) {
      done(std::move(*batch.mutable_replies(static_cast<int>(i))));
    } else {
      done(status);
    }
  }
}

}  // namespace

BatchingClient::BatchingClient(env::Executor& executor, const ClientOptions& options)
    : executor_(executor), options_(options), end_turn_(executor, [this] {
        EndBatch();
        Flush();
      }) {}

template <class Callback, class Answer>
void BatchingClient::Later(Callback done, Answer answer) {
  refused_.emplace_back(
      [done = std::move(done), answer = std::move(answer)]() mutable { done(std::move(answer)); });
  if (refused_.size() > 1) return;
  executor_.Post(lifetime_.Guard([this] {
    for (env::Task& task : std::exchange(refused_, {})) task();
  }));
}

bool BatchingClient::BeginRead(const catalogpb::Read& read, Done<catalogpb::ReadReply>& done) {
  if (open_ >= options_.max_open_requests) {
    Later(std::move(done), TooManyOpen());
    return false;
  }
  ++open_;
  if (read.has_list_versions()) {
    done = [limit = read.list_versions().limit(),
            then = std::move(done)](Result<catalogpb::ReadReply> reply) mutable {
      if (reply.ok() && reply->versioned()) JoinVersions(limit, &*reply);
      then(std::move(reply));
    };
  }
  return true;
}

void BatchingClient::Write(catalogpb::Write write, Done<catalogpb::WriteReply> done) {
  if (open_ >= options_.max_open_requests || open_bytes_ >= options_.max_open_bytes) {
    return Later(std::move(done), TooManyOpen());
  }
  if (!LongWrite::IsNeeded(write)) return AddToBatch(std::move(write), std::move(done));
  std::unique_ptr<Held> draft = session_ != nullptr ? session_->Hold() : nullptr;
  if (draft == nullptr) {
    catalogpb::WriteReply reply;
    reply.set_outcome(catalogpb::SESSION_ENDED);
    return Later(std::move(done), std::move(reply));
  }
  const size_t bytes = write.ByteSizeLong();
  open_bytes_ += bytes;
  Continue(std::make_unique<LongWrite>(std::move(write), std::move(draft)),
           [this, bytes, done = std::move(done)](Result<catalogpb::WriteReply> reply) mutable {
             open_bytes_ -= bytes;
             done(std::move(reply));
           });
}

void BatchingClient::Continue(std::unique_ptr<LongWrite> write, WriteDone done) {
  const bool last = write->staged();
  catalogpb::Write next = last ? write->TakeWrite() : write->NextStage();
  AddToBatch(std::move(next), [this, last, write = std::move(write), done = std::move(done)](
                                  Result<catalogpb::WriteReply> reply) mutable {
    if (!last && !reply.ok()) {
      // Whatever becomes of a stage, the write itself is never sent.
      const Status why = reply.status();
      return done(Status(why.code(), why.reason(), why.message()));
    }
    if (last || reply->outcome() != catalogpb::OK) return done(std::move(reply));
    write->Advance(reply->staged());
    Continue(std::move(write), std::move(done));
  });
}

void BatchingClient::AddToBatch(catalogpb::Write write, WriteDone done) {
  const size_t weight = WeightOf(write);
  const size_t bytes = write.ByteSizeLong();
  if (batch_weight_ + weight > kMaxBatchWeight || batch_bytes_ >= kBatchBytes) EndBatch();
  batch_weight_ += weight;
  batch_bytes_ += bytes;
  open_bytes_ += bytes;
  ++open_;
  *batch_.add_writes() = std::move(write);
  batch_dones_.push_back(std::move(done));
  RequestFlush();
}

void BatchingClient::EndBatch() {
  if (batch_dones_.empty()) return;
  batch_.set_time(executor_.UnixNanos() / 1'000'000);
  batch_.set_session(session_ != nullptr ? session_->id().value : 0);
  Propose(EncodeBatch(batch_),
          [this, bytes = std::exchange(batch_bytes_, 0),
           dones = std::exchange(batch_dones_, {})](const Result<std::string>& answer) mutable {
            open_bytes_ -= bytes;
            open_ -= dones.size();
            AnswerWrites(answer, dones);
          });
  batch_.Clear();
  batch_weight_ = 0;
}

}  // namespace cairn::objects
