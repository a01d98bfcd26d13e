// PutObject, also as an append or a record, and UploadPart. A body takes these steps:
//
// 1. The store says whether the write would pass now. A small PUT saves this round.
// 2. The body goes to the disks as it comes. Meanwhile workers hash it, or the loop if it is small.
//    Reading pauses while either lags behind.
// 3. If all hashes are right and the disks have synced, one write makes it visible.
#include <absl/strings/ascii.h>

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "src/objects/catalog/limits.h"
#include "src/objects/client/session.h"
#include "src/objects/ledger/slices.h"
#include "src/services/s3/gateway/conditions.h"
#include "src/services/s3/gateway/encryption.h"
#include "src/services/s3/gateway/operations.h"
#include "src/services/s3/gateway/pace.h"
#include "src/services/s3/gateway/records.h"
#include "src/services/s3/gateway/rights.h"
#include "src/services/s3/gateway/settings.h"
#include "src/services/s3/protocol/body.h"
#include "src/services/s3/protocol/encoding.h"
#include "src/services/s3/protocol/limits.h"

namespace cairn::s3 {
namespace {

using OnBodyReceived = absl::AnyInvocable<void(ReceivedBody)>;

// A worker uses it while the loop does not.
struct PutHashes {
  explicit PutHashes(const BodyPlan& plan) : body(plan) {}
  void Update(std::string_view bytes) {
    body.Update(bytes);
    if (continued) continued->Update(bytes);
  }

  BodyHasher body;
  // For an append: the CRC of the object, if the client sends another checksum.
  std::optional<Hasher> continued;
};

// The CRC of all the object's bytes, which an append can continue.
std::optional<Algorithm> WholeCrcOf(const catalogpb::Object& object) {
  const auto algorithm = AlgorithmOf(object.checksum());
  const bool whole_crc = algorithm && IsCrc(*algorithm) && !object.checksum().composite();
  return whole_crc ? algorithm : std::nullopt;
}

class ObjectReceiver final : public Progress {
 public:
  // `write` lacks the body, its ETag and its checksum.
  ObjectReceiver(Call& call, catalogpb::Write write, BodyPlan plan)
      : call_(call), write_(std::move(write)), plan_(std::move(plan)), decoder_(plan_) {}

  void Start() {
    if (small() && !is_part() && !appends() && !call_.request().Header("expect")) return Admit();
    Check([this](const catalogpb::ReadReply& reply) {
      if (auto error = ChooseChecksum(reply)) return call_.Fail(*error);
      Admit();
    });
  }

  // Instead of Start, for StoreContent.
  void StartFor(env::Task on_ready, OnStored on_stored) {
    on_ready_ = std::move(on_ready);
    on_stored_ = std::move(on_stored);
    Start();
  }

  // Instead of Start, for ReceiveBody. Nothing is written to the store.
  void StartFor(size_t head_bytes, OnBodyReceived recipient) {
    head_bytes_ = head_bytes;
    recipient_ = std::move(recipient);
    Admit();
  }

  void OnUpload(std::string_view piece, bool last) override {
    if (auto error = pace_ ? pace_->OnReceived(piece.size(), head_.size()) : std::nullopt) {
      return call_.Fail(*error);
    }
    const auto take = [this](std::string_view content) { Take(content); };
    if (auto error = decoder_.Feed(piece, last, take)) return call_.Fail(*error);
    if (last) WriteGathered();
    if (upload_ && !upload_->status().ok()) return call_.Fail(ErrorOfBytes(upload_->status()));
    received_ = last;
    if (unhashed_bytes_ >= (last ? 1 : window() / 4)) HashOnWorker();
    if (last && upload_) FinishUpload();
    Advance();
  }

 private:
  bool small() const { return plan_.size && *plan_.size <= kSmallBodyBytes; }
  std::optional<uint64_t> stored_bytes() const {
    return plan_.size ? std::optional(*plan_.size - head_bytes_) : std::nullopt;
  }
  bool is_part() const { return write_.has_put_part(); }
  bool appends() const { return write_.put().has_append_at(); }
  size_t window() const { return call_.context().transfers.window(); }
  catalogpb::Body& body() {
    return *(is_part() ? write_.mutable_put_part()->mutable_body()
                       : write_.mutable_put()->mutable_body());
  }

  template <class Then>
  void Check(Then then) {
    catalogpb::Read read;
    *read.mutable_check()->mutable_write() = write_;
    read.mutable_check()->set_size(plan_.size.value_or(0));
    call_.Read(std::move(read), [this, then](catalogpb::ReadReply& reply) {
      if (appends()) present_ = reply.object();
      then(reply);
    });
  }

