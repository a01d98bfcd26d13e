#include "src/operations/trust/check_protocol.h"

#include <memory>

#include "src/services/frontend/config/address.h"

namespace cairn::pki {
namespace {

// A lost SYN is sent again after 1 s and after 3 s.
constexpr env::Duration kDialTimeout = env::seconds(5);

struct DialOutcome final : env::StreamHandler {
  void OnConnected() override { error.Setter()(""); }
  void OnData(std::string_view) override {}
  void OnWritable() override {}
  void OnClosed(const Status& why) override { error.Setter()(why.ok() ? "closed" : why.message()); }

  env::Future<std::string> error;
};

env::Routine<> DialOne(env::Env env, env::Address address, std::string* error) {
  DialOutcome outcome;
  const std::unique_ptr<env::Stream> stream = env.network.Connect(address);
  stream->Start(&outcome);
  env.executor.Schedule(env.executor.NowExact() + kDialTimeout,
                        [set = outcome.error.Setter()] { set("no answer within 5 s"); });
  *error = co_await outcome.error;
  co_await env::NextTurn(env.executor);  // the stream must outlive its own event
}

}  // namespace

std::string HostAndPort(const std::string& host, std::string_view port) {
  return config::UrlOf(host, port, "").substr(std::string_view("://").size());
}

env::Routine<std::vector<std::string>> DialAll(env::Env env, std::vector<std::string> addresses) {
  std::vector<std::string> errors(addresses.size());
  env::RoutineSet<size_t> dials;
  for (size_t i = 0; i < addresses.size(); ++i)
    dials.Start(i, DialOne(env, {addresses[i]}, &errors[i]));
  co_await dials.AllEnded();
  co_return errors;
}

}  // namespace cairn::pki
