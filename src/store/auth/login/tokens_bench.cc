// Measures tokens on one core: what every call with a token pays, and what each kind of
// token costs when it is new.
#include <benchmark/benchmark.h>

#include <memory>
#include <string>
#include <vector>

#include "src/base/allocations.h"
#include "src/base/check.h"
#include "src/store/auth/login/jwt.h"
#include "src/store/auth/login/login.h"
#include "src/store/auth/login/simple_tokens.h"
#include "src/store/auth/login/test_keys.h"
#include "src/store/auth/login/test_process.h"
#include "src/store/mvcc/store_harness.h"

namespace cairn::auth {
namespace {

constexpr env::Duration kLife = env::seconds(300);
constexpr std::string_view kSecret = "0123456789abcdef0123456789abcdef";

// Login::Verify, which every call with a token pays. The argument is the number of clients. Each has
// its own user and token, and they call in turns.
void BM_KnownToken(benchmark::State& state) {
  std::unique_ptr<Directory> directory;  // ends with the process, so before `store`
  std::unique_ptr<Login> login;
  mvcc::StoreHarness store(1);
  store.OnDeath([&] {
    login.reset();
    directory.reset();
  });
  directory = std::make_unique<Directory>(store.store());
  const auto name = [](int64_t i) { return i == 0 ? "root" : "user" + std::to_string(i); };
  mvcc::WriteTxn& txn = store.store().Begin(store.next());
  for (int64_t i = 0; i < state.range(0); ++i) {
    CHECK(directory->AddUser(txn, name(i), "", true).ok());
  }
  CHECK(directory->GrantRole(txn, kRoot, kRoot).ok());
  CHECK(directory->Enable(txn, kSecret).ok());
  txn.Commit();
  env::sim::Process& process = *store.host().process();
  login = *Login::Make(process.env(), *directory, {});
  SimpleTokens tokens(process, kLife);
  tokens.SetSecret(kSecret);
  std::vector<std::string> texts;
  for (int64_t i = 0; i < state.range(0); ++i) {
    texts.push_back(*tokens.Issue({name(i), directory->FindUser(name(i))->since}, 0));
    CHECK(login->Verify(texts.back(), "client").ok());
  }
  size_t next = 0;
  const size_t before = Allocations();
  for (auto _ : state) {
    const Result<Login::CallerPtr> caller = login->Verify(texts[next], "client");
    benchmark::DoNotOptimize(caller->get());
    if (++next == texts.size()) next = 0;
  }
  state.counters["allocations"] = benchmark::Counter(static_cast<double>(Allocations() - before),
                                                     benchmark::Counter::kAvgIterations);
}
BENCHMARK(BM_KnownToken)->Arg(1)->Arg(1000)->Arg(20'000);

void BM_NewSimpleToken(benchmark::State& state) {
  TestProcess process;
  SimpleTokens tokens(process.executor(), kLife);
  tokens.SetSecret(kSecret);
  const std::string token = *tokens.Issue({"root", 7}, 9);
  for (auto _ : state) benchmark::DoNotOptimize(tokens.Read(token));
}
BENCHMARK(BM_NewSimpleToken);

SigningKey KeyFor(std::string_view method) {
  const KeyPair pair = MakeKeys(method);
  return *SigningKey::Make(method, pair.public_key, pair.private_key);
}

void BM_NewJwt(benchmark::State& state, const char* method) {
  TestProcess process;
  Jwt tokens(process.executor(), KeyFor(method), kLife);
  const std::string token = *tokens.Issue({"root", 7}, 9);
  for (auto _ : state) benchmark::DoNotOptimize(tokens.Read(token));
}
void BM_SignJwt(benchmark::State& state, const char* method) {
  const SigningKey key = KeyFor(method);
  for (auto _ : state) benchmark::DoNotOptimize(key.Sign("text"));
}
#define CAIRN_METHOD(method)                     \
  BENCHMARK_CAPTURE(BM_NewJwt, method, #method); \
  BENCHMARK_CAPTURE(BM_SignJwt, method, #method)
CAIRN_METHOD(HS256);
CAIRN_METHOD(RS256);
CAIRN_METHOD(PS256);
CAIRN_METHOD(ES256);
CAIRN_METHOD(ES384);
CAIRN_METHOD(ES512);
CAIRN_METHOD(EdDSA);

}  // namespace
}  // namespace cairn::auth

BENCHMARK_MAIN();
