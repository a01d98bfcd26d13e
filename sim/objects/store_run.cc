#include "sim/objects/store_run.h"

#include <algorithm>
#include <utility>

#include "sim/objects/caller.h"
#include "sim/workload.h"
#include "src/cluster/member/all_groups.h"
#include "src/env/sim/loops.h"
#include "src/objects/catalog/commands.h"
#include "src/objects/catalog/reads.h"
#include "src/objects/node/store_kind.h"
#include "src/objects/remote/ownership.h"

namespace cairn::sim::bucket {
namespace {

using env::milliseconds;
using env::seconds;

constexpr env::Duration kLookInterval = milliseconds(150);
constexpr char kMasterKeyFile[] = "/master.key";

bool EncryptsObjects(const RunOptions& options) { return options.seed % 4 == 3; }
// Each number of loops meets encryption.
size_t DataLoopsOf(const RunOptions& options) { return 1 + (options.seed + options.seed / 4) % 4; }

std::string SetUpCommand(catalogpb::AccessKey key) {
  catalogpb::Batch batch;
  catalogpb::Write& add = *batch.add_writes();
  add.mutable_caller()->set_is_operator(true);
  key.set_id(std::string(kAccessKey));
  key.set_secret(std::string(kSecret));
  key.set_name("sim");
  key.set_account("sim");
  *add.mutable_add_access_key() = std::move(key);
  catalogpb::Write& create = *batch.add_writes();
  create.mutable_caller()->set_access_key(std::string(kAccessKey));
  create.set_bucket(std::string(kBucket));
  create.set_create_bucket(true);
  return objects::EncodeBatch(batch);
}

}  // namespace

StoreSettings StoreSettings::Draw(Random& random) {
  return {.trash_time = milliseconds(OneOf(random, {100, 400, 2000})),
          .repair_after = milliseconds(OneOf(random, {1000, 3000})),
          .seal_after = milliseconds(OneOf(random, {700, 3000})),
          .memory_bytes = OneOf<size_t>(random, {1 << 20, 16 << 20})};
}

void AdaptToStore(RunOptions* o, Random& random) {
  AdaptToSessions(o, random);
  o->think_time_max = milliseconds(OneOf(random, {20, 100}));
  o->max_uncommitted_bytes = 1 << 20;
  o->world.network.buffer_bytes = std::max<size_t>(o->world.network.buffer_bytes, 64 << 10);
  // Some faults must outlast a session, and the wait for a repair.
  o->fault_length_max = milliseconds(OneOf(random, {1000, 5000}));
  o->fault_gap_max = std::max(o->fault_gap_max, o->fault_length_max / 2);
  HalveFaults(o, random);
  o->fault_on[static_cast<int>(OneOf(random, {Fault::kIsolate, Fault::kPause}))] = true;
  o->fault_on[static_cast<int>(Fault::kPowerLoss)] = true;
}

StoreRun::StoreRun(const RunOptions& options, const StoreSettings& settings,
                   std::initializer_list<std::string_view> counted)
    : Simulation(
          options,
          {.patience = UsualTimeout(options), .look_every = kLookInterval, .counted = counted}),
      store_settings_(settings) {}

void StoreRun::Extend(decltype(Cluster::Extension::adjust) adjust,
                      decltype(Cluster::Extension::attach) attach) {
  const auto with_store = [more = std::move(adjust)](size_t i, member::MemberOptions& member) {
    member.name = "m" + std::to_string(i);
    objects::AddStoreKind(member);
    if (more) more(i, member);
  };
  const auto with_key = [this, serve = std::move(attach)](size_t i, env::sim::Process& process,
                                                          member::Host& host) {
    env::FileSystem& files = process.env().files;
    if (EncryptsObjects(options_) && process.alive() && !files.Exists(kMasterKeyFile))
      static_cast<void>(env::ReplaceFile(files, kMasterKeyFile, std::string(64, 'a')));
    return serve(i, process, host);
  };
  cluster_.SetExtension({with_store, with_key});
}

objects::NodeOptions StoreRun::NodeOptionsOf(size_t i) const {
  const std::string name = "m" + std::to_string(i);
  objects::NodeOptions o{.self = cluster_.id(i),
                         .name = name,
                         .loops = DataLoopsOf(options_),
                         .disks = {"/disk"},
                         .mounts_folder = "/data/mounts",
                         .open_files = 4,
                         .listen = {env::Address{name + ":2390"}}};
  if (i == 0) o.disks.emplace_back("/second-disk");
  o.port.memory_bytes = store_settings_.memory_bytes * o.loops;
  o.port.seal_after = store_settings_.seal_after;
  o.port.stall = std::max<env::Duration>(milliseconds(300), options_.election);
  o.session.ttl = kSessionTtl;
  if (EncryptsObjects(options_)) o.session.master_key_file = kMasterKeyFile;
  o.session.keep_alive = milliseconds(400);
  o.manager = {.trash_time = store_settings_.trash_time,
               .repair_after = store_settings_.repair_after,
               .away_after = milliseconds(800),
               .tick = milliseconds(150),
               .sweep_interval = env::seconds(3)};
  return o;
}

std::unique_ptr<s3::HostedGateway> StoreRun::NewGateway(size_t i, env::sim::Process& process,
                                                        member::Host& host,
                                                        objects::NodeOptions node,
                                                        s3::HostedGatewayOptions options) {
  member::HostView& files = host.OfKind(objects::kStoreName);
  env::sim::SimLoops source(process);
  env::LoopsAt loops(source, files.env());
  node.writes = true;
  options.listen = {GatewayOf(i)};
  return *s3::HostedGateway::Make(files.env(), *objects::Node::Make(loops, files, std::move(node)),
                                  options);
}

bool StoreRun::UntilRecords(env::Duration bound, absl::FunctionRef<bool(const Records&)> done) {
  return Until(bound, [&] {
    std::optional<size_t> member;
    RunUntil(kLookInterval, [&] { return (member = CaughtUp()).has_value(); });
    if (!member || !violations_.empty()) return false;
    current_ = *member;
    env::sim::Process& process = *cluster_.host(current_).process();
    process.SetInspecting(true);
    const std::optional<Records> records = ReadRecords(store().store(), cluster_id_);
    process.SetInspecting(false);
    if (!records || records->state.store_id() == 0) return false;
    inspector_.Check(*records);
    return violations_.empty() && done(*records);
  });
}

std::optional<size_t> StoreRun::CaughtUp() {
  if (group_ == kFirstGroup && cluster_.member(0) != nullptr) {
    group_ = member::GroupsOfAllLoops(*cluster_.process(0)).back()->id();
  }
  for (size_t i = 0; group_ != kFirstGroup && i < options_.members; ++i) {
    member::GroupMember* copy = cluster_.member(i, group_);
    if (copy == nullptr || cluster_.host(i).process() == nullptr || !copy->serves()) continue;
    if (copy->store().applied().index.value == cluster_.checks(group_).committed().entries().size())
      return i;
  }
  return std::nullopt;
}

void StoreRun::Propose(std::string command) {
  env::Executor& loop = cluster_.process(current_)->OfKind(objects::kStoreName).executor();
  loop.Post([this, &loop, i = current_, bytes = std::move(command)] {
    member::GroupMember* copy = cluster_.member(i, group_);
    if (copy == nullptr) return;
    copy->replica().Propose(bytes, loop.Now() + seconds(2), [](const Result<std::string>&) {});
  });
}

bool StoreRun::AwaitStore(const catalogpb::AccessKey& key) {
  const auto ready = [&](const Records& records) {
    cluster_id_ = ClusterId(records.state.cluster());
    catalogpb::Read read;
    read.mutable_caller()->set_access_key(std::string(kAccessKey));
    read.set_bucket(std::string(kBucket));
    read.set_get_bucket(true);
    if (objects::ReadAtOnce(store().store(), read)->outcome() == catalogpb::OK) {
      return records.disks.size() == options_.members + 1;
    }
    Propose(SetUpCommand(key));
    return false;
  };
  return UntilRecords(patience(), ready) ||
         Stalls("liveness", "the store or a disk does not come up");
}

bool StoreRun::AwaitTokens(size_t first, size_t count) {
  const auto made = [&](const Records&) {
    const pb::Tokens all = objects::ReadTokens(store().store());
    tokens_.clear();
    for (size_t n = first; n < first + count; ++n) {
      objects::Token token{"m" + std::to_string(n), {}, {}};
      const auto found = std::ranges::find(all.tokens(), token.name, &pb::TokenRecord::name);
      if (found == all.tokens().end()) {
        pb::LedgerCommand command;
        command.mutable_tokens()->set_members_secret("of the members");
        command.mutable_tokens()->mutable_add()->set_name(token.name);
        command.mutable_tokens()->mutable_add()->set_cluster(cluster_id_.value);
        Propose(objects::EncodeCommand(command));
        continue;
      }
      token.key = objects::KeyOfToken(store().store(), cluster_id_, found->id());
      for (size_t i = 0; i < options_.members; ++i)
        token.members.push_back(NodeOptionsOf(i).listen.front());
      tokens_.push_back(std::move(token));
    }
    return tokens_.size() == count;
  };
  return UntilRecords(patience(), made) || Stalls("liveness", "no tokens are made");
}

bool StoreRun::AwaitRest(absl::FunctionRef<void(const Records&)> look) {
  std::string unfinished = "no member has all records";
  const auto finished = [&](const Records& records) {
    look(records);
    unfinished = inspector_.Unfinished(records);
    return unfinished.empty();
  };
  return UntilRecords(patience(), finished) || Stalls("rest", unfinished);
}

}  // namespace cairn::sim::bucket
