#include "src/services/mount/gateway/intake.h"

#include <utility>

#include "src/base/mutation.h"
#include "src/objects/client/keyring.h"
#include "src/services/mount/machine/encrypted.h"
#include "src/services/mount/tree/record_fields.h"

namespace cairn::mount {
namespace {

// A batch ends with the item that passes one of these, so its entry stays below 1.5 MiB.
constexpr size_t kBatchFieldBytes = 128 << 10;
constexpr size_t kInlineBatchBytes = 128 << 10;

constexpr uint32_t kKeyStreamBytes = 1 << 30;  // so that no offset overflows

constexpr env::Duration kStuckAfter = env::seconds(5);
// By then the ledger knows that the disks are full, and the coordinator says so.
constexpr env::Duration kRefusalCountsFor = env::seconds(10);

}  // namespace

Intake::Intake(PortContext& port, Bridge<CoordinatorSide>& coordinator, LinkId link, Tenant tenant,
               uint64_t applied, Hooks hooks)
    : port_(port),
      coordinator_(coordinator),
      link_(link),
      tenant_(tenant),
      hooks_(std::move(hooks)),
      last_number_(applied),
      advance_(port.writer.env.executor, [this] { Advance(); }) {}

bool Intake::MustInline() const {
  return inlining_ == Inlining::kAll || port_.writer.env.executor.Now() < port_.full_until;
}

bool Intake::IsFull(const Draft& draft) const {
  return draft.batch.items.size() >= port_.options.batch_items ||
         draft.field_bytes >= kBatchFieldBytes ||
         draft.data_bytes >= (MustInline() ? kInlineBatchBytes : port_.options.batch_data_bytes);
}

bool Intake::HasRoom() const {
  return held_bytes_ == 0 ||
         (held_bytes_ < port_.options.link_memory_bytes && port_.held_bytes < port_.intake_limit());
}

bool Intake::IsStuck() const {
  return !drafts_.empty() && port_.writer.env.executor.Now() - drafts_.front().began >= kStuckAfter;
}

bool Intake::Add(wire::Change change, SharedBytes data) {
  if (change.number != ++last_number_) return false;
  encoded_.clear();
  codec::Append(&encoded_, change.item);
  if (encoded_.size() > kBatchFieldBytes) return false;
  if (drafts_.empty() || drafts_.back().begun() || IsFull(drafts_.back())) {
    drafts_.push_back({.batch = {change.number}, .began = port_.writer.env.executor.Now()});
  }
  Draft& draft = drafts_.back();
  const size_t field_bytes = encoded_.size() + wire::kItemOverheadBytes;
  draft.batch.items.push_back(std::move(change.item));
  draft.field_bytes += field_bytes;
  draft.data_bytes += data.size();
  held_bytes_ += field_bytes + data.size();
  port_.held_bytes += field_bytes + data.size();
  if (!data.empty()) draft.data.push_back(std::move(data));
  advance_.Request();
  return true;
}

void Intake::Advance() {
  for (Draft& draft : drafts_) {
    if (!draft.begun() && !Begin(draft)) break;
  }
  for (; !drafts_.empty() && drafts_.front().ready; drafts_.pop_front()) {
    Draft& draft = drafts_.front();
    held_bytes_ -= draft.field_bytes + draft.data_bytes;
    port_.held_bytes -= draft.field_bytes + draft.data_bytes;
    const size_t weight = draft.field_bytes + draft.batch.inline_data.size();
    coordinator_.Call(&CoordinatorSide::Submit, link_, std::move(draft.batch), weight);
  }
  port_.ReportMemory();
  hooks_.progress();
}

bool Intake::Begin(Draft& draft) {
  // Beside an upload it would have to wait anyway.
  const bool small = inlining_ == Inlining::kSmall && uploads_ == 0 &&
                     draft.data_bytes <= port_.options.inline_batch_bytes;
  const bool forced = MustInline() && draft.data_bytes <= kInlineBatchBytes + kMaxWriteBytes;
  const objects::Keyring* keyring = port_.writer.session.keyring();
  const bool allowed =
      keyring != nullptr ? keyring->status().ok() : port_.writer.session.is_plain();
  if (draft.data_bytes == 0 || (allowed && (small || forced))) {
    draft.batch.inline_data.reserve(draft.data_bytes);
    for (const SharedBytes& piece : draft.data) draft.batch.inline_data.append(piece.view());
    if (keyring != nullptr && draft.data_bytes > 0) Encrypt(*keyring, draft.batch.inline_data);
    draft.ready = true;
  } else {
    if (uploads_ == port_.options.max_uploads) return false;
    ++uploads_;
    if (MUTATION("mount-item-before-bytes")) {
      const wire::Confirmed early{draft.batch.first + draft.batch.items.size() - 1};
      coordinator_.Call(&CoordinatorSide::Serve, link_, wire::Frame(early), false);
    }
    draft.write = port_.loops.Write(std::move(draft.data), tenant_,
                                    [this, &draft](Result<std::vector<NewSegment>> segments) {
                                      OnWritten(draft, std::move(segments));
                                    });
  }
  draft.data = {};
  return true;
}

// A link's batches follow each other in one key stream, so the record of a growing file can grow.
void Intake::Encrypt(const objects::Keyring& keyring, std::string& inline_data) {
  const uint64_t key = keyring.keys().newest();
  if (cipher_place_.extent.number != key || cipher_place_.offset >= kKeyStreamBytes) {
    std::string random(sizeof(uint64_t), '\0');
    port_.writer.env.executor.FillSecret(random);
    cipher_place_ = {{key, WireReader(random).U64()}};
  }
  keyring.keys().Apply(cipher_place_, &inline_data);
  inline_data.insert(0, CipherHead(cipher_place_));
  cipher_place_ = CipherPlace(inline_data, inline_data.size());
}

void Intake::OnWritten(Draft& draft, Result<std::vector<NewSegment>> segments) {
  if (!segments.ok()) {
    if (segments.status().code() == StatusCode::kResourceExhausted) {
      port_.full_until = port_.writer.env.executor.Now() + kRefusalCountsFor;
    } else {
      coordinator_.Call(&CoordinatorSide::CountFailure);
    }
    const auto failed = hooks_.failed;
    return failed(segments.status());
  }
  draft.batch.segments = *std::move(segments);
  draft.ready = true;
  draft.write.reset();
  --uploads_;
  advance_.Request();
}

}  // namespace cairn::mount
