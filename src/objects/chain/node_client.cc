#include "src/objects/chain/node_client.h"

#include <algorithm>
#include <utility>

#include "src/base/lifetime.h"
#include "src/env/routine.h"
#include "src/objects/chain/caller.h"
#include "src/objects/chain/frames.h"
#include "src/objects/chain/maker.h"

namespace cairn::objects {
namespace {

class PortNodeClient final : public NodeClient {
 public:
  explicit PortNodeClient(Port& port) : port_(port), caller_(port) {}

  void Report(const env::Address& node, Answer<NodeReport> done) override {
    Ask<DiskReport>(node, FrameType::kReport, {},
                    [done = std::move(done)](Result<std::vector<DiskReport>> disks) mutable {
                      if (!disks.ok()) return done(disks.status());
                      done(NodeReport{*std::move(disks)});
                    });
  }

  void List(const env::Address& node, DiskId disk, CopyId after,
            Answer<std::vector<CopyId>> done) override {
    Ask<CopyId>(node, FrameType::kList, EncodeFields(disk, after), std::move(done));
  }

  void Punch(ExtentId extent, const Place& place, std::vector<BlockRange> dead,
             Confirm done) override {
    Order(place, FrameType::kPunch,
          EncodeFields(place.disk, CopyId{extent, place.generation}, dead), std::move(done));
  }

  void Delete(ExtentId extent, const Place& place, Confirm done) override {
    Order(place, FrameType::kDelete, EncodeFields(place.disk, CopyId{extent, place.generation}),
          std::move(done));
  }

  void Make(MakeOrder order, absl::AnyInvocable<void(MakeOutcome)> done) override {
    making_.Start(++last_making_, Deliver(std::move(order), std::move(done)));
  }

  void Verify(ExtentId extent, const Place& place, std::vector<BlockRange> live,
              Answer<std::vector<BlockRange>> done) override {
    Ask<BlockRange>(place.address, FrameType::kVerify,
                    EncodeFields(place.disk, CopyId{extent, place.generation}, live),
                    std::move(done));
  }

 private:
  static Status WithAdvice(const Place& place, const Status& status) {
    if (status.code() != StatusCode::kUnimplemented) return status;
    return {status.code(), "the data node at " + place.address.text + " is too old; upgrade it"};
  }

  // `done` may destroy this client, so it runs outside the routine.
  env::Routine<> Deliver(MakeOrder order, absl::AnyInvocable<void(MakeOutcome)> done) {
    const auto is_packed = [](const Place& p) { return Fragment::Of(p.generation).packed; };
    const bool simple =
        order.to.size() == 1 && order.cover.empty() && std::ranges::none_of(order.from, is_packed);
    const env::Routine<MakeOutcome> making = simple ? MakeOne(order) : MakeAll(order);
    MakeOutcome made = co_await making;
    port_.executor.Post(lifetime_.Guard(
        [then = std::move(done), outcome = std::move(made)]() mutable { then(outcome); }));
  }

  env::Routine<MakeOutcome> MakeOne(const MakeOrder& order) {
    const Place& to = order.to[0];
    const CopyId copy{order.extent, to.generation};
    const std::string fields =
        EncodeFields(to.disk, copy, order.from, order.live, order.manner.partial);
    const auto is_fragment = [](const Place& place) { return IsFragment(place.generation); };
    const bool coded = is_fragment(to) || std::ranges::any_of(order.from, is_fragment);
    const env::Future<Status> made;
    if (coded || order.manner.urgent) {
      Order(to, FrameType::kRebuild, fields + EncodeFields(order.manner.urgent), made.Setter());
    } else {
      Order(to, FrameType::kPull, fields, made.Setter());
    }
    const Status status = co_await made;
    co_return MakeOutcome{WithAdvice(to, status), to.disk};
  }

  env::Routine<MakeOutcome> MakeAll(MakeOrder& order) {
    const Place first = order.to[0];
    port_.executor.FillSecret({reinterpret_cast<char*>(&order.ticket), sizeof order.ticket});
    order.ticket |= 1;
    std::vector<env::Future<Status>> expected(order.to.size());
    for (size_t i = 0; i < order.to.size(); ++i) {
      if (order.to[i].address == first.address) {
        expected[i].Setter()(OkStatus());
      } else {
        Expect(order.to[i], order.extent, order.ticket, expected[i].Setter());
      }
    }
    for (const env::Future<Status>& answer : expected) {
      const Status status = co_await answer;
      if (!status.ok()) co_return MakeOutcome{status};
    }
    const env::Future<Result<Caller::Reply>> answer;
    caller_.Call(first.address, {}, FrameType::kMake, EncodeFields(first.disk, order),
                 answer.Setter());
    const Result<Caller::Reply> reply = co_await answer;
    MakeOutcome made;
    if (!reply.ok()) co_return MakeOutcome{WithAdvice(first, reply.status())};
    if (DecodeFields(reply->fields, &made.status, &made.disk)) co_return made;
    co_return MakeOutcome{{StatusCode::kInternal, "a data node's answer is malformed"}};
  }

  void Expect(const Place& place, ExtentId extent, uint64_t ticket, Confirm done) {
    Order(place, FrameType::kExpect,
          EncodeFields(place.disk, CopyId{extent, place.generation}, ticket), std::move(done));
  }

  template <class T>
  void Ask(const env::Address& node, FrameType type, std::string_view fields,
           Answer<std::vector<T>> done) {
    caller_.Call(node, {}, type, fields,
                 [done = std::move(done)](const Result<Caller::Reply>& reply) mutable {
                   if (!reply.ok()) return done(reply.status());
                   std::vector<T> list;
                   if (DecodeFields(reply->fields, &list)) return done(std::move(list));
                   done(Status(StatusCode::kInternal, "a data node's answer is malformed"));
                 });
  }

  void Order(const Place& place, FrameType type, std::string_view fields, Confirm done) {
    caller_.Call(place.address, {}, type, fields,
                 [done = std::move(done)](const Result<Caller::Reply>& reply) mutable {
                   done(reply.status());
                 });
  }

  Port& port_;
  Caller caller_;
  env::RoutineSet<uint64_t> making_;
  uint64_t last_making_ = 0;
  Lifetime lifetime_;
};

}  // namespace

std::unique_ptr<NodeClient> NewNodeClient(Port& port) {
  return std::make_unique<PortNodeClient>(port);
}

}  // namespace cairn::objects
