#include "src/program/data_node/data_node_command.h"

#include <algorithm>
#include <csignal>
#include <utility>

#include "src/base/log.h"
#include "src/env/posix/limits.h"
#include "src/env/posix/real_env.h"
#include "src/env/posix/real_loops.h"
#include "src/env/posix/signals.h"
#include "src/env/posix/supervisor.h"
#include "src/env/timer.h"
#include "src/net/tls/network.h"
#include "src/objects/node/standalone_node.h"
#include "src/program/data_node/traffic_reports.h"
#include "src/services/console/page_files.h"
#include "src/services/frontend/config/flag_reader.h"
#include "src/services/objects/external_client.h"
#include "src/services/objects/flags.h"
#include "src/services/s3/config/s3_flags.h"
#include "src/services/s3/wiring/gateways.h"

namespace cairn::data_node {
namespace {

constexpr env::Duration kGatewayGrace = env::seconds(5);

struct DataNodeFlags {
  std::string token;  // its file
  std::string data_dir;
  std::string zone;
  std::vector<std::string> disks;
  objects::ExternalClientFlags port;
  config::S3Config s3;  // of its gateway
  std::vector<s3::OwnPath> own_paths;
  std::optional<size_t> loops;

  bool has_gateway() const { return !s3.listen.empty(); }
};

class DataNodeProcess {
 public:
  DataNodeProcess(DataNodeFlags flags, objects::Token token)
      : flags_(std::move(flags)),
        external_client_(real_.env(), flags_.port, std::move(token), flags_.data_dir) {}

  // Until a signal comes, or the start fails.
  Status Run() {
    // This must come before any thread starts.
    const env::posix::SignalWatcher signals(real_.loop(), {SIGTERM, SIGINT}, [this](int signal) {
      log::Info("received signal; shutting down", {{"signal", signal}});
      if (gateways_ == nullptr || std::exchange(stopping_, true)) return real_.loop().Stop();
      gateways_->Shutdown(kGatewayGrace, [this] { real_.loop().Stop(); });
    });
    if (Status s = external_client_.Open(std::bind_front(&DataNodeProcess::AddMetrics, this));
        !s.ok())
      return s;
    external_client_.WhenCertified([this](const Status& certified) {
      if (!certified.ok()) return Fail(certified);
      node_ = objects::StandaloneNode::Make(loops_, Options());
      Watch();
    });
    real_.loop().Run();
    if (node_ != nullptr) node_->Stop();
    return failure_;
  }

 private:
  // The members tell the room and state of each disk.
  void AddMetrics(frontend::MetricsText* page) const {
    page->Gauge("cairn_node_disks", "Disks that this data node is configured with",
                static_cast<double>(flags_.disks.size()));
    page->Gauge("cairn_node_open_disks", "Disks that this data node can use",
                node_ != nullptr ? static_cast<double>(node_->open_disks()) : 0);
  }

  objects::StandaloneOptions Options() {
    objects::StandaloneOptions options{
        .token = external_client_.token(),
        .zone = flags_.zone,
        .disks = flags_.disks,
        .mounts_folder = flags_.data_dir + "/disks",
        .open_files =
            std::clamp<size_t>(files_ / 8 / std::max<size_t>(flags_.disks.size(), 1), 4, 256),
        .tls = &external_client_.env().network,
        .writes = flags_.has_gateway(),
        .on_contact = [this](const objects::Contact& contact) { OnContact(contact); }};
    // Without clients, it uses only the half for its disks.
    options.port.memory_bytes = flags_.has_gateway() ? memory_ / 5 * 3 : memory_;
    // A chain needs a connection from its predecessor, one to its successor, and a file.
    options.port.max_connections =
        std::clamp<size_t>(files_ / (flags_.has_gateway() ? 8 : 4), 8, 16384);
    options.port.max_own_extents =
        std::min(options.port.max_own_extents, options.port.max_connections / 4);
    options.loops = flags_.loops.value_or(
        config::UsualDataLoops(cores_, memory_, options.port.max_connections));
    return options;
  }

