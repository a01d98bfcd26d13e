// Versions, tags, lifecycle rules, CORS, forms and records, as a client sees them.
#include "src/objects/catalog/policy.h"
#include "src/objects/ledger/ledger.h"
#include "src/services/s3/gateway/gateway_harness.h"
#include "src/services/s3/gateway/policy_document.h"
#include "src/services/s3/gateway/records.h"
#include "src/services/s3/protocol/times.h"

namespace cairn::s3 {
namespace {

class Settings : public GatewaysBase {
 protected:
  Settings() {
    options_.lifecycle_day = env::seconds(10);
    Begin();
  }

  void SetVersioning(const std::string& status) {
    Expect(
        {{{"PUT /box?versioning",
           {},
           "<VersioningConfiguration><Status>" + status + "</Status></VersioningConfiguration>"}}});
  }
  std::string VersionAfter(const Ask& ask) {
    return std::string(Do(ask).Header("x-amz-version-id").value_or("none"));
  }
  static Ask Rules(const std::string& rules) {
    return {
        "PUT /box?lifecycle", {}, "<LifecycleConfiguration>" + rules + "</LifecycleConfiguration>"};
  }
  static std::string Rule(const std::string& parts) {
    return "<Rule><Status>Enabled</Status>" + parts + "</Rule>";
  }
  void PassDays(int days) {
    const int64_t end = Seconds() + 10 * days;
    while (Seconds() < end) Until([&] { return Seconds() >= end; });
  }
  // All pages, as "key:size", with "x" for a marker and "*" for the latest.
  std::string Versions(const std::string& query = "") {
    std::string all;
    for (std::string position;;) {
      XmlElement page;
      CHECK(!ParseXml(Do({"GET /box?versions" + query + position}).body, "ListVersionsResult",
                      &page));
      for (const XmlElement& entry : page.children) {
        if (entry.name == "CommonPrefixes") all += std::string(*entry.TextOf("Prefix")) + " ";
        if (entry.name != "Version" && entry.name != "DeleteMarker") continue;
        all.append(*entry.TextOf("Key")).append(":").append(entry.TextOf("Size").value_or("x"));
        all += entry.TextOf("IsLatest") == "true" ? "* " : " ";
      }
      if (page.TextOf("IsTruncated") == "false") return all;
      position = "&key-marker=" + std::string(*page.TextOf("NextKeyMarker")) +
                 "&version-id-marker=" + std::string(*page.TextOf("NextVersionIdMarker"));
    }
  }
};

TEST_F(Settings, VersionsComeAndGo) {
  EXPECT_EQ(VersionAfter({"PUT /box/k", {}, "1"}), "none");
  SetVersioning("Enabled");
  const std::string second = VersionAfter({"PUT /box/k", {}, "22"});
  const std::string marker = VersionAfter({"DELETE /box/k"});
  Expect({{{"GET /box/k"}, 404, {"x-amz-delete-marker: true"}},
          {{"GET /box/k?versionId=" + marker}, 405},
          {{"DELETE /box/k", {{"if-match", "other"}}}, 412},
          {{"GET /box/k?versionId=null"}, 200, {"=1", "x-amz-version-id: null"}},
          {{"GET /box/k?versionId=v00000000000000ff"}, 404, {"NoSuchVersion"}},
          {{"GET /box/k?versionId=7"}, 400},
          {{"GET /box"}, 200, {"!<Key>"}},
          {{"DELETE /box"}, 409},
          {{"PUT /box/k", {{"x-amz-write-offset-bytes", "0"}}}, 501},
          {{"DELETE /box/k?versionId=" + marker}, 204, {"x-amz-delete-marker: true"}},
          {{"GET /box/k"}, 200, {"=22"}},
          {{"PUT /box/k", {{"x-amz-copy-source", "box/k?versionId=null"}}}}});
  EXPECT_EQ(Versions(), "k:1* k:2 k:1 ");
  SetVersioning("Suspended");
  Expect({{{"PUT /box/k", {}, "333"}}, {{"PUT /box/k", {}, "4444"}}});
  EXPECT_EQ(Versions(), "k:4* k:1 k:2 ");
  EXPECT_EQ(VersionAfter({"DELETE /box/k"}), "null");
  Expect({{{"DELETE /box/k?versionId=" + second}, 204}, {{"DELETE /box/k?versionId=null"}, 204}});
  EXPECT_EQ(Versions(), "k:1* ");
  Expect({{{"DELETE /box/k?versionId=" + VersionAfter({"HEAD /box/k"})}, 204},
          {{"DELETE /box"}, 204}});
}

TEST_F(Settings, PagesOfVersionsHaveNoGapAndNoRepetition) {
  Expect({{{"PUT /box/a", {}, "1"}}, {{"PUT /box/d/1"}}, {{"PUT /box/z"}}});
  SetVersioning("Enabled");
  Expect({{{"PUT /box/a", {}, "22"}},
          {{"PUT /box/ab"}},
          {{"DELETE /box/b"}, 204},
          {{"DELETE /box/c/1"}, 204},
          {{"PUT /box/d/1"}}});
  for (const char* size : {"1", "2", "3", "1000"}) {
    const std::string limit = std::string("&max-keys=") + size;
    EXPECT_EQ(Versions(limit), "a:2* a:1 ab:0* b:x* c/1:x* d/1:0* d/1:0 z:0* ");
    EXPECT_EQ(Versions(limit + "&prefix=a"), "a:2* a:1 ab:0* ");
  }
  EXPECT_EQ(Versions("&max-keys=1&delimiter=/"), "a:2* a:1 ab:0* b:x* c/ d/ z:0* ");
  EXPECT_EQ(Versions("&delimiter=/"), "a:2* a:1 ab:0* b:x* z:0* c/ d/ ");
}

TEST_F(Settings, OlderVersionsCountAgainstTheQuota) {
  catalogpb::Write write;
  write.set_bucket("box");
  write.set_set_quota(5);
  ASSERT_EQ(Write(0, write)->outcome(), catalogpb::OK);
  SetVersioning("Enabled");
  const std::string first = VersionAfter({"PUT /box/k", {}, "333"});
  Expect({{{"PUT /box/k", {}, "333"}, 403},
          {{"DELETE /box/k?versionId=" + first}, 204},
          {{"PUT /box/k", {}, "55555"}}});
}

TEST_F(Settings, TagsFollowTheirObject) {
  const std::string tag = "<Tag><Key>c</Key><Value>&lt;</Value></Tag>";
  const auto tagging = [](const std::string& tags) {
    return "<Tagging><TagSet>" + tags + "</TagSet></Tagging>";
  };
  Expect({{{"PUT /box/k", {{"x-amz-tagging", "b=2&a"}}}},
          {{"PUT /box/copy", {{"x-amz-copy-source", "box/k"}}}},
          {{"PUT /box/k?tagging", {}, tagging(tag)}},
          {{"PUT /box/k?tagging", {}, tagging(tag + tag)}, 400, {"InvalidTag"}},
          {{"GET /box/k?tagging"}, 200, {tag}},
          {{"HEAD /box/copy"}, 200, {"x-amz-tagging-count: 2"}},
          {{"DELETE /box/k?tagging"}, 204},
          {{"HEAD /box/k"}, 200, {"!x-amz-tagging-count"}},
          {{"PUT /box?tagging", {}, tagging(tag)}, 204},
          {{"GET /box?tagging"}, 200, {tag}},
          {{"DELETE /box?tagging"}, 204},
          {{"GET /box?tagging"}, 404}});
}

TEST_F(Settings, PartsKeepTheirChecksums) {
  XmlElement begun;
  ASSERT_FALSE(ParseXml(Do({"POST /box/k?uploads", {{"x-amz-checksum-algorithm", "SHA1"}}}).body,
                        "InitiateMultipartUploadResult", &begun));
  const std::string upload = "/box/k?uploadId=" + std::string(*begun.TextOf("UploadId"));
  const std::string sum = SumOf(Algorithm::kSha1, "part");
  Expect(
      {{{"PUT " + upload + "&partNumber=7", {}, "part"}},
       {{"POST " + upload,
         {},
         "<CompleteMultipartUpload><Part><PartNumber>7</PartNumber><ETag>" + Md5Of("part") +
             "</ETag></Part></CompleteMultipartUpload>"}},
       {{"GET /box/k?partNumber=1", {{"x-amz-checksum-mode", "ENABLED"}}}, 206, {sum}},
       {{"GET /box/k?attributes",
         {{"x-amz-object-attributes", "ObjectParts"}, {"x-amz-object-attributes", "ObjectSize"}}},
        200,
        {sum, "<Size>4<", "<ObjectSize>4<"}}});
}

TEST_F(Settings, RulesDeleteOnlyWhatTheyName) {
  const std::string day = "<Expiration><Days>1</Days></Expiration>";
  Expect(
      {{Rules(Rule("<Filter><Prefx>a</Prefx></Filter>" + day)), 400},
       {Rules(Rule("<Filter>a/</Filter>" + day)), 400},
       {Rules(Rule("<Filter><And>a/</And></Filter>" + day)), 400},
       {Rules(Rule("<Prefix><Value>a/</Value></Prefix>" + day)), 400},
       {Rules(Rule("<Filter>\r\n\t<Prefix>a/</Prefix>\n</Filter>" + day))},
       {Rules(Rule("<Transition><Days>1</Days></Transition>")), 501},
       {Rules(
           Rule("<Prefix>a/</Prefix>" + day) +
           Rule("<Filter><And><Prefix>t</Prefix><Tag><Key>old</Key><Value/></Tag></And></Filter>" +
                day) +
           Rule("<AbortIncompleteMultipartUpload><DaysAfterInitiation>1</DaysAfterInitiation>"
                "</AbortIncompleteMultipartUpload>") +
           "<Rule><Status>Disabled</Status>" + day + "</Rule>")},
       {{"GET /box?lifecycle"}, 200, {"<Filter><And><Prefix>t</Prefix><Tag>"}},
       {{"PUT /box/a/1"}, 200, {"x-amz-expiration: expiry-date="}},
       {{"PUT /box/b"}, 200, {"!x-amz-expiration"}},
       {{"PUT /box/t1", {{"x-amz-tagging", "old="}}}},
       {{"PUT /box/t2", {{"x-amz-tagging", "old=no"}}}},
       {{"POST /box/u?uploads"}}});
  PassDays(3);
  EXPECT_EQ(Versions(), "b:0* t2:0* ");
  Expect({{{"GET /box?uploads"}, 200, {"!<Upload>"}}});
}

TEST_F(Settings, RulesThinOutManyVersions) {
  SetVersioning("Enabled");
  catalogpb::Write write;
  write.set_bucket("box");
  for (int i = 0; i < 600; ++i) write.mutable_delete_objects()->add_targets()->set_key("many");
  ASSERT_EQ(Write(0, write)->outcome(), catalogpb::OK);
  for (const char* body : {"1", "22", "333", "4444"}) Expect({{{"PUT /box/many", {}, body}}});
  Expect({{{"DELETE /box/lone"}, 204},
          {{"PUT /box/hidden"}},
          {{"DELETE /box/hidden"}, 204},
          {Rules(Rule(
              "<NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays>"
              "<NewerNoncurrentVersions>2</NewerNoncurrentVersions></NoncurrentVersionExpiration>"
              "<Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></"
              "Expiration>"))}});
  PassDays(3);
  EXPECT_EQ(Versions(), "hidden:x* hidden:0 many:4* many:3 many:2 ");
}

TEST_F(Settings, MiniosRulesEndAllVersionsOrKeepSome) {
  SetVersioning("Enabled");
  for (const std::string key : {"all", "gone", "good", "kept"}) {
    for (const char* body : {"1", "22", "333"}) Expect({{{"PUT /box/" + key, {}, body}}});
  }
  // More than one entry may remove.
  catalogpb::Write write;
  write.set_bucket("box");
  for (int i = 0; i < 520; ++i) write.mutable_delete_objects()->add_targets()->set_key("gone");
  for (int i = 0; i < 2; ++i) ASSERT_EQ(Write(0, write)->outcome(), catalogpb::OK);
  const std::string all = "<ExpiredObjectAllVersions>true</ExpiredObjectAllVersions>";
  const std::string markers = "<DelMarkerExpiration><Days>2</Days></DelMarkerExpiration>";
  const std::string keep =
      "<NoncurrentVersionExpiration><NewerNoncurrentVersions>1</NewerNoncurrentVersions></"
      "NoncurrentVersionExpiration>";
  Expect({{Rules(Rule("<Expiration>" + all + "</Expiration>")), 400},
          {Rules(Rule("<Prefix>a</Prefix><Expiration><Days>2</Days>" + all + "</Expiration>") +
                 Rule("<Prefix>g</Prefix>" + markers) + Rule("<Prefix>k</Prefix>" + keep))},
          {{"GET /box?lifecycle"}, 200, {all, markers, keep}}});
  PassDays(1);
  EXPECT_EQ(Versions("&prefix=a") + Versions("&prefix=k"), "all:3* all:2 all:1 kept:3* kept:2 ");
  PassDays(3);
  EXPECT_EQ(Versions(), "good:3* good:2 good:1 kept:3* kept:2 ");
}

TEST_F(Settings, ARuleForAllVersionsNeitherRemovesNorUncoversALockedOne) {
  SetVersioning("Enabled");
  Expect(
      {{{"PUT /box?object-lock",
         {},
         "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled></"
         "ObjectLockConfiguration>"}},
       {{"PUT /box/k", {{"x-amz-object-lock-legal-hold", "ON"}}, "1"}},
       {{"PUT /box/k", {}, "22"}},
       {Rules(Rule(
           "<Expiration><Days>1</Days><ExpiredObjectAllVersions>true</ExpiredObjectAllVersions></"
           "Expiration><DelMarkerExpiration><Days>1</Days></DelMarkerExpiration>"))}});
  PassDays(5);
  EXPECT_EQ(Versions(), "k:x* k:1 ");
}

// A data node of release 0.4 does not say how a request was signed.
TEST(Policies, ADenyHoldsIfTheGatewayDoesNotTellItsFact) {
  catalogpb::Policy policy;
  ASSERT_FALSE(
      ParseBucketPolicy(R"({"Statement": {"Effect": "Deny", "Principal": "*", "Action": "s3:*",
      "Resource": "*", "Condition": {"NumericGreaterThan": {"s3:signatureAge": 1000}}}})",
                        "box", &policy));
  const objects::TagList tags;
  const auto existing = [&tags]() -> const objects::TagList& { return tags; };
  catalogpb::Caller caller;
  const auto ask = [&] {
    return objects::AskPolicy(
        policy, {caller, catalogpb::AccessKey::default_instance(), catalogpb::Action::GetObject,
                 "box", "k", false, &tags, existing});
  };
  EXPECT_EQ(ask(), objects::PolicyAnswer::kDenies);
  caller.set_signing(catalogpb::Caller::LINK);
  EXPECT_EQ(ask(), objects::PolicyAnswer::kSilent);
  EXPECT_TRUE(policy.statements(0).extended());
}

