// The fixture for tests of the state machine.
#pragma once

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "src/services/mount/cleaner/fsck.h"
#include "src/services/mount/machine/machine.h"
#include "src/services/mount/machine/sources.h"
#include "src/store/lease/entries.h"
#include "src/store/lease/lessor.h"
#include "src/store/mvcc/store_harness.h"

namespace cairn::mount::machine_test {

using enum LockMode;
using Change = decltype(Item::change);

inline constexpr LockId kRoot{kRootIno};
inline constexpr uint64_t kCluster = 7;

// A machine on a simulated store, without Raft. A map stands in for the object store.
class MachineTest : public testing::Test {
 protected:
  struct Mount {
    SessionId session;
    uint64_t link = 0, step = 0, items = 0, inodes = 0;
  };

  MachineTest() {
    files_.OnDeath([this] {
      applier_.reset();
      alarms_.reset();
      lessor_.reset();
    });
    Load();
    EXPECT_TRUE(Run(cmd::Open{kCluster, 1}).ok());
  }
  void TearDown() override {
    if (!damaged_) {
      EXPECT_THAT(Check(), testing::IsEmpty());
    }
  }

  void Load() {
    lessor_ = std::make_unique<lease::Lessor>(store());
    EXPECT_EQ(lessor_->Load(), OkStatus());
    alarms_ = std::make_unique<alarm::Alarms>(store());
    applier_ = *Machine::Open(store(), *lessor_, *alarms_);
    machine().SetObserver([this](std::span<const Event> events) {
      for (const Event& event : events) Hear(event);
    });
  }
  void Hear(const Event& event) {
    const char* const kinds[] = {"",      "granted", "gone",   "revoke", "",     "too late",
                                 "ended", "blocked", "resend", "flush",  "pause"};
    const char* const modes[] = {"", " pin", " shared", " exclusive"};
    const std::string kind = kinds[static_cast<size_t>(event.kind)];
    if (event.kind == Event::Kind::kGranted) grants_[event.session] = event.grant;
    if (kind.empty()) return;
    heard_.push_back(std::to_string(event.session.value) + " " + kind +
                     modes[static_cast<size_t>(event.mode)]);
  }
  std::vector<std::string> Heard() { return std::exchange(heard_, {}); }
  mvcc::Store& store() { return files_.store(); }
  Machine& machine() { return Machine::Of(*applier_); }
  const Counts& counts() { return machine().head().counts; }
  std::vector<std::string> Check(const Fsck::IsKept& is_kept = nullptr) {
    const FsckReport whole = *Fsck::Run(store(), is_kept);
    const FsckReport divided = *Fsck::Run(store(), is_kept, {}, /*parts=*/3);
    EXPECT_TRUE(std::ranges::is_permutation(divided.lines, whole.lines))
        << testing::PrintToString(divided.lines) << testing::PrintToString(whole.lines);
    EXPECT_EQ(divided.counts, whole.counts);
    return whole.lines;
  }

  Result<std::string> ApplyBytes(std::string_view command) {
    apply::Context context(store(), files_.next(), ClusterId(kCluster), NodeId(1), true, 1000,
                           1 << 20, stats_);
    Result<std::string> reply = machine().Apply(
        context, command::Kind{static_cast<uint8_t>(command[0])}, command.substr(1));
    while (context.rest != nullptr) {
      if (between_turns_) between_turns_();
      if (context.rest->Go(context)) context.rest.reset();
    }
    EXPECT_EQ(context.store_failure, OkStatus());
    context.txn().Commit();
    machine().Committed();
    return reply;
  }
  Status Run(const Command& command) { return ApplyBytes(EncodeCommand(command)).status(); }
  Status Resume(Mount& mount, const std::string& user = "") {
    const auto reply =
        ApplyBytes(EncodeCommand(cmd::Attach{kCluster, 0, mount.session, user, "host", 10}));
    if (!reply.ok()) return reply.status();
    mount.session = SessionId(WireReader(*reply).Varint());
    ++mount.link;
    mount.step = 0;
    return OkStatus();
  }
  Mount Attach() {
    Mount mount;
    EXPECT_EQ(Resume(mount), OkStatus());
    return mount;
  }
  Status Step(Mount& mount, std::vector<Op> ops) {
    return Run(cmd::Step{mount.session, mount.link, ++mount.step, std::move(ops)});
  }
  void RequestLock(Mount& mount, LockId id, LockMode mode) {
    EXPECT_EQ(Step(mount, {op::LockRequest{id, mode}}), OkStatus());
  }
  void Release(Mount& mount, LockId id, uint64_t grant, LockMode keep) {
    EXPECT_EQ(Step(mount, {op::Release{id, grant, keep}}), OkStatus());
  }
  void Expire(const Mount& mount) {
    const auto id = static_cast<int64_t>(mount.session.value);
    const lease::Expire expire{Term(1), store().applied().index, {id, id + (int64_t{1} << 32)}};
    std::string command;
    command::Encode(command::Kind::kLeaseExpire, lease::Encode(expire), &command);
    EXPECT_EQ(ApplyBytes(command).status(), OkStatus());
  }

