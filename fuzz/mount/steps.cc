// The target mount_steps: the commands of a file system, and all that a mount can put into them.
#include <array>

#include "fuzz/machine.h"
#include "fuzz/target.h"
#include "src/base/check.h"
#include "src/services/mount/cleaner/fsck.h"
#include "src/services/mount/machine/machine.h"
#include "src/store/lease/lessor.h"
#include "src/store/mvcc/tables/table_files.h"

namespace cairn::mount::steps_target {

constexpr uint64_t kCluster = 7;
constexpr uint32_t kMaxInlineBytes = 4096;

// The input is a list of these, each with its fields.
enum class Act : uint8_t { kItem, kLockRequest, kRelease, kGoodbye, kSend, kSwitch, kCount };

// A state machine with two mounts, and without Raft. It adds to their requests what a gateway does.
class TestFileSystem {
 public:
  TestFileSystem() {
    CHECK(lessor_.Load().ok());
    CHECK(Run(cmd::Open{kCluster, 1}).ok());
    for (size_t i = 0; i < mounts_.size(); ++i) {
      CHECK(Run(cmd::Attach{.cluster = kCluster, .lease_seconds = 10}).ok());
    }
  }

  // False: the input ends here.
  bool Follow(WireReader& from) {
    const auto act = static_cast<Act>(from.U8() % static_cast<uint8_t>(Act::kCount));
    if (act == Act::kItem) {
      Item item;
      if (!codec::Read(from, item) || DataBytes(item) > kMaxWriteBytes) return false;
      Journal(std::move(item));
    } else if (act == Act::kLockRequest || act == Act::kRelease) {
      op::Release lock;
      codec::Read(from, lock.id, lock.grant, lock.keep);
      if (lock.id.part > LockPart::kFileLocks || lock.keep > LockMode::kExclusive) return false;
      const op::LockRequest request{lock.id, std::max(lock.keep, LockMode::kShared)};
      ops_.push_back(act == Act::kLockRequest ? Op(request) : Op(lock));
    } else if (act == Act::kGoodbye) {
      ops_.emplace_back(op::Goodbye());
    } else {
      Send();
      if (act == Act::kSwitch) current_ = 1 - current_;
    }
    return from.ok();
  }

  void Send() {
    const Status status = Run(
        cmd::Step{SessionId(current_ + 1), 1, ++mounts_[current_].steps, std::exchange(ops_, {})});
    CHECK(status.ok() || status.code() == StatusCode::kAborted, status.message());
  }

  void Check() {
    const FsckReport report = Fsck::Run(*store_, nullptr).value();
    CHECK(report.lines.empty(), report.lines.front());
  }

 private:
  struct Mount {
    uint64_t steps = 0;
    uint64_t items = 0;
  };

  void Journal(Item item) {
    const uint32_t bytes = DataBytes(item);
    op::Batch batch{++mounts_[current_].items, {std::move(item)}};
    if (bytes <= kMaxInlineBytes) {
      batch.inline_data.assign(bytes, 's');
    } else {
      batch.segments.push_back({++last_segment_, {{1, 1}, 0, bytes}});
    }
    ops_.emplace_back(std::move(batch));
  }

  Status Run(const Command& command) {
    apply::Context context(*store_, {Term(1), store_->applied().index.Next()}, ClusterId(kCluster),
                           NodeId(1), true, 1000, 1 << 20, stats_);
    const Result<std::string> reply =
        machine_->Apply(context, kMountCommand, EncodeCommand(command).substr(1));
    while (context.rest != nullptr) {
      if (context.rest->Go(context)) context.rest.reset();
    }
    CHECK(context.store_failure.ok(), context.store_failure.message());
    context.txn().Commit();
    machine_->Committed();
    return reply.status();
  }

  fuzz::Machine host_;
  const std::unique_ptr<mvcc::Store> store_ =
      mvcc::Store::Open(host_.env().executor,
                        mvcc::tables::Open(host_.env().files, "/store").value(), {})
          .value();
  lease::Lessor lessor_{*store_};
  alarm::Alarms alarms_{*store_};
  const std::unique_ptr<apply::KindApplier> machine_ =
      Machine::Open(*store_, lessor_, alarms_).value();
  apply::Stats stats_;
  std::array<Mount, 2> mounts_;
  size_t current_ = 0;
  std::vector<Op> ops_;
  uint64_t last_segment_ = 0;
};

void ReadInput(std::string_view input) {
  if (const std::optional<Command> command = DecodeCommand(input)) {
    const std::string bytes = EncodeCommand(*command);
    const std::optional<Command> again = DecodeCommand(std::string_view(bytes).substr(1));
    CHECK(again && EncodeCommand(*again) == bytes);
  }
  TestFileSystem system;
  for (WireReader from(input); !from.done() && system.Follow(from);) {
  }
  system.Send();
  system.Check();
}

std::vector<std::string> Seeds() {
  std::string bytes;
  WireWriter to(&bytes);
  codec::Writer<false> write(to);
  const auto journal = [&write](decltype(Item::change) change) {
    write(Act::kItem, Item{1, std::move(change)});
  };
  const SessionId self(1);
  const Ino folder = MakeIno(self, 1), file = MakeIno(self, 2);
  write(Act::kLockRequest, LockId{kRootIno}, uint64_t{0}, LockMode::kExclusive);
  journal(item::Make{kRootIno, "d", folder, ModeOf(FileType::kDirectory, 0755)});
  journal(item::Make{folder, "f", file, ModeOf(FileType::kRegular, 0644)});
  journal(item::Write{file, kChunkBytes - 10, 20});
  journal(item::Write{file, uint64_t{5} * kChunkBytes, 10000});
  journal(item::Write{file, uint64_t{20} * kChunkBytes, 1});
  write(Act::kSend, Act::kLockRequest, LockId{file, LockPart::kFileLocks}, uint64_t{0},
        LockMode::kExclusive);
  journal(item::SetFileLock{file, {.session = self}});
  journal(item::SetXattr{file, "user.a", "1"});
  journal(item::Punch{file, 5, uint64_t{12} * kChunkBytes});
  journal(item::SetAttributes{.ino = file, .size = uint64_t{30} * kChunkBytes});
  journal(item::Link{kRootIno, "g", file});
  journal(item::Rename{kRootIno, "g", folder, "h"});
  journal(item::Unlink{folder, "f"});
  journal(item::Unlink{folder, "h"});
  write(Act::kSwitch, Act::kLockRequest, LockId{file}, uint64_t{0}, LockMode::kShared,
        Act::kSwitch);
  write(Act::kRelease, LockId{file}, kBirthGrant, LockMode::kNone, Act::kGoodbye);
  const cmd::Relocate relocate{{{file, 0, {{0, 5, false, 1, 0}}}}, {{2, {{1, 1}, 0, 5}}}};
  return {bytes, EncodeCommand(relocate).substr(1),
          EncodeCommand(cmd::Step{self, 1, 1, {op::LockRequest{{file}}, op::Renew()}}).substr(1)};
}

const bool kAdded = fuzz::AddTarget("mount_steps", {ReadInput, Seeds});

}  // namespace cairn::mount::steps_target
