// Each operation through HTTP, as tables of requests and their answers.
#include "src/services/s3/gateway/gateway_harness.h"
#include "src/services/s3/protocol/times.h"
#include "src/services/s3/protocol/xml.h"

namespace cairn::s3::operations_test {

using enum Algorithm;

std::string Element(const std::string& name, const std::string& text) {
  return "<" + name + ">" + text + "</" + name + ">";
}

std::string TextIn(const ClientAnswer& answer, const std::string& name) {
  const size_t begin = answer.body.find("<" + name + ">");
  if (begin == std::string::npos) return "";
  const size_t text = begin + name.size() + 2;
  return answer.body.substr(text, answer.body.find('<', text) - text);
}

std::string PartOf(int number, std::string_view bytes, const std::string& more = "") {
  return Element("Part", Element("PartNumber", std::to_string(number)) +
                             Element("ETag", '"' + Md5Of(bytes) + '"') + more);
}

std::string Parts(const std::string& parts) { return Element("CompleteMultipartUpload", parts); }

Ask DeleteMany(const std::string& objects, const std::string& who = "admin") {
  const std::string body = Element("Delete", objects);
  return {"POST /box?delete", {{"content-md5", SumOf(kMd5, body)}}, body, who};
}

class Operations : public GatewaysBase {
 protected:
  Operations() { Begin(); }

