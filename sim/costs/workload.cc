// `./x sim --costs`: a queue and a set of pods are rewritten many times under faults. Afterwards the
// bytes that a request reads, and the space after rest, must follow the live data on each member.
#include "sim/workload.h"

#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <optional>
#include <string>

#include "proto/etcd/rpc.pb.h"
#include "sim/simulation.h"
#include "src/base/probe.h"
#include "src/store/command/command.h"
#include "src/store/mvcc/tables/table_files.h"

namespace cairn::sim::costs {
namespace {

constexpr size_t kRounds = 150, kMessages = 40, kPods = 20;  // the last two of each round
// Beside its answer, a request may read some blocks of each run.
constexpr uint64_t kMostSearchBytes = 24 << 10;
// Small files are not worth a merge.
constexpr uint64_t kFileBytes = 64 << 10, kSpareBytes = kFileBytes / 2;

size_t ValueBytes(const RunOptions& options) { return options.seed % 2 == 0 ? 20 : 300; }

class CostsRun final : public Simulation {
 public:
  explicit CostsRun(const RunOptions& options)
      : Simulation(options, {.patience = UsualTimeout(options),
                             .look_every = env::milliseconds(20),
                             .counted = {"bytes in the dearest search", "bytes after rest"}}) {
    cluster_.SetExtension({.adjust = [](size_t, member::MemberOptions& member) {
      mvcc::tables::Options tables = mvcc::tables::SmallOptions(kFileBytes);
      tables.table_cache = mvcc::tables::NewTableCache(0, 8);  // cached blocks would hide reads
      member.files.open = [tables](env::FileSystem& files, const std::string& folder) {
        return mvcc::tables::Open(files, folder, tables);
      };
    }});
  }

 private:
  void SetUp() override {}
  void UnderFaults() override {
    Until(options_.safety_phase, [this] { return Churn(kRounds - 1); });
  }

  void AfterFaults() override {
    if (!Must(4 * patience(), "the writes do not end", [this] { return Churn(kRounds); }) ||
        !Rest(env::seconds(2)) || !CheckReads()) {
      return;
    }
    // The nemesis starts it again.
    cluster_.host(random_.Below(options_.members)).Kill(env::sim::CrashKind::kPower);
    if (!Wait(env::seconds(1)) || !Rest(env::seconds(2)) || !CheckReads()) return;
    etcdserverpb::CompactionRequest compaction;
    compaction.set_revision(cluster_.revision());
    const auto compacted = [&] {
      Try(command::Kind::kCompact, compaction);
      member::GroupMember* first = cluster_.member(0);
      return first != nullptr && first->store().compacted_revision() == compaction.revision();
    };
    if (Must("no compaction", compacted) && Rest(env::seconds(12)) && CheckReads()) CheckSpace();
  }

  // Call it again and again. True: the request has been applied.
  bool Try(command::Kind kind, const google::protobuf::MessageLite& request) {
    if (outcome_ != nullptr && !outcome_->has_value() && world_.now() < deadline_) return false;
    if (outcome_ != nullptr) return std::exchange(outcome_, nullptr)->value_or(false);
    const std::optional<size_t> leader = cluster_.Leader();
    if (!leader || cluster_.process(*leader) == nullptr) return false;
    std::string bytes;
    command::Encode(kind, request.SerializeAsString(), &bytes);
    outcome_ = std::make_shared<std::optional<bool>>();
    deadline_ = world_.now() + 4 * options_.election;
    cluster_.process(*leader)->executor().Post(
        [this, i = *leader, bytes, kind, outcome = outcome_] {
          member::GroupMember* copy = cluster_.member(i);
          if (copy == nullptr) return;
          const auto done = [kind, outcome](const Result<std::string>& got) {
            *outcome = got.ok();
            etcdserverpb::TxnResponse txn;
            if (got.ok() && kind == command::Kind::kTxn && txn.ParseFromString(*got) &&
                !txn.succeeded())
              RARE_PROBE("costs", "a round is in the log twice");
          };
          copy->replica().Propose(bytes, copy->env().executor.Now() + 4 * options_.election, done);
        });
    return false;
  }

  // Each round replaces all messages, and updates all pods.
  bool Churn(size_t rounds) {
    if (round_ >= rounds) return true;
    const auto message = [this](size_t n) {
      return fmt::format("q/{:06}", round_ * kMessages + n);
    };
    etcdserverpb::TxnRequest txn;
    // A round is sent again after a timeout. It must apply only once, because the limits of
    // CheckRead assume that each message has one version.
    etcdserverpb::Compare& is_new = *txn.add_compare();
    is_new.set_key(message(0));
    is_new.set_version(0);
    etcdserverpb::DeleteRangeRequest& taken = *txn.add_success()->mutable_request_delete_range();
    taken.set_key("q/");
    taken.set_range_end(message(0));
    for (size_t n = 0; n < kMessages + kPods; ++n) {
      etcdserverpb::PutRequest& put = *txn.add_success()->mutable_request_put();
      put.set_key(n < kMessages ? message(n) : fmt::format("p/{}", n));
      put.set_value(std::string(ValueBytes(options_), 'v'));
    }
    if (Try(command::Kind::kTxn, txn)) ++round_;
    return false;
  }

