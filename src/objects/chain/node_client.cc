#include "src/objects/chain/node_client.h"

#include <algorithm>
#include <utility>

#include "src/objects/chain/caller.h"
#include "src/objects/chain/frames.h"
#include "src/objects/stripe.h"

namespace cairn::objects {
namespace {

class PortNodeClient final : public NodeClient {
 public:
  explicit PortNodeClient(Port& port) : caller_(port) {}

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

  void Pull(ExtentId extent, const Place& to, std::vector<Place> from, std::vector<BlockRange> live,
            PullManner manner, Confirm done) override {
    const std::string fields =
        EncodeFields(to.disk, CopyId{extent, to.generation}, from, live, manner.partial);
    const auto is_fragment = [](const Place& place) { return IsFragment(place.generation); };
    const bool coded = is_fragment(to) || std::ranges::any_of(from, is_fragment);
    if (!coded && !manner.urgent) return Order(to, FrameType::kPull, fields, std::move(done));
    Order(to, FrameType::kRebuild, fields + EncodeFields(manner.urgent),
          [this, to, fields, coded, done = std::move(done)](const Status& status) mutable {
            if (status.code() != StatusCode::kUnimplemented) return done(status);
            if (!coded) return Order(to, FrameType::kPull, fields, std::move(done));
            done({status.code(),
                  "the data node at " + to.address.text + " knows no stripes; upgrade it"});
          });
  }

  void Verify(ExtentId extent, const Place& place, std::vector<BlockRange> live,
              Answer<std::vector<BlockRange>> done) override {
    Ask<BlockRange>(place.address, FrameType::kVerify,
                    EncodeFields(place.disk, CopyId{extent, place.generation}, live),
                    std::move(done));
  }

 private:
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

  Caller caller_;
};

}  // namespace

std::unique_ptr<NodeClient> NewNodeClient(Port& port) {
  return std::make_unique<PortNodeClient>(port);
}

}  // namespace cairn::objects