  MaybeError ChooseChecksum(const catalogpb::ReadReply& reply) {
    const auto needed = is_part() ? AlgorithmOf(reply.upload().checksum()) : WholeCrcOf(present_);
    if (!needed || *needed == plan_.algorithm) return std::nullopt;
    if (!plan_.checksum_given()) {
      plan_.algorithm = *needed;
    } else if (appends()) {
      continued_crc_ = needed;
    } else {
      return Error{ErrorCode::kInvalidRequest, "the upload was begun with the checksum " +
                                                   std::string(KindOf(*needed).name) +
                                                   ", and this part has another"};
    }
    return std::nullopt;
  }

  void Admit() {
    call_.Admit(small() ? 0 : kStreamBytes + head_bytes_, [this] {
      hashes_ = std::make_shared<PutHashes>(plan_);
      if (continued_crc_) hashes_->continued.emplace(*continued_crc_);
      if (!small()) {
        queue_.emplace(call_.context().hash_workers, call_.Guard([this] { Advance(); }));
        pace_.emplace(call_.context().executor, call_.ticket(), [this] { return Settle(); });
        if (!recipient_)
          rights_.emplace(call_, [this](catalogpb::Outcome outcome) { call_.Fail(outcome); });
      }
      on_ready_ ? on_ready_() : call_.exchange().ReadBody();
    });
  }

  // For Pace. Bytes that wait for their hash keep whole buffers alive, so they go now.
  std::optional<size_t> Settle() {
    if ((paused_ && !call_.pass().waits()) || received_) return std::nullopt;
    const size_t held = head_.size() + gathered_.size() + queue_->queued_bytes();
    if (unhashed_bytes_ > 0) HashOnWorker();
    return held;
  }

  // Returns the rest.
  std::string_view TakeHead(std::string_view content) {
    const std::string_view front = content.substr(0, head_bytes_ - head_.size());
    head_ += front;
    if (small()) {
      hashes_->body.Announce(decoder_.TakeChunks());
      hashes_->Update(front);
    } else {
      unhashed_.push_back(SharedBytes::Copy(front));
      unhashed_bytes_ += front.size();
    }
    return content.substr(front.size());
  }

  void Take(std::string_view content) {
    if (head_.size() < head_bytes_) content = TakeHead(content);
    if (content.empty()) return;
    call_.context().totals.object_bytes_received += content.size();
    if (small()) {
      hashes_->body.Announce(decoder_.TakeChunks());
      hashes_->Update(content);
      const bool begins_object =
          !is_part() && write_.put().append_at() == 0 && !write_.put().has_record();
      if (may_inline_ && begins_object && *stored_bytes() <= objects::kMaxInlineBytes) {
        body().mutable_data()->append(content);
        return;
      }
    }
    // Each piece for the disks and the workers has a cost, and a client may send single bytes.
    const bool tiny = content.size() < objects::kBlockBytes && content.size() != stored_bytes();
    if (tiny) gathered_ += content;
    if (!tiny || gathered_.size() >= objects::kBlockBytes) WriteGathered();
    if (!tiny) WriteToDisks(content);
  }

  void WriteGathered() {
    if (!gathered_.empty()) WriteToDisks(gathered_);
    gathered_.clear();
  }

  void WriteToDisks(std::string_view content) {
    if (!upload_) upload_ = call_.context().extents.BeginUpload(stored_bytes());
    upload_->Write(content, small() ? nullptr : &unhashed_);
    unhashed_bytes_ += small() ? 0 : content.size();
  }

  void HashOnWorker() {
    queue_->Run(
        std::exchange(unhashed_bytes_, 0),
        [hashes = hashes_, chunks = decoder_.TakeChunks(), pieces = std::exchange(unhashed_, {})] {
          hashes->body.Announce(chunks);
          for (const SharedBytes& piece : pieces) hashes->Update(piece.view());
        });
  }

  void FinishUpload() {
    // A body may fit into the buffers whole, and is in others' way until the disks have it.
    call_.pass().SetBehind(!small());
    upload_->Finish(call_.Guard([this](const Result<std::vector<objects::Slice>>& slices) {
      if (!slices.ok()) return call_.Fail(ErrorOfBytes(slices.status()));
      for (const objects::Slice& slice : *slices) objects::SetSlice(slice, body().add_slices());
      durable_ = true;
      call_.pass().SetBehind(false);
      Advance();
    }));
  }

  // Runs after each event.
  void Advance() {
    if (!received_) return Throttle();
    if ((upload_ && !durable_) || (queue_ && !queue_->idle())) return;
    if (auto error = hashes_->body.Finish(decoder_, &digests_)) return call_.Fail(*error);
    Commit();
  }

