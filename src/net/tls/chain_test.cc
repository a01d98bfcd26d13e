// That OpenSSL's verdicts arrive, and each difference of Go. certificate_differential_test.py compares
// many more certificates with etcd itself.
#include "src/net/tls/chain.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <deque>
#include <map>
#include <string>
#include <vector>

namespace cairn::tls::chain_test {
namespace {

using testing::HasSubstr;
using Extensions = std::map<std::string, std::string>;  // as in OpenSSL's configuration files

struct Issued {
  KeyPtr key;
  CertificatePtr certificate;
};

class ChainTest : public testing::Test {
 protected:
  // Without an issuer it signs itself. Without extensions it is of version 1.
  const Issued* Issue(const Issued* issuer, const std::string& name, const Extensions& extensions,
                      long ends_in = 3600) {
    Issued& made =
        issued_.emplace_back(Issued{KeyPtr(EVP_EC_gen("P-256")), CertificatePtr(X509_new())});
    if (issuer == nullptr) issuer = &made;
    X509* draft = made.certificate.get();
    X509_set_version(draft, extensions.empty() ? X509_VERSION_1 : X509_VERSION_3);
    X509_NAME_add_entry_by_txt(X509_get_subject_name(draft), "CN", MBSTRING_ASC,
                               reinterpret_cast<const unsigned char*>(name.c_str()), -1, -1, 0);
    X509_set_issuer_name(draft, X509_get_subject_name(issuer->certificate.get()));
    X509_gmtime_adj(X509_getm_notBefore(draft), -7200);
    X509_gmtime_adj(X509_getm_notAfter(draft), ends_in);
    X509_set_pubkey(draft, made.key.get());
    for (const auto& [kind, value] : extensions) {
      X509_EXTENSION* extension = X509V3_EXT_nconf(nullptr, nullptr, kind.c_str(), value.c_str());
      EXPECT_NE(extension, nullptr) << kind;
      X509_add_ext(draft, extension, -1);
      X509_EXTENSION_free(extension);
    }
    X509_sign(draft, issuer->key.get(), EVP_sha256());
    made.certificate.reset(X509_dup(draft));  // as if it had been received
    return &made;
  }
  const Issued* Authority(const Issued* issuer, const std::string& name, Extensions extensions = {},
                          long ends_in = 3600) {
    extensions.emplace("basicConstraints", "CA:TRUE");
    return Issue(issuer, name, extensions, ends_in);
  }
  const Issued* Leaf(const Issued* issuer, Extensions extensions = {}) {
    extensions.emplace("subjectAltName", "DNS:m.a.example");
    return Issue(issuer, "leaf", extensions);
  }

  // "" if the chain is good.
  static std::string Verdict(const std::vector<const Issued*>& sent, const Issued* trusted,
                             bool checks_dates = true) {
    std::vector<CertificatePtr> listed;
    listed.emplace_back(X509_dup(trusted->certificate.get()));
    Authorities authorities(std::move(listed));
    std::vector<X509*> certificates(sent.size());
    for (size_t i = 0; i < sent.size(); ++i) certificates[i] = sent[i]->certificate.get();
    const std::optional<Flaw> flaw = FindChain(certificates, {authorities, {}, true, checks_dates});
    EXPECT_EQ(ERR_peek_error(), 0u);
    return flaw ? flaw->reason : "";
  }
  // Of a leaf below an intermediate authority, each with these extensions.
  std::string Through(const Extensions& of_issuer, const Extensions& of_leaf = {}) {
    const Issued* issuer = Authority(root_, "issuer", of_issuer);
    return Verdict({Leaf(issuer, of_leaf), issuer}, root_);
  }
  std::string Below(const Issued* trusted) { return Verdict({Leaf(trusted)}, trusted); }

