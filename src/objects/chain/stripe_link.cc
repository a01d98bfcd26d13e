#include "src/objects/chain/stripe_link.h"

#include <algorithm>
#include <deque>
#include <map>
#include <utility>

#include "src/base/mutation.h"
#include "src/objects/chain/frames.h"
#include "src/objects/disk/fragment_blocks.h"

namespace cairn::objects {
namespace {

// The units of all fragments, by index.
Result<std::map<uint32_t, SharedBytes>> EncodeRow(ExtentId extent, Scheme scheme, uint32_t column,
                                                  const SharedBytes& row) {
  CHECK_EQ(row.size(), BytesOf(RowBlocksOf(scheme)));
  std::map<uint32_t, SharedBytes> units;
  for (uint32_t index = 0; index < scheme.data; ++index)
    units[index] = row.Slice(BytesOf(index * kUnitBlocks), BytesOf(kUnitBlocks));
  for (uint32_t index = scheme.data; index < scheme.width(); ++index) {
    Result<SharedBytes> parity = ComputeFragment(extent, {scheme, index}, column, units);
    if (!parity.ok()) return parity.status();
    units[index] = *std::move(parity);
  }
  // Wrong parity has right checksums, and would show only after a loss. So the first unit is decoded
  // from the last k, which include all parity.
  const std::map<uint32_t, SharedBytes> last(units.find(scheme.parity), units.end());
  const Result<SharedBytes> decoded = ComputeFragment(extent, {scheme, 0}, column, last);
  if (!decoded.ok()) return decoded.status();
  return units;
}

class StripeLink final : public ChainLink {
 public:
  StripeLink(const Chain& stripe, Events& events)
      : events_(events), extent_(stripe.extent), scheme_(SchemeOf(stripe)) {}

  bool Open(Port& port, ServedDisks* local, const std::vector<Place>& places) {
    CHECK_EQ(places.size(), scheme_.width());
    for (const Place& place : places) {
      CHECK(Fragment::Of(place.generation).index == parts_.size());
      Part& part = parts_.emplace_back(*this);
      part.link = OpenChain(port, local, extent_, {place}, part);
      if (part.link == nullptr) return false;
    }
    return true;
  }

  void Append(SharedBytes blocks, bool more) override {
    const auto units = EncodeRow(extent_, scheme_, columns_, blocks);
    if (!units.ok()) {
      return Break(DiskId(), {StatusCode::kInternal,
                              "this machine has computed wrong parity; test its memory"});
    }
    columns_ += kUnitBlocks;
    for (const auto& [index, unit] : *units) parts_[index].link->Append(unit, more);
  }

  Holdup Tick() override {
    Holdup worst;
    uint32_t least_durable = UINT32_MAX;
    for (const Part& part : parts_) {
      const Holdup holdup = part.link->Tick();
      // If none stalls, the one that is furthest behind is to blame.
      if (std::pair(holdup.ticks, least_durable) <= std::pair(worst.ticks, part.durable)) continue;
      worst = holdup;
      least_durable = part.durable;
    }
    return worst;
  }

  void Close() override {
    for (const Part& part : parts_) {
      if (part.link != nullptr) part.link->Close();
    }
  }

 private:
  struct Part final : Events {
    explicit Part(StripeLink& whole) : stripe(whole) {}

    void OnDurable(uint32_t end) override {
      durable = end;
      stripe.Acknowledge();
    }
    void OnBroken(DiskId disk, const Status& why) override { stripe.Break(disk, why); }

    StripeLink& stripe;
    std::unique_ptr<ChainLink> link;
    uint32_t durable = 0;  // columns
  };

  void Acknowledge() {
    const uint32_t awaited = MUTATION("objects-ack-before-parity") ? scheme_.data : scheme_.width();
    uint32_t columns = columns_;
    for (uint32_t index = 0; index < awaited; ++index)
      columns = std::min(columns, parts_[index].durable);
    const uint32_t end = columns / kUnitBlocks * RowBlocksOf(scheme_);
    if (end > std::exchange(acknowledged_, end)) events_.OnDurable(end);
  }

  void Break(DiskId disk, const Status& why) {
    Close();
    events_.OnBroken(disk, why);
  }

  Events& events_;
  const ExtentId extent_;
  const Scheme scheme_;
  std::deque<Part> parts_;  // by index
  uint32_t columns_ = 0;    // that are sent
  uint32_t acknowledged_ = 0;
};

}  // namespace

std::unique_ptr<ChainLink> OpenStripe(Port& port, ServedDisks* local, const Chain& stripe,
                                      ChainLink::Events& events) {
  auto link = std::make_unique<StripeLink>(stripe, events);
  return link->Open(port, local, stripe.places) ? std::move(link) : nullptr;
}

}  // namespace cairn::objects