  void Throttle() {
    if (!upload_) return;
    if (!upload_->status().ok()) return call_.Fail(ErrorOfBytes(upload_->status()));
    if (!awaits_disks_ && !upload_->HasRoom()) {
      awaits_disks_ = true;
      upload_->AwaitRoom(call_.Guard([this] {
        awaits_disks_ = false;
        if (!received_) Throttle();
      }));
    }
    call_.pass().SetBehind(awaits_disks_);
    const bool held = !small() && !call_.MayMoveMore();
    if (held) call_.pass().Then(call_.Guard([this] { received_ ? void() : Throttle(); }));
    const bool pause = held || awaits_disks_ || (queue_ && queue_->queued_bytes() >= window());
    if (pause == std::exchange(paused_, pause)) return;
    pause ? call_.exchange().PauseBody() : call_.exchange().ReadBody();
  }

  void Commit() {
    rights_.reset();  // from here on, only the write's outcome may answer
    if (recipient_) return recipient_({head_, std::move(body())});
    if (is_part()) return CommitPart();
    // Only an append may be tried again.
    catalogpb::Write write = appends() ? write_ : std::move(write_);
    catalogpb::Put& put = *write.mutable_put();
    if (put.has_append_at()) put.mutable_conditions()->set_if_id(present_.id());
    if (present_.id() != 0) {
      Continue(put);
    } else {
      put.set_etag(Hex(digests_.md5.view()));
      SetChecksum(plan_.algorithm, digests_.checksum, put.mutable_checksum());
    }
    const bool is_append = put.has_append_at(), is_record = put.has_record();
    call_.TryWrite(std::move(write), upload_, [this, is_append, is_record](const auto& reply) {
      if (is_append && reply.outcome() == catalogpb::CHANGED && ++attempts_ < kMaxAttempts) {
        return Check([this](const catalogpb::ReadReply&) { Commit(); });
      }
      if (reply.outcome() != catalogpb::OK) return call_.Fail(reply.outcome());
      const catalogpb::Object& object = reply.object();
      http::AnswerFields& fields = call_.Fields();
      if (is_append || is_record) fields.Add("x-amz-object-size", object.size());
      // A repetition gets the same answer, so it says nothing else about the object.
      if (is_record) return call_.Reply(200, fields.Add("x-cairn-offset", reply.offset()));
      AddChecksumFields(object, fields.Add("ETag", QuotedEtag(object.etag())));
      AddVersionFields(object, false, fields);
      AddEncryptionField(object, fields);
      AddExpiryField(reply.expiry(), fields);
      on_stored_ ? on_stored_(object, fields) : call_.Reply(200, fields);
    });
  }

  // Gives `put` the ETag and the checksum of the present object with this body after it.
  void Continue(catalogpb::Put& put) const {
    const Digest chained = Hash(Algorithm::kMd5, present_.etag() + Hex(digests_.md5.view()));
    put.set_etag(Hex(chained.view()) + "-a" + std::to_string(present_.appends() + 1));
    const auto crc = WholeCrcOf(present_);
    // They differ if the object was replaced while the body came.
    if (crc != continued_crc_.value_or(plan_.algorithm)) return;
    const Digest added = continued_crc_ ? hashes_->continued->Finish() : digests_.checksum;
    const Digest before(present_.checksum().value());
    SetChecksum(*crc, CombineCrcs(*crc, before, added, decoder_.size()), put.mutable_checksum());
  }

  void CommitPart() {
    catalogpb::PutPart& part = *write_.mutable_put_part();
    part.set_etag(Hex(digests_.md5.view()));
    SetChecksum(plan_.algorithm, digests_.checksum, part.mutable_checksum());
    call_.TryWrite(std::move(write_), upload_, [this](const catalogpb::WriteReply& reply) {
      if (reply.outcome() != catalogpb::OK) return call_.Fail(reply.outcome());
      http::AnswerFields& fields = call_.Fields();
      AddEncryptionField(reply.object(), fields);
      call_.Reply(200, fields.Add("ETag", QuotedEtag(Hex(digests_.md5.view())))
                           .Add(KindOf(plan_.algorithm).header, Base64(digests_.checksum.view())));
    });
  }

  Call& call_;
  catalogpb::Write write_;
  BodyPlan plan_;
  BodyDecoder decoder_;
  catalogpb::Object present_;  // what an append adds to; its id is 0 if there is none
  std::optional<Algorithm> continued_crc_;
  const bool may_inline_ = call_.context().session.is_plain();
  size_t head_bytes_ = 0;
  std::string head_;
  OnBodyReceived recipient_;
  env::Task on_ready_;
  OnStored on_stored_;

