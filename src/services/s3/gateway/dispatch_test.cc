#include "src/services/s3/gateway/dispatch.h"

#include <gtest/gtest.h>

#include "src/services/s3/protocol/test_message.h"

namespace cairn::s3::testing::dispatch_test {
namespace {

// The operation or the error.
std::string_view Chosen(std::string text) {
  Message message(std::move(text));
  Operation operation = {};
  MaybeError error = message.Parse();
  if (!error) error = Dispatch(message.request, &operation);
  return error ? Outcome(error) : RowOf(operation).name;
}

TEST(Dispatch, FindsEveryOperation) {
  const NamedValues requests = {
      {"GET /", "ListBuckets"},
      {"PUT /bucket/\nx-amz-bucket-object-lock-enabled: false", "CreateBucket"},
      {"HEAD /b", "HeadBucket"},
      {"DELETE /b", "DeleteBucket"},
      {"GET /b?location=", "GetBucketLocation"},
      {"GET /b?prefix=acl&unknown&=", "ListObjects"},
      {"GET /b?list-type=2", "ListObjectsV2"},
      {"GET /b?versions", "ListObjectVersions"},
      {"PUT /b/k?x-id=GetObject\nx-amz-acl: private\nx-amz-write-offset-bytes: 0", "PutObject"},
      {"GET /b/k?partNumber=1&versionId=null\nif-unmodified-since: x", "GetObject"},
      {"HEAD /b/k", "HeadObject"},
      {"DELETE /b/k\nif-match: e", "DeleteObject"},
      {"POST /b?delete", "DeleteObjects"},
      {"PUT /b/k\nx-amz-copy-source: b/j\nx-amz-tagging-directive: COPY", "CopyObject"},
      {"POST /b/k?uploads\nx-amz-storage-class: STANDARD", "CreateMultipartUpload"},
      {"PUT /b/k?partNumber=1&uploadId=u", "UploadPart"},
      {"PUT /b/k?partNumber=1&uploadId=u&x-amz-copy-source=b/j", "UploadPartCopy"},
      {"POST /b/k?uploadId=u\nif-none-match: *", "CompleteMultipartUpload"},
      {"DELETE /b/k?uploadId=", "AbortMultipartUpload"},
      {"GET /b/k?uploadId=u", "ListParts"},
      {"GET /b?uploads", "ListMultipartUploads"},
      {"GET /b?acl", "GetBucketAcl"},
      {"GET /b/k?acl", "GetObjectAcl"},
      {"PUT /b?acl", "PutBucketAcl"},
      {"PUT /b/k?acl", "PutObjectAcl"},
      {"GET /b/k?tagging", "GetObjectTagging"},
      {"PUT /b/k?tagging", "PutObjectTagging"},
      {"DELETE /b/k?tagging&versionId=1", "DeleteObjectTagging"},
      {"GET /b/k?attributes", "GetObjectAttributes"},
      {"POST /b", "PostObject"},
      {"GET /b?versioning", "GetBucketVersioning"},
      {"PUT /b?versioning", "PutBucketVersioning"},
      {"GET /b?object-lock", "GetObjectLockConfiguration"},
      {"PUT /b?object-lock", "PutObjectLockConfiguration"},
      {"GET /b/k?retention", "GetObjectRetention"},
      {"PUT /b/k?retention", "PutObjectRetention"},
      {"GET /b/k?legal-hold", "GetObjectLegalHold"},
      {"PUT /b/k?legal-hold", "PutObjectLegalHold"},
      {"GET /b?tagging", "GetBucketTagging"},
      {"PUT /b?tagging", "PutBucketTagging"},
      {"DELETE /b?tagging", "DeleteBucketTagging"},
      {"GET /b?encryption", "GetBucketEncryption"},
      {"PUT /b?encryption", "PutBucketEncryption"},
      {"DELETE /b?encryption", "DeleteBucketEncryption"},
      {"GET /b?notification", "GetBucketNotification"},
      {"PUT /b?notification", "PutBucketNotification"},
      {"GET /b?events=s3:ObjectCreated:*", "ListenBucketNotification"},
      {"GET /b?cors", "GetBucketCors"},
      {"PUT /b?cors", "PutBucketCors"},
      {"DELETE /b?cors", "DeleteBucketCors"},
      {"GET /b?policy", "GetBucketPolicy"},
      {"PUT /b?policy", "PutBucketPolicy"},
      {"DELETE /b?policy", "DeleteBucketPolicy"},
      {"GET /b?policyStatus", "GetBucketPolicyStatus"},
      {"GET /b?publicAccessBlock", "GetPublicAccessBlock"},
      {"PUT /b?publicAccessBlock", "PutPublicAccessBlock"},
      {"DELETE /b?publicAccessBlock", "DeletePublicAccessBlock"},
      {"GET /b?ownershipControls", "GetBucketOwnershipControls"},
      {"PUT /b?ownershipControls", "PutBucketOwnershipControls"},
      {"DELETE /b?ownershipControls", "DeleteBucketOwnershipControls"},
      {"GET /b?lifecycle", "GetBucketLifecycleConfiguration"},
      {"PUT /b?lifecycle", "PutBucketLifecycleConfiguration"},
      {"DELETE /b?lifecycle", "DeleteBucketLifecycle"},
      {"GET /b?website", "GetBucketSetting"}};
  ASSERT_EQ(requests.size(), kOperationRows.size() - 1);  // all but "Other"
  for (size_t i = 0; i < requests.size(); ++i) {
    EXPECT_EQ(Chosen(requests[i].first), requests[i].second);
    EXPECT_EQ(kOperationRows[i].name, requests[i].second);
  }
}

TEST(Dispatch, WhatIsNotServedNeverBecomesAnotherOperation) {
  for (const char* request :
       {"DELETE /b?website", "GET /b?replication", "PUT /b/k?renameObject", "HEAD /b?acl",
        "PUT /b/k?acl&uploadId=u", "POST /b/k?uploadId=u&x-amz-tagging=a%3Db",
        "POST /b/k?uploads\nx-cairn-append: true",
        "PUT /b/k\nx-amz-server-side-encryption-customer-key: k",
        "PUT /b/k\nx-amz-object-lock-other: COMPLIANCE", "PUT /b/k\nx-cairn-other: true",
        "PUT /b/k\nx-amz-bucket-object-lock-enabled: true", "PUT /b/k\ncontent-range: x",
        "DELETE /b/k\nif-none-match: *", "PUT /b/k?tagging\nif-match: e",
        "PUT /b/k\nx-amz-copy-source: b/j\nx-amz-write-offset-bytes: 1",
        "PUT /b/k\nx-amz-copy-source: b/j\nx-amz-copy-source-range: bytes=0-1"}) {
    EXPECT_EQ(Chosen(request), "NotImplemented") << request;
  }
  for (const char* request :
       {"PUT /b/k?partNumber=1", "PUT /b/k?uploadId=u", "DELETE /b/k?partNumber=1",
        "GET /b?list-type=3", "PUT /b/k?versionId=1"}) {
    EXPECT_EQ(Chosen(request), "InvalidArgument") << request;
  }
  EXPECT_EQ(Chosen("PUT /b/k\nx-amz-acl: public-read-write"), "AccessControlListNotSupported");
  EXPECT_EQ(Chosen("PUT /b/k\nx-amz-grant-read: id=1"), "AccessControlListNotSupported");
  EXPECT_EQ(Chosen("PUT /b/k\nx-amz-storage-class: GLACIER"), "InvalidStorageClass");
  EXPECT_EQ(Chosen("PUT /b"), "InvalidBucketName");
  EXPECT_EQ(Chosen("PATCH /b/k"), "MethodNotAllowed");
}

// A signature of the value "b/x,y" fits the first of these too.
TEST(Dispatch, NoSecondValueIsIgnored) {
  EXPECT_EQ(Chosen("PUT /b/k\nx-amz-copy-source: b/x\nx-amz-copy-source: y"), "InvalidArgument");
  EXPECT_EQ(Chosen("PUT /b/k\ncontent-md5: a\ncontent-md5: b"), "InvalidArgument");
  EXPECT_EQ(Chosen("PUT /b/k\nx-amz-meta-a: 1\nx-amz-meta-a: 2\nif-match: a\nif-match: b"),
            "PutObject");
}

TEST(Dispatch, SettingsThatNoBucketHas) {
  Message website("GET /b?website"), logging("GET /b?logging");
  ASSERT_FALSE(website.Parse() || logging.Parse());
  std::string_view element;
  EXPECT_EQ(Outcome(UnsetSetting(website.request, &element)), "NoSuchWebsiteConfiguration");
  EXPECT_EQ(Outcome(UnsetSetting(logging.request, &element)), "Ok");
  EXPECT_EQ(element, "BucketLoggingStatus");
}

}  // namespace
}  // namespace cairn::s3::testing::dispatch_test
