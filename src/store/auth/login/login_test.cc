#include "src/store/auth/login/login.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <string>

#include "src/env/sim/loops.h"
#include "src/store/auth/login/base64.h"
#include "src/store/auth/login/signing_key.h"
#include "src/store/auth/login/simple_tokens.h"
#include "src/store/mvcc/store_harness.h"

namespace cairn::auth::login_test {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Pair;

constexpr env::Duration kLife = env::seconds(300);
constexpr std::string_view kClient = "127.0.0.1:50312";

// A member with the users root and "a", whose password is "secret". Authentication is on.
class LoginTest : public ::testing::Test {
 protected:
  LoginTest() {
    h_.OnDeath([this] {
      login_.reset();
      directory_.reset();
    });
    directory_ = std::make_unique<Directory>(h_.store());
    Begin({.bcrypt_cost = kLeastBcryptCost});
    hash_ = MakeHash("secret");
    for (const char* name : {"root", "a"}) AddUser(name);
    Change([this](mvcc::WriteTxn& txn) { return directory_->GrantRole(txn, "root", "root"); });
    Enable("one secret of the cluster");
  }

  void Begin(const LoginOptions& options) {
    auto login = Login::Make(h_.host().process()->env(), *directory_, options);
    ASSERT_TRUE(login.ok()) << login.status();
    login_ = *std::move(login);
  }
  template <class F>
  void Change(F change) {
    mvcc::WriteTxn& txn = h_.store().Begin(h_.next());
    const Status status = change(txn);
    txn.Commit();
    ASSERT_TRUE(status.ok()) << status;
  }
  void AddUser(std::string_view name) {
    Change([&](mvcc::WriteTxn& txn) { return directory_->AddUser(txn, name, hash_, false); });
  }
  void DeleteUser(std::string_view name) {
    Change([&](mvcc::WriteTxn& txn) { return directory_->DeleteUser(txn, name); });
  }
  void ChangePassword(std::string_view name, std::string_view hash) {
    Change([&](mvcc::WriteTxn& txn) { return directory_->ChangePassword(txn, name, hash); });
  }
  void Enable(std::string_view secret) {
    Change([&](mvcc::WriteTxn& txn) { return directory_->Enable(txn, secret); });
  }
  void Wait(env::Duration duration) { h_.world().RunFor(duration); }

  std::string MakeHash(std::string_view password) {
    std::string hash;
    login_->HashPassword(password, [&](Result<std::string> made) { hash = *made; });
    Wait(env::seconds(1));
    return hash;
  }
  Result<std::string> LogIn(std::string_view user, std::string_view password) {
    Result<std::string> token = Status(StatusCode::kUnknown, "no answer");
    login_->LogIn(user, password, [&](Result<std::string> made) { token = std::move(made); });
    Wait(env::seconds(1));
    return token;
  }
  // kNone: it is the token of the user "a".
  Reason Verify(const std::string& token) {
    const auto caller = login_->Verify(token, kClient);
    if (caller.ok()) {
      EXPECT_EQ((*caller)->name, "a");
      EXPECT_TRUE(directory_->CheckCaller(**caller).ok());
    }
    return caller.status().reason();
  }

