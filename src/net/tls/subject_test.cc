#include "src/net/tls/subject.h"

#include <gtest/gtest.h>

namespace cairn::tls::subject_test {
namespace {

struct Example {
  const char* der;  // in hexadecimal
  const char* java;
};

// What X500Principal.getName of Java 17 returns, except for the last two. It loses their letters.
constexpr Example kExamples[] = {
    {"30163114301206035504030c0b612c3d2b3c3e233b225c62", R"(CN=a\,\=\+\<\>\#\;\"\\b)"},
    {"30123110300e06035504030c0720206120622020", R"(CN=\ \ a b\ \ )"},
    {"300e310c300a06035504030c03202020", R"(CN=\ \ \ )"},
    {"30123110300e06035504030c070d610d0a09620d", "CN=\\\ra\r\n\tb\\\r"},
    {"300e310c300a06035504030c03610062", R"(CN=a\00b)"},
    {"30193117301506035504030c0e4ac3bc7267656e20e697a5e69cac", "CN=Jürgen 日本"},
    {"30133111300f06035504031c080000004a000000fc", "CN=#1c080000004a000000fc"},
    {"300e310c300a06035504031603614062", "CN=a@b"},
    {"300d310b3009060355040312023132", "CN=#12023132"},
    {"300b3109300706035504030c00", "CN="},
    {"30163114301206092a864886f70d01090116056140622e63", "1.2.840.113549.1.9.1=#16056140622e63"},
    {"3023310b30090603550406130244453114300806035504030c01613008060355040a0c0162", "CN=a+O=b,C=DE"},
    {"3070310a30080603550404130178310a30080603550405130178310a30080603550407130178310a300806035504"
     "08130178310a30080603550409130178310a3008060355040b13017831133011060a0992268993f22c6401191603"
     "6f72673111300f060a0992268993f22c6401010c0175",
     "UID=u,DC=org,OU=x,STREET=x,ST=x,L=x,2.5.4.5=#130178,2.5.4.4=#130178"},
    {"3011310f300d060355040314064afc7267656e", "CN=Jürgen"},
    {"300f310d300b06035504031e04004a00fc", "CN=Jü"},
};

TEST(Subject, IsWrittenAsByJavaAndAsByOpenssl) {
  for (const Example& example : kExamples) {
    long size = 0;
    unsigned char* der = OPENSSL_hexstr2buf(example.der, &size);
    const unsigned char* at = der;
    const std::unique_ptr<X509_NAME, Freer<X509_NAME_free>> name(d2i_X509_NAME(nullptr, &at, size));
    OPENSSL_free(der);
    ASSERT_NE(name, nullptr) << example.der;
    EXPECT_EQ(JavaForm(name.get()), example.java);
    const BioPtr text(BIO_new(BIO_s_mem()));
    X509_NAME_print_ex(text.get(), name.get(), 0, XN_FLAG_RFC2253 & ~ASN1_STRFLGS_ESC_MSB);
    EXPECT_EQ(OpensslForm(example.java), TextIn(text));
  }
}

TEST(Subject, AMalformedOneHasNoOtherForm) {
  for (const char* text : {"", "app", "WHAT=a", "CN=#ff", "CN=a,,"}) {
    EXPECT_EQ(OpensslForm(text), "") << text;
  }
}

}  // namespace
}  // namespace cairn::tls::subject_test
