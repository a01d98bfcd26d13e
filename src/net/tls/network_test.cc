#include "src/net/tls/network.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <stdlib.h>

#include <algorithm>
#include <atomic>
#include <filesystem>
#include <fstream>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "src/base/audit.h"
#include "src/base/log.h"
#include "src/env/posix/real_env.h"
#include "src/env/posix/test_loop.h"
#include "src/net/tls/keys.h"
#include "src/net/tls/openssl.h"
#include "src/net/tls/self_signed.h"
#include "src/net/tls/test_end.h"

namespace cairn::tls::network_test {
namespace {

using env::posix::TurnUntil;
using testing::AllOf;
using testing::HasSubstr;

constexpr env::Duration kDay = std::chrono::hours(24);

// All connections of these tests come from 127.0.0.1.
constexpr Resolver kResolver = {
    [](const std::string& host) {
      return std::vector<std::string>{"::1", host == "here.example" ? "127.0.0.1" : "10.0.0.1"};
    },
    [](const std::string&) { return std::string("M1.pods.example"); }};

class TlsTest : public testing::Test {
 protected:
  TlsTest() {
    std::string pattern = testing::TempDir() + "cairn-tls-XXXXXX";
    folder_ = ::mkdtemp(pattern.data());
    authority_ = MakeCertificate({.common_name = "test CA", .ends_in = kDay, .authority = true});
    Save("ca", authority_);
    Save("server", Signed("server"));
    Save("client", Signed("client"));
    log::SetSink(
        [this](log::Level, std::string_view message, std::span<const log::Field> fields) {
          log_ += message;
          for (const log::Field& field : fields) {
            log_ += " " + std::string(field.key) + "=" + field.value;
          }
          log_ += "\n";
        },
        log::Level::kInfo);
  }
  ~TlsTest() override {
    log::SetSink(nullptr, log::Level::kWarn);
    std::filesystem::remove_all(folder_);
  }

  KeyPair Signed(const std::string& name, env::Duration ends_in = kDay) const {
    return MakeCertificate({.common_name = name,
                            .hosts = {name + ".example", "127.0.0.1"},
                            .begins_in = -kDay,
                            .ends_in = ends_in},
                           &authority_);
  }
  std::string Path(const std::string& name) const { return folder_ + "/" + name; }
  void Write(const std::string& name, const std::string& text) const {
    std::ofstream(Path(name), std::ios::trunc) << text;
  }
  void Save(const std::string& name, const KeyPair& pair) const {
    Write(name + ".pem", pair.certificate);
    Write(name + ".key", pair.key);
  }

  Settings Using(const std::string& name) const {
    Settings settings;
    settings.cert_file = Path(name + ".pem");
    settings.key_file = Path(name + ".key");
    settings.ca_file = Path("ca.pem");
    settings.protocols = {"test"};
    return settings;
  }

  void Serve(const Settings& settings, const Limits& limits = {}) {
    server_.stream.reset();
    listener_.reset();
    auto network = Wrap(real_.env(), settings, limits, kResolver);
    ASSERT_TRUE(network.ok()) << network.status().message();
    server_network_ = *std::move(network);
    Listen();
  }
  void Listen() {
    auto listener =
        server_network_->Listen({"tls:127.0.0.1:0"}, [this](std::unique_ptr<env::Stream> stream) {
          server_.Begin(std::move(stream));
          server_.Send();
        });
    ASSERT_TRUE(listener.ok()) << listener.status().message();
    listener_ = *std::move(listener);
  }
  void Dial(const Settings& settings, const Limits& limits = {}) {
    client_.stream.reset();
    auto network = Wrap(real_.env(), settings, limits);
    ASSERT_TRUE(network.ok()) << network.status().message();
    client_network_ = *std::move(network);
    client_.Begin(client_network_->Connect(listener_->BoundTo()));
  }
  std::string PlainAddress() const { return listener_->BoundTo().text.substr(kPrefix.size()); }
  template <class Condition>
  bool Until(Condition condition) {
    return TurnUntil(real_.loop(), condition);
  }
  // Both sides end, because one of them refuses the other.
  void ExpectRefusal() {
    ASSERT_TRUE(Until([&] { return client_.closed; }));
    EXPECT_FALSE(client_.why.ok());
    EXPECT_EQ(server_.stream, nullptr);
  }