// A page of the pass has 1,000 records, so the first one ends among the young versions.
TEST_F(Settings, NewerVersionsAreCountedOverPages) {
  SetVersioning("Enabled");
  for (const char* body : {"22", "22", "1"}) Expect({{{"PUT /box/k", {}, body}}});
  PassDays(7);
  for (int i = 0; i < 1050; ++i) Expect({{{"PUT /box/k"}}});
  Expect({{Rules(Rule(
      "<NoncurrentVersionExpiration><NoncurrentDays>6</NoncurrentDays>"
      "<NewerNoncurrentVersions>100</NewerNoncurrentVersions></NoncurrentVersionExpiration>"))}});
  PassDays(2);
  EXPECT_TRUE(Versions().ends_with("k:0 k:1 "));
}

TEST_F(Settings, CorsAllowsOnlyWhatARuleDoes) {
  const auto preflight = [](const char* origin, const char* method, const char* headers) {
    return Ask{"OPTIONS /box/k",
               {{"origin", origin},
                {"access-control-request-method", method},
                {"access-control-request-headers", headers}}};
  };
  const std::string allowed = "access-control-allow-origin: https://a.example";
  Expect({{preflight("https://a.example", "PUT", ""), 403},
          {{"PUT /box?cors",
            {},
            "<CORSConfiguration><CORSRule><AllowedOrigin>https://*.example</AllowedOrigin>"
            "<AllowedMethod>PUT</AllowedMethod><AllowedHeader>X-Amz-*</AllowedHeader></CORSRule>"
            "</CORSConfiguration>"}},
          {preflight("https://a.example", "PUT", "x-amz-date, x-amz-meta-a"), 200, {allowed}},
          {preflight("https://a.example.org", "PUT", ""), 403},
          {preflight("https://a.example", "GET", ""), 403},
          {preflight("https://a.example", "PUT", "x-amz-date, other"), 403},
          {{"PUT /box/k", {{"origin", "https://a.example"}}}, 200, {allowed, "vary: Origin"}},
          {{"PUT /box/k", {{"origin", "https://a.example"}}, "", "nobody"}, 403, {allowed}},
          {{"GET /box/k", {{"origin", "https://a.example"}}}, 200, {"!access-control-allow"}}});
}

