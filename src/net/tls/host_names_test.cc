#include "src/net/tls/host_names.h"

#include <gtest/gtest.h>

#include "src/net/tls/pem.h"
#include "src/net/tls/self_signed.h"

namespace cairn::tls::host_names_test {
namespace {

CertificatePtr For(const std::string& name) {
  const KeyPair pair = MakeCertificate({.common_name = "common.example", .hosts = {name}});
  return DecodeCertificate(PemBlocksIn(pair.certificate).at(0).der);
}

TEST(HostNames, AStarStandsForTheWholeFirstLabel) {
  const CertificatePtr star = For("*.etcd");
  for (const char* host : {"m1.etcd", "M1.ETCD", "m1.etcd.", "m_1.etcd", "*.etcd"}) {
    EXPECT_TRUE(IsFor(star.get(), host)) << host;
  }
  for (const char* host : {"etcd", ".etcd", "a.m1.etcd", "m1.other", "-m.etcd", "m 1.etcd", ""}) {
    EXPECT_FALSE(IsFor(star.get(), host)) << host;
  }
  for (const char* pattern : {"m*.etcd", "*1.etcd", "m1.*", "*.*", "*", "*etcd", "*.etcd."}) {
    EXPECT_FALSE(IsFor(For(pattern).get(), "m1.etcd")) << pattern;
  }
  EXPECT_FALSE(IsFor(For("*").get(), "localhost"));
}

TEST(HostNames, OnlyTheHostMayEndInADot) {
  EXPECT_TRUE(IsFor(For("m1.etcd").get(), "m1.etcd."));
  EXPECT_TRUE(IsFor(For("m1.etcd.").get(), "m1.etcd."));
  EXPECT_FALSE(IsFor(For("m1.etcd.").get(), "m1.etcd"));
}

TEST(HostNames, TheCommonNameDoesNotCount) {
  EXPECT_FALSE(IsFor(For("10.0.0.1").get(), "common.example"));
}

TEST(HostNames, AddressesAreComparedAsNumbers) {
  EXPECT_TRUE(IsFor(For("10.0.0.1").get(), "::ffff:10.0.0.1"));
  EXPECT_TRUE(IsFor(For("::ffff:10.0.0.1").get(), "10.0.0.1"));
  EXPECT_TRUE(IsFor(For("fd00::1").get(), "[FD00:0::1]"));
  EXPECT_FALSE(IsFor(For("10.0.0.1").get(), "10.0.0.2"));
  EXPECT_FALSE(IsFor(For("*.0.0.1").get(), "10.0.0.1"));
}

}  // namespace
}  // namespace cairn::tls::host_names_test