  std::deque<Issued> issued_;
  const Issued* root_ = Authority(nullptr, "root");
};

TEST_F(ChainTest, EachSignatureCountsAndComesBeforeOtherFlaws) {
  const Issued* issuer = Authority(root_, "issuer");
  const Issued* forged = Issue(Authority(nullptr, "root"), "issuer", {}, -60);
  EXPECT_EQ(Verdict({Leaf(issuer), forged, issuer}, root_), "");
  EXPECT_THAT(Verdict({Leaf(forged), forged}, root_), HasSubstr("but with another key"));
  EXPECT_THAT(Verdict({Leaf(forged), issuer}, root_), HasSubstr("but with another key"));
}

TEST_F(ChainTest, ACertificateMayHaveItsIssuersName) {
  const Issued* next = Authority(root_, "root");
  EXPECT_EQ(Verdict({Leaf(next), next}, root_), "");
  EXPECT_EQ(Verdict({Issue(root_, "root", {})}, root_), "");
  EXPECT_NE(Verdict({Issue(nullptr, "root", {})}, root_), "");
}

TEST_F(ChainTest, DatesCountInEachPlace) {
  const Issued* old = Authority(root_, "old", {}, -60);
  EXPECT_EQ(Verdict({old}, root_), "certificate has expired");
  EXPECT_EQ(Verdict({old}, old), "certificate has expired");
  EXPECT_EQ(Verdict({Leaf(old), old}, root_), "certificate has expired");
  EXPECT_EQ(Below(old), "certificate has expired");
  EXPECT_EQ(Verdict({Leaf(old), old}, root_, /*checks_dates=*/false), "");
}

TEST_F(ChainTest, WhoIsAnAuthority) {
  EXPECT_THAT(Through({{"keyUsage", "cRLSign"}}), HasSubstr("keyUsage lacks keyCertSign"));
  EXPECT_THAT(Through({{"basicConstraints", "CA:FALSE"}}), HasSubstr("lacks basicConstraints"));
  EXPECT_THAT(Below(Issue(nullptr, "a", {{"keyUsage", "keyCertSign"}})),
              HasSubstr("lacks basicConstraints"));
  const Issued* of_version_1 = Issue(root_, "b", {});
  EXPECT_EQ(Below(of_version_1), "");
  EXPECT_THAT(Verdict({Leaf(of_version_1), of_version_1}, root_),
              HasSubstr("lacks basicConstraints"));
}

TEST_F(ChainTest, APathLengthCountsEveryAuthority) {
  const Issued* last = Authority(nullptr, "last", {{"basicConstraints", "CA:TRUE,pathlen:0"}});
  EXPECT_EQ(Below(last), "");
  for (const char* name : {"other", "last"}) {
    const Issued* issuer = Authority(last, name);
    EXPECT_THAT(Verdict({Leaf(issuer), issuer}, last), HasSubstr("path length"));
  }
}

TEST_F(ChainTest, CriticalExtensionsMustBeKnownToGo) {
  Extensions extensions = {{"subjectKeyIdentifier", "critical,01"}};
  EXPECT_EQ(Through({}, extensions), "");
  extensions.emplace("1.2.3", "critical,DER:0500");
  EXPECT_EQ(Through({}, extensions), "unhandled critical extension");
  EXPECT_EQ(Through({}, {{"nsCertType", "critical,server"}}), "unhandled critical extension");
}

TEST_F(ChainTest, NameConstraintsAreThoseOfGo) {
  const auto verdict = [&](const char* constraints, const char* names) {
    return Through({{"nameConstraints", constraints}}, {{"subjectAltName", names}});
  };
  const auto refused = HasSubstr("the name constraints of \"CN=issuer\" do not allow it");
  EXPECT_EQ(verdict("permitted;DNS:a.example", "DNS:m.a.example"), "");
  EXPECT_THAT(verdict("permitted;DNS:a.example", "DNS:b.example"), refused);
  EXPECT_THAT(verdict("excluded;DNS:m.a.example", "DNS:*.a.example"), refused);
  EXPECT_EQ(verdict("permitted;email:a.example", "email:ann@m.a.example"), "");
  EXPECT_THAT(verdict("excluded;email:a.example", "email:ann@m.a.example"), refused);
  EXPECT_THAT(verdict("permitted;email:a.example,permitted;DNS:a.example",
                      "email:ann@m.a.example,DNS:b.example"),
              refused);
  const Issued* limited = Authority(root_, "a", {{"nameConstraints", "permitted;DNS:a.example"}});
  EXPECT_EQ(Verdict({Issue(limited, "m.b.example", {})}, limited), "");
}

TEST_F(ChainTest, ADemandedPolicyMustBeThere) {
  const Extensions::value_type policy = {"certificatePolicies", "DER:3006300406022a03"};
  const Extensions demanding = {policy, {"policyConstraints", "requireExplicitPolicy:0"}};
  EXPECT_EQ(Through(demanding, {policy}), "");
  EXPECT_EQ(Through(demanding), "no explicit policy");
}

TEST_F(ChainTest, ResourcesOfRoutersDoNotCount) {
  EXPECT_EQ(Through({}, {{"sbgp-autonomousSysNum", "AS:1"}}), "");
}

}  // namespace
}  // namespace cairn::tls::chain_test