TEST_F(Settings, AFormStoresItsFileOnlyIfAllIsRight) {
  const std::string policy =
      Base64(R"({"expiration": ")" + XmlTime((Seconds() + 999) * 1000) +
             R"(", "conditions": [{"bucket": "box"}, ["starts-with", "$key", "in/"],
                                    ["content-length-range", 1, 300000]]})");
  const auto post = [&](const std::string& key, const std::string& file,
                        const char* secret = "secret", const char* end = "\r\n--b--\r\n") {
    const NamedValues fields = {
        {"key", key},
        {"AWSAccessKeyId", "admin"},
        {"policy", policy},
        {"signature", Base64(Hmac(Algorithm::kSha1, secret).Sign(policy).view())},
        {"file; filename=f", file}};
    std::string body;
    for (const auto& [name, value] : fields) {
      body.append("\r\n--b\r\nContent-Disposition: form-data; name=")
          .append(name)
          .append("\r\n\r\n")
          .append(value);
    }
    return Do({"POST /box", {{"content-type", "multipart/form-data; boundary=b"}}, body + end})
        .status;
  };
  const std::string file = RandomBytes(300'000);
  EXPECT_EQ(post("in/${filename}", file), 204);
  EXPECT_EQ(post("in/f", file + "x"), 400);
  EXPECT_EQ(post("in/f", ""), 400);
  EXPECT_EQ(post("in/f", "cut", "secret", ""), 400);
  EXPECT_EQ(post("in/f", "new", "wrong"), 403);
  EXPECT_EQ(post("out", "new"), 403);
  Expect({{{"GET /box/in/f"}, 200, {"=" + file}}});
}

