// CopyObject and UploadPartCopy. The target shares the slices of the source, so no byte is written
// again. The bytes are only read if the target needs a hash that the source does not have.
// The exception is a plain source in an encrypted store.
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "src/objects/ledger/slices.h"
#include "src/services/s3/gateway/conditions.h"
#include "src/services/s3/gateway/encryption.h"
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

  bool is_part() const { return target.has_put_part(); }
};

// Of the target.
struct CopyHashes {
  std::string etag;
  catalogpb::Checksum checksum;
};

Error ErrorOfSource(catalogpb::Outcome outcome) {
  Error error = ErrorOfOutcome(outcome);
  error.message += " (the source of the copy)";
  return error;
}

MaybeError CheckSource(const Request& request, const CopyOrder& order,
                       const catalogpb::ReadReply& found) {
  if (found.outcome() == catalogpb::IS_DELETE_MARKER) {
    return Error{ErrorCode::kInvalidRequest, "the source of the copy is a delete marker"};
  }
  if (!found.has_object()) return ErrorOfSource(found.outcome());
  const catalogpb::Object& object = found.object();
  if (JudgeRead(request, kSourceConditions, object) != Verdict::kHolds) {
    return ErrorOfSource(catalogpb::PRECONDITION_FAILED);
  }
  const catalogpb::Get& get = order.source.get();
  if (found.outcome() != catalogpb::OK || (get.has_last() && get.last() >= object.size())) {
    return Error{ErrorCode::kInvalidRange, "x-amz-copy-source-range goes beyond the source's " +
                                               std::to_string(object.size()) + " bytes"};
  }
  if (order.is_part() && found.length() > kMaxBodyBytes) {
    return Error{ErrorCode::kEntityTooLarge, "a part has at most 5 GiB"};
  }
  return std::nullopt;
}

bool SourceHasHashes(const CopyOrder& order, const catalogpb::ReadReply& found) {
  const catalogpb::Object& object = found.object();
  const bool has_checksum =
      !order.algorithm ||
      (AlgorithmOf(object.checksum()) == order.algorithm && !object.checksum().composite());
  const bool has_md5 =
      found.length() == object.size() && object.etag().find('-') == std::string::npos;
  return has_checksum && (has_md5 || !order.is_part());
}

// Replaces the checksum, and the ETag of a part.
env::Routine<Status> HashSource(GatewayContext& context, const CopyOrder& order,
                                ObjectReader& reader, CopyHashes* hashes) {
  // A worker may still use them when the call has ended.
  const auto md5 = order.is_part() ? std::make_shared<Hasher>(Algorithm::kMd5) : nullptr;
  const auto checksum = std::make_shared<Hasher>(*order.algorithm);
  HashQueue queue(context.hash_workers);
  while (!reader.at_end()) {
    while (queue.queued_bytes() >= context.transfers.window()) co_await queue.OneEnded();
    Result<ObjectReader::Pieces> read = co_await reader.Next();
    if (!read.ok()) co_return read.status();
    size_t bytes = 0;
    for (const SharedBytes& piece : *read) bytes += piece.size();
    queue.Run(bytes, [md5, checksum, pieces = *std::move(read)] {
      for (const SharedBytes& piece : pieces) {
        if (md5) md5->Update(piece.view());
        checksum->Update(piece.view());
      }
    });
  }
  while (!queue.idle()) co_await queue.OneEnded();
  if (md5) hashes->etag = Hex(md5->Finish().view());
  hashes->checksum.Clear();
  SetChecksum(*order.algorithm, checksum->Finish(), &hashes->checksum);
  co_return OkStatus();
}

// That of a part still lacks the bytes that the source's record holds.
catalogpb::Write WriteOfCopy(const CopyOrder& order, const catalogpb::ReadReply& found,
                             const CopyHashes& hashes) {
  catalogpb::Write write = order.target;
  const auto fill = [&](auto& target) {
    catalogpb::Body& body = *target.mutable_body();
    if (found.has_range()) *body.add_shared() = found.range();
    target.set_etag(hashes.etag);
    *target.mutable_checksum() = hashes.checksum;
  };
  if (order.is_part()) {
    fill(*write.mutable_put_part());
    return write;
  }
  catalogpb::Put& put = *write.mutable_put();
  fill(put);
  put.mutable_body()->set_data(found.data());
  if (!order.replaces_headers) *put.mutable_headers() = found.headers();
  if (!order.replaces_tags) *put.mutable_tags() = found.tags();
  // Otherwise a change of the headers could undo a write that came in between.
  if (order.onto_itself) {
    put.mutable_conditions()->set_if_id(found.object().id());
    put.mutable_conditions()->set_if_size(found.object().size());
  }
  return write;
}

// Writes the bytes of `found` anew, and adds their slices to `body`.
env::Routine<Status> Rewrite(GatewayContext& context, const catalogpb::ReadReply& found,
                             objects::Upload& upload, catalogpb::Body& body) {
  ObjectReader reader(context, found);
  while (!reader.at_end() && upload.status().ok()) {
    const Result<ObjectReader::Pieces> read = co_await reader.Next();
    if (!read.ok()) co_return read.status();
    for (const SharedBytes& piece : *read) {
      while (!upload.HasRoom()) {
        const env::Future<> room;
        upload.AwaitRoom(room.Setter());
        co_await room;
      }
      upload.Write(piece.view(), nullptr);
    }
  }
  const env::Future<Result<std::vector<objects::Slice>>> synced;
  upload.Finish(synced.Setter());
  const Result<std::vector<objects::Slice>> slices = co_await synced;
  if (!slices.ok()) co_return slices.status();
  for (const objects::Slice& slice : *slices) objects::SetSlice(slice, body.add_slices());
  co_return OkStatus();
}

