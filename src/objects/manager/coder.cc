#include "src/objects/manager/coder.h"

#include <absl/algorithm/container.h>
#include <absl/strings/str_cat.h>

#include <algorithm>
#include <optional>
#include <set>
#include <string_view>

#include "src/objects/chain/node_client.h"
#include "src/objects/ledger/stripes.h"
#include "src/objects/manager/audit.h"

namespace cairn::objects {
namespace {

// An extent is coded about this fraction of its age late.
constexpr int kAgeSamples = 8;
constexpr env::Duration kLongestCodingRest = env::seconds(600);
constexpr int kRestPerCodingPass = 9;
constexpr env::Duration kShortCodingRest = env::seconds(2);
// After fewer refusals, the collector may just be about to make room.
constexpr int kLastingRefusals = 2;

Layout ChooseLayout(Scheme scheme, const std::vector<BlockRange>& live) {
  return IsSparse(scheme, live) ? Layout(scheme, live) : Layout(scheme);
}

// A stripe is slower to read and to repair, so it must save a fifth.
bool SavesEnough(const Layout& layout, const std::vector<BlockRange>& live) {
  return layout.scheme().coded() && 5 * layout.Room(live) <= 4 * kMaxCopies * CountBlocks(live);
}

// For the step END.
void DescribeStripe(const std::vector<BlockRange>& live, pb::LedgerCommand::Recode* recode) {
  const Scheme scheme = Scheme::Of(recode->scheme());
  if (!scheme.coded()) return;
  recode->set_fragment_blocks(
      FragmentBlocksOf(recode->packs() ? Layout(scheme, live) : Layout(scheme), live));
  if (!recode->packs()) return;
  recode->mutable_packing()->set_cover(EncodeCover(live));
  recode->mutable_packing()->set_blocks(CountBlocks(live));
  recode->mutable_packing()->set_room(scheme.width() * recode->fragment_blocks());
}

bool HasFullDisk(const std::vector<uint64_t>& disks, const NodeRecords& nodes) {
  return absl::c_any_of(disks, [&](uint64_t id) { return FindDisk(nodes, id).disk->full(); });
}

bool IsPartlyFull(const pb::NodeRecord& node) {
  return absl::c_any_of(node.disks(), [](const pb::DiskRecord& disk) {
    return disk.state() == pb::DiskRecord::UP && Stays(disk) && disk.full();
  });
}

// Such a disk soon takes fragments again, or counts as lost.
bool AwaitsADisk(const pb::NodeRecord& node) {
  return absl::c_any_of(node.disks(), [&](const pb::DiskRecord& disk) {
    const FoundDisk found{&node, &disk};
    return disk.drain() == pb::DiskRecord::NONE &&
           (found.up() ? !found.surveyed() : disk.state() == pb::DiskRecord::AWAY);
  });
}

bool IsShortOfRoom(const pb::NodeRecord& node) {
  return absl::c_any_of(node.disks(), [](const pb::DiskRecord& disk) {
    return disk.state() == pb::DiskRecord::UP && Stays(disk) &&
           (disk.full() || 4 * disk.blocks() > 3 * CapacityOf(disk));
  });
}

bool IsOnFullestDisk(const pb::ExtentRecord& extent, const NodeRecords& nodes) {
  double fullest = 0, own = 0;
  for (const pb::NodeRecord& node : nodes) {
    for (const pb::DiskRecord& disk : node.disks()) {
      if (disk.state() != pb::DiskRecord::UP || !disk.full()) continue;
      const double fill =
          static_cast<double>(disk.blocks()) / static_cast<double>(1 + disk.total_bytes());
      fullest = std::max(fullest, fill);
      if (std::ranges::count(extent.copies(), disk.id(), &pb::Copy::disk) > 0)
        own = std::max(own, fill);
    }
  }
  return own >= fullest;
}

// While a zone is away, copies could be in fewer zones than the stripe may lose.
bool KeepsZones(const pb::Stripe& stripe, const std::vector<uint64_t>& disks,
                const NodeRecords& nodes) {
  std::set<std::string_view> all, used;
  for (const pb::NodeRecord& node : nodes) {
    if (absl::c_any_of(node.disks(), Stays)) all.insert(node.zone());
  }
  for (const uint64_t disk : disks) used.insert(FindDisk(nodes, disk).node->zone());
  return used.size() >= std::min({size_t{stripe.zones()}, all.size(), disks.size()});
}

uint64_t SeedOfRecode(const pb::ExtentRecord& extent) {
  return extent.random() + extent.generation() + 1;
}

// Stripes that grow into copies leave the last tenth of each disk to clients.
bool HasRoomForCopies(const pb::ExtentRecord& extent, const std::vector<uint64_t>& disks,
                      const NodeRecords& nodes) {
  const size_t now = size_t{SchemeOf(extent).width()} * extent.fragment_blocks();
  return disks.size() * extent.live_blocks() <= now || absl::c_all_of(disks, [&](uint64_t id) {
           const pb::DiskRecord& disk = *FindDisk(nodes, id).disk;
           return 10 * disk.blocks() < 9 * CapacityOf(disk);
         });
}

// Has the files made, and then read past the page cache.
env::Routine<Status> MakeAndVerify(ManagerContext& context, MakeOrder order, const Layout& layout) {
  if (order.from.empty()) co_return Status(StatusCode::kUnavailable, "no copy is up");
  // A node that has a source needs no network for it.
  absl::c_stable_partition(order.to, [&](const Place& to) {
    return std::ranges::count(order.from, to.address, &Place::address) > 0;
  });
  absl::c_stable_partition(order.from,
                           [&](const Place& from) { return from.address == order.to[0].address; });
  const env::Future<MakeOutcome> making;
  context.parts.nodes.Make(order, making.Setter());
  const MakeOutcome made = co_await making;
  std::vector<env::Future<Result<std::vector<BlockRange>>>> reads(order.to.size());
  for (size_t i = 0; i < order.to.size(); ++i) {
    const Place& to = order.to[i];
    if (made.status.ok() || made.disk == to.disk) {
      context.refusals.Note(FindDisk(context.nodes(), to.disk.value),
                            FragmentBlocksOf(layout, order.live), made.status, context.now());
    }
    if (!made.status.ok()) continue;
    context.parts.nodes.Verify(order.extent, to,
                               layout.KeptBlocks(Fragment::Of(to.generation).index, order.live),
                               reads[i].Setter());
  }
  if (!made.status.ok()) co_return made.status;
  for (const auto& read : reads) {
    const Result<std::vector<BlockRange>> found = co_await read;
    if (!found.ok()) co_return found.status();
    if (absl::c_any_of(*found, [](BlockRange range) { return range.begin < kExtentBlocks; }))
      co_return Status(StatusCode::kDataLoss, "a disk cannot read back what it has written");
  }
  for (const Place& to : order.to)
    context.whole.Note(order.extent.number, to.disk.value, to.generation, context.now());
  co_return OkStatus();
}

}  // namespace

Coder::Coder(ManagerContext& context, background::Runner& runner, const Repairs& repairs)
    : context_(context),
      repairs_(repairs),
      job_(runner, "code extents", "extents", [this](background::Job&) { return Pass(); }) {}

env::Duration Coder::age() const {
  return env::milliseconds(static_cast<int64_t>(context_.state().coding().after_ms()));
}

// A repair may take days. It comes first, but copies must not pile up meanwhile.
size_t Coder::ConversionsAtOnce() const {
  return needs_reserve_ ? 1 : std::max<size_t>(1, context_.Width() / (repairs_.empty() ? 2 : 8));
}

void Coder::NoteChanges() {
  const pb::LedgerState& state = context_.state();
  if (young_.empty() || context_.now() - young_.back().second >= age() / kAgeSamples)
    young_.emplace_back(state.last_id(), context_.now());
  for (; !young_.empty() && context_.now() - young_.front().second >= age(); young_.pop_front())
    old_up_to_ = young_.front().first;
  scheme_ = ChooseScheme(state.coding(), context_.nodes()).code();
  widest_ = WidestStripe(context_.nodes());
  short_of_room_ = scheme_ != 0 && absl::c_any_of(context_.nodes(), IsShortOfRoom);
  needs_reserve_ = short_of_room_ && HasFullDisk(SpreadDisks(Scheme::Of(scheme_).width(),
                                                             /*seed=*/0, context_.nodes()),
                                                 context_.nodes());
  const std::string situation =
      absl::StrCat(scheme_, " ", widest_, " ", state.coding().after_ms(), " ", state.cluster(), " ",
                   state.coding().least_blocks(), short_of_room_ ? " short" : "");
  // A command of a former leader may have begun a conversion, which keeps the extent from moving.
  const bool unattended = running_.empty() && state.recoding_extents() > 0;
  if (std::exchange(situation_, situation) != situation || unattended) job_.RunSoon();
}

bool Coder::MayCode(uint64_t number, const pb::ExtentRecord& extent) const {
  if (needs_reserve_ && fullest_first_ && !IsOnFullestDisk(extent, context_.nodes())) return false;
  return scheme_ != 0 && !extent.has_stripe() && (number <= old_up_to_ || short_of_room_) &&
         extent.session() == 0 &&
         extent.live_blocks() >= context_.state().coding().least_blocks() &&
         HasAllCopies(extent, context_.nodes());
}

bool Coder::ShouldUncode(const pb::ExtentRecord& extent) const {
  if (extent.stripe().disks() == 0 || extent.session() != 0) return false;
  const NodeRecords& nodes = context_.nodes();
  const Scheme scheme = SchemeOf(extent);
  const uint32_t width = scheme.width(), disks = CountDisks(nodes), copies = WantedCopies(nodes);
  const auto leaves = [&](const pb::Copy& copy) {
    const pb::DiskRecord* disk = FindDisk(nodes, copy.disk()).disk;
    return disk != nullptr && disk->drain() == pb::DiskRecord::ORDERED;
  };
  // Such a drain has no other way to end, and its operator has given --fewer-copies.
  if (width > disks && absl::c_any_of(extent.copies(), leaves)) return true;
  // Once repaired, the stripe outlasts more disks than copies would.
  if (std::min(width, disks) >= scheme.data + copies || width <= widest_) return false;
  // A repair would abandon the conversion.
  return !PlanRepair(extent, nodes,
                     context_.refusals.Avoided(extent.fragment_blocks(), context_.now()));
}

bool Coder::MayPack(const pb::ExtentRecord& extent) const {
  return ShouldPack(extent) && !extent.waiting() && HasAllCopies(extent, context_.nodes());
}

Status Coder::PlanStripe(const pb::ExtentRecord& extent, const std::vector<BlockRange>& live,
                         Recode* recode) const {
  const NodeRecords& nodes = context_.nodes();
  const pb::Coding& coding = context_.state().coding();
  const Scheme best = ChooseScheme(coding, nodes);
  for (Scheme scheme = best;; scheme = ChooseScheme(coding, nodes, scheme.width() - 1)) {
    const Layout layout = ChooseLayout(scheme, live);
    if (!SavesEnough(layout, live)) {
      if (scheme == best) return OkStatus();
      break;
    }
    const uint32_t blocks = FragmentBlocksOf(layout, live);
    const std::vector<uint64_t> avoided = context_.refusals.Avoided(blocks, context_.now());
    const std::vector<uint64_t> disks =
        SpreadDisks(scheme.width(), SeedOfRecode(extent), nodes, avoided);
    if (!disks.empty() && OutlastsAZone(scheme, disks, nodes)) {
      recode->set_scheme(scheme.code());
      recode->set_packs(layout.packed());
      recode->mutable_disks()->Add(disks.begin(), disks.end());
      return OkStatus();
    }
    // A narrower stripe takes more room for good, so the coder waits while that is harmless or brief.
    if ((avoided.empty() && absl::c_none_of(nodes, IsPartlyFull)) ||
        absl::c_any_of(nodes, AwaitsADisk) ||
        avoided != context_.refusals.Avoided(blocks, context_.now(), kLastingRefusals))
      return OkStatus();
  }
  return {
      StatusCode::kResourceExhausted,
      absl::StrCat("coding waits, because too few disks are up and have room for a fragment of ",
                   best.name(), "; add a disk, or delete objects")};
}

bool Coder::MayBecomeDue(const pb::ExtentRecord& extent) const {
  if (extent.session() != 0 || IsDead(extent)) return false;
  if (extent.has_stripe()) {
    return SchemeOf(extent).width() > widest_ || !HasAllCopies(extent, context_.nodes()) ||
           ShouldPack(extent);
  }
  return scheme_ != 0 && extent.live_blocks() >= context_.state().coding().least_blocks();
}

Status Coder::PlanCopies(const pb::ExtentRecord& extent, Recode* recode) const {
  const NodeRecords& nodes = context_.nodes();
  const std::vector<uint64_t> disks =
      SpreadDisks(WantedCopies(nodes), SeedOfRecode(extent), nodes,
                  context_.refusals.Avoided(extent.live_blocks(), context_.now()));
  // The status names the disks that are away or full.
  if (disks.empty() || HasFullDisk(disks, nodes) || !KeepsZones(extent.stripe(), disks, nodes))
    return OkStatus();
  if (!HasRoomForCopies(extent, disks, nodes))
    return {StatusCode::kResourceExhausted, "its copies would fill the disks; add a machine"};
  recode->mutable_disks()->Add(disks.begin(), disks.end());
  return OkStatus();
}

// The new parity goes beside the old, so the stripe outlasts the same losses.
void Coder::PlanPacking(const pb::ExtentRecord& extent, Recode* recode) const {
  const Scheme scheme = SchemeOf(extent);
  const std::vector<uint64_t> avoided =
      context_.refusals.Avoided(extent.live_blocks() / scheme.data, context_.now());
  std::vector<uint64_t> disks(scheme.parity);
  for (const pb::Copy& copy : extent.copies()) {
    const FoundDisk found = FindDisk(context_.nodes(), copy.disk());
    if (copy.state() == pb::Copy::GOOD && FragmentOf(copy).is_parity() && found.surveyed() &&
        found.disk->drain() != pb::DiskRecord::ORDERED &&
        !absl::c_linear_search(avoided, copy.disk()))
      disks[FragmentOf(copy).index - scheme.data] = copy.disk();
  }
  if (absl::c_linear_search(disks, uint64_t{0})) return;
  recode->set_scheme(scheme.code());
  recode->set_packs(true);
  recode->mutable_disks()->Add(disks.begin(), disks.end());
}

env::Routine<Status> Coder::Pass() {
  const bool idle = context_.frozen() || (scheme_ == 0 && context_.state().stripes().empty());
  if (idle && context_.state().recoding_extents() == 0) co_return OkStatus();
  const env::Time began = context_.now();
  const std::string situation = situation_;
  bool uncodes = false;
  if (std::exchange(read_all_in_, situation) != situation ||
      context_.state().recoding_extents() > 0)
    context_.to_code.AddAll();
  Agenda agenda = context_.to_code.Take();
  Result<std::vector<uint64_t>> extents = std::vector<uint64_t>();
  do {
    extents = co_await agenda.Next(context_.parts.executor, context_.parts.store);
    if (!extents.ok()) break;
    for (const uint64_t number : *extents) {
      while (running_.size() >= ConversionsAtOnce()) co_await running_.OneEnded();
      std::optional<pb::ExtentRecord> extent = context_.FindExtent(number);
      if (!extent) continue;
      uncodes |= ShouldUncode(*extent);
      // A frozen store would keep the old files.
      const bool due = !context_.frozen() &&
                       (MayCode(number, *extent) || ShouldUncode(*extent) || MayPack(*extent));
      if (due || MayBecomeDue(*extent)) context_.to_code.Add(number);
      if (due || absl::c_any_of(extent->copies(), IsRecoding))
        running_.Start(number, Perform(number, *std::move(extent)));
    }
  } while (!extents->empty());
  if (!extents.ok()) context_.to_code.AddAll();
  co_await running_.AllEnded();
  const bool refused = context_.refusals.Avoided(kExtentBlocks, context_.now()) !=
                       context_.refusals.Avoided(kExtentBlocks, context_.now(), kLastingRefusals);
  fullest_first_ = !needs_reserve_ || !fullest_first_ || job_.done() > 0 || refused;
  // A drain may wait for those that go back, and a client for room.
  const env::Duration rest = std::min<env::Duration>(
      age() / kAgeSamples, uncodes || short_of_room_ ? kShortCodingRest : kLongestCodingRest);
  const env::Duration longest = std::min(kLongestCodingRest, context_.options.repair_after);
  job_.PauseFor(job_.done() > 0 || situation != situation_
                    ? env::Duration(0)
                    : rest + std::min(kRestPerCodingPass * (context_.now() - began), longest));
  co_return extents.status();
}

env::Routine<> Coder::Perform(uint64_t number, pb::ExtentRecord extent) {
  const Status converted = co_await Convert(number, extent);
  if (!converted.ok()) job_.Note(OfExtent(number, converted));
}

env::Routine<Status> Coder::Convert(uint64_t number, const pb::ExtentRecord& extent) {
  pb::LedgerCommand command;
  Recode& recode = *command.mutable_recode();
  recode.set_extent(number);
  if (const auto left = absl::c_find_if(extent.copies(), IsRecoding);
      left != extent.copies().end()) {
    recode.set_step(Recode::ABANDON);
    recode.set_generation(SerialOf(left->generation()));
    co_return co_await context_.Propose(command);
  }
  std::vector<BlockRange> live;
  const Status planned = co_await Plan(number, extent, &recode, &live);
  if (recode.disks().empty()) co_return planned;
  pb::LedgerReply reply;
  const Status begun = co_await context_.Propose(command, &reply);
  if (!begun.ok()) co_return begun.code() == StatusCode::kFailedPrecondition ? OkStatus() : begun;
  recode.set_generation(reply.generation());
  Status made;
  // Until BEGIN, the collector could still order punches in the data. Blocks that are live after it
  // are in none of those orders, however late they arrive.
  if (extent.has_stripe()) {
    Result<std::vector<BlockRange>> found = co_await context_.ReadLiveBlocks(number);
    made = found.status();
    if (found.ok()) live = *std::move(found);
  }
  if (made.ok() && live.empty()) co_return OkStatus();  // the ledger has dropped all files
  if (made.ok()) {
    DescribeStripe(live, &recode);
    made = co_await MakeFiles(recode, extent, live);
  }
  recode.set_step(made.ok() ? Recode::END : Recode::FAIL);
  const Status ended = co_await context_.Propose(command);
  if (made.ok() && ended.ok()) job_.Advance();
  co_return made.ok() ? ended : made;
}

// Only a new stripe needs `live` for this. Otherwise the records spare the scan of the references.
env::Routine<Status> Coder::Plan(uint64_t number, const pb::ExtentRecord& extent, Recode* recode,
                                 std::vector<BlockRange>* live) {
  if (!extent.has_stripe()) {
    Result<std::vector<BlockRange>> found = co_await context_.ReadLiveBlocks(number);
    if (!found.ok() || found->empty()) co_return found.status();
    *live = *std::move(found);
    co_return PlanStripe(extent, *live, recode);
  }
  const Status uncoding = ShouldUncode(extent) ? PlanCopies(extent, recode) : OkStatus();
  if (!recode->disks().empty() || !MayPack(extent)) co_return uncoding;
  PlanPacking(extent, recode);
  co_return OkStatus();
}

env::Routine<Status> Coder::MakeFiles(const Recode& recode, const pb::ExtentRecord& extent,
                                      const std::vector<BlockRange>& live) {
  const Scheme scheme = Scheme::Of(recode.scheme());
  const Layout layout = recode.packs() ? Layout(scheme, live) : Layout(scheme);
  MakeOrder order{{recode.extent(), extent.random()}, {}, {}, live};
  order.encodes = scheme.coded();
  order.cover = recode.packing().cover();
  for (const uint64_t disk : recode.disks()) {
    pb::Copy copy;
    copy.set_disk(disk);
    copy.set_generation(GenerationIn(recode, static_cast<uint32_t>(order.to.size())));
    order.to.push_back(PlaceOf(copy, context_.nodes()));
  }
  order.from = SourcesOf(extent, order.to[0].generation, context_.nodes());
  const env::Routine<Status> making = MakeAndVerify(context_, order, layout);
  co_return co_await making;
}

}  // namespace cairn::objects
