// CopyObject and UploadPartCopy. The target shares the slices of the source, so no byte is written
// again. The bytes are only read if the target needs a hash that the source does not have.
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "src/objects/ledger/slices.h"
#include "src/services/s3/gateway/conditions.h"
#include "src/services/s3/gateway/object_reader.h"
#include "src/services/s3/gateway/operations.h"
#include "src/services/s3/gateway/records.h"
#include "src/services/s3/gateway/settings.h"
#include "src/services/s3/protocol/encoding.h"
#include "src/services/s3/protocol/limits.h"
#include "src/services/s3/protocol/ranges.h"
#include "src/services/s3/protocol/times.h"

namespace cairn::s3 {
namespace {

// What the head of a copy asks for.
struct CopyOrder {
  catalogpb::Read source;
  catalogpb::Write target;  // without a body
  bool replaces_headers = false;
  bool replaces_tags = false;
  bool onto_itself = false;
  std::optional<Algorithm> algorithm;  // of the target's checksum, if one is chosen
};

class Copier final : public Progress {
 public:
  Copier(Call& call, CopyOrder order) : call_(call), order_(std::move(order)) {}

  // It asks about the target first, so that a copy that cannot succeed reads no bytes.
  void Start() {
    catalogpb::Read read;
    *read.mutable_check()->mutable_write() = order_.target;
    call_.Read(std::move(read), [this](const catalogpb::ReadReply& reply) {
      if (is_part()) {
        order_.algorithm = AlgorithmOf(reply.upload().checksum()).value_or(Algorithm::kCrc64nvme);
      }
      // Without an algorithm, no byte is ever read.
      call_.Admit(order_.algorithm ? kStreamBytes : 0, [this] { FindSource(); });
    });
  }

 private:
  // A worker uses it while the loop does not.
  struct Hashes {
    Hasher md5;
    Hasher checksum;
  };

  bool is_part() const { return order_.target.has_put_part(); }

  void FindSource() {
    call_.TryRead(order_.source, [this](catalogpb::ReadReply& found) {
      reader_.reset();
      found_ = std::move(found);
      if (auto error = CheckSource()) return call_.Fail(*error);
      const catalogpb::Object& object = found_.object();
      etag_ = object.etag();
      checksum_ = object.checksum();
      const bool has_checksum = !order_.algorithm || (AlgorithmOf(checksum_) == order_.algorithm &&
                                                      !checksum_.composite());
      const bool has_md5 = found_.length() == object.size() && etag_.find('-') == std::string::npos;
      if (has_checksum && (has_md5 || !is_part())) return StoreData();
      HashSource();
    });
  }

  MaybeError CheckSource() const {
    if (found_.outcome() == catalogpb::IS_DELETE_MARKER) {
      return Error{ErrorCode::kInvalidRequest, "the source of the copy is a delete marker"};
    }
    if (!found_.has_object()) return ErrorOfSource(found_.outcome());
    const catalogpb::Object& object = found_.object();
    if (JudgeRead(call_.request(), kSourceConditions, object) != Verdict::kHolds) {
      return ErrorOfSource(catalogpb::PRECONDITION_FAILED);
    }
    const catalogpb::Get& get = order_.source.get();
    if (found_.outcome() != catalogpb::OK || (get.has_last() && get.last() >= object.size())) {
      return Error{ErrorCode::kInvalidRange, "x-amz-copy-source-range goes beyond the source's " +
                                                 std::to_string(object.size()) + " bytes"};
    }
    if (is_part() && found_.length() > kMaxBodyBytes) {
      return Error{ErrorCode::kEntityTooLarge, "a part has at most 5 GiB"};
    }
    return std::nullopt;
  }

  static Error ErrorOfSource(catalogpb::Outcome outcome) {
    Error error = ErrorOfOutcome(outcome);
    error.message += " (the source of the copy)";
    return error;
  }

