// For tests: a manager and its ledger as they ship, on disks that are sets of block numbers.
#pragma once

#include <gtest/gtest.h>

#include <functional>
#include <map>
#include <set>

#include "src/base/log.h"
#include "src/cluster/background/runner.h"
#include "src/cluster/membership/majority_clock.h"
#include "src/objects/block_ranges.h"
#include "src/objects/chain/node_client.h"
#include "src/objects/ledger/ledger_harness.h"
#include "src/objects/manager/figures.h"
#include "src/objects/manager/manager.h"
#include "src/objects/stripe_layout.h"

namespace cairn::objects {

using Blocks = std::set<uint32_t>;

// Disks that are sets of blocks. An order takes effect after a random delay.
class FakeNodes final : public NodeClient {
 public:
  struct FakeDisk {
    std::string node;
    bool up = true;
    uint64_t free_bytes = 1 << 30;
    std::map<CopyId, Blocks> files = {};
    std::vector<CopyId> damaged = {};
    uint64_t total_bytes = 1 << 30;
    bool stalled = false, read_only = false;
    uint64_t errors = 0;
    bool has_reserve = true;  // otherwise a pull fails without `free_bytes`
    bool verifies = true;     // otherwise it fails each order to read a copy through
  };

  explicit FakeNodes(env::Executor& executor) : executor_(executor) {}

  void Later(env::Task task, env::Duration more = {}) {
    const auto delay = more + env::milliseconds(1 + executor_.random().Below(max_delay_ms));
    executor_.Schedule(executor_.Now() + delay, std::move(task));
  }
  void Report(const env::Address& node, Answer<NodeReport> done) override {
    NodeReport report;
    for (const auto& [id, disk] : disks) {
      if (disk.node != node.text || !disk.up) continue;
      report.disks.push_back(
          {DiskId(id), disk.total_bytes, disk.free_bytes, disk.stalled, disk.damaged, disk.errors});
    }
    Later([report, done = std::move(done)]() mutable { done(report); });
  }
  void List(const env::Address& node, DiskId id, CopyId after,
            Answer<std::vector<CopyId>> done) override {
    const FakeDisk& disk = disks[id.value];
    std::vector<CopyId> files;
    for (auto at = disk.files.upper_bound(after); at != disk.files.end(); ++at) {
      if (files.size() < kListPage) files.push_back(at->first);
    }
    Later([up = disk.up && disk.node == node.text, files, done = std::move(done)]() mutable {
      up ? done(files) : done(Away());
    });
  }
  void Punch(ExtentId extent, const Place& place, std::vector<BlockRange> dead,
             Confirm done) override {
    holes += dead.size();
    Order(place, std::move(done), [extent, place, dead](FakeDisk& disk) {
      const auto file = disk.files.find({extent, place.generation});
      if (file == disk.files.end()) return OkStatus();
      Blocks& blocks = file->second;
      for (const BlockRange range : dead) {
        blocks.erase(blocks.lower_bound(range.begin), blocks.lower_bound(range.end));
      }
      return OkStatus();
    });
  }
  void Delete(ExtentId extent, const Place& place, Confirm done) override {
    Order(place, std::move(done), [extent, place](FakeDisk& disk) {
      disk.files.erase({extent, place.generation});
      return OkStatus();
    });
  }
  void Make(MakeOrder order, absl::AnyInvocable<void(MakeOutcome)> done) override {
    pulled.push_back(order.extent);
    Later([this, order, done = std::move(done)]() mutable { done(MakeFiles(order)); }, read_time);
  }
  void Verify(ExtentId extent, const Place& place, std::vector<BlockRange> live,
              Answer<std::vector<BlockRange>> done) override {
    auto read = [this, extent, place, live, done = std::move(done)]() mutable {
      std::vector<BlockRange> bad;
      for (const BlockRange range : live) {
        for (uint32_t block = range.begin; block < range.end; ++block) {
          if (Has(place.disk.value, {extent, place.generation}, block)) continue;
          AppendRange({block, block + 1}, &bad);
        }
      }
      ++verified;
      const FakeDisk& disk = disks[place.disk.value];
      disk.up&& disk.verifies ? done(bad) : done(Away());
    };
    Later(std::move(read), read_time);
  }
  bool Has(uint64_t disk, CopyId copy, uint32_t block) {
    const auto file = disks[disk].files.find(copy);
    return file != disks[disk].files.end() && file->second.contains(block);
  }