  std::unique_ptr<Directory> directory_;  // end with their process, so before h_
  std::unique_ptr<Login> login_;
  std::string hash_;
  mvcc::StoreHarness h_{1};
};

TEST_F(LoginTest, AStoreOnAnotherLoopGetsItsAnswersThere) {
  env::sim::Process& process = *h_.host().process();
  const auto logins = Logins::Make(process.env(), {}).value();
  const auto side = env::sim::SimLoops(process).NewLane(1);
  env::Executor& loop = side->env().executor;
  auto login = logins->For(*directory_, "other.2", loop);
  side->Start();
  std::vector<Reason> answers;
  const auto check = [&](std::string_view password) {
    login->CheckPassword("a", password, [&](const Result<Caller>& who) {
      EXPECT_TRUE(loop.IsCurrent());
      answers.push_back(who.status().reason());
    });
  };
  loop.Post([&] {
    check("secret");
    check("wrong");
  });
  Wait(env::seconds(1));
  loop.Post([&] {
    check("secret");
    login.reset();  // the store closes
  });
  Wait(env::seconds(1));
  side->Stop();
  EXPECT_THAT(answers, ElementsAre(Reason::kNone, Reason::kAuthFailed));
}

TEST_F(LoginTest, APasswordGivesATokenAndATokenTheCaller) {
  const auto token = LogIn("a", "secret");
  ASSERT_TRUE(token.ok()) << token.status();
  EXPECT_EQ(Verify(*token), Reason::kNone);
  const auto caller = login_->Verify(*token, kClient);
  EXPECT_EQ((*caller)->since, directory_->FindUser("a")->since);
  EXPECT_EQ(login_->Verify(*token, kClient)->get(), caller->get());  // from the cache
}

TEST_F(LoginTest, AUserWithoutAPasswordIsRefusedEvenIfItHasAHash) {
  Change([&](mvcc::WriteTxn& txn) { return directory_->AddUser(txn, "b", hash_, true); });
  EXPECT_EQ(LogIn("b", "secret").status().reason(), Reason::kAuthFailed);
}

TEST_F(LoginTest, ATokenThatUseHasKeptAliveFollowsAMove) {
  const std::string token = *LogIn("a", "secret");
  for (int i = 0; i < 3; ++i) {
    ASSERT_EQ(Verify(token), Reason::kNone);
    Wait(kLife / 2);
  }
  const std::string exported = login_->ExportTokens();
  Begin({});
  EXPECT_EQ(Verify(token), Reason::kInvalidAuthToken);
  login_->ImportTokens(exported);
  EXPECT_EQ(Verify(token), Reason::kNone);

  login_ = (*Logins::Make(h_.host().process()->env(), {}))
               ->For(*directory_, "other.2", *h_.host().process());
  login_->ImportTokens(exported);
  EXPECT_EQ(Verify(token), Reason::kInvalidAuthToken);
}

TEST_F(LoginTest, OnlyTheRightPassword) {
  EXPECT_EQ(LogIn("a", "Secret").status().reason(), Reason::kAuthFailed);
  EXPECT_EQ(LogIn("b", "secret").status().reason(), Reason::kAuthFailed);
  EXPECT_EQ(LogIn("", "").status().reason(), Reason::kAuthFailed);
  Change([&](mvcc::WriteTxn& txn) { return directory_->AddUser(txn, "c", "", true); });
  EXPECT_EQ(LogIn("c", "").status().reason(), Reason::kAuthFailed);
}

TEST_F(LoginTest, ATokenEndsWithItsUser) {
  const std::string token = *LogIn("a", "secret");
  DeleteUser("a");
  EXPECT_EQ(Verify(token), Reason::kInvalidAuthToken);
  AddUser("a");
  EXPECT_EQ(Verify(token), Reason::kInvalidAuthToken);
  EXPECT_EQ(Verify(*LogIn("a", "secret")), Reason::kNone);
}

TEST_F(LoginTest, ATokenEndsWithThePassword) {
  const std::string token = *LogIn("a", "secret");
  EXPECT_EQ(Verify(token), Reason::kNone);
  ChangePassword("a", MakeHash("new"));
  EXPECT_EQ(Verify(token), Reason::kInvalidAuthToken);
  EXPECT_EQ(LogIn("a", "secret").status().reason(), Reason::kAuthFailed);
  EXPECT_EQ(Verify(*LogIn("a", "new")), Reason::kNone);
}

TEST_F(LoginTest, OtherChangesDoNotEndAToken) {
  const std::string token = *LogIn("a", "secret");
  Change([this](mvcc::WriteTxn& txn) { return directory_->AddRole(txn, "r"); });
  Change([this](mvcc::WriteTxn& txn) { return directory_->GrantRole(txn, "a", "r"); });
  EXPECT_EQ(Verify(token), Reason::kNone);
}

TEST_F(LoginTest, ATokenEndsWithTheSecret) {
  const std::string token = *LogIn("a", "secret");
  EXPECT_EQ(Verify(token), Reason::kNone);
  Change([this](mvcc::WriteTxn& txn) {
    directory_->Disable(txn);
    return OkStatus();
  });
  Enable("another secret of the cluster");
  EXPECT_EQ(Verify(token), Reason::kInvalidAuthToken);
  EXPECT_EQ(Verify(*LogIn("a", "secret")), Reason::kNone);
}

TEST_F(LoginTest, UseKeepsATokenAlive) {
  const std::string used = *LogIn("a", "secret");
  const std::string idle = *LogIn("a", "secret");
  for (int i = 0; i < 5; ++i) {
    EXPECT_EQ(Verify(used), Reason::kNone);
    Wait(kLife - env::seconds(10));
  }
  EXPECT_EQ(Verify(used), Reason::kNone);
  EXPECT_EQ(Verify(idle), Reason::kInvalidAuthToken);
  Wait(kLife);
  EXPECT_EQ(Verify(used), Reason::kInvalidAuthToken);
}

// Another member has added the user already, and this one has not applied that entry.
TEST_F(LoginTest, ATokenMayKnowAUserBeforeThisMember) {
  SimpleTokens tokens(*h_.host().process(), kLife);
  tokens.SetSecret(directory_->token_secret());
  const uint64_t next = directory_->revision() + 1;
  const std::string token = *tokens.Issue({"b", next}, next);
  const auto caller = login_->Verify(token, kClient);
  ASSERT_TRUE(caller.ok()) << caller.status();
  EXPECT_EQ(**caller, (Caller{"b", next}));
  AddUser("b");
  EXPECT_TRUE(login_->Verify(token, kClient).ok());
  DeleteUser("b");
  EXPECT_EQ(login_->Verify(token, kClient).status().reason(), Reason::kInvalidAuthToken);
}

// Signatures that take 1 ms each.
class SlowTokens final : public Tokens {
 public:
  explicit SlowTokens(env::sim::Process& process) : process_(process) {}
  void SetSecret(std::string_view) override {}
  Result<std::string> Issue(const Caller&, uint64_t) override { return std::string("good"); }
  std::optional<Claims> Read(std::string_view token) const override {
    process_.Spend(std::chrono::milliseconds(1));
    if (!token.starts_with("good")) return std::nullopt;
    return Claims{.user = "a",
                  .revision = UINT64_MAX,
                  .valid_for = env::seconds(1),
                  .known_for = std::chrono::hours(1)};
  }

