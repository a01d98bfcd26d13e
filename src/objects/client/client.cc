#include "src/objects/client/client.h"

#include <cstdint>
#include <utility>
#include <vector>

#include "src/base/lifetime.h"
#include "src/base/slots.h"
#include "src/objects/catalog/commands.h"
#include "src/objects/catalog/limits.h"
#include "src/objects/client/long_write.h"
#include "src/objects/client/session.h"
#include "src/objects/client/store_link.h"

namespace cairn::objects {
namespace {

// A command ends once it has this size.
constexpr size_t kBatchBytes = 256 << 10;

Status TooManyOpen() {
  return {StatusCode::kResourceExhausted, Reason::kTooManyRequests,
          "too many requests wait for the store of the objects"};
}

// The half on the data loop. It keeps all callbacks, so none is run or destroyed on the other.
class TurnClient final : public Client {
 public:
  TurnClient(env::Executor& data, env::Executor& main, const ClientOptions& options)
      : data_(data),
        main_(main),
        options_(options),
        send_(data, [this] { Send(); }),
        link_(main, options, [this](StoreCalls ended, bool serves) {
          data_.Post(lifetime_.Guard(
              [this, ended = std::move(ended), serves] { OnEnded(ended, serves); }));
        }) {}

  void Attach(replica::Replica& replica, mvcc::Store& store, mvcc::SortedFiles* files) override {
    link_.Attach(replica, store, files);
  }
  void SetServes(bool serves) override { link_.SetServes(serves); }
  void Detach() override { link_.Detach(); }

  bool serves() const override { return serves_; }
  void SetSession(Session* session) override { session_ = session; }

  void Read(catalogpb::Read read, Done<catalogpb::ReadReply> done) override {
    if (open_ >= options_.max_open_requests) return Later(std::move(done), TooManyOpen());
    ++open_;
    Queue(StoreCall::Read{std::move(read)}).read = std::move(done);
  }

  void Write(catalogpb::Write write, Done<catalogpb::WriteReply> done) override {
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

  // These have no limit here. The session bounds them, and its lease must outlast an overload.
  void Propose(std::string command, Done<std::string> done) override {
    Queue(StoreCall::Command{std::move(command)}).other = std::move(done);
  }
  void AskLeader(std::string query, Done<std::string> done) override {
    Queue(StoreCall::Query{std::move(query)}).other = std::move(done);
  }
  void Look(Looker look, Done<std::string> done) override {
    Queue(std::move(look)).other = std::move(done);
  }

 private:
  using WriteDone = Done<catalogpb::WriteReply>;
  // One of them is set.
  struct Waiter {
    Done<catalogpb::ReadReply> read;
    Done<std::string> other;
  };

  template <class Callback, class Answer>
  void Later(Callback done, Answer answer) {
    refused_.emplace_back([done = std::move(done), answer = std::move(answer)]() mutable {
      done(std::move(answer));
    });
    if (refused_.size() > 1) return;
    data_.Post(lifetime_.Guard([this] {
      for (env::Task& task : std::exchange(refused_, {})) task();
    }));
  }

  template <class Request>
  Waiter& Queue(Request request) {
    StoreCall& call = *outgoing_.emplace_back(std::make_unique<StoreCall>());
    call.request.emplace<Request>(std::move(request));
    call.slot = TakeSlot(waiters_, free_slots_);
    send_.Request();
    return waiters_[call.slot];
  }

  void Continue(std::unique_ptr<LongWrite> write, WriteDone done) {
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

  void AddToBatch(catalogpb::Write write, WriteDone done) {
    const size_t weight = WeightOf(write);
    const size_t bytes = write.ByteSizeLong();
    if (batch_weight_ + weight > kMaxBatchWeight || batch_bytes_ >= kBatchBytes) EndBatch();
    batch_weight_ += weight;
    batch_bytes_ += bytes;
    open_bytes_ += bytes;
    ++open_;
    *batch_.add_writes() = std::move(write);
    batch_dones_.push_back(std::move(done));
    send_.Request();
  }

  void EndBatch() {
    if (batch_dones_.empty()) return;
    batch_.set_time(data_.UnixNanos() / 1'000'000);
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

  static void AnswerWrites(const Result<std::string>& answer, std::vector<WriteDone>& dones) {
    catalogpb::BatchReply batch;
    if (answer.ok()) {
      const bool parsed = batch.ParseFromString(*answer);
      CHECK(parsed && static_cast<size_t>(batch.replies_size()) == dones.size(),
            "this member's own state machine answers each write");
    }
    for (size_t i = 0; i < dones.size(); ++i) {
      WriteDone done = std::move(dones[i]);
      if (answer.ok()) {
        done(std::move(*batch.mutable_replies(static_cast<int>(i))));
      } else {
        done(answer.status());
      }
    }
  }

  void Send() {
    EndBatch();
    if (outgoing_.empty()) return;
    main_.Post(lifetime_.Guard(
        [this, calls = std::exchange(outgoing_, {})]() mutable { link_.Take(std::move(calls)); }));
  }

  void OnEnded(const StoreCalls& ended, bool serves) {
    serves_ = serves;
    for (const std::unique_ptr<StoreCall>& call : ended) {
      Waiter waiter = std::exchange(waiters_[call->slot], {});
      free_slots_.push_back(call->slot);
      auto* read = std::get_if<StoreCall::Read>(&call->request);
      if (read == nullptr) {
        waiter.other(std::move(call->answer));
        continue;
      }
      --open_;
      if (call->answer.ok()) {
        waiter.read(std::move(read->reply));
      } else {
        waiter.read(call->answer.status());
      }
    }
  }

  env::Executor& data_;
  env::Executor& main_;
  const ClientOptions options_;
  Session* session_ = nullptr;
  bool serves_ = false;
  size_t open_ = 0;  // reads and writes
  size_t open_bytes_ = 0;

  // The writes of this turn.
  catalogpb::Batch batch_;
  std::vector<WriteDone> batch_dones_;
  size_t batch_weight_ = 0;
  size_t batch_bytes_ = 0;

  std::vector<env::Task> refused_;  // answered in the next turn
  StoreCalls outgoing_;
  std::vector<Waiter> waiters_;
  std::vector<uint32_t> free_slots_;
  env::TurnTask send_;
  // Both loops copy its token. That is safe, because it ends while only one of them runs.
  Lifetime lifetime_;
  StoreLink link_;
};

}  // namespace

std::unique_ptr<Client> Client::Create(env::Executor& data, env::Executor& main,
                                       ClientOptions options) {
  return std::make_unique<TurnClient>(data, main, options);
}

}  // namespace cairn::objects
