#include "src/objects/manager/coder.h"

#include <absl/algorithm/container.h>
#include <absl/strings/str_cat.h>

#include <algorithm>
#include <map>
#include <optional>
#include <span>
#include <string_view>

#include "src/objects/chain/node_client.h"
#include "src/objects/ledger/stripes.h"
#include "src/objects/manager/audit.h"

namespace cairn::objects {
namespace {

constexpr size_t kCodingPage = 128;
// An extent is coded about this fraction of its age late.
constexpr int kAgeSamples = 8;
constexpr env::Duration kLongestCodingRest = env::seconds(600);
constexpr int kRestPerCodingPass = 9;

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
env::Routine<Status> PullAndVerify(NodeClient& nodes, ExtentId id, std::span<const Place> to,
                                   std::vector<Place> from, const std::vector<BlockRange>& live) {
  if (from.empty()) co_return Status(StatusCode::kUnavailable, "no copy is up");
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
    if (!pulled.ok()) co_return pulled;
    nodes.Verify(id, to[i], ColumnsOf(Fragment::Of(to[i].generation).scheme, live),
                 reads[i].Setter());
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
  const std::string situation =
      absl::StrCat(scheme_, " ", widest_, " ", state.coding().after_ms(), " ", state.cluster());
  // A command of a former leader may have begun a conversion, which keeps the extent from moving.
  const bool unattended = running_.empty() && state.recoding_extents() > 0;
  if (std::exchange(situation_, situation) != situation || unattended) job_.Hurry();
}

bool Coder::MayCode(uint64_t number, const pb::ExtentRecord& extent) const {
  return scheme_ != 0 && !extent.has_stripe() && number <= old_up_to_ && extent.session() == 0 &&
         extent.live_blocks() >= context_.state().coding().least_blocks() && repairs_.empty() &&
         HasAllCopies(extent, context_.nodes());
}

bool Coder::ShouldUncode(const pb::ExtentRecord& extent) const {
  const pb::Stripe& stripe = extent.stripe();
  if (stripe.disks() == 0) return false;
  const uint32_t width = SchemeOf(extent).width();
  const bool crowded = stripe.machines() < stripe.disks() && CountMachines(context_.nodes()) > 1;
  const bool sparse = width * extent.fragment_blocks() > kMaxCopies * extent.live_blocks() &&
                      WantedCopies(context_.nodes()) == kMaxCopies;
  return width > widest_ || crowded || sparse;
}

env::Routine<Status> Coder::Pass() {
  const bool idle = context_.frozen() || (scheme_ == 0 && context_.state().stripes().empty());
  if (!RecordsLosses(context_.state()) || (idle && context_.state().recoding_extents() == 0))
    co_return OkStatus();
  const env::Time began = context_.now();
  const std::string situation = situation_;
  bool uncodes = false;
  background::Pages extents =
      context_.Keys(LedgerKey::Extent(0), LedgerKey::Extent(UINT64_MAX), kCodingPage);
  do {
    co_await extents.Next();
    for (const auto& record : extents) {
      while (running_.size() >= context_.Width() / 2) co_await running_.OneEnded();
      const uint64_t number = LedgerKey::LastNumber(record.key);
      std::optional<pb::ExtentRecord> extent = context_.FindExtent(number);
      if (!extent) continue;
      uncodes |= ShouldUncode(*extent);
      // A frozen store would keep the old files.
      const bool due = !context_.frozen() && (MayCode(number, *extent) || ShouldUncode(*extent));
      if (due || absl::c_any_of(extent->copies(), IsRecoding))
        running_.Start(number, Perform(number, *std::move(extent)));
    }
  } while (!extents.empty());
  co_await running_.AllEnded();
  // A drain may wait for those that go back.
  const env::Duration rest =
      std::min<env::Duration>(age() / kAgeSamples, uncodes ? env::seconds(5) : kLongestCodingRest);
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
  const Scheme scheme = Scheme::Of(extent.has_stripe() ? 0 : scheme_);
  const uint32_t count = scheme.coded() ? scheme.width() : WantedCopies(context_.nodes());
  const uint64_t seed = extent.random() + extent.generation() + 1;
  const std::vector<uint64_t> disks = SpreadDisks(count, seed, context_.nodes());
  // The status names the disks that are away or full.
  if (disks.empty() || (scheme.coded() && !OutlastsAZone(scheme, disks, context_.nodes())))
    co_return OkStatus();
  if (!scheme.coded() && !HasRoomForCopies(extent, disks, context_.nodes()))
    co_return Status(StatusCode::kResourceExhausted,
                     "its copies would fill the disks; add a machine");
  for (const uint64_t disk : disks) recode.add_disks(disk);
  // All fragments get this one list, so they agree on the fillers.
  const Result<std::vector<BlockRange>> live = co_await context_.ReadLiveBlocks(number);
  if (!live.ok() || live->empty() || (scheme.coded() && !SavesEnough(scheme, *live)))
    co_return live.status();
  recode.set_scheme(scheme.code());
  recode.set_fragment_blocks(scheme.coded() ? CountBlocks(ColumnsOf(scheme, *live)) : 0);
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
  const Status made =
      co_await PullAndVerify(context_.parts.nodes, id, all.subspan(decoded), from, live);
  if (!made.ok() || decoded == 0) co_return made;
  from.assign(to.begin() + scheme.parity, to.end());
  co_return co_await PullAndVerify(context_.parts.nodes, id, all.first(1), from, live);
}

}  // namespace cairn::objects
