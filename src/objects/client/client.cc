#include "src/objects/client/client.h"

#include <cstdint>
#include <utility>
#include <vector>

#include "src/base/lifetime.h"
#include "src/base/slots.h"
#include "src/objects/client/batching_client.h"
#include "src/objects/client/inspections.h"
#include "src/objects/client/store_proxy.h"

namespace cairn::objects {
namespace {

// The half on the data loop. It keeps all callbacks, so none is run or destroyed on the other.
class TurnClient final : public BatchingClient {
 public:
  TurnClient(env::Executor& data, env::Executor& store_loop, const ClientOptions& options)
      : BatchingClient(data, options),
        data_(data),
        store_loop_(store_loop),
        link_(store_loop, options, [this](StoreCalls ended, bool serves) {
          data_.Post(
              posts_.Guard([this, ended = std::move(ended), serves] { OnEnded(ended, serves); }));
        }) {}

  void Attach(replica::Replica& replica, mvcc::Store& store, mvcc::SortedFiles* files,
              const membership::MajorityClock& clock) override {
    link_.Attach(replica, store, files, clock);
  }
  void Follow(const auth::Directory& directory, ClusterId cluster) override {
    link_.Follow(directory, cluster);
  }
  void SetSignOn(const SignOnByToken& sign_on) override { link_.SetSignOn(sign_on); }
  void SetServes(bool serves) override { link_.SetServes(serves); }
  void Detach() override { link_.Detach(); }

  bool serves() const override { return serves_; }

  void Read(catalogpb::Read read, Done<catalogpb::ReadReply> done) override {
    if (BeginRead(read, done)) Queue(StoreCall::Read{std::move(read)}).read = std::move(done);
  }

  // These have no limit here. The session bounds them, and its lease must outlast an overload.
  void Propose(std::string command, Done<std::string> done) override {
    Queue(StoreCall::Command{std::move(command), /*adds_data=*/false}).other = std::move(done);
  }
  void ProposeNewData(std::string command, Done<std::string> done) override {
    Queue(StoreCall::Command{std::move(command), /*adds_data=*/true}).other = std::move(done);
  }
  void AskLeader(std::string query, Done<std::string> done) override {
    Queue(StoreCall::Query{std::move(query)}).other = std::move(done);
  }
  void ReadStore(StoreReadFunction reader, Done<std::string> done) override {
    Queue(std::move(reader)).other = std::move(done);
  }

 private:
  // One of them is set.
  struct Waiter {
    Done<catalogpb::ReadReply> read;
    Done<std::string> other;
  };

  template <class Request>
  Waiter& Queue(Request request) {
    StoreCall& call = *outgoing_.emplace_back(std::make_unique<StoreCall>());
    call.request.emplace<Request>(std::move(request));
    call.slot = TakeSlot(waiters_, free_slots_);
    RequestFlush();
    return waiters_[call.slot];
  }

  void Flush() override {
    if (outgoing_.empty()) return;
    store_loop_.Post(posts_.Guard(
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
      EndRead();
      if (call->answer.ok()) {
        waiter.read(std::move(read->reply));
      } else {
        waiter.read(call->answer.status());
      }
    }
  }

  env::Executor& data_;
  env::Executor& store_loop_;
  bool serves_ = false;
  StoreCalls outgoing_;
  std::vector<Waiter> waiters_;
  std::vector<uint32_t> free_slots_;
  // Both loops copy its token. That is safe, because it ends while only one of them runs.
  Lifetime posts_;
  StoreProxy link_;
};

}  // namespace

std::unique_ptr<Client> Client::Create(env::Executor& data, env::Executor& store_loop,
                                       ClientOptions options) {
  return std::make_unique<TurnClient>(data, store_loop, options);
}

void Client::Inspect(std::string question, Done<std::string> done) {
  auto inspect = [question = std::move(question)](mvcc::Store& store) -> Result<std::string> {
    // The data nodes of a standby must find its members and each other.
    const bool is_for_ports = question == EncodeInspection(Inspection::kPorts) ||
                              question == EncodeInspection(Inspection::kDataNodes);
    if (Status s = is_for_ports ? OkStatus() : CheckServesObjects(store); !s.ok()) return s;
    return AnswerInspection(store, question);
  };
  ReadStore(std::move(inspect), std::move(done));
}

}  // namespace cairn::objects