  bool Rest(env::Duration time) {
    const auto level = [this] { return cluster_.CaughtUp() && cluster_.NoSnapshots(); };
    return Must("a member does not catch up", level) && Wait(time) &&
           Must("a member does not rest", level);
  }

  bool CheckReads() {
    for (size_t i = 0; i < options_.members; ++i) {
      const auto checked = std::make_shared<bool>();
      cluster_.process(i)->executor().Post([this, i, checked] {
        CheckRead(i, "the head of the queue", {.keys = {"q/", "q0"}, .limit = 1}, kMessages);
        CheckRead(i, "a count of the queue", {.keys = {"q/", "q0"}, .count_only = true}, kMessages);
        CheckRead(i, "a list before the queue", {.keys = {"p0", "q"}}, 0);
        CheckRead(i, "a list of two pods", {.keys = {"p/40", "p/42"}}, 2);
        *checked = true;
      });
      if (!Must("a read does not end", [&] { return *checked; })) return false;
    }
    return true;
  }

  // The range must have `least_keys`, because an empty store would meet every limit.
  void CheckRead(size_t i, std::string_view what, const mvcc::RangeSpec& spec, int64_t least_keys) {
    const env::sim::Disk& disk = cluster_.host(i).disk();
    uint64_t allowed = disk.read_bytes();
    const auto note = [&](const mvcc::KeyValue& kv) { allowed += kv.value.size(); };
    const Result<mvcc::RangeSummary> read = cluster_.member(i)->store().Range(spec, note);
    if (read.ok() && read->count < least_keys)
      violations_.Report("costs", fmt::format("on m{}, {} counts {} keys", i, what, read->count));
    const uint64_t beyond = disk.read_bytes() - std::min(allowed, disk.read_bytes());
    Raise("bytes in the dearest search", beyond);
    if (read.ok() && beyond <= kMostSearchBytes) return;
    violations_.Report("costs", fmt::format("on m{}, {} reads {} bytes beside its answer {}", i,
                                            what, beyond, read.status().message()));
  }

  // A key takes about 100 bytes in all families, and the last round's tombstones stay.
  void CheckSpace() {
    const uint64_t live = (kMessages + kPods) * (ValueBytes(options_) + 100);
    for (size_t i = 0; i < options_.members; ++i) {
      const uint64_t bytes = cluster_.member(i)->store().stats().files_bytes;
      Raise("bytes after rest", bytes);
      if (bytes > 2 * live + kSpareBytes)
        violations_.Report("costs", fmt::format("m{} keeps {} bytes for {}", i, bytes, live));
    }
  }

  void Raise(std::string_view count, size_t to) { counts_[count] = std::max(counts_[count], to); }

  size_t round_ = 0;
  std::shared_ptr<std::optional<bool>> outcome_;  // of the open request
  env::Time deadline_;
};

void Adapt(RunOptions* o) {
  Random random(o->seed ^ 0x636f7374);
  AdaptToSessions(o, random);
  o->members = 3;
  o->safety_phase = env::seconds(8);
  o->segment_bytes = 256 << 10;
  o->window_bytes = 64 << 10;
  o->apply_slice_keys = 64;
  o->snapshot_piece_bytes = 64 << 10;
  o->scrub_bytes_per_second = 0;
  o->max_uncommitted_bytes = 1 << 20;
  o->world.network.buffer_bytes = 256 << 10;
  for (bool& on : o->fault_on) on = false;
  for (const Fault fault :
       {Fault::kKill, Fault::kPowerLoss, Fault::kCrashAtFileOp, Fault::kIsolate})
    o->fault_on[static_cast<int>(fault)] = true;
}

std::string Describe(const RunOptions& options) {
  return fmt::format("values of {} B", ValueBytes(options));
}

RunResult RunSeed(const RunOptions& options, bool log) { return CostsRun(options).Go(log); }

constexpr Workload kWorkload{.name = "costs",
                             .help = "what requests read and the files keep, after many deletions",
                             .adapt = Adapt,
                             .describe = Describe,
                             .run = RunSeed,
                             .runs_for_coverage = 1,
                             .mutations = {}};
const bool kAdded = AddWorkload(kWorkload);

}  // namespace
}  // namespace cairn::sim::costs