TEST_F(Settings, ARecordLandsOnce) {
  const auto record = [](const char* producer, int sequence, const char* body) {
    return Ask{"PUT /box/log",
               {{"x-cairn-append", "true"},
                {"x-cairn-producer", producer},
                {"x-cairn-sequence", std::to_string(sequence)}},
               body};
  };
  Expect({{record("a", 2, "gap"), 409},
          {record("a", 1, "one "), 200, {"x-cairn-offset: 0"}},
          {record("b", 1, "two "), 200, {"x-cairn-offset: 4"}},
          {record("a", 1, "one "), 200, {"x-cairn-offset: 0", "x-amz-object-size: 4"}},
          {record("a", 1, "other"), 409},
          {record("a/b", 1, ""), 400},
          {{"PUT /box/log", {{"x-cairn-append", "true"}}, "three"}},
          {{"GET /box/log"}, 200, {"=one two three", "-a2\""}},
          {{"DELETE /box/log"}, 204},
          {record("b", 1, "two ")},
          {record("a", 2, "new")},
          {{"GET /box/log"}, 200, {"=new"}}});
  for (int sequence = 3; sequence < 19; ++sequence) Expect({{record("a", sequence, "")}});
  Expect({{record("a", 3, "")}, {record("a", 2, "new"), 409}});
}

}  // namespace
class WrongClock : public GatewaysBase {
 protected:
  static constexpr env::Duration kYear = std::chrono::hours(365 * 24);

