// The options of a load: the command line of cairn-load.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "src/env/time.h"

namespace cairn::load {

enum class Workload {
  kPut,
  kRange,
  kMixed,      // Range and Put
  kTxn,        // one compare that succeeds, one put, and a range in the other branch
  kTransfer,   // compares and puts two keys, one from each half of the key space
  kGrant,      // LeaseGrant
  kKeepAlive,  // each slot keeps its own lease alive; one stream per connection
  kLogin,      // Authenticate
  kCall,       // any unary method with a fixed body, like h2load
  kWatch,      // one key with puts and many watchers
  kIdleWatch,  // watches of keys that never change
  kOfService,  // in the protocol of another service
};

enum class Distribution { kUniform, kZipf, kHot };

struct ServiceLoad;

struct Options {
  Workload workload = Workload::kPut;
  const ServiceLoad* service_load = nullptr;                // for kOfService
  std::vector<std::string> endpoints = {"127.0.0.1:2379"};  // with tls::kPrefix for TLS
  std::string ca_file, cert_file, key_file;                 // for TLS
  std::string user, password;                               // empty: calls have no user
  std::vector<std::string> stores;  // connections take turns; empty: the default store
  uint32_t connections = 1;
  uint32_t streams = 1;  // calls in flight per connection; kWatch: puts in flight
  double seconds = 10;   // measured time; ignored if `total` is set
  double warmup_seconds = 0;
  uint64_t total = 0;  // number of calls; 0: run for `seconds`
  double rate = 0;     // calls per second in total; 0: as fast as the answers arrive
  uint64_t keys = 1'000'000;
  Distribution distribution = Distribution::kUniform;
  double zipf_exponent = 0.99;
  uint32_t key_size = 16;
  uint32_t value_size = 128;
  uint64_t preload = 0;  // how many keys to put before the measurement starts
  bool serializable = false;
  bool expect_found = false;   // a range that finds no key counts as an error
  uint64_t limit = 1;          // keys per range; 1 reads a single key
  double read_share = 0.9;     // for kMixed
  int64_t ttl_seconds = 3600;  // for leases
  std::string path;            // for kCall
  std::string body;            // for kCall, without gRPC's prefix
  uint32_t watchers = 1000;
  uint32_t watches_per_stream = 0;  // 0: one stream per connection for all its watches
  bool watch_all = false;           // for kWatch: watches are of all keys
  double hold_seconds = 0;          // for kIdleWatch: how long to hold the watches
  double timeout_seconds = 0;       // sent with each call; 0: none
  double max_error_share = 0.001;   // with more errors than this, nothing is reported
  uint64_t seed = 1;
  bool json = false;
  bool progress = false;  // prints one line per second to stderr
};

// Exits the process with a message if the command line is invalid or asks for help.
Options ParseCommandLine(int argc, char** argv);

}  // namespace cairn::load