  // As a gateway does it.
  void Take(Mount& mount, LockId id, LockMode mode) {
    RequestLock(mount, id, mode);
    EXPECT_THAT(Heard(), testing::Contains(std::to_string(mount.session.value) + " blocked"));
    EXPECT_EQ(Step(mount, {op::Take{id}}), OkStatus());
  }
  // Whether a KeepAlive would succeed.
  bool HasLease(Mount& mount) {
    EXPECT_EQ(Step(mount, {op::Renew()}), OkStatus());
    return !lessor_->IsAbsent(static_cast<int64_t>(mount.session.value), LogIndex(UINT64_MAX));
  }
  // From the first item that is not applied.
  void Resend(Mount& mount, std::vector<Change> changes) {
    EXPECT_EQ(Resume(mount), OkStatus());
    mount.items = machine().sessions().at(mount.session).applied;
    Journal(mount, std::move(changes));
  }

  // In two segments if there is more than one byte.
  std::vector<NewSegment> Upload(const std::string& bytes) {
    std::vector<NewSegment> segments;
    for (const std::string& part :
         {bytes.substr(0, bytes.size() / 3), bytes.substr(bytes.size() / 3)}) {
      if (part.empty()) continue;
      const uint64_t number = extents_.size() + 1;
      extents_[number] = "padding" + part;
      segments.push_back({number, {{number, 9}, 7, static_cast<uint32_t>(part.size())}});
    }
    return segments;
  }
  op::Batch Batch(Mount& mount, std::vector<Change> changes, const std::string& bytes = "",
                  bool inline_data = false) {
    op::Batch batch{.first = mount.items + 1, .inline_data = inline_data ? bytes : ""};
    for (Change& change : changes) batch.items.push_back({1, std::move(change)});
    if (!inline_data) batch.segments = Upload(bytes);
    mount.items += changes.size();
    return batch;
  }
  void Journal(Mount& mount, std::vector<Change> changes, const std::string& bytes = "",
               bool inline_data = false) {
    EXPECT_EQ(Step(mount, {Batch(mount, std::move(changes), bytes, inline_data)}), OkStatus());
  }
  static item::Make NewFile(Mount& mount, const std::string& name) {
    return {kRootIno, name, MakeIno(mount.session, ++mount.inodes),
            ModeOf(FileType::kRegular, 0644)};
  }
  Ino MakeFile(Mount& mount, const std::string& name) {
    RequestLock(mount, kRoot, kExclusive);
    const item::Make make = NewFile(mount, name);
    Journal(mount, {make});
    Heard();
    return make.ino;
  }
  std::string BytesOf(const std::vector<Source>& sources) {
    std::string bytes;
    for (const Source& source : sources) {
      if (const auto* zeros = std::get_if<Zeros>(&source)) bytes.append(zeros->length, '\0');
      if (const auto* inlined = std::get_if<SharedBytes>(&source)) bytes += inlined->view();
      if (const auto* slice = std::get_if<objects::Slice>(&source)) {
        bytes.append(extents_.at(slice->extent.number), slice->offset, slice->length);
      }
    }
    return bytes;
  }
  std::string Read(Ino ino, uint64_t offset, uint32_t length) {
    std::string bytes = BytesOf(*FindSources(store(), ino, offset, length));
    bytes.resize(length);
    return bytes;
  }
  Chunk ChunkOf(Ino ino, uint64_t index) {
    Chunk chunk;
    EXPECT_TRUE(ReadRecord(store(), KeyOf(Table::kChunks, ino.value, index), &chunk).ok());
    return chunk;
  }
  // As the cleaner would, now.
  cmd::Relocate CopyOf(Ino ino, uint64_t index) {
    const Chunk pieces = ChunkOf(ino, index);
    std::vector<Source> sources;
    EXPECT_EQ(AddSources(store(), ino, index, pieces, &sources), OkStatus());
    return {{{ino, index, pieces}}, Upload(BytesOf(sources))};
  }

  // These end with the simulated process, so they are declared before it.
  std::unique_ptr<lease::Lessor> lessor_;
  std::unique_ptr<alarm::Alarms> alarms_;
  std::unique_ptr<apply::KindApplier> applier_;
  mvcc::StoreHarness files_{1};
  apply::Stats stats_;
  std::map<uint64_t, std::string> extents_;
  std::vector<std::string> heard_;
  std::map<SessionId, uint64_t> grants_;  // the last of each
  std::function<void()> between_turns_;
  bool damaged_ = false;
};

}  // namespace cairn::mount::machine_test
