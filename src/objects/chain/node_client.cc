#include "src/objects/chain/node_client.h"

#include <utility>

#include "src/objects/chain/caller.h"
#include "src/objects/chain/frames.h"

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
    Order(to, FrameType::kPull,
          EncodeFields(to.disk, CopyId{extent, to.generation}, from, live, manner.partial),
          std::move(done));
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
