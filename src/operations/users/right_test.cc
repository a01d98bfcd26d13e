#include "src/operations/users/right.h"

#include <gtest/gtest.h>

#include "src/store/auth/rights.h"

namespace cairn::users {
namespace {

TEST(Right, IsShownAsItIsWritten) {
  for (const std::string what :
       {"store:shop", "store:shop//app/", "store:shop/a", "store:*", "store:default",
        "store:default//app/", "bucket:b", "bucket:b/2027/", "bucket:*", "fs:home", "fs:*",
        "fs:home/anna", "fs:home,root_squash", "fs:home/a/b,root_squash", "volume:v", "zookeeper:/",
        "zookeeper:/kafka/a", "jobs"}) {
    EXPECT_EQ(DescribeRight(ParseRight("readwrite", what).value()), "readwrite " + what);
  }
  EXPECT_EQ(DescribeRight({auth::Access::kRead, "a", "k"}), R"(read the keys from "a" to "k")");
}

TEST(Right, ToObjectsIsOnlyForBuckets) {
  for (const std::string what : {"bucket:b", "bucket:b/2027/", "bucket:*"})
    EXPECT_EQ(DescribeRight(ParseRight("objects", what).value()), "objects " + what);
  for (const char* what : {"store:shop", "fs:home", "volume:v", "zookeeper:/", "jobs"})
    EXPECT_FALSE(ParseRight("objects", what).ok()) << what;
}

TEST(Right, HasTheKeysThatServicesAskFor) {
  EXPECT_EQ(ParseRight("read", "store:s/p")->key, auth::StoreRights("s") + "p");
  EXPECT_EQ(ParseRight("read", "bucket:b")->key, auth::BucketRights("b"));
  EXPECT_EQ(ParseRight("read", "volume:v")->key, auth::VolumeRights("v"));
  EXPECT_EQ(ParseRight("write", "volume:v")->access, auth::Access::kReadWrite);
  EXPECT_EQ(ParseRight("write", "bucket:b")->access, auth::Access::kWrite);
}

TEST(Right, ThatWouldNotDoWhatItSaysIsRefused) {
  for (const char* what :
       {"", "shop", "store:", "store:a*", "store:*/p", "bucket:b/*", "fs:home:/anna",
        "fs:home,squash", "fs:*,root_squash", "zookeeper:app", "zookeeper:/app/*", "jobs:mine"}) {
    EXPECT_FALSE(ParseRight("readwrite", what).ok()) << what;
  }
  EXPECT_FALSE(ParseRight("all", "fs:home").ok());
}

TEST(Right, ThatCanNeverMatchIsNotGranted) {
  for (const char* what :
       {"bucket:photos ", "bucket:photos/2027/\t", "bucket:Photos", "bucket:abc bucket:def",
        "bucket:abc/x bucket:def", "store:Shop", "store:files", "store:shop.1", "volume:default",
        "fs:my home", "fs:home/../anna", "zookeeper:/a//b"}) {
    EXPECT_TRUE(ParseRight("read", what).ok()) << what;  // so it can be revoked
    EXPECT_FALSE(CheckGrantable(what).ok()) << what;
  }
  for (const char* what : {"bucket:photos/My Trip/", "bucket:*", "store:default//app/", "jobs",
                           "fs:home/a b,root_squash", "fs:home/", "zookeeper:/", "zookeeper:"}) {
    EXPECT_TRUE(CheckGrantable(what).ok()) << what;
  }
}

}  // namespace
}  // namespace cairn::users
