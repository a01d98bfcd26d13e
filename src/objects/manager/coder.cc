#include "src/objects/manager/coder.h"

#include <absl/algorithm/container.h>
#include <absl/strings/str_cat.h>

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <span>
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

// The margin keeps an extent from going back and forth.
bool SavesEnough(Scheme scheme, const std::vector<BlockRange>& live) {
  return 5 * scheme.width() * CountBlocks(ColumnsOf(scheme, live)) <=
         4 * kMaxCopies * CountBlocks(live);
}

// While a zone is away or full, the others could get more fragments than may be lost.
bool OutlastsAZone(Scheme scheme, const std::vector<uint64_t>& disks, const NodeRecords& nodes) {
  std::map<std::string_view, uint32_t> zones;
  for (const pb::NodeRecord& node : nodes) {
    if (absl::c_any_of(node.disks(), Stays)) zones[node.zone()] = 0;
  }
  return zones.size() == 1 || absl::c_all_of(disks, [&](uint64_t disk) {
           return ++zones[FindDisk(nodes, disk).node->zone()] <= scheme.parity;
         });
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

// Has each of `to` pull its file, and then read it past the page cache.
env::Routine<Status> PullAndVerify(ManagerContext& context, ExtentId id, std::span<const Place> to,
                                   std::vector<Place> from, const std::vector<BlockRange>& live) {
  if (from.empty()) co_return Status(StatusCode::kUnavailable, "no copy is up");
  NodeClient& nodes = context.parts.nodes;
  std::vector<env::Future<Status>> pulls(to.size());
  for (size_t i = 0; i < to.size(); ++i) {
    // A disk that has a source needs no network for it.
    std::vector<Place> sources = from;
    absl::c_stable_partition(sources, [&](const Place& p) { return p.address == to[i].address; });
    nodes.Pull(id, to[i], std::move(sources), live, {}, pulls[i].Setter());
  }
  std::vector<env::Future<Result<std::vector<BlockRange>>>> reads(to.size());
  for (size_t i = 0; i < to.size(); ++i) {
    const Status pulled = co_await pulls[i];
    std::vector<BlockRange> blocks = ColumnsOf(Fragment::Of(to[i].generation).scheme, live);
    context.refusals.Note(FindDisk(context.nodes(), to[i].disk.value), CountBlocks(blocks), pulled,
                          context.now());
    if (!pulled.ok()) co_return pulled;
    nodes.Verify(id, to[i], std::move(blocks), reads[i].Setter());
  }
  for (const auto& read : reads) {
    const Result<std::vector<BlockRange>> found = co_await read;
    if (!found.ok()) co_return found.status();
    if (absl::c_any_of(*found, [](BlockRange range) { return range.begin < kExtentBlocks; }))
      co_return Status(StatusCode::kDataLoss, "a disk cannot read back what it has written");
  }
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
  const std::string situation = absl::StrCat(
      scheme_, " ", widest_, " ", state.coding().after_ms(), " ", state.cluster(), " ",
      state.coding().least_blocks(), " ", state.shares_machines(), short_of_room_ ? " short" : "");
  // A command of a former leader may have begun a conversion, which keeps the extent from moving.
  const bool unattended = running_.empty() && state.recoding_extents() > 0;
  if (std::exchange(situation_, situation) != situation || unattended) job_.Hurry();
}

bool Coder::MayCode(uint64_t number, const pb::ExtentRecord& extent) const {
  if (needs_reserve_ && fullest_first_ && !IsOnFullestDisk(extent, context_.nodes())) return false;
  return scheme_ != 0 && !extent.has_stripe() && (number <= old_up_to_ || short_of_room_) &&
         extent.session() == 0 &&
         extent.live_blocks() >= context_.state().coding().least_blocks() && repairs_.empty() &&
         HasAllCopies(extent, context_.nodes());
}

bool Coder::ShouldUncode(const pb::ExtentRecord& extent) const {
  if (extent.stripe().disks() == 0) return false;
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
  if (std::min(width, disks) >= scheme.data + copies) return false;
  const bool sparse =
      width * extent.fragment_blocks() > kMaxCopies * extent.live_blocks() && copies == kMaxCopies;
  if (width <= widest_ && !sparse) return false;
  // A repair would abandon the conversion.
  return !PlanRepair(extent, nodes,
                     context_.refusals.Avoided(extent.fragment_blocks(), context_.now()));
}

Status Coder::PlanStripe(const pb::ExtentRecord& extent, const std::vector<BlockRange>& live,
                         Recode* recode) const {
  const NodeRecords& nodes = context_.nodes();
  const pb::Coding& coding = context_.state().coding();
  const Scheme best = ChooseScheme(coding, nodes);
  if (!best.coded() || !SavesEnough(best, live)) return OkStatus();
  for (Scheme scheme = best; scheme.coded() && SavesEnough(scheme, live);
       scheme = ChooseScheme(coding, nodes, scheme.width() - 1)) {
    const uint32_t blocks = CountBlocks(ColumnsOf(scheme, live));
    const std::vector<uint64_t> avoided = context_.refusals.Avoided(blocks, context_.now());
    const std::vector<uint64_t> disks =
        SpreadDisks(scheme.width(), SeedOfRecode(extent), nodes, avoided);
    if (!disks.empty() && OutlastsAZone(scheme, disks, nodes)) {
      recode->set_scheme(scheme.code());
      recode->set_fragment_blocks(blocks);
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
  if (extent.has_stripe())
    return SchemeOf(extent).width() > widest_ || !HasAllCopies(extent, context_.nodes());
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

env::Routine<Status> Coder::Pass() {
  const bool idle = context_.frozen() || (scheme_ == 0 && context_.state().stripes().empty());
  if (!RecordsLosses(context_.state()) || (idle && context_.state().recoding_extents() == 0))
    co_return OkStatus();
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
      while (running_.size() >= (needs_reserve_ ? 1 : context_.Width() / 2))
        co_await running_.OneEnded();
      std::optional<pb::ExtentRecord> extent = context_.FindExtent(number);
      if (!extent) continue;
      uncodes |= ShouldUncode(*extent);
      // A frozen store would keep the old files.
      const bool due = !context_.frozen() && (MayCode(number, *extent) || ShouldUncode(*extent));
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
  // The records alone say whether copies have a place, which spares the scan of the references.
  Status planned = extent.has_stripe() ? PlanCopies(extent, &recode) : OkStatus();
  if (extent.has_stripe() && recode.disks().empty()) co_return planned;
  // All fragments get this one list, so they agree on the fillers.
  const Result<std::vector<BlockRange>> live = co_await context_.ReadLiveBlocks(number);
  if (!live.ok() || live->empty()) co_return live.status();
  if (!extent.has_stripe()) planned = PlanStripe(extent, *live, &recode);
  if (recode.disks().empty()) co_return planned;
  pb::LedgerReply reply;
  const Status begun = co_await context_.Propose(command, &reply);
  if (!begun.ok()) co_return begun.code() == StatusCode::kFailedPrecondition ? OkStatus() : begun;
  recode.set_generation(reply.generation());
  const Status made = co_await MakeFiles(recode, extent, *live);
  recode.set_step(made.ok() ? Recode::END : Recode::FAIL);
  const Status ended = co_await context_.Propose(command);
  if (made.ok() && ended.ok()) job_.Advance();
  co_return made.ok() ? ended : made;
}

// The first fragment is decoded from the last k, which include all parity. Its checksums then prove
// that each column outlasts the loss of the others.
env::Routine<Status> Coder::MakeFiles(const Recode& recode, const pb::ExtentRecord& extent,
                                      const std::vector<BlockRange>& live) {
  const Scheme scheme = Scheme::Of(recode.scheme());
  const ExtentId id{recode.extent(), extent.random()};
  std::vector<Place> to;
  for (const uint64_t disk : recode.disks()) {
    pb::Copy copy;
    copy.set_disk(disk);
    copy.set_generation(GenerationIn(recode, static_cast<uint32_t>(to.size())));
    to.push_back(PlaceOf(copy, context_.nodes()));
  }
  std::vector<Place> from = SourcesOf(extent, to[0].generation, context_.nodes());
  const std::span<const Place> all(to);
  const size_t decoded = scheme.coded() ? 1 : 0;
  const Status made = co_await PullAndVerify(context_, id, all.subspan(decoded), from, live);
  if (!made.ok() || decoded == 0) co_return made;
  from.assign(to.begin() + scheme.parity, to.end());
  co_return co_await PullAndVerify(context_, id, all.first(1), from, live);
}

}  // namespace cairn::objects
