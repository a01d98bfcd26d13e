// The flags of etcd's service, and those of etcd 3.4 to its main branch that have no effect here.
#include <algorithm>
#include <array>

#include "src/services/etcd/config/etcd_flags.h"

namespace cairn::config {
namespace {

using enum FlagKind;
using enum FlagTopic;

constexpr std::string_view kNoSelfCall = "this member does not connect to its own client port";
constexpr std::string_view kNoBolt = "the store is not bbolt";
constexpr std::string_view kNoCorruptCheck = "--corrupt-check-time is for this";
constexpr std::string_view kNoTracing = "there is no tracing";
constexpr std::string_view kNoV2 = "there is no v2 API";
constexpr std::string_view kNoLease = "leases are always checkpointed, through the log";
constexpr std::string_view kOwnPace = "compaction runs in parallel with writes at its own pace";
constexpr std::string_view kNoDefrag = "nothing here needs defragmentation";
constexpr std::string_view kOnePort = "bound like any other address";

constexpr std::array kEtcdFlags = std::to_array<FlagSpec>({
    {"auth-token", kPath, "simple", kUsers,
     "\"simple\", or \"jwt,sign-method=RS256,priv-key=FILE,pub-key=FILE,ttl=5m\""},
    {"auth-token-ttl", kInteger, "300", kUsers,
     "seconds that a simple token lives after its last use at this member"},
    {"backend-batch-interval", kDuration, "0s", kNoEffect, kNoBolt},
    {"backend-batch-limit", kInteger, "0", kNoEffect, kNoBolt},
    {"backend-bbolt-freelist-type", kText, "map", kNoEffect, kNoBolt},
    {"bcrypt-cost", kInteger, "10", kUsers,
     "cost of the hashes of new passwords, at most 16; one more doubles the time of a login"},
    {"bootstrap-defrag-threshold-megabytes", kInteger, "0", kNoEffect, kNoDefrag},
    {"client-cert-file", kPath, "", kNoEffect, kNoSelfCall},
    {"client-key-file", kPath, "", kNoEffect, kNoSelfCall},
    {"compact-hash-check-time", kDuration, "1m", kNoEffect, kNoCorruptCheck},
    {"compaction-batch-limit", kInteger, "0", kNoEffect, kOwnPace},
    {"compaction-sleep-interval", kDuration, "0s", kNoEffect, kOwnPace},
    {"distributed-tracing-address", kText, "localhost:4317", kNoEffect, kNoTracing},
    {"distributed-tracing-instance-id", kText, "", kNoEffect, kNoTracing},
    {"distributed-tracing-sampling-rate", kInteger, "0", kNoEffect, kNoTracing},
    {"distributed-tracing-service-name", kText, "etcd", kNoEffect, kNoTracing},
    {"downgrade-check-time", kDuration, "5s", kNoEffect, "there is no downgrade"},
    {"enable-distributed-tracing", kBool, "false", kNoEffect, kNoTracing},
    {"enable-grpc-gateway", kBool, "true", kClients, "serve the API as JSON under /v3"},
    {"enable-pprof", kBool, "false", kNoEffect, "this is not a Go program"},
    {"enable-v2", kBool, "false", kNoEffect, kNoV2},
    {"experimental-backend-bbolt-freelist-type", kText, "array", kNoEffect, kNoBolt},
    {"experimental-bootstrap-defrag-threshold-megabytes", kInteger, "0", kNoEffect, kNoDefrag},
    {"experimental-compact-hash-check-enabled", kBool, "false", kNoEffect, kNoCorruptCheck},
    {"experimental-compact-hash-check-time", kDuration, "1m", kNoEffect, kNoCorruptCheck},
    {"experimental-compaction-batch-limit", kInteger, "0", kNoEffect, kOwnPace},
    {"experimental-compaction-sleep-interval", kDuration, "0s", kNoEffect, kOwnPace},
    {"experimental-distributed-tracing-address", kText, "localhost:4317", kNoEffect, kNoTracing},
    {"experimental-distributed-tracing-instance-id", kText, "", kNoEffect, kNoTracing},
    {"experimental-distributed-tracing-sampling-rate", kInteger, "0", kNoEffect, kNoTracing},
    {"experimental-distributed-tracing-service-name", kText, "etcd", kNoEffect, kNoTracing},
    {"experimental-downgrade-check-time", kDuration, "5s", kNoEffect, "there is no downgrade"},
    {"experimental-enable-distributed-tracing", kBool, "false", kNoEffect, kNoTracing},
    {"experimental-enable-lease-checkpoint", kBool, "false", kNoEffect, kNoLease},
    {"experimental-enable-lease-checkpoint-persist", kBool, "false", kNoEffect, kNoLease},
    {"experimental-enable-v2v3", kText, "", kNoEffect, kNoV2},
    {"experimental-initial-corrupt-check", kBool, "false", kNoEffect, kNoCorruptCheck},
    {"experimental-memory-mlock", kBool, "false", kNoEffect, "memory is not locked"},
    {"experimental-set-member-localaddr", kBool, "false", kNoEffect,
     "the system chooses from which address peers are reached"},
    {"experimental-stop-grpc-service-on-defrag", kBool, "false", kNoEffect, kNoDefrag},
    {"experimental-txn-mode-write-with-shared-buffer", kBool, "true", kNoEffect, kNoBolt},
    {"experimental-wait-cluster-ready-timeout", kDuration, "5s", kNoEffect,
     "readiness is logged when there is a leader"},
    {"experimental-warning-apply-duration", kDuration, "100ms", kNoEffect,
     "slow applies are counted, not logged"},
    {"experimental-warning-unary-request-duration", kDuration, "300ms", kNoEffect,
     "slow requests are not logged"},
    {"experimental-watch-progress-notify-interval", kDuration, "10m", kClients,
     "as watch-progress-notify-interval"},
    {"feature-gates", kText, "", kNoEffect, "there are no feature gates"},
    {"initial-election-tick-advance", kBool, "true", kNoEffect,
     "the first election waits one whole timeout"},
    {"listen-store", kList, "", kClients,
     "addresses for the clients of named stores, as NAME=URL, in place of their ports; "
     "comma-separated, or repeat the flag",
     /*setting=*/nullptr, /*adds_up=*/true},
    {"log-output", kText, "default", kNoEffect, "renamed to --log-outputs in etcd 3.4"},
    {"log-package-levels", kText, "", kNoEffect, "use --log-level"},
    {"logger", kText, "zap", kNoEffect, "there is one logger, its lines are like zap's"},
    {"max-request-bytes", kInteger, "1572864", kClients,
     "bytes of the largest request; at most 16 MiB"},
    {"max-snapshots", kInteger, "5", kNoEffect, "old snapshots are not kept"},
    {"max-txn-ops", kInteger, "128", kClients,
     "maximum number of conditions in a transaction, and of operations in each branch"},
    {"max-wals", kInteger, "5", kNoEffect, "the log keeps what it needs"},
    {"memory-mlock", kBool, "false", kNoEffect, "memory is not locked"},
    {"metrics", kText, "basic", kNoEffect, "there is one set of metrics"},
    {"raft-read-timeout", kDuration, "5s", kNoEffect, "heartbeats find a dead connection"},
    {"raft-write-timeout", kDuration, "5s", kNoEffect, "heartbeats find a dead connection"},
    {"serializable-max-staleness", kDuration, "0s", kElections,
     "a serializable read asks the leader if its data may be older than this; 0: no limit"},
    {"socket-reuse-address", kBool, "false", kNoEffect, kOnePort},
    {"socket-reuse-port", kBool, "false", kNoEffect, kOnePort},
    {"store-domain", kText, "", kClients,
     "a client that asks for the host NAME.DOMAIN gets the store NAME"},
    {"unsafe-no-fsync", kBool, "false", kNoEffect, "what is acknowledged is always synced"},
    {"v2-deprecation", kText, "not-yet", kNoEffect, kNoV2},
    {"warning-apply-duration", kDuration, "100ms", kNoEffect,
     "slow applies are counted, not logged"},
    {"warning-unary-request-duration", kDuration, "300ms", kNoEffect,
     "slow requests are not logged"},
    {"watch-progress-notify-interval", kDuration, "10m", kClients,
     "how often an idle watch gets a progress notification, if it has asked for them"},
});

static_assert(std::ranges::is_sorted(kEtcdFlags, {}, &FlagSpec::name));

}  // namespace

FlagSet EtcdFlags() { return {kEtcdFlags}; }

}  // namespace cairn::config