  // The rule keeps objects for 50 minutes.
  WrongClock() : GatewaysBase(3) {
    options_.lifecycle_day = env::seconds(10);
    Begin();
    Expect({{{"PUT /box?lifecycle",
              {},
              "<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter/>"
              "<Expiration><Days>300</Days></Expiration></Rule></LifecycleConfiguration>"}}});
  }
  void PassADay() { world_.RunFor(env::seconds(12)); }
  size_t Holds() { return objects::ReadLedgerState(StoreOf(0)->store()).holds().size(); }
};

TEST_F(WrongClock, OneThatIsAheadDeletesAndForgetsNothing) {
  const Ask record{
      "PUT /box/log",
      {{"x-cairn-append", "true"}, {"x-cairn-producer", "p"}, {"x-cairn-sequence", "1"}},
      "once"};
  Expect({{record}});
  const size_t leader =
      std::ranges::find(first_, StoreOf(0)->replica().leader(), &membership::Member::id) -
      first_.begin();
  hosts_[leader]->SetWallClockOffset(-kYear);
  hosts_[leader]->process()->Post([&] {
    const member::StoreKind& kind = processes_[leader]->options().kinds.at("files");
    kind.before_save(*processes_[leader], *StoreOf(leader), env::Time::Never(),
                     [](const Status&, const auto&) {});
  });
  world_.RunFor(env::seconds(1));
  hosts_[leader]->SetWallClockOffset(kYear);
  PassADay();
  Expect({{record}, {{"GET /box/log"}, 200, {"=once"}}}, (leader + 1) % 3);
  EXPECT_EQ(Holds(), 1u);

  hosts_[(leader + 1) % 3]->SetWallClockOffset(kYear);
  PassADay();
  Expect({{{"GET /box/log"}, 404}}, (leader + 2) % 3);
  EXPECT_EQ(Holds(), 0u);
}

TEST_F(WrongClock, OneThatIsBehindMakesNothingOld) {
  hosts_[1]->SetWallClockOffset(-kYear);
  catalogpb::Write write;
  write.set_bucket("box");
  write.set_key("k");
  write.mutable_put()->mutable_body()->set_data("young");
  ASSERT_EQ(Write(1, write)->outcome(), catalogpb::OK);
  PassADay();
  Expect({{{"GET /box/k"}, 200, {"=young"}}});
}

}  // namespace cairn::s3
