#include "src/services/volumes/state/machine.h"

#include <algorithm>
#include <array>

#include "src/base/checksum.h"
#include "src/base/fields.h"
#include "src/base/invalid.h"
#include "src/base/mutation.h"
#include "src/base/probe.h"
#include "src/cluster/apply/common_commands.h"
#include "src/services/etcd/state/guard.h"
#include "src/services/volumes/state/history.h"

namespace cairn::volumes {
namespace {

constexpr std::string_view kKeepRecord = "volume/keep";
constexpr std::string_view kPinsRecord = "volume/pins";
constexpr std::string_view kAgesRecord = "volume/ages";
constexpr std::string_view kWritersRecord = "volume/writers";
constexpr size_t kMostPins = 256;
constexpr uint64_t kMostClockLeadMs = 3'600'000;
// A block takes about as long as this many small keys.
constexpr size_t kKeysForABlock = 4;

using SliceReply = replica::StateMachine::Reply;

bool ChangesKeys(command::Kind kind, std::string_view body) {
  if (const auto inner = etcd::DecodeCommand(kind, body)) kind = inner->kind;
  return kind == command::Kind::kPut || kind == command::Kind::kDeleteRange ||
         kind == command::Kind::kTxn || kind == command::Kind::kCompact ||
         kind == command::Kind::kLeaseGrant;
}

Status Overtaken() { return {StatusCode::kAborted, "another commit came first"}; }

// The result of an entry whose last step was a change of the store.
Result<std::string> Ended(apply::Context& context, const Status& store) {
  context.store_failure = store;
  return apply::EmptyReply(store);
}

size_t BlocksInASlice(const apply::Context& context) {
  return context.slice_keys / kKeysForABlock + 1;
}

Status PutKey(apply::Context& context, std::string_view key, std::string_view value,
              bool is_new = false) {
  context.stats.operations += {.puts = 1, .put_bytes = key.size() + value.size()};
  return is_new ? context.txn().Add(key, value, 0) : context.txn().Put(key, value, 0);
}

Status DeleteKey(apply::Context& context, std::string_view key) {
  return context.txn().DeleteRange({key, {}}).status();
}

}  // namespace

// Applies one Write: its blocks, then the cut, then the head or the upload.
class Machine::Writing final : public apply::LongWork {
 public:
  Writing(Machine& machine, Write write, Ticket by, uint64_t time_ms)
      : machine_(machine), write_(std::move(write)), by_(by), time_ms_(time_ms) {
    const uint64_t blocks = BlocksIn(write_.size);
    if (write_.last && blocks < BlocksIn(machine.head_.size))
      cut_from_.emplace(BlockKey(static_cast<uint32_t>(blocks), BlockKey::kImage).view());
  }

  SliceReply Go(apply::Context& context) override {
    const size_t end = std::min(write_.blocks.size(), done_ + BlocksInASlice(context));
    for (; done_ < end; ++done_) {
      if (Status s = machine_.WriteBlock(context, write_.blocks[done_]); !s.ok())
        return Ended(context, s);
    }
    if (done_ < write_.blocks.size()) return std::nullopt;
    if (cut_from_) {
      auto cut = context.txn().DeleteSome({*cut_from_, kAfterBlockKeys}, context.slice_keys);
      if (!cut.ok()) return Ended(context, cut.status());
      cut_from_ = std::move(cut->rest);
      if (cut_from_) return std::nullopt;
    }
    machine_.progress_ = Progress{by_, write_.last};
    return Ended(context, write_.last ? machine_.SetHead(context, write_.id, write_.size, time_ms_)
                                      : machine_.SetUpload(context, NextUpload()));
  }

 private:
  Upload NextUpload() const {
    const std::optional<Upload>& before = machine_.upload_;
    Upload upload{.id = write_.id,
                  .size = write_.size,
                  .owner = by_,
                  .next_part = write_.part + 1,
                  .next_block = before ? before->next_block : 0,
                  .previous = before ? before->revision : 0};
    for (const Block& block : write_.blocks) upload.blocks.push_back(block.index);
    if (!upload.blocks.empty()) upload.next_block = upload.blocks.back() + 1;
    return upload;
  }

  Machine& machine_;
  const Write write_;
  const Ticket by_;
  const uint64_t time_ms_;
  size_t done_ = 0;
  std::optional<std::string> cut_from_;
};

// Takes back the newest part of the upload.
class Machine::Undoing final : public apply::LongWork {
 public:
  Undoing(Machine& machine, uint64_t time_ms) : machine_(machine), time_ms_(time_ms) {}

