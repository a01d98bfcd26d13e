#include "src/services/users/right.h"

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

}  // namespace
}  // namespace cairn::users