  // Returns the query that names the upload.
  std::string BeginUpload(const std::string& key, const NamedValues& headers = {}) {
    return "?uploadId=" + TextIn(Do({"POST /box/" + key + "?uploads", headers}), "UploadId");
  }
};

TEST_F(Operations, Buckets) {
  catalogpb::AccessKey stranger;
  stranger.set_account("others");
  AddKey("stranger", stranger);
  const auto acl = [](const std::string& id) {
    const std::string grant =
        Element("Grantee", Element("ID", id)) + Element("Permission", "FULL_CONTROL");
    return Element("AccessControlPolicy", Element("AccessControlList", Element("Grant", grant)));
  };
  Expect({
      {{"PUT /box/"}, 200, {"location: /box", "server: cairn", "x-amz-request-id: "}},
      {{"PUT /box", {}, "", "stranger"}, 409, {"BucketAlreadyExists"}},
      {{"PUT /Box"}, 400, {"InvalidBucketName"}},
      {{"PUT /crate", {}, "<oops"}, 400, {"MalformedXML"}},
      {{"PUT /crate",
        {},
        Element("CreateBucketConfiguration", Element("LocationConstraint", "x"))}},
      {{"GET /"}, 200, {"<Name>box<", "<Name>crate<", "<ID>team<", "!ContinuationToken"}},
      {{"GET /?max-buckets=1"}, 200, {"<Name>box<", "!crate", "<ContinuationToken>box<"}},
      {{"GET /?continuation-token=box"}, 200, {"!<Name>box<", "crate"}},
      {{"GET /?prefix=c"}, 200, {"!box", "crate"}},
      {{"GET /", {}, "", "stranger"}, 200, {"!box"}},
      {{"HEAD /box"}, 200, {"x-amz-bucket-region: us-east-1"}},
      {{"HEAD /none"}, 404},
      {{"HEAD /box", {}, "", "stranger"}, 403},
      {{"HEAD /box", {{"x-amz-expected-bucket-owner", "others"}}}, 403},
      {{"GET /box?location"}, 200, {"LocationConstraint", "!us-east-1"}},
      {{"GET /box?versioning"}, 200, {"VersioningConfiguration", "!Status"}},
      {{"GET /box?policy"}, 404, {"NoSuchBucketPolicy"}},
      {{"GET /none?policy"}, 404, {"<Code>NoSuchBucket<"}},
      {{"PUT /box?website"}, 501},
      {{"GET /box?acl"}, 200, {"FULL_CONTROL", "<ID>team<"}},
      {{"PUT /box?acl", {{"x-amz-acl", "private"}}}},
      {{"PUT /box?acl", {}, acl("team")}},
      {{"PUT /box?acl", {}, acl("others")}, 400, {"AccessControlListNotSupported"}},
      {{"PUT /box?acl", {}, "<oops"}, 400, {"MalformedACLError"}},
      {{"PUT /box/k?acl", {}, acl("team")}, 404, {"NoSuchKey"}},
      {{"PUT /box/k"}},
      {{"PUT /box/k?acl", {}, acl("team")}},
      {{"GET /box/k?acl"}, 200, {"FULL_CONTROL"}},
      {{"GET /box/k?tagging"}, 200, {"TagSet"}},
      {{"DELETE /box"}, 409, {"BucketNotEmpty"}},
      {{"DELETE /crate"}, 204},
      {{"DELETE /crate"}, 404},
  });
}

TEST_F(Operations, EveryFormOfBodyAtEverySize) {
  using enum BodyForm;
  for (const size_t size : {0, 1024, 1025, 65536, 65537, 700'000}) {
    for (const BodyForm form :
         {kSha256, kUnsigned, kSignedChunks, kSignedChunksAndTrailer, kUnsignedChunksAndTrailer}) {
      const std::string bytes = RandomBytes(size);
      const bool trailer = form >= kSignedChunksAndTrailer;
      const std::string sum = SumOf(trailer ? kCrc32 : kCrc64nvme, bytes);
      Expect({
          {{"PUT /box/k", {}, bytes, "admin", form}, 200, {Md5Of(bytes), sum}},
          {{"GET /box/k", {{"x-amz-checksum-mode", "ENABLED"}}},
           200,
           {"=" + bytes, Md5Of(bytes), sum, "FULL_OBJECT", "!aws-chunked"}},
      });
    }
  }
}

TEST_F(Operations, TinyChunks) {
  const std::string bytes = RandomBytes(70'000);
  Expect({
      {{"PUT /box/k", {}, bytes, "admin", BodyForm::kSignedChunks, 33}, 200, {Md5Of(bytes)}},
      {{"GET /box/k"}, 200, {"=" + bytes}},
  });
}

TEST_F(Operations, AWrongBodyChangesNothing) {
  Expect({{{"PUT /box/k", {}, "old"}}});
  for (const size_t size : {10, 5000, 300'000}) {
    const std::string bytes(size, 'a');
    for (const BodyForm form :
         {BodyForm::kSha256, BodyForm::kSignedChunks, BodyForm::kUnsignedChunksAndTrailer}) {
      std::string message = Message({"PUT /box/k", {}, bytes, "admin", form});
      message[message.rfind("aaaaaaaaaa")] = 'b';
      EXPECT_EQ(AnswerOn(Open(message)).status, form == BodyForm::kSignedChunks ? 403 : 400);
    }
    Expect({
        {{"PUT /box/k", {{"content-md5", SumOf(kMd5, "x")}}, bytes}, 400, {"BadDigest"}},
        {{"PUT /box/k", {{"x-amz-checksum-sha1", SumOf(kSha1, "x")}}, bytes}, 400, {"BadDigest"}},
        {{"GET /box/k"}, 200, {"=old"}},
    });
  }
}

TEST_F(Operations, HeadersRangesAndConditionsOfAGet) {
  const std::string bytes = RandomBytes(10'000), etag = '"' + Md5Of(bytes) + '"';
  const std::string past = HttpTime(Seconds() - 10), future = HttpTime(Seconds() + 100);
  Expect({
      {{"PUT /box/k", {{"content-encoding", "br"}, {"x-amz-meta-a", "B c"}}, bytes}},
      {{"HEAD /box/k"},
       200,
       {"content-length: 10000", "content-encoding: br", "x-amz-meta-a: B c", "etag: " + etag,
        "binary/octet-stream", "accept-ranges: bytes", "last-modified: ", "!checksum"}},
      {{"GET /box/k?response-content-type=a/b\r\nx: y"}, 200, {"content-type: a/b  x: y"}},
      {{"GET /box/k", {{"range", "bytes=4000-4199"}}},
       206,
       {"=" + bytes.substr(4000, 200), "bytes 4000-4199/10000"}},
      {{"GET /box/k", {{"range", "bytes=9990-"}}}, 206, {"=" + bytes.substr(9990)}},
      {{"GET /box/k", {{"range", "bytes=-3"}}}, 206, {"=" + bytes.substr(9997)}},
      {{"HEAD /box/k", {{"range", "bytes=5-9"}}}, 206, {"content-length: 5\n"}},
      {{"GET /box/k", {{"range", "bytes=1-2,5-6"}}}, 200, {"=" + bytes}},
      {{"GET /box/k", {{"range", "bytes=10000-"}}}, 416, {"InvalidRange", "bytes */10000"}},
      {{"GET /box/k", {{"range", "bytes=0-0"}, {"if-range", etag}}}, 206},
      {{"GET /box/k", {{"range", "bytes=0-0"}, {"if-range", "\"old\""}}}, 200, {"=" + bytes}},
      {{"GET /box/k?partNumber=1"}, 206, {"=" + bytes, "!parts-count"}},
      {{"GET /box/k?partNumber=2"}, 400, {"InvalidPart"}},
      {{"GET /box/k?partNumber=1", {{"range", "bytes=0-0"}}}, 400, {"InvalidRequest"}},
      {{"GET /box/k", {{"if-match", "\"x\", " + etag}, {"if-unmodified-since", past}}}},
      {{"GET /box/k", {{"if-match", "x"}, {"range", "bytes=10000-"}}}, 412},
      {{"GET /box/k", {{"if-unmodified-since", past}}}, 412, {"PreconditionFailed"}},
      {{"GET /box/k", {{"if-none-match", "W/" + etag}}}, 304, {etag, "last-modified"}},
      {{"GET /box/k", {{"if-modified-since", future}}}, 304},
      {{"GET /box/k", {{"if-none-match", "x"}, {"if-modified-since", future}}}},
      {{"GET /box/none"}, 404, {"NoSuchKey", "<Resource>/box/none<"}},
      {{"GET /none/k"}, 404, {"NoSuchBucket"}},
  });
}

TEST_F(Operations, ConditionalWrites) {
  const std::string etag = Md5Of("one");
  Expect({
      {{"PUT /box/k", {{"if-match", "*"}}, "one"}, 404, {"NoSuchKey"}},
      {{"PUT /box/k", {{"if-none-match", "*"}}, "one"}},
      {{"PUT /box/k", {{"if-none-match", "*"}}, "two"}, 412},
      {{"PUT /box/k", {{"if-none-match", etag}}, "two"}, 412},
      {{"PUT /box/k", {{"if-match", "other"}}, "two"}, 412},
      {{"PUT /box/k", {{"if-match", ""}}, "two"}, 412},
      {{"PUT /box/k", {{"if-match", '"' + etag + '"'}}, "two"}},
      {{"PUT /box/k",
        {{"x-amz-copy-source", "box/k"},
         {"x-amz-metadata-directive", "REPLACE"},
         {"if-none-match", "*"}}},
       412},
      {{"DELETE /box/k", {{"if-match", etag}}}, 412},
      {{"DELETE /box/k", {{"x-amz-if-match-size", "4"}}}, 412},
      {{"DELETE /box/k", {{"x-amz-if-match-last-modified-time", HttpTime(5)}}}, 412},
      {{"GET /box/k"}, 200, {"=two"}},
      {{"DELETE /box/k", {{"if-match", Md5Of("two")}, {"x-amz-if-match-size", "3"}}}, 204},
      {{"DELETE /box/k", {{"if-match", etag}}}, 204},
      {{"HEAD /box/k"}, 404},
  });
}

TEST_F(Operations, Append) {
  const std::string more = RandomBytes(100'000), all = "abcde" + more;
  const auto at = [](size_t offset, NamedValues headers = {}) {
    headers.emplace_back("x-amz-write-offset-bytes", std::to_string(offset));
    return headers;
  };
  Expect({
      {{"PUT /box/k", at(1), "abc"}, 400, {"InvalidWriteOffset"}},
      {{"PUT /box/k", at(0, {{"content-type", "a/b"}}), "abc"}, 200, {"x-amz-object-size: 3"}},
      {{"PUT /box/k", at(0), "x"}, 400, {"InvalidWriteOffset"}},
      {{"PUT /box/k", at(3, {{"content-type", "c/d"}}), "de"}, 200, {"-a1\"", "size: 5"}},
      {{"PUT /box/k", at(5, {{"x-amz-checksum-crc32", SumOf(kCrc32, more)}}), more},
       200,
       {"-a2\""}},
      {{"GET /box/k", {{"x-amz-checksum-mode", "ENABLED"}}},
       200,
       {"=" + all, "a/b", SumOf(kCrc64nvme, all)}},
      {{"GET /box/k", {{"range", "bytes=2-6"}}}, 206, {"=" + all.substr(2, 5)}},
      {{"PUT /box/s", {{"x-amz-checksum-sha256", SumOf(kSha256, "a")}}, "a"}},
      {{"PUT /box/s", at(1), "b"}, 200, {"!checksum"}},
  });

  // The object is replaced by one of the same size while the body comes.
  const std::string message = Message({"PUT /box/s", at(2), "cd"});
  Wire& wire = Open(message.substr(0, message.size() - 1));
  world_.RunFor(env::milliseconds(100));
  Expect({{{"PUT /box/s", {}, "xy"}}});
  wire.Send("d");
  EXPECT_EQ(AnswerOn(wire).Header("x-amz-checksum-crc64nvme"), SumOf(kCrc64nvme, "xycd"));
}

TEST_F(Operations, AnObjectWithSeveralPagesOfSlices) {
  std::string bytes;
  for (int i = 0; i < 520; ++i) {
    const std::string more = std::to_string(i) + ",";
    const NamedValues at = {{"x-amz-write-offset-bytes", std::to_string(bytes.size())}};
    ASSERT_EQ(Do({"PUT /box/k", at, more}).status, 200);
    bytes += more;
  }
  Expect({
      {{"PUT /box/copy", {{"x-amz-copy-source", "box/k"}}}},
      {{"GET /box/copy"}, 200, {"=" + bytes}},
      {{"GET /box/k", {{"range", "bytes=5-"}}}, 206, {"=" + bytes.substr(5)}},
  });
}

TEST_F(Operations, CopyAndDeleteKeepNamesByteForByte) {
  const std::string bytes = RandomBytes(3000);
  Expect({{{"PUT /box/from", {{"x-amz-meta-a", "1"}}, bytes}}});
  std::string source = "from";
  for (const std::string key : {"Another test!.odt", "c++ notes", "file%231.pdf", " a/../b// "}) {
    const std::string encoded = PercentEncoded(key, UrlPart::kPath);
    Expect({
        {{"PUT /box/" + key,
          {{"x-amz-copy-source", PercentEncoded("/box/" + source, UrlPart::kPath)}}},
         200,
         {"CopyObjectResult", Md5Of(bytes), SumOf(kCrc64nvme, bytes)}},
        {DeleteMany(Element("Object", Element("Key", source))),
         200,
         {"<Deleted><Key>" + source + "<"}},
        {{"GET /box"}, 200, {Element("Key", key), "!" + Element("Key", source)}},
        {{"GET /box?encoding-type=url"}, 200, {Element("Key", encoded)}},
        {{"GET /box/" + key}, 200, {"=" + bytes, "x-amz-meta-a: 1"}},
    });
    source = key;
  }
}

TEST_F(Operations, Copy) {
  const auto from = [](const std::string& key, NamedValues headers = {}) {
    headers.emplace_back("x-amz-copy-source", "box/" + key);
    return headers;
  };
  const std::string bytes = RandomBytes(300'000);
  Expect({
      {{"PUT /box/a", {{"x-amz-meta-a", "1"}}, bytes}},
      {{"PUT /box/b?x-amz-copy-source-if-match=x", from("a")}, 412},
      {{"PUT /box/b", from("none")}, 404, {"NoSuchKey", "source"}},
      {{"PUT /none/b", from("a")}, 404, {"NoSuchBucket"}},
      {{"PUT /box/a", from("a")}, 400, {"InvalidRequest"}},
      {{"PUT /box/b", from("a", {{"x-amz-metadata-directive", "MOVE"}})}, 400},
      {{"PUT /box/b", from("a", {{"x-amz-copy-source-if-match", "x"}})}, 412},
      {{"PUT /box/b", from("a", {{"x-amz-copy-source-if-none-match", Md5Of(bytes)}})}, 412},
      {{"PUT /box/b", from("a", {{"x-amz-source-expected-bucket-owner", "x"}})}, 403},
      {{"PUT /box/b", from("a", {{"x-amz-checksum-algorithm", "SHA256"}})},
       200,
       {SumOf(kSha256, bytes), Md5Of(bytes)}},
      {{"PUT /box/a", from("a", {{"x-amz-metadata-directive", "REPLACE"}, {"x-amz-meta-b", "2"}})}},
      {{"GET /box/a"}, 200, {"=" + bytes, "x-amz-meta-b: 2", "!x-amz-meta-a"}},
  });
}

TEST_F(Operations, DeleteObjects) {
  const auto object = [](const std::string& key, const std::string& more = "") {
    return Element("Object", Element("Key", key) + more);
  };
  std::string too_many;
  for (int i = 0; i < 1001; ++i) too_many += object("a");
  Expect({
      {{"PUT /box/a", {}, "1"}},
      {{"PUT /box/b", {}, "2"}},
      {{"POST /box?delete", {}, Element("Delete", object("a"))}, 400, {"Content-MD5"}},
      {DeleteMany(too_many), 400, {"MalformedXML"}},
      {DeleteMany(""), 400, {"MalformedXML"}},
      {DeleteMany(object("a", Element("VersionId", "7"))), 200, {"NoSuchVersion", "!Deleted>"}},
      {DeleteMany(object("") + object("a", Element("Size", "2")) + object("b") + object("none")),
       200,
       {"<Key>a</Key><Code>PreconditionFailed<", "<Deleted><Key>b<", "<Deleted><Key>none<"}},
      {{"GET /box"}, 200, {"<Key>a<", "!<Key>b<"}},
      {DeleteMany(Element("Quiet", "true") + object("a", Element("VersionId", "null"))),
       200,
       {"!<Key>"}},
      {{"GET /box"}, 200, {"!<Key>"}},
  });
}

TEST_F(Operations, Lists) {
  for (const std::string key : {"a", "out/", "out/_temporary/0/", "out/x", "z"}) {
    Expect({{{"PUT /box/" + key}}});
  }
  const std::string v2 = "GET /box?list-type=2&delimiter=/&max-keys=2";
  const std::string token = TextIn(Do({v2}), "NextContinuationToken");
  EXPECT_EQ(token[0], 't') << "it must not look like a number";
  Expect({
      {{"HEAD /box/out"}, 404},
      {{"GET /box"}, 200, {"<Key>out/_temporary/0/<", "<Owner>", "<MaxKeys>1000<", "!Delimiter"}},
      {{"GET /box?prefix=out/&delimiter=/"},
       200,
       {"<Key>out/<", "<Prefix>out/_temporary/<", "!<Key>a<"}},
      {{"GET /box?delimiter=/&max-keys=2"}, 200, {"<NextMarker>out/<", "<IsTruncated>true<"}},
      {{"GET /box?delimiter=/&marker=out/"}, 200, {"<Key>z<", "!CommonPrefixes"}},
      {{v2}, 200, {"<KeyCount>2<", "<Prefix>out/<", "!Owner"}},
      {{v2 + "&start-after=zz&fetch-owner=true&continuation-token=" + token},
       200,
       {"<KeyCount>1<", "<Key>z<", "<IsTruncated>false<", "<Owner>"}},
      {{v2 + "&start-after=out/x"}, 200, {"<KeyCount>1<", "<StartAfter>out/x<"}},
      {{v2 + "&continuation-token=oops"}, 400, {"InvalidArgument"}},
      {{"GET /box?max-keys=0"}, 200, {"<IsTruncated>false<", "!<Key>"}},
      {{"GET /box?max-keys=5000"}, 200, {"<MaxKeys>1000<"}},
      {{"GET /box?max-keys=-1"}, 400, {"InvalidArgument"}},
      {{"GET /box?encoding-type=xml"}, 400, {"InvalidArgument"}},
      {{"GET /box?versions&max-keys=1"}, 200, {"<VersionId>null<", "<NextKeyMarker>a<"}},
      {{"GET /box?versions&key-marker=out/x&version-id-marker=null"}, 200, {"<Key>z<", "!<Key>o"}},
      {{"PUT /box/<&\x01"}},
      {{"GET /box"}, 400, {"encoding-type=url"}},
      {{"GET /box?encoding-type=url"}, 200, {"<Key>%3C%26%01<"}},
  });
}

TEST_F(Operations, Multipart) {
  const std::string big = RandomBytes(5 << 20), tail = "tail";
  const std::string id = BeginUpload("k", {{"content-encoding", "zstd"}});
  const std::string put = "PUT /box/k" + id + "&partNumber=", post = "POST /box/k" + id;
  const std::string list = Parts(PartOf(2, big) + PartOf(7, tail));
  const std::string etag =
      Md5Of(std::string(Hash(kMd5, big).view()) + std::string(Hash(kMd5, tail).view())) + "-2";
  const std::string other = BeginUpload("k");
  EXPECT_TRUE(id.starts_with("?uploadId=u")) << "it must not look like a number";
  Expect({
      {{put + "0"}, 400, {"InvalidArgument"}},
      {{"PUT /box/j" + id + "&partNumber=1"}, 404, {"NoSuchUpload"}},
      {{"PUT /box/k?uploadId=oops&partNumber=1"}, 404, {"NoSuchUpload"}},
      {{put + "7", {}, "replaced"}},
      {{put + "7", {}, tail}, 200, {Md5Of(tail)}},
      {{put + "1", {}, ""}},
      {{put + "2", {}, big}},
      {{"HEAD /box/k"}, 404},
      {{"GET /box/k" + id + "&max-parts=1&part-number-marker=1"},
       200,
       {"<PartNumber>2<", "<Size>5242880<", "<NextPartNumberMarker>2<", "<IsTruncated>true<"}},
      {{"GET /box?uploads&max-uploads=1"}, 200, {"<NextUploadIdMarker>" + id.substr(10)}},
      {{"GET /box?uploads&key-marker=k&upload-id-marker=" + id.substr(10)},
       200,
       {"<UploadId>" + other.substr(10), "!<UploadId>" + id.substr(10)}},
      {{post, {}, Parts("")}, 400, {"MalformedXML"}},
      {{post, {}, Parts(PartOf(7, tail) + PartOf(2, big))}, 400, {"InvalidPartOrder"}},
      {{post, {}, Parts(PartOf(3, tail))}, 400, {"<Code>InvalidPart<"}},
      {{post, {}, Parts(PartOf(7, "replaced"))}, 400, {"<Code>InvalidPart<"}},
      {{post, {}, Parts(PartOf(1, "") + PartOf(7, tail))}, 400, {"EntityTooSmall"}},
      {{post, {{"x-amz-mp-object-size", "5"}}, list}, 400, {"InvalidRequest"}},
      {{post, {{"if-match", "*"}}, list}, 404, {"NoSuchKey"}},
      {{post, {{"if-none-match", "*"}}, list}, 200, {etag, SumOf(kCrc64nvme, big + tail)}},
      {{post, {{"if-none-match", "*"}}, list}, 200, {etag}},
      {{post, {}, Parts(PartOf(7, tail))}, 404, {"NoSuchUpload"}},
      {{"GET /box/k"}, 200, {"=" + big + tail, etag, "content-encoding: zstd"}},
      {{"GET /box/k?partNumber=2"}, 206, {"=tail", "x-amz-mp-parts-count: 2"}},
      {{"DELETE /box/k" + other, {{"x-amz-if-match-initiated-time", HttpTime(5)}}}, 412},
      {{"DELETE /box/k" + other}, 204},
      {{"DELETE /box/k" + other}, 404, {"NoSuchUpload"}},
      {{"GET /box?uploads"}, 200, {"!<Upload>"}},
  });

  // Parts that are copies, with a composite checksum.
  const std::string copy = BeginUpload("c", {{"x-amz-checksum-algorithm", "CRC32"}});
  const std::string first = big.substr(2) + "ta";
  const std::string sums =
      std::string(Hash(kCrc32, first).view()) + std::string(Hash(kCrc32, "small").view());
  const auto range = [](const std::string& text) {
    return NamedValues{{"x-amz-copy-source", "box/k"}, {"x-amz-copy-source-range", text}};
  };
  const std::string part = "PUT /box/c" + copy + "&partNumber=";
  const std::string both = Parts(PartOf(1, first) + PartOf(2, "small"));
  const std::string wrong = SumOf(kCrc32, "x");
  Expect({
      {{"PUT /box/small", {}, "small"}},
      {{part + "1", range("bytes=2-")}, 400, {"InvalidArgument"}},
      {{part + "1", range("bytes=2-5242884")}, 416, {"InvalidRange"}},
      {{part + "1", range("bytes=2-5242881")}, 200, {Md5Of(first), SumOf(kCrc32, first)}},
      {{part + "2", {{"x-amz-checksum-sha1", SumOf(kSha1, "")}}}, 400, {"CRC32"}},
      {{part + "2", {{"x-amz-copy-source", "box/small"}}}, 200, {Md5Of("small")}},
      {{"POST /box/c" + copy, {}, Parts(PartOf(2, "small", Element("ChecksumCRC32", wrong)))},
       400,
       {"another checksum"}},
      {{"POST /box/c" + copy, {{"x-amz-checksum-crc32", wrong}}, both}, 400, {"BadDigest"}},
      {{"POST /box/c" + copy, {}, both}, 200, {SumOf(kCrc32, sums) + "-2<", "COMPOSITE"}},
      {{"PUT /box/d", {{"x-amz-copy-source", "box/c"}}}},
      {{"GET /box/d", {{"x-amz-checksum-mode", "ENABLED"}}},
       200,
       {"=" + first + "small", SumOf(kCrc32, sums) + "-2\n"}},
      {{"POST /box/e?uploads",
        {{"x-amz-checksum-algorithm", "SHA1"}, {"x-amz-checksum-type", "FULL_OBJECT"}}},
       400,
       {"InvalidRequest"}},
  });
}

TEST_F(Operations, AccessKeys) {
  catalogpb::AccessKey reader, narrow, renewed;
  reader.set_read_only(true);
  narrow.add_grants()->set_bucket("box");
  narrow.mutable_grants(0)->set_prefix("mine/");
  renewed.set_secret("another");
  catalogpb::Write remove;
  remove.set_remove_access_key("reader");

  Expect({{{"GET /box", {}, "", "reader"}, 403, {"InvalidAccessKeyId"}}});
  AddKey("reader", reader);
  AddKey("narrow", narrow);
  Expect({
      {{"PUT /box/k"}},
      {{"GET /box/k", {}, "", "reader"}},
      {{"PUT /box/k", {}, "", "reader"}, 403, {"AccessDenied"}},
      {{"DELETE /box/k", {}, "", "narrow"}, 403},
      {{"PUT /box/mine/k", {}, "", "narrow"}},
      {{"PUT /box/mine/k", {{"x-amz-copy-source", "box/k"}}, "", "narrow"}, 403},
      {{"GET /box", {}, "", std::string(200, 'k')}, 403, {"InvalidAccessKeyId"}},
  });
  EXPECT_EQ(TextIn(AnswerOn(Open(Message({"GET /box"}, "wrong"))), "Code"),
            "SignatureDoesNotMatch");
  EXPECT_EQ(AnswerOn(Open("GET /box HTTP/1.0\r\n\r\n")).status, 403);

  // The gateway still has the old secret when the id comes back with another.
  ASSERT_TRUE(Write(0, remove).ok());
  AddKey("reader", renewed);
  Expect({{{"GET /box/k", {}, "", "reader"}, 403}});
  EXPECT_EQ(AnswerOn(Open(Message({"GET /box/k", {}, "", "reader"}, "another"))).status, 200);
}

}  // namespace cairn::s3::operations_test