  SliceReply Go(apply::Context& context) override {
    const Upload& upload = *machine_.upload_;
    const size_t end = std::min(upload.blocks.size(), done_ + BlocksInASlice(context));
    for (; done_ < end; ++done_) {
      for (const BlockKey::Part part : {BlockKey::kImage, BlockKey::kPatch}) {
        if (part == BlockKey::kPatch && MUTATION("volumes-undo-skips-key")) continue;
        if (Status s = machine_.RestoreKey(context, {upload.blocks[done_], part}); !s.ok())
          return Ended(context, s);
      }
    }
    if (done_ < upload.blocks.size()) return std::nullopt;
    if (upload.previous == 0)
      return Ended(context, machine_.SetEmptyCommit(context, upload.id, time_ms_));
    auto before = ReadUpload(context.store(), upload.previous);
    if (!before.ok()) return Ended(context, before.status());
    if (!*before) return Ended(context, {StatusCode::kDataLoss, "volume: an upload lacks a part"});
    PROBE("volumes", "an undo goes back to an earlier part");
    Upload rest = **std::move(before);
    rest.undoing = true;
    if (MUTATION("volumes-part-passes-undo")) rest.next_part = upload.next_part;
    return Ended(context, machine_.SetUpload(context, std::move(rest)));
  }

