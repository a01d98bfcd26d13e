// GetObject and its relatives. A small object costs one read of the store, and one of a disk.
#include <algorithm>
#include <array>
#include <span>
#include <string>
#include <utility>

#include "src/services/s3/gateway/conditions.h"
#include "src/services/s3/gateway/encryption.h"
#include "src/services/s3/gateway/locks.h"
#include "src/services/s3/gateway/object_reader.h"
#include "src/services/s3/gateway/operations.h"
#include "src/services/s3/gateway/records.h"
#include "src/services/s3/gateway/rights.h"
#include "src/services/s3/protocol/encoding.h"
#include "src/services/s3/protocol/limits.h"
#include "src/services/s3/protocol/ranges.h"
#include "src/services/s3/protocol/times.h"

namespace cairn::s3 {
namespace {

// The stored headers that a parameter may replace. Some clients know only HTTP's usual spelling.
struct ContentHeader {
  std::string_view stored, spelled, parameter;
  bool for_caches = false;  // a 304 must repeat it (RFC 9110, 15.4.5)
};
constexpr std::array<ContentHeader, 6> kContentHeaders = {{
    {"content-type", "Content-Type", "response-content-type"},
    {"content-encoding", "Content-Encoding", "response-content-encoding"},
    {"content-language", "Content-Language", "response-content-language"},
    {"content-disposition", "Content-Disposition", "response-content-disposition"},
    {"cache-control", "Cache-Control", "response-cache-control", true},
    {"expires", "Expires", "response-expires", true},
}};

// The page of the buckets has this origin too, so a browser must give a stored page another one. It
// shows no PDF in a sandbox, but a PDF has no access to the origin.
void AddSandbox(std::string_view content_type, http::AnswerFields& fields) {
  if (content_type == "application/pdf") {
    fields.Add("X-Content-Type-Options", "nosniff");
  } else {
    fields.Add("Content-Security-Policy", "sandbox allow-scripts allow-downloads");
  }
}

std::optional<std::string_view> ContentValue(const ContentHeader& known, const Request& request,
                                             const StoredHeaders& stored) {
  if (const auto value = request.Query(known.parameter)) return value;
  for (const catalogpb::Header& header : stored) {
    if (header.name() == known.stored) return header.value();
  }
  return std::nullopt;
}

void AddStoredHeaders(const Request& request, const StoredHeaders& stored,
                      http::AnswerFields& fields) {
  for (const ContentHeader& known : kContentHeaders) {
    std::optional<std::string_view> value = ContentValue(known, request, stored);
    if (!value && known.stored == "content-type") value = "binary/octet-stream";
    if (value) fields.Add(known.spelled, *value);
    if (known.stored == "content-type") AddSandbox(*value, fields);
  }
  for (const catalogpb::Header& header : stored) {
    if (header.name().starts_with("x-amz-meta-")) fields.Add(header.name(), header.value());
  }
}

http::AnswerFields& VersionFields(Call& call, const catalogpb::ReadReply& found) {
  http::AnswerFields& fields = call.Fields().Add("ETag", QuotedEtag(found.object().etag()));
  AddVersionFields(found.object(), found.versioned(), fields);
  AddEncryptionField(found.object(), fields);
  return fields.Add("Last-Modified", HttpTime(found.object().modified() / 1000));
}

void AnswerNotModified(Call& call, const catalogpb::ReadReply& found) {
  http::AnswerFields& fields = VersionFields(call, found);
  for (const ContentHeader& known : kContentHeaders) {
    const auto value = ContentValue(known, call.request(), found.headers());
    if (value && known.for_caches) fields.Add(known.spelled, *value);
  }
  call.Reply(304, fields);
}

// `partial`: a range or a part was asked for.
int StatusOfFound(const catalogpb::ReadReply& found, bool partial) {
  // Content-Range cannot name an empty part.
  return partial && found.length() > 0 ? 206 : 200;
}

http::AnswerFields& FieldsOfFound(Call& call, const catalogpb::ReadReply& found, bool partial) {
  const Request& request = call.request();
  const catalogpb::Object& object = found.object();
  http::AnswerFields& fields = VersionFields(call, found).Add("Accept-Ranges", "bytes");
  AddStoredHeaders(request, found.headers(), fields);
  AddExpiryField(found.expiry(), fields);
  AddLockFields(object.lock(), fields);
  if (!found.tags().empty()) {
    fields.Add("x-amz-tagging-count", static_cast<uint64_t>(found.tags_size()));
  }
  if (StatusOfFound(found, partial) == 206) {
    fields.Add("Content-Range",
               ContentRange(ByteRange{found.offset(), found.length()}, object.size()));
  }
  if (object.parts() > 0 && request.Query("partNumber")) {
    fields.Add("x-amz-mp-parts-count", uint64_t{object.parts()});
  }
  if (request.Header("x-amz-checksum-mode") != "ENABLED") return fields;
  const auto algorithm = AlgorithmOf(object.checksum());
  if (!partial) {
    AddChecksumFields(object, fields);
  } else if (algorithm && !found.part_checksums().values().empty()) {
    fields.Add(KindOf(*algorithm).header, Base64(found.part_checksums().values(0)));
    fields.Add("x-amz-checksum-type", ChecksumType(object.checksum()));
  }
  return fields;
}

// Sends bytes from the disks. The head waits for the first of them, so that a failure up to then
// is an error that the client can read.
class ObjectSender final : public Progress {
 public:
  ObjectSender(Call& call, catalogpb::ReadReply found, bool partial)
      : call_(call), found_(std::move(found)), partial_(partial), reader_(call.context(), found_) {
    if (found_.length() <= kSmallBodyBytes) return;
    rights_.emplace(call, [this](catalogpb::Outcome outcome) {
      begun_ ? call_.Break(ErrorOfOutcome(outcome)) : call_.Fail(outcome);
    });
  }

