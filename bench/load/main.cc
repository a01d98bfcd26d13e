// cairn-load: generates load for any etcd v3 endpoint. See --help. The exit status is 0 on success
// and 1 if nothing could be measured. It is 3 if too many calls failed for the figures to be
// meaningful.
#include <sys/prctl.h>

#include <cstdio>

#include "bench/load/load.h"
#include "bench/load/report.h"
#include "src/env/posix/real_env.h"
#include "src/net/tls/network.h"

namespace cairn::load {
namespace {

int Main(int argc, char** argv) {
  // Makes timers accurate to the microsecond, because an open loop's latencies start when a call is
  // due.
  prctl(PR_SET_TIMERSLACK, 1);
  const Options options = ParseCommandLine(argc, argv);
  env::posix::RealEnv world;
  tls::Settings settings;
  settings.ca_file = options.ca_file;
  settings.cert_file = options.cert_file;
  settings.key_file = options.key_file;
  if (options.service_load == nullptr) settings.protocols = {"h2"};
  const auto network = tls::Wrap(world.env(), settings);
  if (!network.ok()) {
    std::fprintf(stderr, "%s\n", network.status().message().c_str());
    return 1;
  }
  const auto load = MakeLoad({world.loop(), world.env().files, **network}, options);
  bool done = false;
  load->Start([&] { done = true; });
  while (!done) world.loop().RunTurn(env::seconds(1));

  const Outcome& outcome = load->outcome();
  const std::string report =
      options.json ? ReportJson(outcome, options) + "\n" : ReportText(outcome, options);
  std::fputs(report.c_str(), stdout);
  if (!outcome.failed.ok() || (outcome.latency.count() == 0 && outcome.errors() == 0 &&
                               options.workload != Workload::kIdleWatch)) {
    return 1;
  }
  return Refusal(outcome, options).empty() ? 0 : 3;
}

}  // namespace
}  // namespace cairn::load

int main(int argc, char** argv) { return cairn::load::Main(argc, argv); }