 private:
  Machine& machine_;
  const uint64_t time_ms_;
  size_t done_ = 0;
};

Result<std::unique_ptr<apply::KindApplier>> Machine::Make(const member::MachineParts& parts,
                                                          size_t most_patch_bytes) {
  std::unique_ptr<Machine> machine(new Machine(parts, most_patch_bytes));
  if (Status s = machine->Load(); !s.ok()) return s;
  return std::unique_ptr<apply::KindApplier>(std::move(machine));
}

Machine::Machine(const member::MachineParts& parts, size_t most_patch_bytes)
    : etcd::Machine(parts.store, parts.cluster, parts.alarms, parts.directory, parts.lessor,
                    parts.versions, parts.group),
      store_(parts.store),
      alarms_(parts.alarms),
      directory_(parts.directory),
      most_patch_bytes_(most_patch_bytes),
      last_command_(parts.store.applied().index) {}

Status Machine::Load() {
  if (!loaded().ok()) return loaded();
  const Result<Snapshot> head = ReadHead(store_, 0);
  if (!head.ok()) return head.status();
  head_ = *head;
  auto upload = ReadUpload(store_, 0);
  if (!upload.ok()) return upload.status();
  upload_ = *std::move(upload);
  if (const auto keep = store_.System(kKeepRecord)) keep_ms_ = WireReader(*keep).Varint();
  ages_ = store_.System(kAgesRecord).value_or("");
  if (const auto writers = store_.System(kWritersRecord)) {
    WireReader list(*writers);
    codec::Read(list, Term(), codec::Rest(writers_.emplace()));
  }
  const std::string pins = store_.System(kPinsRecord).value_or("");
  WireReader reader(pins);
  codec::Read(reader, codec::Rest(pins_));
  return OkStatus();
}

Result<std::string> Machine::Apply(apply::Context& context, command::Kind kind,
                                   std::string_view body) {
  if (kind == kWritersCommand) return ApplyWriters(context, body);
  if (kind >= kRequestCommand && kind <= kInPlaceCommand) {
    if (alarms_.IsRaised(alarm::Type::kCorrupt)) return apply::CorruptCluster();
    if (kind == kRequestCommand || kind == kInPlaceCommand)
      return ApplyRequest(context, body, kind == kInPlaceCommand);
    return ApplyDuty(context, kind, body);
  }
  if (!ChangesKeys(kind, body)) return etcd::Machine::Apply(context, kind, body);
  return Status(StatusCode::kFailedPrecondition, Reason::kOther,
                "this store is a volume, which only SQLite may change; see `cairn help volume`");
}

Result<std::string> Machine::ApplyRequest(apply::Context& context, std::string_view body,
                                          bool in_place) {
  RequestCommand decoded;
  if (!DecodeRequestCommand(body, &decoded)) return command::Malformed();
  if (Status s = directory_.MayWrite(decoded.caller, kAllKeys); !s.ok()) return s;
  Request& request = decoded.request;
  const Ticket by{request.session, request.tag};
  if (auto* write = std::get_if<Write>(&request.what))
    return ApplyWrite(context, std::move(*write), by, decoded.time_ms, in_place);
  if (const auto* abort = std::get_if<Abort>(&request.what))
    return ApplyAbort(context, *abort, by, decoded.time_ms);
  return command::Malformed();
}

Result<std::string> Machine::ApplyWrite(apply::Context& context, Write write, Ticket by,
                                        uint64_t time_ms, bool in_place) {
  if (Status s = CheckWrite(write); !s.ok()) return s;
  if (write.base != head_.commit && !MUTATION("volumes-no-comparison")) return Overtaken();
  const bool continues = upload_ && upload_->id == write.id;
  if (upload_ && !continues && !MUTATION("volumes-commit-passes-upload")) return Overtaken();
  if (continues && upload_->undoing && !MUTATION("volumes-part-passes-undo")) return Overtaken();
  const uint32_t next_part = continues ? upload_->next_part : 1;
  if (write.part > next_part) return Status(StatusCode::kUnavailable, "an earlier part is missing");
  if (write.part < next_part && !write.last) {
    RARE_PROBE("volumes", "a part is in the log twice");
    return std::string();
  }
  if (continues) {
    const bool rises = write.blocks.empty() || write.blocks.front().index >= upload_->next_block;
    if (write.part < next_part || write.size != upload_->size || !rises)
      return Invalid("a part does not fit those before it");
  }
  if (alarms_.IsRaised(alarm::Type::kNoSpace) && (!in_place || write.size > head_.size))
    return Status(StatusCode::kResourceExhausted, Reason::kNoSpace, "database space exceeded");
  return context.Do(std::make_unique<Writing>(*this, std::move(write), by, time_ms));
}

Result<std::string> Machine::ApplyAbort(apply::Context& context, const Abort& abort, Ticket by,
                                        uint64_t time_ms) {
  if (abort.base != head_.commit || (upload_ && upload_->id != abort.id)) return Overtaken();
  progress_ = Progress{by, /*finished=*/true};
  if (upload_) return context.Do(std::make_unique<Undoing>(*this, time_ms));
  PROBE("volumes", "an abort overtakes its commit");
  return Ended(context, SetEmptyCommit(context, abort.id, time_ms));
}

Result<std::string> Machine::ApplyDuty(apply::Context& context, command::Kind kind,
                                       std::string_view body) {
  if (kind == kAgesCommand) {
    ages_ = body;
    context.txn().SetSystem(kAgesRecord, body);
    return std::string();
  }
  WireReader r(body);
  const uint64_t subject = r.Varint();
  const uint64_t end_ms = kind == kPinCommand ? r.Varint() : 0;
  const uint64_t time_ms = kind == kKeepCommand ? 0 : r.Varint();
  if (!r.done()) return command::Malformed();
  if (kind == kKeepCommand) {
    keep_ms_ = subject;
    context.txn().SetSystem(kKeepRecord, body);
    return std::string();
  }
  if (kind == kUndoCommand) {
    if (!upload_ || upload_->id != subject) return Overtaken();
    return context.Do(std::make_unique<Undoing>(*this, time_ms));
  }
  const auto revision = static_cast<int64_t>(subject);
  if (kind == kPinCommand) {
    if (Status s = store_.CheckRevision(revision); !s.ok()) return s;
    // The oldest pin also protects all newer revisions.
    uint64_t& end = pins_.size() < kMostPins || revision < pins_.begin()->first
                        ? pins_[revision]
                        : pins_.begin()->second;
    end = std::max(end, end_ms);
  }
  SavePins(context, time_ms);
  return apply::EmptyReply(kind == kTrimCommand ? Trim(context, revision) : OkStatus());
}

Result<std::string> Machine::ApplyWriters(apply::Context& context, std::string_view body) {
  Term term;
  WriterList writers;
  if (!codec::Decode(body, term, codec::Rest(writers))) return command::Malformed();
  // A deposed leader passes its proposals on. Its list may lack the present holder.
  if (term != context.entry().term)
    return Status(StatusCode::kUnavailable, "the leader has changed");
  writers_ = std::move(writers);
  context.txn().SetSystem(kWritersRecord, body);
  return std::string();
}

Status Machine::Trim(apply::Context& context, int64_t revision) {
  revision = std::min(revision, head_.commit.revision);
  if (!pins_.empty()) revision = std::min(revision, pins_.begin()->first);
  if (upload_ && MUTATION("volumes-compaction-passes-base")) revision = store_.revision();
  return revision > store_.compacted_revision() ? context.txn().Compact(revision) : OkStatus();
}

void Machine::SavePins(apply::Context& context, uint64_t time_ms) {
  std::erase_if(pins_, [time_ms](const auto& pin) { return pin.second <= time_ms; });
  context.txn().SetSystem(kPinsRecord, codec::Encode(codec::Rest(pins_)));
}

Status Machine::SetHead(apply::Context& context, uint64_t id, uint64_t size, uint64_t time_ms) {
  Snapshot head{{0, id}, size, std::max(time_ms, head_.time_ms)};
  // One clock that was far ahead must not stop the history for ever.
  if (head.time_ms - time_ms > kMostClockLeadMs) {
    const Result<Snapshot> oldest = OldestCommit(store_);
    if (!oldest.ok()) return oldest.status();
    if (oldest->time_ms <= time_ms) head.time_ms = time_ms;
  }
  if (Status s = upload_ ? DeleteKey(context, kUploadKey) : OkStatus(); !s.ok()) return s;
  if (Status s = PutKey(context, kHeadKey, codec::Encode(head)); !s.ok()) return s;
  head.commit.revision = context.revision();
  head_ = head;
  upload_.reset();
  return OkStatus();
}

Status Machine::SetEmptyCommit(apply::Context& context, uint64_t aborted, uint64_t time_ms) {
  const std::string bytes = codec::Encode(codec::Fixed(aborted));
  return SetHead(context, Checksum(bytes) | 1, head_.size, time_ms);
}

Status Machine::SetUpload(apply::Context& context, Upload upload) {
  if (Status s = PutKey(context, kUploadKey, codec::Encode(upload)); !s.ok()) return s;
  upload.revision = context.revision();
  upload_ = std::move(upload);
  return OkStatus();
}

// No block comes twice in a commit, so the store still has its old keys.
Status Machine::WriteBlock(apply::Context& context, const Block& block) {
  const BlockKey image(block.index, BlockKey::kImage), patch(block.index, BlockKey::kPatch);
  const bool is_new = block.index >= BlocksIn(head_.size);
  // The result refers to old_. It has no bytes if there is no such key.
  const auto read = [&](const BlockKey& key) -> Result<Block> {
    const Result<bool> found = is_new ? false : ReadValue(store_, key.view(), 0, &old_);
    if (!found.ok()) return found.status();
    return *found ? DecodeBlockValue(key, old_) : Block();
  };
  std::array<char, kBlockBytes> folded;
  std::string_view whole = block.bytes;
  if (block.form == Block::Form::kPatch) {
    const Result<Block> earlier = read(patch);
    if (!earlier.ok()) return earlier.status();
    joined_.clear();
    JoinPatches(earlier->bytes, block.bytes, &joined_);
    if (joined_.size() <= most_patch_bytes_) {
      EncodeBlockValue(block.checksum, joined_, &value_);
      return PutKey(context, patch.view(), value_, is_new);
    }
    const Result<Block> under = read(image);
    if (!under.ok()) return under.status();
    folded.fill(0);
    under->bytes.copy(folded.data(), folded.size());
    ApplyPatch(joined_, folded);
    whole = {folded.data(), folded.size()};
  }
  EncodeBlockValue(block.checksum, whole, &value_);
  if (Status s = PutKey(context, image.view(), value_, is_new); !s.ok()) return s;
  return is_new ? OkStatus() : DeleteKey(context, patch.view());
}

Status Machine::RestoreKey(apply::Context& context, const BlockKey& key) {
  const Result<bool> found = key.index() < BlocksIn(head_.size)
                                 ? ReadValue(store_, key.view(), head_.commit.revision, &old_)
                                 : false;
  if (!found.ok()) return found.status();
  return *found ? PutKey(context, key.view(), old_) : DeleteKey(context, key.view());
}

// Has other threads read what WriteBlock will need.
void Machine::Expect(command::Kind kind, std::string_view body) {
  RequestCommand decoded;
  if (kind != kRequestCommand && kind != kInPlaceCommand) return;
  if (!DecodeRequestCommand(body, &decoded)) return;
  const auto* write = std::get_if<Write>(&decoded.request.what);
  if (write == nullptr) return;
  if (append_observer_) append_observer_({decoded.request.session, decoded.request.tag}, *write);
  // The size of the key's value. If it is not in memory, this fetches it and assumes the worst.
  const auto warm = [this](const BlockKey& key) {
    size_t size = 0;
    const auto found = store_.RangeNow(
        {.keys = {key.view(), {}}}, [&size](const mvcc::KeyValue& kv) { size = kv.value.size(); });
    if (!found.ok() || found->has_value()) return size;
    store_.Fetch(key.view(), [] {});
    return kBlockBytes;
  };
  for (const Block& block : write->blocks) {
    if (block.index >= BlocksIn(head_.size)) break;
    const BlockKey image(block.index, BlockKey::kImage), patch(block.index, BlockKey::kPatch);
    if (block.form == Block::Form::kPatch) {
      if (warm(patch) + block.bytes.size() > most_patch_bytes_) warm(image);
    } else if (store_.expects()) {
      store_.Expect(image.view());
      store_.Expect(patch.view());
    }
  }
}

void Machine::Committed() {
  last_command_ = store_.applied().index;
  const std::optional<Progress> progress = std::exchange(progress_, std::nullopt);
  if (observer_) observer_(progress);
}

}  // namespace cairn::volumes
