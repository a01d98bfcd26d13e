// Begins, completes and aborts multipart uploads. Their parts come through put.cc and copy.cc.
#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "src/base/hex.h"
#include "src/base/text.h"
#include "src/services/s3/gateway/conditions.h"
#include "src/services/s3/gateway/document.h"
#include "src/services/s3/gateway/encryption.h"
#include "src/services/s3/gateway/operations.h"
#include "src/services/s3/gateway/records.h"
#include "src/services/s3/gateway/settings.h"
#include "src/services/s3/protocol/encoding.h"
#include "src/services/s3/protocol/forwarding.h"
#include "src/services/s3/protocol/limits.h"
#include "src/services/s3/protocol/times.h"

namespace cairn::s3 {
namespace {

// x-amz-checksum-type. `composite` stays as it is without that header.
MaybeError ReadChecksumType(const Request& request, std::optional<bool>* composite) {
  const auto type = request.Header("x-amz-checksum-type");
  if (!type) return std::nullopt;
  if (*type != "COMPOSITE" && *type != "FULL_OBJECT") {
    return Error{ErrorCode::kInvalidRequest,
                 "x-amz-checksum-type must be COMPOSITE or FULL_OBJECT"};
  }
  *composite = *type == "COMPOSITE";
  return std::nullopt;
}

MaybeError ChooseUploadChecksum(const Request& request, catalogpb::Checksum* checksum) {
  std::optional<bool> composite;
  if (auto error = ReadChecksumType(request, &composite)) return error;
  const auto name = request.Header("x-amz-checksum-algorithm");
  if (!name) {
    if (!composite) return std::nullopt;
    return Error{ErrorCode::kInvalidRequest, "x-amz-checksum-type needs x-amz-checksum-algorithm"};
  }
  Algorithm algorithm{};
  if (auto error = ParseChecksumAlgorithm(*name, &algorithm)) return error;
  SetChecksum(algorithm, {}, checksum);
  checksum->set_composite(composite.value_or(algorithm != Algorithm::kCrc64nvme));
  if (checksum->composite() ? algorithm == Algorithm::kCrc64nvme : !IsCrc(algorithm)) {
    return Error{ErrorCode::kInvalidRequest, std::string(KindOf(algorithm).name) + " cannot be " +
                                                 std::string(ChecksumType(*checksum))};
  }
  return std::nullopt;
}

// A part, as the client's list names it.
struct NamedPart {
  uint32_t number = 0;
  std::string etag;
  catalogpb::Checksum checksum;  // if it gives one
};

// What a client says when it completes an upload.
struct Completing {
  std::vector<NamedPart> parts;
  std::string digest;  // of `parts`
  std::optional<uint64_t> size;
  std::optional<ChecksumHeader> checksum;
  std::optional<bool> composite;
};

MaybeError ReadNamedPart(const XmlElement& element, NamedPart* part) {
  const auto number = ParseNumber(Trim(element.TextOf("PartNumber").value_or("")));
  const auto etag = element.TextOf("ETag");
  if (!number || !etag) {
    return Error{ErrorCode::kMalformedXML, "each Part needs a PartNumber and an ETag"};
  }
  if (*number < 1 || *number > kMaxParts) {
    return Error{ErrorCode::kInvalidArgument, "a PartNumber must be from 1 to 10000"};
  }
  part->number = static_cast<uint32_t>(*number);
  part->etag = BareEtag(Trim(*etag));
  for (const ChecksumKind& kind : kChecksumKinds) {
    const std::string_view text = Trim(element.TextOf(kind.element).value_or(""));
    if (text.empty()) continue;
    if (AlgorithmOf(part->checksum)) {
      return Error{ErrorCode::kInvalidRequest, "a Part has at most one checksum"};
    }
    Digest value;
    if (auto error = ParseChecksum(kind.algorithm, text, &value)) return error;
    SetChecksum(kind.algorithm, value, &part->checksum);
  }
  return std::nullopt;
}

MaybeError ReadCompleting(const Request& request, std::string_view document, Completing* order) {
  XmlElement root;
  if (document.empty()) return Error{ErrorCode::kMalformedXML, "the list of parts is missing"};
  if (auto error = ParseXml(document, "CompleteMultipartUpload", &root)) return error;
  Hasher digest(Algorithm::kSha256);
  for (const XmlElement& element : root.children) {
    if (element.name != "Part") continue;
    NamedPart part;
    if (auto error = ReadNamedPart(element, &part)) return error;
    // A client that has replaced a part may name both.
    if (!order->parts.empty() && part.number == order->parts.back().number &&
        part.etag != order->parts.back().etag) {
      order->parts.pop_back();
    }
    if (!order->parts.empty() && part.number <= order->parts.back().number) {
      return Error{ErrorCode::kInvalidPartOrder, "the numbers must rise, but part " +
                                                     std::to_string(part.number) + " follows " +
                                                     std::to_string(order->parts.back().number)};
    }
    digest.Update(std::to_string(part.number) + " " + Hex(part.etag) + "\n");
    order->parts.push_back(std::move(part));
  }
  if (order->parts.empty()) return Error{ErrorCode::kMalformedXML, "the list names no Part"};
  order->digest = digest.Finish().view();
  if (const auto size = request.Header("x-amz-mp-object-size")) {
    order->size = ParseNumber(*size);
    if (!order->size) {
      return Error{ErrorCode::kInvalidRequest, "x-amz-mp-object-size must be a number"};
    }
  }
  if (auto error = FindChecksumHeader(request, &order->checksum)) return error;
  return ReadChecksumType(request, &order->composite);
}

using ChosenParts = std::vector<const catalogpb::Part*>;

MaybeError ChooseParts(const Completing& order, const catalogpb::ReadReply& stored,
                       ChosenParts* chosen) {
  auto part = stored.parts().begin();
  for (const NamedPart& named : order.parts) {
    const auto refuse = [&](ErrorCode code, const char* why) {
      return Error{code, "part " + std::to_string(named.number) + why};
    };
    while (part != stored.parts().end() && part->number() < named.number) ++part;
    if (part == stored.parts().end() || part->number() != named.number) {
      return refuse(ErrorCode::kInvalidPart, " was not uploaded");
    }
    if (part->etag() != named.etag) return refuse(ErrorCode::kInvalidPart, " has another ETag");
    if (AlgorithmOf(named.checksum) &&
        (named.checksum.algorithm() != part->checksum().algorithm() ||
         named.checksum.value() != part->checksum().value())) {
      return refuse(ErrorCode::kInvalidPart, " has another checksum");
    }
    if (part->list().bytes() < kMinPartBytes && &named != &order.parts.back()) {
      return refuse(ErrorCode::kEntityTooSmall, " is below 5 MiB; only the last one may be");
    }
    chosen->push_back(&*part);
  }
  return std::nullopt;
}

// An upload without a chosen algorithm gets the one that all its parts have, if there is one.
catalogpb::Checksum ChecksumOfParts(const Completing& order, const catalogpb::Upload& upload,
                                    const ChosenParts& parts) {
  const auto algorithm = AlgorithmOf(parts.front()->checksum());
  const auto differs = [&](const auto* part) { return AlgorithmOf(part->checksum()) != algorithm; };
  catalogpb::Checksum checksum;
  if (!algorithm || std::ranges::any_of(parts, differs)) return checksum;
  if (AlgorithmOf(upload.checksum())) {
    checksum.set_composite(upload.checksum().composite());
  } else {
    const bool counts_parts = order.checksum && order.checksum->text.find('-') != std::string::npos;
    checksum.set_composite(!IsCrc(*algorithm) || order.composite.value_or(counts_parts));
  }
  Hasher hasher(*algorithm);
  Digest whole = hasher.Finish();
  for (const catalogpb::Part* part : parts) {
    const Digest value(part->checksum().value());
    if (checksum.composite()) {
      hasher.Update(value.view());
    } else {
      whole = CombineCrcs(*algorithm, whole, value, part->list().bytes());
    }
  }
  SetChecksum(*algorithm, checksum.composite() ? hasher.Finish() : whole, &checksum);
  return checksum;
}

MaybeError CheckClaims(const Completing& order, const catalogpb::Complete& complete) {
  uint64_t size = 0;
  for (const uint64_t bytes : complete.sizes()) size += bytes;
  if (order.size && *order.size != size) {
    return Error{ErrorCode::kInvalidRequest, "x-amz-mp-object-size is wrong: the parts have " +
                                                 std::to_string(size) + " bytes"};
  }
  const catalogpb::Checksum& checksum = complete.checksum();
  if (order.composite && *order.composite != checksum.composite()) {
    return Error{ErrorCode::kInvalidRequest, "x-amz-checksum-type is not that of the upload"};
  }
  if (!order.checksum) return std::nullopt;
  const std::string header(KindOf(order.checksum->algorithm).header);
  if (order.checksum->algorithm != AlgorithmOf(checksum)) {
    return Error{ErrorCode::kInvalidRequest, header + " is not the checksum that the parts have"};
  }
  if (order.checksum->text != ChecksumText(checksum, complete.etag()) &&
      order.checksum->text != Base64(checksum.value())) {
    return Error{ErrorCode::kBadDigest, header + " is not that of the object"};
  }
  return std::nullopt;
}

MaybeError JoinParts(const Completing& order, const catalogpb::ReadReply& stored,
                     catalogpb::Complete* complete) {
  ChosenParts parts;
  if (auto error = ChooseParts(order, stored, &parts)) return error;
  Hasher etag(Algorithm::kMd5);
  for (const catalogpb::Part* part : parts) {
    etag.Update(FromHex(part->etag()).value_or(""));
    complete->add_sizes(part->list().bytes());
    if (AlgorithmOf(stored.upload().checksum())) {
      complete->mutable_part_checksums()->add_values(part->checksum().value());
    }
    if (part->list().bytes() == 0) continue;
    catalogpb::Range& range = *complete->mutable_body()->add_shared();
    *range.mutable_list() = part->list();
    range.set_length(part->list().bytes());
  }
  complete->set_upload(stored.upload().id());
  complete->set_version(stored.upload().version());
  complete->set_digest(order.digest);
  complete->set_etag(Hex(etag.Finish().view()) + "-" + std::to_string(parts.size()));
  *complete->mutable_checksum() = ChecksumOfParts(order, stored.upload(), parts);
  return CheckClaims(order, *complete);
}

void AnswerCompleted(Call& call, const catalogpb::Object& object, const catalogpb::Expiry& expiry) {
  const Request& request = call.request();
  XmlWriter xml("CompleteMultipartUploadResult");
  xml.Text("Location", UrlOfClient(request))
      .Text("Bucket", request.bucket)
      .Text("Key", request.key);
  xml.Text("ETag", QuotedEtag(object.etag()));
  AddChecksumValueAndType(object, xml);
  http::AnswerFields& fields = call.Fields();
  AddVersionFields(object, false, fields);
  AddEncryptionField(object, fields);
  AddExpiryField(expiry, fields);
  call.ReplyXml(xml, fields);
}

catalogpb::Read PartsRead(const Call& call, uint32_t limit) {
  catalogpb::Read read = call.NewRead();
  read.mutable_list_parts()->set_upload(UploadIdOf(call.request()));
  read.mutable_list_parts()->set_limit(limit);
  return read;
}

}  // namespace

env::Routine<> CreateMultipartUpload(Call& call) {
  const Request& request = call.request();
  catalogpb::Write write = call.NewWrite();
  catalogpb::CreateUpload& create = *write.mutable_create_upload();
  if (auto error = StoreHeaders(request, create.mutable_headers())) co_return call.Fail(*error);
  if (auto error = ReadTagHeader(request, create.mutable_tags())) co_return call.Fail(*error);
  catalogpb::Checksum checksum;
  if (auto error = ChooseUploadChecksum(request, &checksum)) co_return call.Fail(*error);
  *create.mutable_checksum() = checksum;
  if (request.Header("if-match") || request.Header("if-none-match")) {
    ReadWriteConditions(request, create.mutable_conditions());
  }
  const catalogpb::WriteReply reply = co_await call.Write(std::move(write));
  http::AnswerFields& fields = call.Fields();
  AddEncryptionField(reply.object(), fields);
  if (const auto algorithm = AlgorithmOf(checksum)) {
    fields.Add("x-amz-checksum-algorithm", KindOf(*algorithm).name)
        .Add("x-amz-checksum-type", ChecksumType(checksum));
  }
  XmlWriter xml("InitiateMultipartUploadResult");
  xml.Text("Bucket", request.bucket).Text("Key", request.key);
  call.ReplyXml(xml.Text("UploadId", UploadIdText(reply.upload())), fields);
}

env::Routine<> CompleteMultipartUpload(Call& call) {
  const Request& request = call.request();
  Completing order;
  const auto parse = [&](std::string_view text) { return ReadCompleting(request, text, &order); };
  co_await ReadDocument(call, parse);
  for (int attempt = 1;; ++attempt) {
    catalogpb::Write write = call.NewWrite();
    {  // The records of 10,000 parts must not stay in memory during the write.
      const catalogpb::ReadReply stored = co_await call.TryRead(PartsRead(call, kMaxParts));
      // The client has missed the answer, and asks again.
      const catalogpb::Completion& earlier = stored.completion();
      if (earlier.digest() == order.digest && earlier.key() == request.key) {
        co_return AnswerCompleted(call, earlier.object(), {});
      }
      if (stored.outcome() != catalogpb::OK) co_return call.Fail(stored.outcome());
      if (auto error = JoinParts(order, stored, write.mutable_complete()))
        co_return call.Fail(*error);
    }
    ReadWriteConditions(request, write.mutable_complete()->mutable_conditions());
    const catalogpb::WriteReply reply = co_await call.TryWrite(std::move(write));
    if (reply.outcome() == catalogpb::CHANGED && attempt < kMaxAttempts) continue;
    if (reply.outcome() != catalogpb::OK) co_return call.Fail(reply.outcome());
    co_return AnswerCompleted(call, reply.object(), reply.expiry());
  }
}

env::Routine<> AbortMultipartUpload(Call& call) {
  if (const auto text = call.request().Header("x-amz-if-match-initiated-time")) {
    const auto second = ParseHttpTime(*text);
    if (!second) {
      co_return call.Fail(ErrorCode::kInvalidArgument,
                          "x-amz-if-match-initiated-time cannot be read");
    }
    // That time never changes, so it need not be judged with the write.
    const catalogpb::ReadReply reply = co_await call.Read(PartsRead(call, 0));
    if (reply.upload().created() / 1000 != *second) {
      co_return call.Fail(ErrorCode::kPreconditionFailed, "the upload was begun at another time");
    }
  }
  catalogpb::Write write = call.NewWrite();
  write.set_abort_upload(UploadIdOf(call.request()));
  co_await call.Write(std::move(write));
  call.Reply(204);
}

}  // namespace cairn::s3
