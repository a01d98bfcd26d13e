#include "src/objects/chain/puller.h"

#include <absl/algorithm/container.h>

#include <algorithm>
#include <utility>

#include "src/base/lifetime.h"

namespace cairn::objects {
namespace {

constexpr size_t kMaxPulls = 256;
constexpr size_t kCopiesRemembered = 1024;

Status CopyWasDeleted() { return {StatusCode::kAborted, "the copy was deleted"}; }

CopyId OwnCopy(const MakeOrder& order) { return {order.extent, order.to[0].generation}; }

// Writes a file on another node, which expects it. An append has at most a frame's blocks.
class PushWriter final : public CopyWriter {
 public:
  PushWriter(Caller& caller, const MakeOrder& order, const Place& place, OnProgress progress)
      : caller_(caller),
        address_(place.address),
        call_{place.disk, {order.extent, place.generation}, order.ticket},
        progress_(std::move(progress)) {}

  void Append(uint32_t first, SharedBytes blocks) override {
    end_ = first + BlocksIn(blocks.size());
    call_.blocks = {{first, end_}};
    Send(std::move(blocks));
  }
  void Publish() override {
    call_.blocks.clear();
    call_.step = FillCall::Step::kAppendLast;
    Send({});
    end_ = kPublished;
    call_.step = FillCall::Step::kPublish;
    Send({});
  }

 private:
  void Send(SharedBytes blocks) {
    ++open_;
    const auto done = [this](const Result<Caller::Reply>& reply) {
      if (!reply.ok()) {
        if (!std::exchange(failed_, true)) progress_(reply.status());
      } else if (--open_ == 0) {
        progress_(end_);
      }
    };
    caller_.Call(address_, {call_.disk, /*bulk=*/true}, FrameType::kPush, EncodeFields(call_),
                 lifetime_.Guard(done), std::move(blocks));
    ++call_.number;
  }

  Caller& caller_;
  const env::Address address_;
  FillCall call_;
  OnProgress progress_;
  uint32_t end_ = 0;
  size_t open_ = 0;
  bool failed_ = false;
  Lifetime lifetime_;
};

}  // namespace

Puller::Puller(PullParts& parts, ServedDisk& disk)
    : parts_(parts), disk_(disk), advance_(parts.port.executor, [this] { Advance(); }) {
  parts_.pullers[disk_.id()] = this;
}

// The orders of the node's other disks may write to this one too.
Puller::~Puller() {
  std::erase_if(parts_.pullers, [this](const auto& puller) { return puller.second == this; });
  const auto writes_here = [this](const MakeOrder& order) {
    return std::ranges::count(order.to, disk_.id(), &Place::disk) > 0;
  };
  for (const auto& other : parts_.pullers)
    other.second->Cancel(writes_here, NoSuchDisk(disk_.id()));
}

void Puller::Make(MakeOrder order, OnMade done) {
  if (!Maker::IsWellFormed(order)) {
    return done({{StatusCode::kInvalidArgument,
                  "a pull has at most 64 sources, ranges in order, and files of one stripe"}});
  }
  for (Order& earlier : orders_) {
    if (OwnCopy(earlier.maker->order()) != OwnCopy(order)) continue;
    // Dead blocks never come back to life, so the earlier order covers this one.
    earlier.maker->Renew(std::move(order.from), order.manner);
    return std::exchange(earlier.done,
                         std::move(done))({{StatusCode::kAborted, "the order was repeated"}});
  }
  if (orders_.size() >= kMaxPulls) return done({{StatusCode::kUnavailable, "too many pulls wait"}});
  const auto overtaken = absl::c_find_if(orders_, [&](const Order& other) {
    return order.manner.urgent && !other.maker->order().manner.urgent && !other.maker->started();
  });
  orders_.insert(overtaken,
                 {std::make_unique<Maker>(parts_, std::move(order), advance_), std::move(done)});
  advance_.Request();
}

void Puller::Pull(CopyId copy, std::vector<Place> from, std::vector<BlockRange> live,
                  PullManner manner, Disk::OnStatus done) {
  Make(OrderOfOneFile(copy.extent, {disk_.id(), copy.generation, {}}, std::move(from),
                      std::move(live), manner),
       [then = std::move(done)](const MakeOutcome& made) mutable { then(made.status); });
}

void Puller::Expect(CopyId copy, uint64_t ticket) {
  if (ticket == 0) return;
  if (expected_.size() == kCopiesRemembered) expected_.pop_back();
  expected_.emplace_front(copy, ticket);
}

void Puller::Push(const FillCall& call, Filler::Answer done) {
  if (!absl::c_linear_search(expected_, std::pair(call.copy, call.filling)))
    return done(Status(StatusCode::kAborted, "the disk does not expect this file"));
  parts_.port.counters.pulled_bytes += call.stored.size();
  filler_.Fill(call, std::move(done), /*urgent=*/false);
}

void Puller::Fill(const FillCall& call, Filler::Answer done) {
  if (WasDeleted(call.copy)) return done(CopyWasDeleted());
  Cancel([&](const MakeOrder& order) { return OwnCopy(order) == call.copy; },
         {StatusCode::kAborted, "the copy is being refilled"});
  filler_.Fill(call, std::move(done));
}

void Puller::Abort(CopyId copy) {
  if (deleted_.size() == kCopiesRemembered) deleted_.pop_front();
  deleted_.push_back(copy);
  std::erase_if(expected_, [copy](const auto& expected) { return expected.first == copy; });
  Cancel([copy](const MakeOrder& order) { return OwnCopy(order) == copy; }, CopyWasDeleted());
}

bool Puller::WasDeleted(CopyId copy) const { return absl::c_linear_search(deleted_, copy); }

void Puller::Cancel(absl::FunctionRef<bool(const MakeOrder&)> is_meant, const Status& why) {
  orders_.remove_if([&](Order& order) {
    if (!is_meant(order.maker->order())) return false;
    order.done({why});
    return true;
  });
  advance_.Request();
}

void Puller::Advance() {
  orders_.remove_if([](Order& order) {
    const MakeOutcome* outcome = order.maker->outcome();
    if (outcome != nullptr) order.done(*outcome);
    return outcome != nullptr;
  });
  if (orders_.empty()) return;
  Maker& first = *orders_.front().maker;
  first.AllowWrites();
  if (!first.started()) return Start(first);
  if (orders_.size() == 1 || !first.is_at_last_step()) return;
  if (Maker& second = *std::next(orders_.begin())->maker; !second.started()) Start(second);
}

void Puller::Start(Maker& maker) {
  const MakeOrder& order = maker.order();
  const auto is_here = [&](const Place& place) { return place.address == order.to[0].address; };
  for (const Place& place : order.to) {
    const auto puller = parts_.pullers.find(place.disk);
    const bool known = puller != parts_.pullers.end();
    if (!is_here(place) || (known && !puller->second->WasDeleted({order.extent, place.generation})))
      continue;
    const Status why = known ? CopyWasDeleted() : NoSuchDisk(place.disk);
    return Cancel([&](const MakeOrder& other) { return &other == &order; }, why);
  }
  maker.Start([&](const Place& place,
                  CopyWriter::OnProgress progress) -> std::unique_ptr<CopyWriter> {
    if (!is_here(place))
      return std::make_unique<PushWriter>(parts_.caller, order, place, std::move(progress));
    return parts_.pullers.at(place.disk)
        ->disk_.Receive({order.extent, place.generation}, order.manner.urgent, std::move(progress));
  });
  advance_.Request();
}

}  // namespace cairn::objects