  // Extents counts the pieces against its memory until it is asked for more.
  void OnDrained() override {
    if (!std::exchange(awaits_client_, false)) return;
    if (!last_byte_.empty()) return Finish({&last_byte_, 1});
    if (call_.MayMoveMore()) return Pull();
    call_.pass().Then(call_.Guard([this] { Pull(); }));
  }

  void Pull() {
    reader_.Next([this](const Result<ObjectReader::Pieces>& pieces) {
      if (call_.ended()) return;
      if (pieces.ok()) return Send(*pieces);
      const Error error = ErrorOfBytes(pieces.status());
      begun_ ? call_.Break(error) : call_.Fail(error);
    });
  }

 private:
  void Send(const ObjectReader::Pieces& pieces) {
    if (!std::exchange(begun_, true)) {
      call_.exchange().Begin(StatusOfFound(found_, partial_),
                             FieldsOfFound(call_, found_, partial_), found_.length());
    }
    GatewayContext& context = call_.context();
    size_t bytes = 0;
    for (const SharedBytes& piece : pieces) bytes += piece.size();
    context.totals.object_bytes_sent += bytes;
    call_.CountSent(bytes);
    if (!reader_.at_end()) {
      call_.exchange().Send(pieces);
    } else if (bytes > kSmallBodyBytes &&
               context.server->stats().budget_used > context.options.memory_bytes / 4) {
      SendAllButLastByte(pieces);
    } else {
      return Finish(pieces);
    }
    awaits_client_ = true;
  }

  // The last byte ends the call, and Extents then stops counting the unsent pieces. Clients that do
  // not read would fill the memory with those. Holding it back costs a write, so only when much is unsent.
  void SendAllButLastByte(ObjectReader::Pieces pieces) {
    SharedBytes& last = pieces.back();
    last_byte_ = last.Slice(last.size() - 1, 1);
    last = last.Slice(0, last.size() - 1);
    call_.exchange().Send(pieces);
  }

  void Finish(std::span<const SharedBytes> pieces) {
    call_.exchange().Send(pieces);
    call_.End(StatusOfFound(found_, partial_));
  }