  // After the node has joined. Before, its writer might take a cloned disk for the original.
  Status OpenGateway() {
    const std::vector<objects::Writer> writers = node_->writers();
    s3::GatewayOptions options;
    options.region = flags_.s3.region;
    options.domain = flags_.s3.domain;
    options.cors_origins = flags_.s3.cors_origins;
    options.trusted_proxies = flags_.s3.trusted_proxies;
    options.max_connections = std::clamp<size_t>(files_ / 4, 8, 16384);
    options.memory_bytes = memory_ / 5 * 2;
    // It does not know how long the members keep the trash.
    options.pin_after = env::seconds(5);
    options.own_paths = flags_.own_paths;
    options.meter = &meter_;
    options.page_file = console::PageFile;
    options.hash_workers = config::HashWorkersOfLoop(cores_, writers.size());
    auto network = tls::Wrap(writers.front().env, flags_.s3.tls);
    if (!network.ok()) return network.status();
    writers.front().env.executor.Post([this, writer = writers.front()] {
      reports_.emplace(ReportTraffic(writer.env.executor, writer.client, meter_)).Start();
    });
    gateways_ = std::make_unique<s3::Gateways>(real_.loop(), writers);
    const Status opened = gateways_->Open(
        flags_.s3.listen, [&network](const env::Env&) { return std::move(network); }, options,
        nullptr);
    return opened.ok() ? opened
                       : Status(opened.code(), opened.message() + "; see --listen-s3-urls");
  }

  void OnContact(const objects::Contact& contact) {
    external_client_.NoteMembers(contact.members);
    if (!address_.text.empty() || flags_.disks.empty()) return;
    const Result<env::Address> address = external_client_.Listen(node_->server(), contact.own_host);
    if (!address.ok()) return Fail(address.status());
    address_ = *address;
    node_->Begin(address_);
  }

  void Watch() {
    watch_.After(objects::ExternalClient::kWatchInterval, [this] {
      Watch();
      if (Status s = external_client_.Judge(node_->status(), node_->joined()); !s.ok())
        return Fail(s);
      if (!node_->joined() || std::exchange(ready_, true)) return;
      if (Status s = flags_.has_gateway() ? OpenGateway() : OkStatus(); !s.ok()) return Fail(s);
      log::Info("the data node has joined its cluster",
                {{"name", external_client_.token().name}, {"address", address_.text}});
      env::posix::TellSupervisorReady();
    });
  }

  void Fail(const Status& why) {
    failure_ = why;
    real_.loop().Stop();
  }