  void HashSource() {
    hashes_ = std::make_shared<Hashes>(Hashes{Hasher(Algorithm::kMd5), Hasher(*order_.algorithm)});
    reader_.emplace(call_.context(), found_);
    queue_.emplace(call_.context().hash_workers, call_.Guard([this] { HashMore(); }));
    HashMore();
  }

  void HashMore() {
    if (reading_) return;
    if (reader_->at_end()) {
      if (queue_->idle()) FinishHashes();
      return;
    }
    if (queue_->queued_bytes() >= call_.context().transfers.window()) return;
    reading_ = true;
    reader_->Next(call_.Guard([this](Result<ObjectReader::Pieces>&& read) {
      reading_ = false;
      if (!read.ok()) return call_.Fail(ErrorOfBytes(read.status()));
      size_t bytes = 0;
      for (const SharedBytes& piece : *read) bytes += piece.size();
      queue_->Run(bytes, [hashes = hashes_, md5 = is_part(), pieces = std::move(*read)] {
        for (const SharedBytes& piece : pieces) {
          if (md5) hashes->md5.Update(piece.view());
          hashes->checksum.Update(piece.view());
        }
      });
      HashMore();
    }));
  }

  void FinishHashes() {
    if (is_part()) etag_ = Hex(hashes_->md5.Finish().view());
    checksum_.Clear();
    SetChecksum(*order_.algorithm, hashes_->checksum.Finish(), &checksum_);
    StoreData();
  }

  // The source's record may hold its first bytes. That of a part cannot, so they go to the disks.
  void StoreData() {
    catalogpb::Body body;
    if (found_.has_range()) *body.add_shared() = found_.range();
    if (!is_part() || found_.data().empty()) {
      body.set_data(found_.data());
      return Commit(std::move(body));
    }
    upload_ = call_.context().extents.BeginUpload(found_.data().size());
    upload_->Write(found_.data(), nullptr);
    upload_->Finish(call_.Guard([this, body](const auto& slices) mutable {
      if (!slices.ok()) return call_.Fail(ErrorOfBytes(slices.status()));
      for (const objects::Slice& slice : *slices) objects::SetSlice(slice, body.add_slices());
      Commit(std::move(body));
    }));
  }

  void Commit(catalogpb::Body body) {
    catalogpb::Write write = order_.target;
    const auto fill = [&](auto& target) {
      *target.mutable_body() = std::move(body);
      target.set_etag(etag_);
      *target.mutable_checksum() = checksum_;
    };
    if (is_part()) {
      fill(*write.mutable_put_part());
    } else {
      catalogpb::Put& put = *write.mutable_put();
      fill(put);
      if (!order_.replaces_headers) *put.mutable_headers() = found_.headers();
      if (!order_.replaces_tags) *put.mutable_tags() = found_.tags();
      // Otherwise a change of the headers could undo a write that came in between.
      if (order_.onto_itself) {
        put.mutable_conditions()->set_if_id(found_.object().id());
        put.mutable_conditions()->set_if_size(found_.object().size());
      }
    }
    call_.TryWrite(std::move(write), upload_, [this](const auto& reply) { OnCommitted(reply); });
  }

  void OnCommitted(const catalogpb::WriteReply& reply) {
    const bool raced = reply.outcome() == catalogpb::CHANGED ||
                       (order_.onto_itself && reply.outcome() == catalogpb::PRECONDITION_FAILED);
    if (raced && ++attempts_ < kMaxAttempts) return FindSource();
    if (reply.outcome() != catalogpb::OK) return call_.Fail(reply.outcome());
    XmlWriter xml(is_part() ? "CopyPartResult" : "CopyObjectResult");
    xml.Text("LastModified", XmlTime(is_part() ? reply.modified() : reply.object().modified()));
    xml.Text("ETag", QuotedEtag(etag_));
    is_part() ? AddChecksumValue(checksum_, {}, xml) : AddChecksumValueAndType(reply.object(), xml);
    http::AnswerFields& fields = call_.Fields();
    AddVersionFields(reply.object(), false, fields);
    AddExpiryField(reply.expiry(), fields);
    if (found_.versioned())
      fields.Add("x-amz-copy-source-version-id", VersionText(found_.object()));
    call_.ReplyXml(xml, fields);
  }

