// The targets for S3. s3_request reads a request as text. s3_chunks reads the form and the size of
// pieces, and then a body. s3_xml reads a document. s3_form reads the size of pieces, and then a
// form with the boundary "b". Its field `json` is taken for the policy.
#include <array>

#include "fuzz/target.h"
#include "src/base/check.h"
#include "src/services/s3/gateway/dispatch.h"
#include "src/services/s3/protocol/encoding.h"
#include "src/services/s3/protocol/form.h"
#include "src/services/s3/protocol/limits.h"
#include "src/services/s3/protocol/ranges.h"
#include "src/services/s3/protocol/test_message.h"
#include "src/services/s3/protocol/times.h"
#include "src/services/s3/protocol/xml.h"

namespace cairn::s3::testing::s3_target {

constexpr std::array<BodyForm, 3> kChunkedForms = {BodyForm::kSignedChunks,
                                                   BodyForm::kSignedChunksAndTrailer,
                                                   BodyForm::kUnsignedChunksAndTrailer};
const std::string kContent = "one\r\ntwo";

std::string Put(BodyForm form, std::string_view content = kContent) {
  return NewSigner().Message({"PUT", "/k"}, content, kNow, {form, 5});
}

// Whatever the client has sent, the error is XML.
void CheckError(const MaybeError& error, std::string_view resource) {
  XmlElement root;
  if (error) CHECK(!ParseXml(ErrorDocument(*error, resource, "1"), "Error", &root));
}

void ReadValue(std::string_view value) {
  CopySource source;
  CheckError(ParseCopySource(value, &source), "");
  if (const std::optional<RangeHeader> range = ParseRange(value)) {
    CHECK(range->first ? range->last.value_or(UINT64_MAX) >= *range->first
                       : range->last.has_value());
  }
  for (const auto& time : {ParseHttpTime(value), ParseXmlTime(value), ParseAmzTime(value)}) {
    if (time && *time >= 0) CHECK(ParseHttpTime(HttpTime(*time)) == time);
  }
}

void ReadRequest(std::string_view input) {
  Message m{std::string(input)};
  for (const http::Field& field : m.fields) ReadValue(field.value);
  if (const MaybeError error = m.Parse()) return CheckError(error, m.request.raw_path);
  Operation operation = {};
  NamedValues stored;
  CheckError(Dispatch(m.request, &operation), m.request.raw_path);
  CheckError(ReadStoredHeaders(m.request, &stored), "");
  // The signer can sign every address, and the gateway finds the same one.
  Verifier verifier;
  if (!m.request.bucket.empty() && !m.request.Query("X-Amz-Signature")) {
    Message again(NewSigner("h").Message(
        {"GET", "/" + m.request.bucket + "/" + m.request.key, m.request.query}, "", kNow));
    const MaybeError error = again.Verify(verifier);
    CHECK_NE(Outcome(error), "SignatureDoesNotMatch");
    CHECK(again.request.bucket == m.request.bucket && again.request.key == m.request.key);
  }
  CheckError(m.Verify(verifier), "");
  CheckError(m.ReadBody(), "");
}

std::vector<std::string> RequestSeeds() {
  const ClientRequest copy = {"PUT",
                              "/a b+",
                              {{"partNumber", "1"}, {"uploadId", "u"}, {"x-amz-meta-a", "1"}},
                              {{"x-amz-copy-source", "/b/%20?versionId=null"},
                               {"x-amz-copy-source-range", "bytes=1-2"},
                               {"x-amz-checksum-crc32", "AAAAAA=="},
                               {"expires", HttpTime(kNow)},
                               {"cache-control", XmlTime(kNow)}}};
  return {Put(BodyForm::kSha256), Put(BodyForm::kSignedChunksAndTrailer),
          NewSigner().Message(copy, "", kNow),
          "GET " + NewSigner("h").Presign({.path = "/b/k"}, kNow, 9) + "\nhost: h",
          std::string("GET /b?acl&Signature=a&Expires=9999999999&AWSAccessKeyId=") + kAccessKey};
}

void ReadChunks(std::string_view input) {
  const BodyForm form = kChunkedForms[fuzz::TakeByte(input) % kChunkedForms.size()];
  const size_t piece = fuzz::TakeByte(input) + 1;
  Verifier verifier;
  Message m(Put(form));
  CHECK(!m.Verify(verifier));
  m.body = input;
  const bool taken = !m.ReadBody();
  if (taken && m.payload.signer) CHECK_EQ(m.content, kContent);
  CHECK_EQ(!m.ReadBody(piece), taken);

  Message around(Put(form, input.substr(0, 100)));
  CHECK(!around.Verify(verifier) && !around.ReadBody(piece));
  CHECK_EQ(around.content, input.substr(0, 100));
}

std::vector<std::string> ChunksSeeds() {
  std::vector<std::string> seeds;
  seeds.reserve(kChunkedForms.size());
  for (const BodyForm form : kChunkedForms) {
    seeds.push_back(fuzz::WithByte(seeds.size(), fuzz::WithByte(2, Message(Put(form)).body)));
  }
  return seeds;
}

void ReadXml(std::string_view input) {
  XmlElement root;
  CheckError(ParseXml(input, "Delete", &root), "");
  XmlWriter writer("A");
  const bool exact = writer.Content(input.substr(0, kMaxKeyBytes)).exact();
  CHECK(!ParseXml(writer.Finish(), "A", &root));
  CHECK_EQ(root.text == input.substr(0, kMaxKeyBytes), exact);
}

std::vector<std::string> XmlSeeds() {
  return {XmlWriter("Delete")
              .Open("Object")
              .Text("Key", " <\r\xc3\xa4")
              .Close()
              .Bool("Quiet", true)
              .Finish(),
          "<!DOCTYPE a [<!ENTITY b 'c'>]><s:Delete xmlns:s='u'><![CDATA[&]]>&b;</s:Delete>"};
}

// Nothing if it is refused or incomplete.
std::optional<std::string> FileOfForm(std::string_view body, size_t piece_bytes) {
  FormDecoder decoder("b");
  std::string file;
  for (size_t at = 0; at < body.size(); at += piece_bytes) {
    std::string_view piece = body.substr(at, piece_bytes);
    if (!decoder.at_file() && decoder.FeedFields(std::exchange(piece, {}))) break;
    if (!decoder.at_file() || !decoder.FeedFile(piece, [&](auto bytes) { file += bytes; }))
      continue;
    NamedValues fields = decoder.TakeFields();
    CheckError(InsertFileName(decoder.file_name(), &fields), "");
    fields.emplace_back("policy", Base64(FindValue(fields, "json").value_or("")));
    SizeRange sizes;
    CheckError(CheckFormPolicy(fields, 0, &sizes), "");
    return file;
  }
  return std::nullopt;
}

void ReadForm(std::string_view input) {
  const size_t piece_bytes = fuzz::TakeByte(input) + 1;
  CHECK(FileOfForm(input, piece_bytes) == FileOfForm(input, input.size()));
}

std::vector<std::string> FormSeeds() {
  const std::string part = "\r\n--b\r\nContent-Disposition: form-data; name=";
  return {fuzz::WithByte(2, part + "json\r\n\r\n" + R"({"expiration": "2026-01-02T03:04:05Z",
      "conditions": [{"a": ""}, ["starts-with", "$json", ""], ["content-length-range", 1, 9]]})" +
                                part + "\"file\"; filename=\"a\"\r\n\r\none\r\n-\r\n--b--")};
}

const bool kAdded = fuzz::AddTarget("s3_form", {ReadForm, FormSeeds}) &&
                    fuzz::AddTarget("s3_request", {ReadRequest, RequestSeeds}) &&
                    fuzz::AddTarget("s3_chunks", {ReadChunks, ChunksSeeds}) &&
                    fuzz::AddTarget("s3_xml", {ReadXml, XmlSeeds});

}  // namespace cairn::s3::testing::s3_target