  std::string folder_;
  KeyPair authority_;
  std::string log_;
  env::posix::RealEnv real_;
  std::unique_ptr<env::Network> server_network_;
  std::unique_ptr<env::Network> client_network_;
  std::unique_ptr<env::Listener> listener_;
  End server_;
  End client_;
};

struct AuditCounter final : audit::Sink {
  AuditCounter() { audit::sink = this; }
  ~AuditCounter() { audit::sink = nullptr; }
  void Write(audit::Kind /*kind*/, const audit::Event& /*event*/) override { ++lines; }

  int lines = 0;
};

TEST_F(TlsTest, TheSourceOfAConnectionIsComparedWithItsCertificate) {
  AuditCounter audited;
  const std::vector<std::pair<std::vector<std::string>, bool>> cases = {
      {{}, false},
      {{"127.0.0.1"}, true},
      {{"10.0.0.1"}, false},
      {{"10.0.0.1", "there.example", "here.example"}, true},
      {{"there.example"}, false},
      {{"m1.pods.example"}, true},
      {{"*.example"}, true},
      {{"*.ods.example"}, false}};
  for (const auto& [hosts, fits] : cases) {
    Save("client",
         MakeCertificate({.common_name = "m", .hosts = hosts, .ends_in = kDay}, &authority_));
    const char* const why = hosts.empty() ? "it is a client's" : "shown from 127.0.0.1";
    for (const WrongSource rule : {WrongSource::kAccept, WrongSource::kRefuse}) {
      SCOPED_TRACE(testing::PrintToString(hosts) + std::to_string(static_cast<int>(rule)));
      server_ = {};
      client_ = {};
      log_.clear();
      Settings settings = Using("server");
      settings.wrong_source = rule;
      Serve(settings);
      client_.to_send = "early";
      Dial(Using("client"));
      client_.Send();
      if (!fits && rule != WrongSource::kAccept) {
        ASSERT_TRUE(Until([&] { return !log_.empty(); }));
        EXPECT_THAT(log_, AllOf(HasSubstr(why), HasSubstr("--peer-skip-client")));
      }
      const bool refused = !fits && rule == WrongSource::kRefuse;
      ASSERT_TRUE(Until([&] { return refused ? client_.closed : server_.data == "early"; }));
      EXPECT_EQ(server_.stream == nullptr, refused);
      EXPECT_EQ(log_.empty(), fits || rule == WrongSource::kAccept);
      EXPECT_EQ(std::exchange(audited.lines, 0), refused ? 1 : 0);
    }
  }
}

TEST_F(TlsTest, CarriesBytesBothWaysInEachVersion) {
  for (const Version version : {Version::kTls12, Version::kTls13}) {
    SCOPED_TRACE(static_cast<int>(version));
    server_ = {};
    client_ = {};
    server_.to_send = Noise(2 << 20);
    client_.to_send = Noise(1 << 20);
    // So that the keys change many times.
    const Limits limits{.bytes_per_key = 100'000};
    Settings settings = Using("server");
    settings.max_version = version;
    Serve(settings, limits);
    settings = Using("client");
    settings.min_version = version;
    Dial(settings, limits);
    client_.Send();
    ASSERT_TRUE(Until([&] {
      return client_.data.size() >= server_.to_send.size() &&
             server_.data.size() >= client_.to_send.size();
    }));
    EXPECT_TRUE(client_.connected);
    EXPECT_TRUE(client_.data == server_.to_send);
    EXPECT_TRUE(server_.data == client_.to_send);
  }
}

TEST_F(TlsTest, WhatWasTakenArrivesAfterTheStreamIsGone) {
  server_.to_send = Noise(4 << 20);
  Serve(Using("server"));
  Dial(Using("client"));
  ASSERT_TRUE(Until([&] { return server_.sent == server_.to_send.size(); }));
  server_.stream.reset();
  ASSERT_TRUE(Until([&] { return client_.closed; }));
  EXPECT_TRUE(client_.why.ok()) << client_.why.message();
  EXPECT_TRUE(client_.data == server_.to_send);
}

TEST_F(TlsTest, APausedReaderGetsNothingAndLaterEverything) {
  server_.to_send = Noise(6 << 20);
  Serve(Using("server"));
  Dial(Using("client"));
  ASSERT_TRUE(Until([&] { return client_.data.size() > 100'000; }));
  client_.stream->SetReading(false);
  const size_t before = client_.data.size();
  for (int i = 0; i < 20; ++i) real_.loop().RunTurn(env::milliseconds(1));
  EXPECT_EQ(client_.data.size(), before);
  EXPECT_LT(server_.sent, server_.to_send.size());
  client_.stream->SetReading(true);
  ASSERT_TRUE(Until([&] { return client_.data.size() == server_.to_send.size(); }));
  EXPECT_TRUE(client_.data == server_.to_send);
}

TEST_F(TlsTest, AClientWithoutACertificateIsRefused) {
  Serve(Using("server"));
  Settings settings;
  settings.ca_file = Path("ca.pem");
  // More than the server reads before it refuses. The client must learn the reason nevertheless.
  client_.to_send = Noise(4 << 20);
  Dial(settings);
  client_.Send();
  ExpectRefusal();
  EXPECT_THAT(client_.why.message(), HasSubstr("certificate required"));
  EXPECT_THAT(log_, AllOf(HasSubstr("refused a certificate"), HasSubstr("reason=none was given"),
                          HasSubstr("flag=--trusted-ca-file")));
}

TEST_F(TlsTest, TheAlertForAMissingCertificateNamesItInTls12Too) {
  Serve(Using("server"));
  Settings settings;
  settings.ca_file = Path("ca.pem");
  settings.max_version = Version::kTls12;
  Dial(settings);
  ExpectRefusal();
  EXPECT_THAT(client_.why.message(), HasSubstr("alert bad certificate"));
}

TEST_F(TlsTest, ACertificateOfAnotherAuthorityIsRefused) {
  Serve(Using("server"));
  Save("stranger", MakeCertificate({.common_name = "stranger", .ends_in = kDay}));
  Dial(Using("stranger"));
  ExpectRefusal();
  EXPECT_THAT(log_, AllOf(HasSubstr("subject=CN=stranger,O=cairn"), HasSubstr("reason=self-signed"),
                          HasSubstr("flag=--trusted-ca-file")));
}

TEST_F(TlsTest, AnExpiredCertificateIsRefused) {
  Serve(Using("server"));
  Save("old", Signed("old", -std::chrono::hours(1)));
  Dial(Using("old"));
  ExpectRefusal();
  EXPECT_THAT(log_, AllOf(HasSubstr("subject=CN=old"), HasSubstr("certificate has expired")));
}

TEST_F(TlsTest, TheServersCertificateMustNameTheAddress) {
  Save("server", MakeCertificate({.common_name = "127.0.0.1", .hosts = {"a.b"}, .ends_in = kDay},
                                 &authority_));
  Serve(Using("server"));
  Dial(Using("client"));
  ExpectRefusal();
  EXPECT_THAT(client_.why.message(), HasSubstr("IP address mismatch"));
}

// Connects as a program that keeps its sessions, in a thread of its own.
class ResumingClient {
 public:
  ResumingClient(const std::string& cert_file, const std::string& key_file)
      : context_(SSL_CTX_new(TLS_client_method())) {
    SSL_CTX_use_certificate_file(context_.get(), cert_file.c_str(), SSL_FILETYPE_PEM);
    SSL_CTX_use_PrivateKey_file(context_.get(), key_file.c_str(), SSL_FILETYPE_PEM);
  }
  ~ResumingClient() { SSL_SESSION_free(session_); }
  ResumingClient(const ResumingClient&) = delete;
  ResumingClient& operator=(const ResumingClient&) = delete;

  // Whether the session was resumed. The server must send a byte, or close.
  bool Connect(env::posix::Loop& loop, const std::string& address) {
    std::atomic<bool> done = false;
    bool resumed = false;
    std::thread thread([&] {
      const SslPtr ssl(SSL_new(context_.get()));
      BIO* bio = BIO_new_connect(address.c_str());
      SSL_set_bio(ssl.get(), bio, bio);
      if (session_ != nullptr) SSL_set_session(ssl.get(), session_);
      char byte;
      if (SSL_connect(ssl.get()) == 1) SSL_read(ssl.get(), &byte, 1);  // tickets come before it
      resumed = SSL_session_reused(ssl.get()) == 1;
      SSL_SESSION_free(std::exchange(session_, SSL_get1_session(ssl.get())));
      SSL_shutdown(ssl.get());
      done = true;
    });
    EXPECT_TRUE(TurnUntil(loop, [&] { return done.load(); }));
    thread.join();
    return resumed;
  }

 private:
  SslContextPtr context_;
  SSL_SESSION* session_ = nullptr;
};

TEST_F(TlsTest, TheLoopsOfAPortShareTheirFilesAndTickets) {
  Serve(Using("server"));
  ResumingClient client(Path("client.pem"), Path("client.key"));
  server_.to_send = "x";
  EXPECT_FALSE(client.Connect(real_.loop(), PlainAddress()));
  server_ = {};
  listener_.reset();

  Write("server.key", "being replaced");
  const std::unique_ptr<env::Network> first = std::move(server_network_);
  server_network_ = WrapLike(*first, real_.env(), {});
  Listen();
  server_.to_send = "x";
  EXPECT_TRUE(client.Connect(real_.loop(), PlainAddress()));
}

TEST_F(TlsTest, AResumedSessionKeepsTheCertificateUntilItExpires) {
  for (const Version version : {Version::kTls12, Version::kTls13}) {
    SCOPED_TRACE(static_cast<int>(version));
    Settings settings = Using("server");
    settings.client_cert_auth = true;
    settings.max_version = version;
    Serve(settings);
    ResumingClient client(Path("client.pem"), Path("client.key"));
    for (const bool again : {false, true}) {
      server_ = {};
      server_.to_send = "x";
      EXPECT_EQ(client.Connect(real_.loop(), PlainAddress()), again);
      ASSERT_NE(server_.stream, nullptr);
      EXPECT_EQ(server_.stream->PeerCommonName(), "client");
    }
  }
  // Its end is rounded to seconds, and the first handshake must come before that.
  Save("short", Signed("short", env::seconds(4)));
  const env::Time expired = real_.loop().NowExact() + env::seconds(5);
  ResumingClient client(Path("short.pem"), Path("short.key"));
  server_ = {};
  server_.to_send = "x";
  EXPECT_FALSE(client.Connect(real_.loop(), PlainAddress()));
  ASSERT_NE(server_.stream, nullptr);
  server_ = {};
  ASSERT_TRUE(Until([&] { return real_.loop().NowExact() >= expired; }));
  EXPECT_TRUE(client.Connect(real_.loop(), PlainAddress()));
  EXPECT_EQ(server_.stream, nullptr);
  EXPECT_THAT(log_, AllOf(HasSubstr("subject=CN=short"), HasSubstr("certificate has expired")));
}

TEST_F(TlsTest, ARevokedKeyCannotResumeItsSession) {
  Serve(Using("server"));
  ResumingClient client(Path("client.pem"), Path("client.key"));
  for (const bool again : {false, true}) {
    server_ = {};
    server_.to_send = "x";
    EXPECT_EQ(client.Connect(real_.loop(), PlainAddress()), again);
  }
  Write("ca.pem.revoked", KeyId(*env::ReadWholeFile(real_.env().files, Path("client.key"))));
  ASSERT_TRUE(Until([&] { return log_.find("using changed") != std::string::npos; }));
  server_ = {};
  EXPECT_FALSE(client.Connect(real_.loop(), PlainAddress()));
  EXPECT_EQ(server_.stream, nullptr);
  EXPECT_THAT(log_, HasSubstr("its key is revoked"));
}

// A cluster with --trusted-ca-file alone may have certificates named "root" that are no user's.
TEST_F(TlsTest, ACertificateIsAUserOnlyWithClientCertAuth) {
  Settings settings = Using("server");
  for (const bool auth : {false, true}) {
    settings.client_cert_auth = auth;
    server_ = {};
    client_ = {};
    Serve(settings);
    Dial(Using("client"));
    ASSERT_TRUE(Until([&] { return server_.stream != nullptr; }));
    EXPECT_EQ(server_.stream->PeerCommonName(), auth ? "client" : "");
    EXPECT_TRUE(server_.stream->IsEncrypted());
  }
}

TEST_F(TlsTest, NamesAreRestricted) {
  Settings settings = Using("server");
  settings.peers = true;
  settings.allowed_common_names = {"m1", "m2"};
  Serve(settings);
  Dial(Using("client"));
  ExpectRefusal();
  EXPECT_THAT(log_, HasSubstr("flag=--peer-cert-allowed-cn"));
  EXPECT_THAT(client_.why.message(),
              AllOf(HasSubstr("alert bad certificate"), HasSubstr("refuses our certificate")));
  log_.clear();
  client_ = {};
  settings = Using("server");
  settings.allowed_host_names = {"x.example", ".example"};
  Serve(settings);
  Dial(Using("client"));
  ExpectRefusal();
  EXPECT_THAT(log_, HasSubstr("flag=--client-cert-allowed-hostname"));
  client_ = {};
  settings.allowed_host_names = {"x.example", "client.example"};
  Serve(settings);
  Dial(Using("client"));
  EXPECT_TRUE(Until([&] { return server_.stream != nullptr; }));
}

TEST_F(TlsTest, PlainTextIsNamedAsSuch) {
  Serve(Using("server"));
  client_.Begin(real_.env().network.Connect({PlainAddress()}));
  ASSERT_TRUE(Until([&] { return client_.connected; }));
  client_.to_send = "GET /health HTTP/1.1\r\n\r\n";
  client_.Send();
  ASSERT_TRUE(Until([&] { return client_.closed; }));
  EXPECT_THAT(log_, HasSubstr("the other side speaks no TLS"));

  client_ = {};
  auto plain = real_.env().network.Listen(
      {"127.0.0.1:0"}, [this](std::unique_ptr<env::Stream> s) { server_.Begin(std::move(s)); });
  ASSERT_TRUE(plain.ok());
  server_.to_send = "HTTP/1.1 400 Bad Request\r\n\r\n";
  listener_.reset();
  auto network = Wrap(real_.env(), Using("client"));
  client_network_ = *std::move(network);
  client_.Begin(client_network_->Connect({"tls:" + (*plain)->BoundTo().text}));
  ASSERT_TRUE(Until([&] { return server_.stream != nullptr; }));
  server_.Send();
  ASSERT_TRUE(Until([&] { return client_.closed; }));
  EXPECT_THAT(client_.why.message(), HasSubstr("the other side speaks no TLS"));
}

TEST_F(TlsTest, AHealthCheckThatOnlyConnectsIsNotLogged) {
  Serve(Using("server"));
  client_.Begin(real_.env().network.Connect({PlainAddress()}));
  ASSERT_TRUE(Until([&] { return client_.connected; }));
  client_.stream.reset();
  client_ = {};
  Dial(Using("client"));
  ASSERT_TRUE(Until([&] { return server_.stream != nullptr; }));
  EXPECT_EQ(log_, "");
}

TEST_F(TlsTest, SilentClientsAreDropped) {
  Serve(Using("server"), {.handshakes = 2, .handshake_timeout = env::milliseconds(300)});
  std::vector<std::unique_ptr<End>> silent;
  for (int i = 0; i < 3; ++i) {
    silent.push_back(std::make_unique<End>());
    silent.back()->Begin(real_.env().network.Connect({PlainAddress()}));
  }
  ASSERT_TRUE(Until([&] { return !log_.empty(); }));
  EXPECT_THAT(log_, HasSubstr("too many TLS handshakes"));
  EXPECT_TRUE(Until(
      [&] { return std::ranges::all_of(silent, [](const auto& end) { return end->closed; }); }));
  Dial(Using("client"));
  EXPECT_TRUE(Until([&] { return server_.stream != nullptr; }));
}

TEST_F(TlsTest, ChangedFilesAreUsedWithoutARestart) {
  Serve(Using("server"));
  const KeyPair other = MakeCertificate({.common_name = "B", .ends_in = kDay, .authority = true});
  const auto wait = [&] {
    const env::Time end = real_.loop().NowExact() + env::milliseconds(1100);
    TurnUntil(real_.loop(), [&] { return real_.loop().NowExact() >= end; });
  };
  // The new key without its certificate: the old pair stays.
  const KeyPair next =
      MakeCertificate({.common_name = "next", .hosts = {"127.0.0.1"}, .ends_in = kDay}, &other);
  Write("server.key", next.key);
  wait();
  Dial(Using("client"));
  ASSERT_TRUE(Until([&] { return server_.stream != nullptr; }));
  EXPECT_THAT(log_, HasSubstr("the earlier ones stay in use"));

  Write("server.pem", next.certificate);
  Write("ca.pem", other.certificate);
  wait();
  server_ = {};
  client_ = {};
  Dial(Using("client"));  // it is of the first authority
  ExpectRefusal();
  Save("client2", MakeCertificate({.common_name = "c2", .ends_in = kDay}, &other));
  client_ = {};
  Dial(Using("client2"));
  EXPECT_TRUE(Until([&] { return server_.stream != nullptr; }));
  EXPECT_THAT(log_, HasSubstr("using changed certificate files"));
}

TEST_F(TlsTest, RevokedCertificatesAreRefused) {
  const BioPtr certificate_text(BIO_new_file(Path("client.pem").c_str(), "r"));
  const CertificatePtr client(PEM_read_bio_X509(certificate_text.get(), nullptr, nullptr, nullptr));
  const RevocationListPtr list(X509_CRL_new());
  X509_CRL_set_version(list.get(), 1);
  ASN1_TIME* now = X509_gmtime_adj(nullptr, 0);
  X509_CRL_set1_lastUpdate(list.get(), now);
  X509_REVOKED* entry = X509_REVOKED_new();
  X509_REVOKED_set_serialNumber(entry, X509_get_serialNumber(client.get()));
  X509_REVOKED_set_revocationDate(entry, now);
  X509_CRL_add0_revoked(list.get(), entry);
  ASN1_TIME_free(now);
  const BioPtr key_text(BIO_new_file(Path("ca.key").c_str(), "r"));
  const KeyPtr key(PEM_read_bio_PrivateKey(key_text.get(), nullptr, nullptr, nullptr));
  X509_CRL_set_issuer_name(list.get(), X509_get_issuer_name(client.get()));
  ASSERT_GT(X509_CRL_sign(list.get(), key.get(), EVP_sha256()), 0);
  for (const bool pem : {true, false}) {
    log_.clear();
    client_ = {};
    {
      const BioPtr out(BIO_new_file(Path("crl").c_str(), "w"));
      if (pem) {
        PEM_write_bio_X509_CRL(out.get(), list.get());
      } else {
        i2d_X509_CRL_bio(out.get(), list.get());
      }
    }
    Settings settings = Using("server");
    settings.crl_file = Path("crl");
    Serve(settings);
    Dial(Using("client"));
    ExpectRefusal();
    EXPECT_THAT(log_, AllOf(HasSubstr("certificate is revoked"), HasSubstr("--client-crl-file")));
  }
}

TEST_F(TlsTest, OwnCertificatesAreMadeAgainWhenTheyHaveExpired) {
  Settings settings;
  settings.self_signed = true;
  settings.cert_file = Path("own/cert.pem");
  settings.key_file = Path("own/key.pem");
  settings.own_hosts = {"127.0.0.1"};
  const auto made = [&](env::Duration validity) {
    settings.own_validity = validity;
    const size_t before = log_.size();
    EXPECT_TRUE(Wrap(real_.env(), settings).ok());
    return log_.find("made a certificate", before) != std::string::npos;
  };
  EXPECT_TRUE(made(-kDay));
  EXPECT_TRUE(made(kDay));
  EXPECT_FALSE(made(kDay));
  // What a crash may leave.
  for (const auto& [path, text] : std::vector<std::pair<std::string, std::string>>{
           {settings.cert_file, ""},
           {settings.key_file, authority_.key.substr(0, 60)},
           {settings.key_file, authority_.key}}) {
    ASSERT_TRUE(env::ReplaceFile(real_.env().files, path, text).ok());
    EXPECT_TRUE(made(kDay));
  }
  Serve(settings);
  Dial(settings);
  EXPECT_TRUE(Until([&] { return client_.connected; }));
  EXPECT_EQ(client_.stream->PeerCommonName(), "") << "nobody has verified it";
}

TEST_F(TlsTest, ErrorsNameTheFlagAndTheFile) {
  Settings settings = Using("server");
  settings.key_file = Path("client.key");
  EXPECT_THAT(Wrap(real_.env(), settings).status().message(),
              AllOf(HasSubstr("--key-file"), HasSubstr("does not belong")));
  const KeyPtr rsa(EVP_RSA_gen(1024));
  const BioPtr rsa_text(BIO_new(BIO_s_mem()));
  PEM_write_bio_PrivateKey(rsa_text.get(), rsa.get(), nullptr, nullptr, 0, nullptr, nullptr);
  Write("client.key", TextIn(rsa_text));  // of another type than the certificate's
  EXPECT_THAT(Wrap(real_.env(), settings).status().message(), HasSubstr("does not belong"));
  settings.key_file = Path("none");
  settings.peers = true;
  EXPECT_THAT(Wrap(real_.env(), settings).status().message(),
              AllOf(HasSubstr("--peer-key-file"), HasSubstr("none")));
  Settings dialler;
  const auto network = Wrap(real_.env(), dialler);
  ASSERT_TRUE(network.ok());
  EXPECT_FALSE((*network)->Listen({"tls:127.0.0.1:0"}, [](auto) {}).ok());
}

}  // namespace
}  // namespace cairn::tls::network_test