  std::shared_ptr<PutHashes> hashes_;
  std::optional<HashQueue> queue_;     // unless the body is small
  std::optional<Pace> pace_;           // likewise
  std::optional<RightsWatch> rights_;  // likewise
  std::vector<SharedBytes> unhashed_;  // not in the queue yet
  size_t unhashed_bytes_ = 0;
  BodyDigests digests_;

  std::shared_ptr<objects::Upload> upload_;  // null while no byte has gone to the disks
  std::string gathered_;                     // not given to it yet
  bool awaits_disks_ = false;
  bool paused_ = false;
  bool received_ = false;
  bool durable_ = false;
  int attempts_ = 0;
};

MaybeError DescribeRecord(const Request& request, catalogpb::Put* put) {
  const auto append = request.Header("x-cairn-append");
  const auto producer = request.Header("x-cairn-producer");
  const auto sequence = request.Header("x-cairn-sequence");
  if (!append && !producer && !sequence) return std::nullopt;
  if (append != "true" || request.Header("x-amz-write-offset-bytes")) {
    return Error{ErrorCode::kInvalidArgument, "a record needs x-cairn-append: true, and no offset"};
  }
  catalogpb::Record& record = *put->mutable_record();
  if (!producer && !sequence) return std::nullopt;
  record.set_producer(std::string(producer.value_or("")));
  record.set_sequence(ParseNumber(sequence.value_or("")).value_or(0));
  const auto in_name = [](char c) {
    return absl::ascii_isalnum(c) || c == '.' || c == '_' || c == '-';
  };
  if (!record.producer().empty() && record.producer().size() <= kMaxProducerBytes &&
      std::ranges::all_of(record.producer(), in_name) && record.sequence() > 0) {
    return std::nullopt;
  }
  return Error{ErrorCode::kInvalidArgument,
               "x-cairn-producer needs 1 to 64 of A-Z, a-z, 0-9 and ._- and x-cairn-sequence a "
               "number from 1 on"};
}

MaybeError DescribePut(const Request& request, catalogpb::Put* put) {
  if (auto error = StoreHeaders(request, put->mutable_headers())) return error;
  if (auto error = ReadTagHeader(request, put->mutable_tags())) return error;
  if (auto error = DescribeRecord(request, put)) return error;
  if (request.Header("if-match") || request.Header("if-none-match")) {
    ReadWriteConditions(request, put->mutable_conditions());
  }
  if (const auto text = request.Header("x-amz-write-offset-bytes")) {
    const auto offset = ParseNumber(*text);
    if (!offset) {
      return Error{ErrorCode::kInvalidArgument, "x-amz-write-offset-bytes must be a number"};
    }
    put->set_append_at(*offset);
  }
  return std::nullopt;
}

}  // namespace

void PutObject(Call& call) {
  const Request& request = call.request();
  catalogpb::Write write = call.NewWrite();
  if (call.operation() == OperationNamed("UploadPart")) {
    if (auto error = DescribePart(request, write.mutable_put_part())) return call.Fail(*error);
  } else if (auto error = DescribePut(request, write.mutable_put())) {
    return call.Fail(*error);
  }
  BodyPlan plan;
  const BodyKind kind = write.put().has_record() ? BodyKind::kRecord : BodyKind::kObject;
  if (auto error = PlanBody(request, call.TakePayload(), kind, &plan)) return call.Fail(*error);
  call.Keep<ObjectReceiver>(std::move(write), std::move(plan)).Start();
}

std::unique_ptr<Progress> StoreContent(Call& call, catalogpb::Write write, BodyPlan plan,
                                       env::Task on_ready, OnStored on_stored) {
  CHECK(!plan.size, "without a size, the store is asked first, so no callback runs in here");
  auto receiver = std::make_unique<ObjectReceiver>(call, std::move(write), std::move(plan));
  receiver->StartFor(std::move(on_ready), std::move(on_stored));
  return receiver;
}

env::Future<ReceivedBody> ReceiveBody(Call& call, uint64_t stored_bytes) {
  env::Future<ReceivedBody> received;
  BodyPlan plan;
  if (auto error = PlanBody(call.request(), call.TakePayload(), BodyKind::kObject, &plan)) {
    call.Fail(*error);
  } else if (!plan.size || *plan.size < stored_bytes || *plan.size - stored_bytes > kMaxXmlBytes) {
    call.Fail(ErrorCode::kInvalidRequest, "the body needs a Content-Length, and at most " +
                                              std::to_string(kMaxXmlBytes >> 20) +
                                              " MiB before the bytes to store");
  } else {
    const size_t head_bytes = *plan.size - stored_bytes;
    call.Keep<ObjectReceiver>(catalogpb::Write(), std::move(plan))
        .StartFor(head_bytes, received.Setter());
  }
  return received;
}

}  // namespace cairn::s3