  const DataNodeFlags flags_;
  const uint64_t cores_ = env::posix::CoreLimit();
  const uint64_t files_ = env::posix::RaiseOpenFileLimit();
  const uint64_t memory_ = std::min<uint64_t>(env::posix::MemoryLimit() / 2, 512 << 20);
  env::Address address_;
  Status failure_;
  bool ready_ = false, stopping_ = false;
  // Each uses only those above it.
  traffic::Meter meter_;
  env::posix::RealEnv real_;
  env::posix::RealLoops loops_{real_};
  objects::ExternalClient external_client_;
  std::unique_ptr<objects::StandaloneNode> node_;
  std::unique_ptr<s3::Gateways> gateways_;
  std::optional<env::Routine<>> reports_;  // on the first data loop
  env::Timer watch_{real_.loop()};
};

Status RunDataNode(DataNodeFlags flags) {
  env::posix::PosixFileSystem files;
  Result<objects::Token> token = objects::ReadToken(files, flags.token);
  if (!token.ok()) return token.status();
  flags.data_dir =
      env::posix::RealPath(flags.data_dir.empty() ? token->name + ".data-node" : flags.data_dir);
  for (const std::string& disk : flags.disks) {
    if (!(flags.data_dir + "/").starts_with(env::posix::RealPath(disk) + "/")) continue;
    return Invalid("--data-dir is on the disk " + Quoted(disk) +
                   ", but must show when that is not mounted; give a folder elsewhere");
  }
  if (Status s = files.CreateDirectories(flags.data_dir); !s.ok()) return s;
  const auto lock = files.Lock(flags.data_dir + "/data-node.lock");
  if (lock.status().code() == StatusCode::kUnavailable)
    return Invalid("another data node uses " + Quoted(flags.data_dir) + "; see --data-dir");
  if (!lock.ok()) return lock.status();
  return DataNodeProcess(std::move(flags), *std::move(token)).Run();
}

Result<int> RunDataNodeCommand(const std::vector<s3::OwnPath>& own_paths,
                               const frontend::Invocation& call) {
  DataNodeFlags flags;
  env::posix::PosixFileSystem files;
  const Status read = objects::ReadAsSettings(
      files, call, config::Runs::kDataNode, [&](config::Reader& reader, const auto& values) {
        flags = {reader.Text("token"),
                 reader.Text("data-dir"),
                 config::ReadZone(&reader),
                 config::ReadDiskPaths(values),
                 objects::ReadExternalClientFlags(reader, "listen-data-urls", "advertise-data-url"),
                 config::ReadLoneGateway(values, &reader),
                 own_paths,
                 config::ReadDataLoops(&reader)};
        if (flags.token.empty())
          reader.Fail("--token is missing; `cairn node create NAME` makes one");
        if (!flags.has_gateway() && flags.disks.empty())
          reader.Fail("--disk is missing; only a gateway needs none");
      });
  if (!read.ok()) return read;
  std::signal(SIGPIPE, SIG_IGN);
  log::SetSink(nullptr, log::Level::kInfo);
  const Status ran = RunDataNode(std::move(flags));
  return ran.ok() ? 0 : frontend::Complain(ran.message(), frontend::kFailed);
}

}  // namespace

frontend::Command DataNodeCommand(std::vector<s3::OwnPath> own_paths) {
  // A verb is a plain function, and a program has one list of services.
  static const std::vector<s3::OwnPath> kOwnPaths = std::move(own_paths);
  const auto run = [](const frontend::Invocation& call) {
    return RunDataNodeCommand(kOwnPaths, call);
  };
  return {
      "data-node",
      frontend::Task::kObjects,
      "store objects' data on a machine that is not a member",
      "Adds this machine's disks to a cluster, which then moves a share of its data to them. "
      "SIGTERM or Ctrl-C stops it. See docs/operating/disks.md.",
      {{"", "", "", run}},
      {{"",
        {{"token", "FILE", "the file from `cairn node create`; it has this node's name"},
         {"disk", "DIR...", "an empty folder for the bytes; give it once for each disk"},
         {"zone", "NAME", "its failure domain, such as a rack; default: this node's name"},
         {"data-dir", "DIR",
          "a folder for the node's own state, outside the disks; default: NAME.data-node"},
         {"listen-data-urls", "URL",
          "its data port; default: the address by which it reaches the members, with any free "
          "port"},
         {"data-loops", "COUNT",
          "threads for sockets, TLS and checksums; auto: a third of the cores", "auto"},
         {"audit-log", "DIR", "folder for the audit log of its data port and its gateway"},
         {"audit-log-data", "", "that log also has each access of S3's clients to data"},
         {"advertise-data-url", "URL", "where others reach it; default: where it listens"}},
        "",
        /*lenient=*/true},
       {"",
        {{"listen-s3-urls", "URLS", "where to listen for S3's clients; --disk is then optional"},
         {"s3-cert-file", "FILE", "the server certificate for S3's clients"},
         {"s3-key-file", "FILE", "the private key of that certificate"},
         {"s3-cors-origins", "LIST", "origins whose pages may call buckets without CORS rules"},
         {"s3-domain", "DOMAIN", "also serve BUCKET.DOMAIN/KEY"},
         {"s3-trusted-proxies", "LIST", "networks whose X-Forwarded-For counts in policies"},
         {"s3-region", "NAME", "the only region that signatures may name; default: any"}},
        "With a token for a gateway",
        /*lenient=*/true},
       objects::NodeFlags(),
       objects::PeerTlsFlags()},
      "cairn data-node --token=d1.token --disk=/mnt/disk1 --disk=/mnt/disk2",
      "0 after a signal. 1 if it cannot start. 2 if a flag is wrong."};
}

}  // namespace cairn::data_node