  std::map<uint64_t, FakeDisk> disks;
  std::vector<ExtentId> pulled;
  uint64_t verified = 0, holes = 0;
  uint64_t max_delay_ms = 5;
  env::Duration read_time{0};  // of a pull or a verification

 private:
  static Status Away() { return {StatusCode::kUnavailable, "away"}; }
  MakeOutcome MakeFiles(const MakeOrder& order) {
    const Scheme scheme = Fragment::Of(order.to[0].generation).scheme;
    const Layout layout =
        order.cover.empty() ? Layout(scheme) : Layout(scheme, DecodeCover(order.cover).value());
    for (const Place& to : order.to) {
      const FakeDisk& disk = disks[to.disk.value];
      if (!disk.up || disk.read_only) return {Away()};
      if (disk.free_bytes == 0 && !disk.has_reserve)
        return {{StatusCode::kResourceExhausted, "full"}, to.disk};
    }
    std::vector<BlockRange> given;
    for (const BlockRange range : order.live) {
      for (uint32_t block = range.begin; block < range.end; ++block) {
        const bool found = CanGive(order.from, order.extent, block);
        if (!found && !order.manner.partial) return {{StatusCode::kDataLoss, ""}};
        if (found) AppendRange({block, block + 1}, &given);
      }
    }
    for (const Place& to : order.to) {
      Blocks blocks;
      for (BlockRange rest : layout.KeptBlocks(Fragment::Of(to.generation).index, given)) {
        while (rest.begin < rest.end) blocks.insert(rest.begin++);
      }
      disks[to.disk.value].files.try_emplace({order.extent, to.generation}, blocks);
    }
    return {};
  }
  // Of a packed stripe, it asks only whether enough files exist.
  bool CanGive(const std::vector<Place>& from, ExtentId extent, uint32_t block) {
    const bool packed = std::ranges::any_of(
        from, [](const Place& place) { return Fragment::Of(place.generation).packed; });
    std::set<uint32_t> indexes;
    for (const Place& place : from) {
      const Fragment fragment = Fragment::Of(place.generation);
      const uint64_t disk = place.disk.value;
      const CopyId file{extent, place.generation};
      if (!disks[disk].up || !(packed ? disks[disk].files.contains(file)
                                      : Has(disk, file, fragment.scheme.ColumnOf(block))))
        continue;
      indexes.insert(fragment.index);
      if (indexes.size() >= fragment.scheme.data) return true;
    }
    return false;
  }
  void Order(const Place& place, Confirm done, std::function<Status(FakeDisk&)> work,
             env::Duration time = {}) {
    Later(
        [this, id = place.disk.value, work = std::move(work), done = std::move(done)]() mutable {
          done(disks[id].up && !disks[id].read_only ? work(disks[id]) : Away());
        },
        time);
  }

  env::Executor& executor_;
};

class ManagerTest : public testing::Test, public LedgerHarness {
 protected:
  explicit ManagerTest(uint64_t machines = 3, bool shares_machines = true) : LedgerHarness(0) {
    log::SetSink([](auto...) {}, log::Level::kError);
    for (uint64_t i = 1; i <= machines; ++i) AddDisk(i, i);
    pb::LedgerCommand command;
    command.set_end_awaiting(true);
    if (machines > 1) Must(command);
    command.set_share_machines(true);
    if (shares_machines) Must(command);
    StartManager();
  }
  void TearDown() override { CheckAccounting(); }

