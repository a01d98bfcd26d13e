#include "bench/load/options.h"

#include <CLI/CLI.hpp>
#include <fstream>
#include <map>
#include <sstream>

#include "bench/load/load.h"
#include "src/net/tls/network.h"

namespace cairn::load {
namespace {

const std::map<std::string, Distribution> kDistributions = {{"uniform", Distribution::kUniform},
                                                            {"zipf", Distribution::kZipf},
                                                            {"hot", Distribution::kHot}};

void AddCommon(CLI::App& app, Options& o, std::string& endpoints, std::string& user) {
  app.add_option("--endpoints", endpoints,
                 "host:port or https://host:port, several with commas; connections take turns")
      ->default_str("127.0.0.1:2379");
  app.add_option("--cacert", o.ca_file, "authorities of the servers' certificates, for https://");
  app.add_option("--cert", o.cert_file, "certificate to show to servers");
  app.add_option("--key", o.key_file, "private key for --cert");
  app.add_option("--user", user,
                 "NAME:PASSWORD: log in once, and again if the token becomes invalid")
      ->take_last();
  app.add_option("--stores", o.stores,
                 "named stores of Cairn, several with commas; connections take turns")
      ->delimiter(',')
      ->allow_extra_args(false);
  app.add_option("--connections", o.connections, "HTTP/2 connections")
      ->check(CLI::Range(1, 100000))
      ->capture_default_str();
  app.add_option("--streams", o.streams, "calls in flight on each connection (watch: puts in all)")
      ->check(CLI::Range(1, 100000))
      ->capture_default_str();
  app.add_option("--duration", o.seconds, "seconds of measuring")->check(CLI::PositiveNumber);
  app.add_option("--warmup", o.warmup_seconds, "seconds of load before measuring")
      ->check(CLI::NonNegativeNumber);
  app.add_option("--total", o.total, "calls to make, instead of --duration");
  app.add_option("--rate", o.rate,
                 "calls a second in all (open loop; a latency counts from when the call was due); "
                 "0: each answer makes the next call")
      ->check(CLI::NonNegativeNumber);
  app.add_option("--timeout", o.timeout_seconds, "seconds a call may take (grpc-timeout); 0: any")
      ->check(CLI::NonNegativeNumber);
  app.add_option("--max-errors", o.max_error_share,
                 "share of calls that may fail; beyond it there is no report and the status is 3")
      ->check(CLI::Range(0.0, 1.0))
      ->capture_default_str();
  app.add_option("--seed", o.seed, "of the keys drawn");
  app.add_flag("--json", o.json, "one JSON object on standard output");
  app.add_flag("--progress", o.progress, "a line each second on standard error");
}

void AddKeys(CLI::App& app, Options& o) {
  app.add_option("--keys", o.keys, "size of the key space")
      ->check(CLI::Range(uint64_t{1}, uint64_t{1} << 31))
      ->capture_default_str();
  app.add_option("--distribution", o.distribution, "uniform, zipf, or hot: always the same key")
      ->transform(CLI::CheckedTransformer(kDistributions))
      ->default_str("uniform");
  app.add_option("--zipf-exponent", o.zipf_exponent, "how uneven zipf is")
      ->check(CLI::Range(0.1, 10.0))
      ->capture_default_str();
  app.add_option("--key-size", o.key_size, "bytes")
      ->check(CLI::Range(8, 4096))
      ->capture_default_str();
  app.add_option("--value-size", o.value_size, "bytes")
      ->check(CLI::Range(0, 1 << 30))
      ->capture_default_str();
  app.add_option("--preload", o.preload, "put this many of the keys first, not measured");
}

void SetUser(const std::string& text, Options& o) {
  const size_t colon = text.find(':');
  if (colon == 0 || colon == std::string::npos) {
    throw CLI::ValidationError("--user", "must be a name, a colon and a password");
  }
  o.user = text.substr(0, colon);
  o.password = text.substr(colon + 1);
}

void CheckStores(const Options& o, bool watches) {
  if (o.stores.size() > 1 && (!o.user.empty() || o.preload > 0 || watches)) {
    throw CLI::ValidationError("--stores", "name only one with --user, --preload or watch");
  }
  if (o.stores.size() > o.connections) {
    throw CLI::ValidationError("--stores", "each store needs one of the --connections");
  }
}

void ReadBody(const std::string& file, Options& o) {
  std::ifstream in(file, std::ios::binary);
  std::stringstream content;
  content << in.rdbuf();
  if (!in) {
    std::fprintf(stderr, "%s cannot be read\n", file.c_str());
    std::exit(2);
  }
  o.body = content.str();
}

}  // namespace

Options ParseCommandLine(int argc, char** argv) {
  Options o;
  CLI::App app("Load for any etcd v3, ZooKeeper or S3 endpoint: rates and latencies.");
  app.require_subcommand(1);
  app.fallthrough();
  std::string endpoints, user, body_file;
  AddCommon(app, o, endpoints, user);
  AddKeys(app, o);

  std::map<CLI::App*, Workload> workloads;
  const auto add = [&](const char* name, const char* what, Workload workload) {
    CLI::App* sub = app.add_subcommand(name, what);
    workloads[sub] = workload;
    return sub;
  };
  add("put", "Put of one key", Workload::kPut);
  CLI::App* range = add("range", "Range of one key, or of --limit from a key on", Workload::kRange);
  CLI::App* mixed = add("mixed", "Range and Put", Workload::kMixed);
  add("txn", "Txn: a compare that holds, one put", Workload::kTxn);
  add("transfer", "Txn: compares and puts a key from each half of --keys", Workload::kTransfer);
  CLI::App* grant = add("lease-grant", "LeaseGrant", Workload::kGrant);
  CLI::App* alive = add("lease-keepalive", "LeaseKeepAlive, a lease for each call in flight",
                        Workload::kKeepAlive);
  CLI::App* login = add("login", "Authenticate as --user", Workload::kLogin);
  CLI::App* call = add("call", "any unary method with one body", Workload::kCall);
  CLI::App* watch = add("watch", "one put to many watchers; counts events", Workload::kWatch);
  CLI::App* idle = add("watch-idle", "watches that nothing happens to", Workload::kIdleWatch);
  for (const ServiceLoad& load : ServiceLoads()) {
    add(load.name, load.help, Workload::kOfService)->callback([&] { o.service_load = &load; });
  }

  for (CLI::App* reads : {range, mixed}) {
    reads->add_flag("--serializable", o.serializable,
                    "reads from the member asked, possibly stale");
    reads->add_flag("--expect-found", o.expect_found, "a range that finds no key is an error");
    reads->add_option("--limit", o.limit, "keys of a range")->check(CLI::PositiveNumber);
  }
  mixed->add_option("--reads", o.read_share, "share of Range, 0 to 1")
      ->check(CLI::Range(0.0, 1.0))
      ->capture_default_str();
  for (CLI::App* leases : {grant, alive}) {
    leases->add_option("--ttl", o.ttl_seconds, "seconds")->check(CLI::PositiveNumber);
  }
  call->add_option("--path", o.path, "of the method, /package.Service/Method")->required();
  call->add_option("--body", body_file, "file with the request message")->required();
  for (CLI::App* watches : {watch, idle}) {
    watches->add_option("--watchers", o.watchers, "in all, spread over the connections")
        ->check(CLI::Range(1, 10'000'000))
        ->capture_default_str();
    watches->add_option("--watches-per-stream", o.watches_per_stream, "0: one stream a connection");
  }
  watch->add_flag("--all-keys", o.watch_all, "watch all keys, not only the one that changes");
  idle->add_option("--hold", o.hold_seconds,
                   "seconds to stay once all watches are there (a line \"ready\" says so)");
  try {
    app.parse(argc, argv);
    if (!user.empty() || login->parsed()) SetUser(user, o);
    CheckStores(o, watch->parsed());
  } catch (const CLI::ParseError& error) {
    std::exit(app.exit(error));
  }
  for (const auto& [sub, workload] : workloads) {
    if (sub->parsed()) o.workload = workload;
  }
  if (!body_file.empty()) ReadBody(body_file, o);
  if (!endpoints.empty()) o.endpoints = CLI::detail::split(endpoints, ',');
  for (std::string& endpoint : o.endpoints) {
    if (endpoint.starts_with("http://")) endpoint.erase(0, 7);
    if (endpoint.starts_with("https://")) endpoint.replace(0, 8, tls::kPrefix);
  }
  return o;
}

}  // namespace cairn::load