void AnswerCopied(Call& call, const catalogpb::ReadReply& found, const CopyHashes& hashes,
                  const catalogpb::WriteReply& reply) {
  const bool part = call.operation() == OperationNamed("UploadPartCopy");
  XmlWriter xml(part ? "CopyPartResult" : "CopyObjectResult");
  xml.Text("LastModified", XmlTime(part ? reply.modified() : reply.object().modified()));
  xml.Text("ETag", QuotedEtag(hashes.etag));
  part ? AddChecksumValue(hashes.checksum, {}, xml) : AddChecksumValueAndType(reply.object(), xml);
  http::AnswerFields& fields = call.Fields();
  AddVersionFields(reply.object(), false, fields);
  AddEncryptionField(reply.object(), fields);
  AddExpiryField(reply.expiry(), fields);
  if (found.versioned()) fields.Add("x-amz-copy-source-version-id", VersionText(found.object()));
  call.ReplyXml(xml, fields);
}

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
      !order->algorithm && !request.Header(kEncryptionHeader)) {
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

MaybeError OrderCopy(const Call& call, CopyOrder* order) {
  const Request& request = call.request();
  CopySource source;
  if (auto error = ParseCopySource(request.Header("x-amz-copy-source").value_or(""), &source)) {
    return error;
  }
  order->source = call.NewRead();
  order->source.set_action(catalogpb::Action::GetObject);
  order->source.mutable_caller()->clear_continues_upload();
  order->source.mutable_caller()->set_expected_owner(
      std::string(request.Header("x-amz-source-expected-bucket-owner").value_or("")));
  order->source.set_bucket(std::move(source.bucket));
  order->source.set_key(std::move(source.key));
  catalogpb::Get* get = order->source.mutable_get();
  if (!source.version.empty()) {
    if (auto error = ReadVersion(source.version, get)) return error;
  }
  order->target = call.NewWrite();
  const bool part = call.operation() == OperationNamed("UploadPartCopy");
  return part ? OrderPartCopy(request, order) : OrderObjectCopy(request, order);
}

}  // namespace

env::Routine<> CopyObject(Call& call) {
  CopyOrder order;
  if (auto error = OrderCopy(call, &order)) co_return call.Fail(*error);
  // It asks about the target first, so that a copy that cannot succeed reads no bytes.
  catalogpb::Read check;
  *check.mutable_check()->mutable_write() = order.target;
  const catalogpb::ReadReply target = co_await call.Read(std::move(check));
  if (order.is_part()) {
    order.algorithm = AlgorithmOf(target.upload().checksum()).value_or(Algorithm::kCrc64nvme);
  }
  // Without an algorithm, no byte is ever hashed.
  const env::Future<> admitted;
  call.Admit(order.algorithm ? kStreamBytes : 0, admitted.Setter());
  co_await admitted;

  for (int attempt = 1;; ++attempt) {
    const catalogpb::ReadReply found = co_await call.TryRead(order.source);
    if (auto error = CheckSource(call.request(), order, found)) co_return call.Fail(*error);
    CopyHashes hashes{found.object().etag(), found.object().checksum()};
    std::optional<ObjectReader> reader;  // stays during the write, because it pins the source
    if (!SourceHasHashes(order, found)) {
      reader.emplace(call.context(), found);
      const Status hashed = co_await HashSource(call.context(), order, *reader, &hashes);
      if (!hashed.ok()) co_return call.Fail(ErrorOfBytes(hashed));
    }
    catalogpb::Write write = WriteOfCopy(order, found, hashes);
    catalogpb::Body& body = *(order.is_part() ? write.mutable_put_part()->mutable_body()
                                              : write.mutable_put()->mutable_body());
    catalogpb::ReadReply unshared;
    if (!call.context().session.is_plain() && !found.object().encrypted()) {
      unshared = found;
      body.Clear();
    } else if (order.is_part()) {
      // The source's record may hold its first bytes. That of a part cannot.
      unshared.set_data(found.data());
      unshared.set_length(found.data().size());
    }
    std::shared_ptr<objects::Upload> upload;
    if (unshared.length() > 0) {
      upload = call.context().extents.BeginUpload(unshared.length());
      const Status written = co_await Rewrite(call.context(), unshared, *upload, body);
      if (!written.ok()) co_return call.Fail(ErrorOfBytes(written));
    }
    const catalogpb::WriteReply reply = co_await call.TryWrite(std::move(write), upload);
    const bool raced = reply.outcome() == catalogpb::CHANGED ||
                       (order.onto_itself && reply.outcome() == catalogpb::PRECONDITION_FAILED);
    if (raced && attempt < kMaxAttempts) continue;
    if (reply.outcome() != catalogpb::OK) co_return call.Fail(reply.outcome());
    co_return AnswerCopied(call, found, hashes, reply);
  }
}

}  // namespace cairn::s3