  Call& call_;
  const catalogpb::ReadReply found_;
  const bool partial_;
  ObjectReader reader_;
  std::optional<RightsWatch> rights_;
  SharedBytes last_byte_;
  bool begun_ = false;
  bool awaits_client_ = false;
};

void FailToFind(Call& call, const catalogpb::ReadReply& reply) {
  if (!reply.has_marker() && reply.outcome() != catalogpb::NO_SUCH_OBJECT) {
    return call.Fail(reply.outcome());
  }
  http::AnswerFields& fields = call.Fields();
  AddVersionFields(reply.marker(), reply.has_marker(), fields);
  if (!reply.has_marker()) fields.Add("x-amz-delete-marker", "false");
  if (reply.outcome() == catalogpb::IS_DELETE_MARKER) {
    fields.Add("Last-Modified", HttpTime(reply.marker().modified() / 1000)).Add("Allow", "DELETE");
  }
  call.Fail(ErrorOfOutcome(reply.outcome()), fields);
}

void FindObject(Call& call, const std::optional<RangeHeader>& range, uint32_t part);

void AnswerFound(Call& call, catalogpb::ReadReply& found, bool ranged, bool partial) {
  if (!found.has_object()) return FailToFind(call, found);
  const catalogpb::Object& object = found.object();
  const Verdict verdict = JudgeRead(call.request(), kReadConditions, object);
  if (verdict == Verdict::kFails) return call.Fail(catalogpb::PRECONDITION_FAILED);
  if (verdict == Verdict::kNotModified) return AnswerNotModified(call, found);
  if (ranged && !RangeApplies(call.request(), object)) return FindObject(call, std::nullopt, 0);
  if (found.outcome() == catalogpb::INVALID_RANGE) {
    return call.Fail(ErrorOfOutcome(found.outcome()),
                     call.Fields().Add("Content-Range", ContentRange(std::nullopt, object.size())));
  }
  if (found.outcome() != catalogpb::OK) return call.Fail(found.outcome());

  const int status = StatusOfFound(found, partial);
  if (call.operation() == OperationNamed("HeadObject")) {
    call.exchange().Begin(status, FieldsOfFound(call, found, partial), found.length());
    return call.End(status);
  }
  if (found.data().size() == found.length()) {
    call.context().totals.object_bytes_sent += found.length();
    return call.Reply(status, FieldsOfFound(call, found, partial), found.data());
  }
  call.Keep<ObjectSender>(std::move(found), partial).Pull();
}

void FindObject(Call& call, const std::optional<RangeHeader>& range, uint32_t part) {
  catalogpb::Read read = call.NewRead();
  catalogpb::Get& get = *read.mutable_get();
  get.set_head(call.operation() == OperationNamed("HeadObject"));
  get.set_part(part);
  if (auto error = ReadVersion(call.request().Query("versionId"), &get)) return call.Fail(*error);
  if (range && range->first) get.set_first(*range->first);
  if (range && range->last) get.set_last(*range->last);
  call.TryRead(std::move(read), [&call, ranged = range.has_value(), part](auto& found) {
    AnswerFound(call, found, ranged, ranged || part != 0);
  });
}

void AddObjectParts(const catalogpb::ReadReply& found, uint64_t after, uint64_t limit,
                    XmlWriter& xml) {
  const auto count = static_cast<uint64_t>(found.part_sizes_size());
  const uint64_t end = std::min(count, after + limit);
  xml.Open("ObjectParts").Number("PartsCount", count).Number("PartNumberMarker", after);
  xml.Number("NextPartNumberMarker", end)
      .Number("MaxParts", limit)
      .Bool("IsTruncated", end < count);
  for (uint64_t i = after; i < end; ++i) {
    xml.Open("Part").Number("PartNumber", i + 1);
    const int position = static_cast<int>(i);
    const auto algorithm = AlgorithmOf(found.object().checksum());
    if (algorithm && position < found.part_checksums().values_size()) {
      xml.Text(KindOf(*algorithm).element, Base64(found.part_checksums().values(position)));
    }
    xml.Number("Size", found.part_sizes(position)).Close();
  }
  xml.Close();
}

}  // namespace

env::Future<catalogpb::ReadReply> ReadHead(Call& call) {
  env::Future<catalogpb::ReadReply> head;
  catalogpb::Read read = call.NewRead();
  catalogpb::Get& get = *read.mutable_get();
  get.set_head(true);
  get.set_part_sizes(call.operation() == OperationNamed("GetObjectAttributes"));
  if (auto error = ReadVersion(call.request().Query("versionId"), &get)) {
    call.Fail(*error);
    return head;
  }
  call.TryRead(std::move(read), [&call, set = head.Setter()](catalogpb::ReadReply& found) {
    found.outcome() == catalogpb::OK ? set(std::move(found)) : FailToFind(call, found);
  });
  return head;
}

void GetObject(Call& call) {
  const Request& request = call.request();
  const auto range = request.Header("range");
  uint32_t part = 0;
  if (request.Query("partNumber")) {
    if (auto error = ReadPartNumber(request, &part)) return call.Fail(*error);
    if (range) return call.Fail(ErrorCode::kInvalidRequest, "give Range or partNumber, not both");
  }
  FindObject(call, range ? ParseRange(*range) : std::nullopt, part);
}

env::Routine<> GetObjectAttributes(Call& call) {
  const catalogpb::ReadReply found = co_await ReadHead(call);
  const Request& request = call.request();
  const auto after = ParseNumber(request.Header("x-amz-part-number-marker").value_or("0"));
  const auto limit = ParseNumber(request.Header("x-amz-max-parts").value_or("1000"));
  std::string wanted;
  request.ForEachHeader([&](std::string_view name, std::string_view value) {
    if (name == "x-amz-object-attributes") wanted += value;
    return MaybeError();
  });
  if (!after || !limit || wanted.empty()) {
    co_return call.Fail(
        ErrorCode::kInvalidArgument,
        "x-amz-object-attributes is missing, or a header for the parts is no number");
  }
  const auto wants = [&](const char* name) { return wanted.find(name) != std::string::npos; };
  const catalogpb::Object& object = found.object();
  XmlWriter xml("GetObjectAttributesResponse");
  if (wants("ETag")) xml.Text("ETag", object.etag());
  if (wants("Checksum") && AlgorithmOf(object.checksum())) {
    AddChecksumValueAndType(object, xml.Open("Checksum"));
    xml.Close();
  }
  if (wants("ObjectParts") && object.parts() > 0) {
    AddObjectParts(found, *after, std::min<uint64_t>(*limit, kMaxListed), xml);
  }
  if (wants("StorageClass")) xml.Text("StorageClass", "STANDARD");
  if (wants("ObjectSize")) xml.Number("ObjectSize", object.size());
  call.ReplyXml(xml, VersionFields(call, found));
}

}  // namespace cairn::s3
