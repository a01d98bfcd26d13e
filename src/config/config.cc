#include "src/config/config.h"

#include <algorithm>
#include <limits>
#include <map>
#include <optional>
#include <set>

#include "src/base/invalid.h"
#include "src/base/text.h"
#include "src/cluster/member/log_folder.h"
#include "src/config/tls_flags.h"
#include "src/env/file.h"
#include "src/services/frontend/config/flag_reader.h"
#include "src/services/frontend/config/values.h"

namespace cairn::config {
namespace {

constexpr int64_t kMaxElectionTimeoutMs = 50'000;
constexpr int64_t kElectionPerHeartbeat = 5;

void ReadAllUrls(const FlagValues& values, Reader* reader, Config* config) {
  config->listen_peer_urls = reader->ReadUrls("listen-peer-urls");
  config->listen_client_urls = reader->ReadUrls("listen-client-urls");
  config->listen_metrics_urls = reader->ReadOptionalUrls("listen-metrics-urls");
  for (membership::Url& url : reader->ReadOptionalUrls("listen-client-http-urls")) {
    AddPlace(std::move(url), &config->listen_client_urls);
  }
  config->advertise_peer_urls = reader->ReadUrls("initial-advertise-peer-urls");
  config->advertise_client_urls = reader->ReadUrls("advertise-client-urls");
  CheckListenUrls("listen-peer-urls", config->listen_peer_urls, reader);
  CheckListenUrls("listen-client-urls", config->listen_client_urls, reader);
  CheckListenUrls("listen-metrics-urls", config->listen_metrics_urls, reader);
  if (values.Given("listen-client-urls") && !values.Given("advertise-client-urls")) {
    reader->Refuse("listen-client-urls",
                   " is given, and --advertise-client-urls is not; they go together");
  }
}

using UrlsByName = std::map<std::string, Urls, std::less<>>;

// Parses "m1=http://10.0.0.1:2380,m2=http://10.0.0.2:2380". A name may appear several times, once
// for each URL. In an existing cluster, a member that has not started yet has no name, and etcdctl
// prints an empty one. Such an entry is accepted here. Errors hold the text that follows the flag
// in a message.
Result<UrlsByName> ParseInitialCluster(std::string_view text, bool existing) {
  UrlsByName members;
  for (const std::string_view entry : SplitList(text)) {
    const size_t equals = entry.find('=');
    if (equals == std::string_view::npos || (equals == 0 && !existing)) {
      return Invalid(": " + Quoted(entry) +
                     " is not of the form name=http://host:port; separate members by commas");
    }
    const std::string name(Trim(equals == 0 ? entry : entry.substr(0, equals)));
    auto url = membership::ParseUrl(entry.substr(equals + 1));
    if (!url.ok()) return Invalid(": " + url.status().message());
    // If two members shared a URL, one of them would receive the other's votes.
    for (const auto& [other, urls] : members) {
      if (other == name || !Has(urls, *url)) continue;
      return Invalid(": " + Quoted(url->text) + " is given twice, for " + Quoted(other) + " and " +
                     Quoted(name) + "; each member needs its own");
    }
    AddPlace(*std::move(url), &members[name]);
  }
  if (members.empty()) {
    return Invalid(" is empty; give members as name=http://host:port, or leave it out");
  }
  for (auto& [name, urls] : members) std::sort(urls.begin(), urls.end(), ByText);
  return members;
}

// Checks that `members` has this member, with the peer URLs that it advertises. Errors as above.
Status CheckOwnEntry(const UrlsByName& members, const Config& config) {
  const std::vector<std::string> advertised = TextsOf(config.advertise_peer_urls);
  const auto own = members.find(config.name);
  if (own == members.end()) {
    return Invalid(" does not name this member: add " +
                   Quoted(config.name + "=" + Join(advertised, ",")) + " or correct --name");
  }
  const std::vector<std::string> listed = TextsOf(own->second);
  if (membership::SamePlaces(listed, advertised, config.look_up)) return OkStatus();
  return Invalid(" has " + Quoted(Join(listed, ",")) + " for " + Quoted(config.name) +
                 " but --initial-advertise-peer-urls has " + Quoted(Join(advertised, ",")) +
                 "; make them equal");
}

// The members listed in the flags, or only this one if there is no list.
UrlsByName ListMembers(const FlagValues& values, Reader* first_start, Config* config) {
  const UrlsByName alone{{config->name, config->advertise_peer_urls}};
  if (!config->initial_cluster_given) return alone;
  auto members =
      ParseInitialCluster(values.Get("initial-cluster"), config->initial_cluster_state_existing);
  const Status wrong = members.ok() ? CheckOwnEntry(*members, *config) : members.status();
  if (!wrong.ok()) first_start->Refuse("initial-cluster", wrong.message());
  config->initial_cluster_given = members.ok();
  return members.ok() ? *members : alone;
}

// Computes the ids of the first members and of the cluster.
void ComputeIds(const UrlsByName& members, Config* config) {
  std::vector<NodeId> ids;
  for (const auto& [name, urls] : members) {
    std::vector<std::string> texts = TextsOf(urls);
    const NodeId id = membership::MemberId(texts, config->initial_cluster_token);
    if (name == config->name) config->self = id;
    ids.push_back(id);
    membership::Member& member = config->initial_cluster.emplace_back();
    member.id = id;
    member.name = name;
    member.peer_urls = std::move(texts);
  }
  std::sort(config->initial_cluster.begin(), config->initial_cluster.end(),
            [](const membership::Member& a, const membership::Member& b) { return a.id < b.id; });
  config->cluster = membership::MakeClusterId(std::move(ids));
}

// How the cluster begins. These flags do not matter to a member that has data, so errors in them
// only stop a member without data.
void ReadBeginning(const FlagValues& values, Config* config) {
  Reader reader(values, &config->warnings);
  for (const std::string_view flag :
       {"discovery", "discovery-endpoints", "discovery-srv", "discovery-token"}) {
    if (values.Get(flag).empty()) continue;
    reader.Refuse(
        flag,
        " cannot be used: there is no discovery; list the members in --initial-cluster instead");
  }
  config->initial_cluster_token = reader.Text("initial-cluster-token");
  config->initial_cluster_token_given = values.Given("initial-cluster-token");
  const std::string state = reader.Word("initial-cluster-state");
  if (state != "new" && state != "existing" && state != "auto") {
    reader.RefuseValue("initial-cluster-state", ": give new, existing or auto");
  }
  config->initial_cluster_state_auto = state == "auto";
  config->initial_cluster_state_existing = state == "existing" || state == "auto";
  config->initial_cluster_given = values.Given("initial-cluster");
  ComputeIds(ListMembers(values, &reader, config), config);
  config->first_start = reader.status();
}

void ReadChanges(const FlagValues& values, Reader* reader, Config* config) {
  config->strict_reconfig_check = reader->Bool("strict-reconfig-check");
  for (const char* flag : {"experimental-max-learners", "max-learners"}) {
    if (values.Given(flag)) {
      config->max_learners = static_cast<uint64_t>(reader->Limit(flag, 0, 64));
    }
  }
}

void ReadTimes(Reader* reader, Config* config) {
  const int64_t heartbeat = reader->Integer("heartbeat-interval", 1, kMaxElectionTimeoutMs);
  const int64_t election = reader->Integer("election-timeout", 1, kMaxElectionTimeoutMs);
  if (election < kElectionPerHeartbeat * heartbeat) {
    reader->RefuseValue("election-timeout", " is too short: it must be at least " +
                                                std::to_string(kElectionPerHeartbeat * heartbeat) +
                                                " ms, " + std::to_string(kElectionPerHeartbeat) +
                                                " times --heartbeat-interval");
  }
  config->heartbeat_interval = env::milliseconds(heartbeat);
  config->election_timeout = env::milliseconds(election);
  config->pre_vote = reader->Bool("pre-vote");
  config->grpc_keepalive_min_time = reader->NotNegative("grpc-keepalive-min-time");
  const env::Duration keepalive_interval = reader->NotNegative("grpc-keepalive-interval");
  const env::Duration keepalive_timeout = reader->NotNegative("grpc-keepalive-timeout");
  if (std::min(keepalive_interval, keepalive_timeout) > env::Duration(0)) {
    config->grpc_keepalive_interval = keepalive_interval;
    config->grpc_keepalive_timeout = keepalive_timeout;
  }
  if (reader->Word("connection-loops") != "auto") {
    config->connection_loops = reader->Integer("connection-loops", 0, 16);
  }
  if (reader->Word("group-loops") != "auto") {
    config->group_loops = reader->Integer("group-loops", 1, 32);
  }
  config->busy_store_rate = reader->Integer("busy-store-rate", 0, 1'000'000'000);
}

// A plain number means milliseconds, as for the other timeouts.
std::optional<env::Duration> ReadWitnessAfter(Reader* reader) {
  const std::string text = reader->Word("witness-after");
  if (text == "never") return std::nullopt;
  const std::optional<env::Duration> after = ParseDuration(ParseInteger(text) ? text + "ms" : text);
  if (!after || *after <= env::Duration(0) || *after > env::seconds(24 * 3600)) {
    reader->RefuseValue("witness-after", ": give a duration from 1ms to 24h, or the word never");
  }
  return after;
}

void ReadLeadership(Reader* reader, Config* config) {
  config->witness_after = ReadWitnessAfter(reader);
  config->election_delay =
      env::milliseconds(reader->Integer("election-delay", 0, kMaxElectionTimeoutMs));
  config->leader_lease = reader->Bool("leader-lease");
  config->leader_lease_drift_percent =
      static_cast<uint32_t>(reader->Integer("leader-lease-drift", 0, 90));
  config->corrupt_check_time = reader->NotNegative("corrupt-check-time");
  if (config->corrupt_check_time == env::Duration(0)) {
    config->corrupt_check_time = reader->NotNegative("experimental-corrupt-check-time");
  }
}

void ReadLimits(Reader* reader, Config* config) {
  constexpr int64_t kMost = std::numeric_limits<int64_t>::max();
  config->quota_backend_bytes = reader->Integer("quota-backend-bytes", -kMost, kMost);
  constexpr uint32_t kMostStreams = std::numeric_limits<uint32_t>::max();
  const auto streams =
      static_cast<uint32_t>(reader->Limit("max-concurrent-streams", 0, kMostStreams));
  config->max_concurrent_streams = streams == 0 ? kMostStreams : streams;
}

// A whole number means hours, or revisions. Anything else is a duration; if revisions are wanted,
// etcd takes its nanoseconds as their number.
void ReadAutoCompaction(Reader* reader, Config* config) {
  const std::string mode = reader->Word("auto-compaction-mode");
  if (mode != "periodic" && mode != "revision" && !mode.empty()) {
    reader->RefuseValue("auto-compaction-mode", ": give periodic or revision");
  }
  const std::string text = reader->Text("auto-compaction-retention");
  const std::optional<int64_t> number = ParsePadded(text);
  const std::optional<env::Duration> duration = ParseDuration(text);
  if (number && !ParseInteger(text)) {
    config->doubts.push_back("--auto-compaction-retention=" + text + std::string(kPaddedDoubt));
  }
  constexpr int64_t kMostHours = 24 * 365 * 100;
  if (number ? *number < 0 : !duration || *duration < env::Duration(0)) {
    return reader->RefuseValue("auto-compaction-retention",
                               ": give a whole number, or a duration such as 10m or 1h30m");
  }
  leader::AutoCompaction& to = config->auto_compaction;
  if (mode == "revision") {
    to.keep_revisions = number ? *number : std::chrono::nanoseconds(*duration).count();
    if (!number) {
      config->warnings.push_back("--auto-compaction-retention=" + Quoted(text) + " keeps " +
                                 std::to_string(to.keep_revisions) +
                                 " revisions; with --auto-compaction-mode=revision give a number");
    }
  } else if (number && *number > kMostHours) {
    reader->RefuseValue("auto-compaction-retention", " is too many hours");
  } else if (number && *number > 0 && mode.empty()) {
    reader->Refuse("auto-compaction-mode", " is empty; give periodic or revision");
  } else {
    to.period = number ? std::chrono::hours(*number) : *duration;
  }
}

// 0 means the default, as in etcd.
void ReadSnapshots(const FlagValues& values, Reader* reader, Config* config) {
  const auto read = [&](const char* flag, std::optional<uint64_t>* to) {
    if (!values.Given(flag)) return;
    const int64_t entries = reader->Integer(flag, 0, std::numeric_limits<int64_t>::max());
    if (entries > 0) *to = static_cast<uint64_t>(entries);
  };
  read("snapshot-count", &config->snapshot_count);
  read("experimental-snapshot-catchup-entries", &config->snapshot_catchup_entries);
  read("snapshot-catchup-entries", &config->snapshot_catchup_entries);
}

void ReadAuditLog(Reader* reader, LogConfig* config) {
  config->audit_folder = reader->Text("audit-log");
  config->audit_access = reader->Bool("audit-log-data");
  const int64_t bytes = ParseSize(reader->Text("audit-log-size")).value_or(0);
  if (bytes < 1'000'000) reader->RefuseValue("audit-log-size", " is no size of 1MB or more");
  config->audit_bytes = static_cast<uint64_t>(bytes);
  if (config->audit_folder == "stdout" || config->audit_folder == "stderr")
    reader->RefuseValue("audit-log", " is no folder; give one, such as /var/log/cairn");
  if (config->audit_access && config->audit_folder.empty())
    reader->Refuse("audit-log-data", " needs --audit-log=FOLDER");
}

void ReadLog(const FlagValues& values, Reader* reader, Config* config) {
  const std::string level = reader->Word("log-level");
  if (level == "debug") {
    config->log.level = log::Level::kDebug;
  } else if (level == "info") {
    config->log.level = log::Level::kInfo;
  } else if (level == "warn") {
    config->log.level = log::Level::kWarn;
  } else if (level == "error" || level == "dpanic" || level == "panic" || level == "fatal") {
    config->log.level = log::Level::kError;
  } else {
    reader->RefuseValue("log-level", ": give debug, info, warn or error");
  }
  if (ParseBool(values.Get("debug")) == true) config->log.level = log::Level::kDebug;
  const std::string format = reader->Word("log-format");
  if (format == "text") {
    config->log.format = LogFormat::kText;
  } else if (format == "console") {
    config->log.format = LogFormat::kConsole;
  } else if (format != "json") {
    reader->RefuseValue("log-format", ": give text, json or console");
  } else if (values.Given("log-format")) {
    config->log.format = LogFormat::kJson;
  }
  std::set<std::string, std::less<>> outputs;
  for (std::string_view output : SplitList(values.Get("log-outputs"))) {
    // The journal reads stderr.
    if (output == "default" || output == "systemd/journal") output = "stderr";
    outputs.emplace(output);
  }
  if (outputs.empty()) {
    reader->Refuse("log-outputs", " is empty; give stderr, stdout or paths of files");
  }
  config->log.outputs.assign(outputs.begin(), outputs.end());
  ReadAuditLog(reader, &config->log);
  if (!reader->Bool("enable-log-rotation")) return;
  config->log.rotation = ReadLogRotation(values.Get("log-rotation-config-json"), &config->warnings);
  if (outputs.size() == outputs.count("stderr") + outputs.count("stdout")) {
    config->warnings.emplace_back("--enable-log-rotation has no effect: --log-outputs has no file");
  }
}

void ReadSwitches(const FlagValues& values, Reader* reader, Config* config) {
  // A majority of empty members would hide the data of the others. etcd's flags keep etcd's rule.
  config->initial_cluster_needs_all = values.Given("initial-cluster-needs-all")
                                          ? reader->Bool("initial-cluster-needs-all")
                                          : !config->address.empty();
  config->force_new_cluster = reader->Bool("force-new-cluster");
  config->cors_origins = values.GetList("cors");
  config->allowed_hosts = values.GetList("host-whitelist");
  if (std::ranges::count(config->allowed_hosts, "*") > 0) config->allowed_hosts.clear();
}

std::string DataDirBefore(const FlagValues& values) {
  if (!values.literal_data_dir.empty()) return env::NormalPath(values.literal_data_dir);
  return env::NormalPath((values.literal_name.empty() ? "default" : values.literal_name) + ".etcd");
}

}  // namespace

void ReadWalDir(Reader* reader, Config* config) {
  const std::string own = config->data_dir + "/member";
  config->wal_dir = env::NormalPath(reader->Text("wal-dir"));
  if (config->wal_dir.empty()) config->wal_dir = own + "/wal";
  if (Status s = member::CheckLogPlace(config->data_dir, config->wal_dir); !s.ok()) {
    reader->Fail(s.message());
  }
}

Result<Config> MakeConfig(const FlagValues& values, membership::LookUp look_up) {
  Config config;
  config.warnings = values.warnings;
  config.doubts = values.doubts;
  config.data_dir_before = DataDirBefore(values);
  config.look_up = std::move(look_up);
  Reader reader(values, &config.warnings);
  config.name = reader.Text("name");
  config.address = reader.Text("address");
  config.name_given = values.Given("name");
  config.advertise_peer_urls_given = values.Given("initial-advertise-peer-urls");
  if (config.name.empty()) reader.Refuse("name", " is empty; give each member its own name");
  if (config.name.find_first_of(",=") != std::string::npos) {
    reader.RefuseValue("name", " has a comma or an equals sign; leave that out");
  }
  if (config.name.find_first_of("\n\r\t") != std::string::npos) {
    config.doubts.push_back(values.Shown("name") + "=" + Quoted(config.name) +
                            " has a tab or a line end; leave that out");
  }
  const std::string proxy = reader.Word("proxy");
  if (proxy != "off") {
    reader.RefuseValue("proxy", " cannot be used: there is no proxy mode; remove it");
  }
  config.data_dir = reader.Text("data-dir");
  if (config.data_dir.empty()) {
    config.data_dir = config.name + ".etcd";
    config.warnings.push_back("--data-dir is not given, using " + Quoted(config.data_dir));
  }
  config.data_dir = env::NormalPath(config.data_dir);
  ReadWalDir(&reader, &config);
  ReadAllUrls(values, &reader, &config);
  if (Status s = ReadTls(values, &config); !s.ok()) reader.Fail(s.message());
  if (reader.status().ok()) ReadBeginning(values, &config);
  ReadChanges(values, &reader, &config);
  ReadTimes(&reader, &config);
  ReadLeadership(&reader, &config);
  ReadSnapshots(values, &reader, &config);
  ReadLimits(&reader, &config);
  ReadSwitches(values, &reader, &config);
  ReadAutoCompaction(&reader, &config);
  ReadLog(values, &reader, &config);
  if (!reader.status().ok()) return reader.status();
  return config;
}

}  // namespace cairn::config