 private:
  env::sim::Process& process_;
};

TEST_F(LoginTest, InvalidTokensOfStrangersTakeLittleTime) {
  env::sim::Process& process = *h_.host().process();
  login_ = std::make_unique<Login>(process, *directory_, LoginOptions{},
                                   std::make_unique<SlowTokens>(process));
  std::map<Reason, int> good;
  std::map<StatusCode, int> bad;
  const auto ask = [&](const std::string& token) {
    return login_->Verify(token, kClient).status();
  };
  process.Post([&] { ++good[ask("good").reason()]; });
  Wait(env::seconds(2));
  for (int i = 0; i < 1000; ++i) {
    process.Post([&, i] {
      for (int j = 0; j < 10; ++j) ++bad[ask(std::to_string(i) + "." + std::to_string(j)).code()];
      ++good[ask("good").reason()];
    });
    Wait(std::chrono::milliseconds(10));
  }
  EXPECT_THAT(good, ElementsAre(Pair(Reason::kNone, 1001))) << "also when it is read again";
  EXPECT_GT(bad[StatusCode::kUnauthenticated], 500);
  EXPECT_LT(bad[StatusCode::kUnauthenticated], 1100);
  EXPECT_GT(bad[StatusCode::kUnavailable], 8000);
  StatusCode late = StatusCode::kOk;
  Wait(env::seconds(1));
  process.Post([&] { late = ask("good, but new").code(); });
  Wait(env::seconds(1));
  EXPECT_EQ(late, StatusCode::kOk);
}

TEST_F(LoginTest, AFloodOfInvalidTokensKeepsNobodyElseOut) {
  env::sim::Process& process = *h_.host().process();
  login_ = std::make_unique<Login>(process, *directory_, LoginOptions{},
                                   std::make_unique<SlowTokens>(process));
  const auto ask = [&](const std::string& token, const std::string& connection) {
    return login_->Verify(token, connection).status().code();
  };
  std::map<StatusCode, int> good;
  env::Duration spent{0};
  for (int i = 0; i < 1000; ++i) {
    process.Post([&, i] {
      const env::Time began = process.NowExact();
      for (int j = 0; j < 10; ++j) {
        ask("bad " + std::to_string(10 * i + j), "10.0.0.1:" + std::to_string(j));
      }
      spent += process.NowExact() - began;
      if (i % 10 == 0) ++good[ask("good " + std::to_string(i), "10.0.0.2:1")];
    });
    Wait(std::chrono::milliseconds(10));
  }
  EXPECT_THAT(good, ElementsAre(Pair(StatusCode::kOk, 100)));
  EXPECT_LT(spent, std::chrono::milliseconds(1100));
}

TEST_F(LoginTest, InvalidTokensGetNoMoreTimeByAskingManyStores) {
  env::sim::Process& process = *h_.host().process();
  const auto throttle = std::make_shared<TokenThrottle>();
  int checked = 0;
  process.Post([&] {
    for (int store = 0; store < 100; ++store) {
      Login login(process, *directory_, {}, std::make_unique<SlowTokens>(process), nullptr,
                  std::to_string(store), throttle);
      if (login.Verify("bad", kClient).status().code() == StatusCode::kUnauthenticated) ++checked;
    }
  });
  Wait(env::seconds(1));
  EXPECT_TRUE(checked > 0 && checked < 20) << checked;
}

// Many logins of one user must not end the tokens of others. Their age since the last use is only
// known to the cache.
TEST_F(LoginTest, ManyTokensOfOneUserDoNotEndThoseOfOthers) {
  AddUser("b");
  Begin({.most_tokens = 100});
  SimpleTokens tokens(*h_.host().process(), kLife);
  tokens.SetSecret(directory_->token_secret());
  const auto issue = [&](const std::string& name) {
    return *tokens.Issue({name, directory_->FindUser(name)->since}, directory_->revision());
  };
  const std::string token = issue("a");
  for (int i = 0; i < 5; ++i) {
    EXPECT_EQ(Verify(token), Reason::kNone);
    for (int j = 0; j < 200; ++j) EXPECT_TRUE(login_->Verify(issue("b"), kClient).ok());
    Wait(kLife - env::seconds(10));
  }
  EXPECT_EQ(Verify(token), Reason::kNone);
}

class JwtLoginTest : public LoginTest {
 protected:
  JwtLoginTest() {
    env::FileSystem& files = h_.host().process()->env().files;
    EXPECT_TRUE(env::ReplaceFile(files, "/jwt.key", "shared").ok());
    Begin({.jwt = JwtOptions{.sign_method = "HS256", .private_key_file = "/jwt.key"},
           .bcrypt_cost = kLeastBcryptCost});
  }
  // A token of another program.
  std::string Sign(uint64_t revision) {
    const SigningKey key = *SigningKey::Make("HS256", "", "shared");
    const std::string text =
        ToBase64(R"({"alg":"HS256"})") + "." +
        ToBase64(R"({"username":"a","revision":)" + std::to_string(revision) + "}");
    return text + "." + ToBase64(key.Sign(text));
  }
};

TEST_F(JwtLoginTest, EndsWithItsLifeAndItsUser) {
  const std::string token = *LogIn("a", "secret");
  EXPECT_EQ(Verify(token), Reason::kNone);
  Change([this](mvcc::WriteTxn& txn) { return directory_->AddRole(txn, "r"); });
  EXPECT_EQ(Verify(token), Reason::kNone);
  Wait(kLife / 2);
  EXPECT_EQ(Verify(token), Reason::kNone);
  Wait(kLife / 2);  // use does not help
  EXPECT_EQ(Verify(token), Reason::kInvalidAuthToken);

  const std::string second = *LogIn("a", "secret");
  DeleteUser("a");
  EXPECT_EQ(Verify(second), Reason::kInvalidAuthToken);
}

TEST_F(JwtLoginTest, TheRevisionCountsInTokensOfOthers) {
  const std::string old = Sign(directory_->revision() - 1);
  const std::string present = Sign(directory_->revision());
  const std::string lasting = Sign(9007199254740991);
  EXPECT_EQ(Verify(old), Reason::kOldAuthRevision);
  EXPECT_EQ(Verify(present), Reason::kNone);
  EXPECT_EQ(Verify(lasting), Reason::kNone);
  Change([this](mvcc::WriteTxn& txn) { return directory_->AddRole(txn, "r"); });
  EXPECT_EQ(Verify(present), Reason::kOldAuthRevision);
  EXPECT_EQ(Verify(lasting), Reason::kNone);
}

TEST_F(JwtLoginTest, BadKeysAreNamed) {
  const auto error = [this](const JwtOptions& jwt) {
    return Login::Make(h_.host().process()->env(), *directory_, {.jwt = jwt}).status().message();
  };
  EXPECT_THAT(error({.sign_method = "RS256", .public_key_file = "/none"}), HasSubstr("pub-key"));
  EXPECT_THAT(error({.sign_method = "RS256", .private_key_file = "/jwt.key"}),
              HasSubstr("--auth-token: the private key is not in PEM format"));
}

}  // namespace
}  // namespace cairn::auth::login_test