  Call& call_;
  CopyOrder order_;
  catalogpb::ReadReply found_;
  std::string etag_;  // of the target
  catalogpb::Checksum checksum_;
  std::optional<ObjectReader> reader_;  // stays until the end, because it pins the source
  std::shared_ptr<Hashes> hashes_;
  std::optional<HashQueue> queue_;
  bool reading_ = false;
  std::shared_ptr<objects::Upload> upload_;
  int attempts_ = 0;
};

MaybeError OrderPartCopy(const Request& request, CopyOrder* order) {
  if (auto error = DescribePart(request, order->target.mutable_put_part())) return error;
  const auto text = request.Header("x-amz-copy-source-range");
  if (!text) return std::nullopt;
  const auto range = ParseRange(*text);
  if (!range || !range->first || !range->last) {
    return Error{ErrorCode::kInvalidArgument, "x-amz-copy-source-range must be bytes=FIRST-LAST"};
  }
  order->source.mutable_get()->set_first(*range->first);
  order->source.mutable_get()->set_last(*range->last);
  return std::nullopt;
}

MaybeError ReadDirective(const Request& request, const std::string& header, bool* replaces) {
  const std::string_view directive = request.Header(header).value_or("COPY");
  *replaces = directive == "REPLACE";
  if (*replaces || directive == "COPY") return std::nullopt;
  return Error{ErrorCode::kInvalidArgument, header + " must be COPY or REPLACE"};
}

MaybeError OrderObjectCopy(const Request& request, CopyOrder* order) {
  if (auto error = ReadDirective(request, "x-amz-metadata-directive", &order->replaces_headers))
    return error;
  if (auto error = ReadDirective(request, "x-amz-tagging-directive", &order->replaces_tags))
    return error;
  if (const auto name = request.Header("x-amz-checksum-algorithm")) {
    if (auto error = ParseChecksumAlgorithm(*name, &order->algorithm.emplace())) return error;
  }
  order->onto_itself = order->source.bucket() == request.bucket &&
                       order->source.key() == request.key && !order->source.get().has_version();
  if (order->onto_itself && !order->replaces_headers && !order->replaces_tags &&
      !order->algorithm) {
    return Error{ErrorCode::kInvalidRequest,
                 "a copy of an object onto itself needs x-amz-metadata-directive: REPLACE"};
  }
  catalogpb::Put& put = *order->target.mutable_put();
  ReadWriteConditions(request, put.mutable_conditions());
  if (order->replaces_tags) {
    if (auto error = ReadTagHeader(request, put.mutable_tags())) return error;
  }
  return order->replaces_headers ? StoreHeaders(request, put.mutable_headers()) : std::nullopt;
}

}  // namespace

void CopyObject(Call& call) {
  const Request& request = call.request();
  CopySource source;
  if (auto error = ParseCopySource(request.Header("x-amz-copy-source").value_or(""), &source)) {
    return call.Fail(*error);
  }
  CopyOrder order;
  order.source = call.NewRead();
  order.source.mutable_caller()->set_expected_owner(
      std::string(request.Header("x-amz-source-expected-bucket-owner").value_or("")));
  order.source.set_bucket(std::move(source.bucket));
  order.source.set_key(std::move(source.key));
  catalogpb::Get* get = order.source.mutable_get();
  if (!source.version.empty()) {
    if (auto error = ReadVersion(source.version, get)) return call.Fail(*error);
  }
  order.target = call.NewWrite();
  const bool part = call.operation() == Operation::kUploadPartCopy;
  if (auto error = part ? OrderPartCopy(request, &order) : OrderObjectCopy(request, &order)) {
    return call.Fail(*error);
  }
  call.Keep<Copier>(std::move(order)).Start();
}

}  // namespace cairn::s3