  void AddDisk(uint64_t node, uint64_t disk) {
    nodes_.disks[disk].node = "a" + std::to_string(node);
    Register(node, disk);
  }
  // The machine starts with those of its disks that are up.
  void StartMachine(uint64_t number, const std::string& zone = "", uint32_t disk_copies = 0) {
    pb::LedgerCommand command;
    pb::NodeRecord& node = *command.mutable_register_node();
    node.set_name("n" + std::to_string(number));
    node.set_address("a" + std::to_string(number));
    node.set_zone(zone);
    node.set_disk_copies(disk_copies);
    for (const auto& [id, disk] : nodes_.disks) {
      if (disk.node != node.address() || !disk.up) continue;
      pb::DiskRecord& record = *node.add_disks();
      record.set_id(id);
      record.set_path(id == number ? "/disk" : "/disk" + std::to_string(id));
      record.set_total_bytes(disk.total_bytes);
      record.set_free_bytes(disk.free_bytes);
    }
    Must(command);
  }
  void Drain(uint64_t disk, pb::DiskRecord::Drain drain = pb::DiskRecord::ORDERED) {
    pb::LedgerCommand command;
    command.mutable_drain()->add_disks(disk);
    command.mutable_drain()->set_drain(drain);
    Must(command);
  }
  // In how many zones it has good copies.
  size_t ZonesOf(ExtentId extent, const NodeRecords& nodes) {
    std::set<std::string> zones;
    const pb::ExtentRecord record = Extent(extent);
    for (const pb::Copy& copy : record.copies()) {
      if (copy.state() == pb::Copy::GOOD) zones.insert(FindDisk(nodes, copy.disk()).node->zone());
    }
    return zones.size();
  }
  std::unique_ptr<Manager> NewManager(ClusterId cluster) {
    const auto propose = [this](std::string command, Manager::Applied done) {
      nodes_.Later([this, command = std::move(command), done = std::move(done)]() mutable {
        if (before_next_command_) std::exchange(before_next_command_, nullptr)();
        Result<std::string> reply = Apply(command);
        if (after_command_) after_command_();
        done(std::move(reply));
      });
    };
    const auto catch_up = [this](absl::AnyInvocable<void(Status)> done) {
      nodes_.Later([done = std::move(done)]() mutable { done(OkStatus()); });
    };
    return std::make_unique<Manager>(
        Manager::Parts{executor(), store(), nodes_, cluster, [this] { return leads_; }, propose,
                       catch_up, [this](std::string_view node) { return node != departed_; },
                       clock_},
        options_);
  }
  void StartManager(ClusterId cluster = kCluster) { manager_ = NewManager(cluster); }
  void Run(int seconds) { world().RunFor(env::seconds(seconds)); }
  Figures figures() { return ReadFigures(store(), kCluster); }

  // An extent with this many blocks on all disks of its chain.
  Made Write(uint32_t blocks) {
    const Made made = Create(session_);
    for (const uint64_t disk : made.disks) {
      for (uint32_t i = 0; i < blocks; ++i) nodes_.disks[disk].files[{made.id, 1}].insert(i);
    }
    return made;
  }
  // The same, released, with one object.
  Made Store(uint32_t blocks, pb::SliceList* list = nullptr) {
    const Made made = Write(blocks);
    const pb::SliceList named = *Name(session_, {made.Blocks(0, blocks)});
    if (list != nullptr) *list = named;
    Release(made.handle);
    return made;
  }
  // "DISK.GENERATION:BLOCKS" for each file.
  std::string Files(const Made& extent) {
    std::string text;
    for (const auto& [id, disk] : nodes_.disks) {
      for (const auto& [copy, blocks] : disk.files) {
        if (copy.extent != extent.id) continue;
        text += (text.empty() ? "" : " ") + std::to_string(id) + ".";
        text += std::to_string(copy.generation) + ":";
        for (const uint32_t block : blocks) text += std::to_string(block);
      }
    }
    return text;
  }
  void ExpectIdle() {
    const LogIndex before = store().applied().index;
    Run(40);
    EXPECT_EQ(store().applied().index, before);
  }

  FakeNodes nodes_{executor()};
  const SessionId session_ = OpenSession();
  ManagerOptions options_{
      .trash_time = env::seconds(10), .repair_after = env::seconds(60), .scrub_interval = {}};
  std::function<void()> before_next_command_, after_command_;  // of a manager
  bool leads_ = true;
  std::string departed_;
  membership::MajorityClock clock_{executor()};
  background::Board board_;
  std::unique_ptr<Manager> manager_;
};

}  // namespace cairn::objects
