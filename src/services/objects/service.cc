#include "src/services/objects/service.h"

#include <algorithm>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "src/base/invalid.h"
#include "src/base/log.h"
#include "src/base/memory_pool.h"
#include "src/base/quoted.h"
#include "src/cluster/member/host_view.h"
#include "src/cluster/monitor/words.h"
#include "src/objects/cipher/keys.h"
#include "src/objects/node/node.h"
#include "src/objects/node/store_kind.h"
#include "src/services/frontend/config/flag_reader.h"
#include "src/services/frontend/traffic/meter.h"
#include "src/services/objects/flags.h"
#include "src/services/objects/report.h"

namespace cairn::objects {
namespace {

using config::ObjectsConfig;

// Writes of records need only a little of the service's part for clients.
size_t RecordBytes(const frontend::Budget& budget) {
  return std::clamp<size_t>(budget.client_bytes, 4 << 20, ClientOptions().max_open_bytes);
}

size_t SpareClientBytes(const frontend::Budget& budget) {
  return budget.client_bytes - std::min(budget.client_bytes, RecordBytes(budget));
}

NodeOptions NodeOptionsOf(const ObjectsConfig& store, size_t cores, bool has_gateway,
                          const frontend::Process& process) {
  const frontend::Budget& budget = process.budget;
  const size_t usual_loops =
      config::UsualDataLoops(cores, budget.buffer_bytes, ConnectionsOfEach(budget));
  NodeOptions node{.self = process.self,
                   .name = process.name,
                   .zone = store.zone,
                   .writes = process.config.writes_objects,
                   .loops = store.data_loops.value_or(usual_loops),
                   .disks = store.disks,
                   .disk_copies = store.disk_copies,
                   .mounts_folder = process.config.data_dir + "/member/disks",
                   .log_path = process.config.wal_dir,
                   .listen = store.listen_data,
                   .advertise = store.advertise_data};
  const tls::Limits limits = TlsLimitsOf(budget, node.loops);
  node.wrap = [settings = store.data_tls, limits](const env::Env& env) {
    return tls::Wrap(env, settings, limits);
  };
  node.answer_traffic = [&meter = process.meter](std::string_view report, env::Executor& loop) {
    return meter.AnswerGateway(report, loop.Now(), loop.UnixNanos());
  };
  node.backup_loops = &process.loops;
  node.session.master_key_file = store.master_key_file;
  node.manager = store.manager;
  if (store.disks.empty()) return node;
  node.open_files = std::clamp<size_t>(budget.connections / 8 / store.disks.size(), 4, 256);
  node.port.memory_bytes = budget.buffer_bytes / 5 * (has_gateway ? 3 : 5);
  node.port.max_connections = ConnectionsOfEach(budget);
  node.port.max_own_extents = std::min(node.port.max_own_extents, node.port.max_connections / 4);
  node.client.max_open_bytes = RecordBytes(budget);
  node.session.never_alone = !process.config.witness_after.has_value();
  return node;
}

class RunningObjects final : public frontend::Running {
 public:
  RunningObjects(const frontend::Process& process, const ObjectsConfig& store)
      : node_(*process.objects.node),
        has_disks_(!store.disks.empty()),
        zone_(monitor::Printable(store.zone)) {}

  void OnSettings(const config::FlagValues& values) override {
    std::vector<std::string> no_warnings;
    config::Reader reader(values, &no_warnings);
    node_.SetManagerOptions(config::ReadManagerOptions(&reader));
  }
  void Describe(cairnpb::Vitals* vitals) const override {
    vitals->mutable_machine()->set_zone(zone_);
    if (member::StoreCopy* files = node_.store())
      *vitals->mutable_objects() = ReportOf(files->store(), node_.host().cluster().id);
    for (const std::string& disk : node_.unusable_disks())
      vitals->add_unusable_disks(monitor::Printable(disk));
  }
  void AddMetrics(frontend::MetricsText* page) const override {
    if (has_disks_) AddPortMetrics(node_.counters(), page);
    if (member::StoreCopy* files = node_.store())
      AddLedgerMetrics(ReportOf(files->store(), node_.host().cluster().id), page);
  }

 private:
  Node& node_;
  const bool has_disks_;
  const std::string zone_;
};

// Returns the master keys, if there is a file of them. `folders` are the disks in use.
Result<MasterKeys> CheckObjectFiles(const ObjectsConfig& store, std::vector<std::string> folders,
                                    const config::Common& member, env::FileSystem& files) {
  const auto real_path = member.real_path;
  for (const std::string& disk : store.disks) {
    const Status place = config::CheckDiskPlace(files, real_path(member.data_dir), real_path(disk));
    if (!place.ok()) return place;
  }
  const std::string& file = store.master_key_file;
  if (file.empty()) return MasterKeys();
  folders.push_back(member.data_dir);
  for (const std::string& folder : folders) {
    if (!real_path(file).starts_with(real_path(folder) + "/")) continue;
    return Invalid("--master-key-file is in " + Quoted(folder) +
                   ", so it would be stolen or lost with the data; move it elsewhere");
  }
  return ReadMasterKeys(files, file);
}

// A member also starts without the cluster's master key, but then serves no object or file.
Status CheckNextStart(const ObjectsConfig& store, const config::Common& member,
                      env::FileSystem& files, const cairnpb::Report& report) {
  const Result<MasterKeys> keys = CheckObjectFiles(store, store.disks, member, files);
  if (!keys.ok()) return keys.status();
  const std::string& needed = report.objects().master_key();
  const auto is_needed = [&](const MasterKey& key) { return log::Hex(key.id) == needed; };
  if (needed.empty() || std::ranges::any_of(*keys, is_needed)) return OkStatus();
  if (keys->empty() && !member.writes_objects) return OkStatus();
  return Invalid("objects and files are encrypted with the master key " + needed +
                 ", but --master-key-file " + (keys->empty() ? "is not given" : "lacks it"));
}

Result<std::unique_ptr<frontend::Running>> StartObjects(const ObjectsConfig& store, size_t cores,
                                                        bool has_gateway,
                                                        const frontend::Process& process) {
  NodeOptions options = NodeOptionsOf(store, cores, has_gateway, process);
  if (store.default_disk)
    options.disks = {config::PlaceDefaultDisk(process.env.files, process.config.data_dir)};
  const Result<MasterKeys> keys =
      CheckObjectFiles(store, options.disks, process.config, process.env.files);
  if (!keys.ok()) return keys.status();
  // Without a gateway, it only lends that one's part.
  if (!store.disks.empty() && !has_gateway)
    process.budget.pool->Add("s3", SpareClientBytes(process.budget));
  auto node = Node::Make(process.loops, process.host, std::move(options));
  if (!node.ok()) return node.status();
  process.objects = {*std::move(node),     process.budget,        store.manager.trash_time,
                     !store.disks.empty(), store.master_key_file, {}};
  return std::unique_ptr<frontend::Running>(std::make_unique<RunningObjects>(process, store));
}

void AddRisksOfStore(const cairnpb::Report& report, monitor::Risks* risks) {
  if (!report.has_objects()) return;
  AddRisksOfTokens(report.objects(), risks);
  AddRisksOfBytes(report, risks);
}

Result<frontend::Setup> ConfigureObjects(size_t cores,
                                         bool (*has_gateway)(const config::FlagValues&),
                                         const config::FlagValues& values, config::TextOfFile,
                                         config::Common* member) {
  const Result<ObjectsConfig> store = config::ReadObjects(values, member);
  if (!store.ok()) return store.status();
  frontend::Setup setup{.add_store_kinds = AddStoreKind,
                        .add_risks = AddRisksOfStore,
                        .check_files = std::bind_front(CheckNextStart, *store, *member),
                        .start = std::bind_front(StartObjects, *store, cores, has_gateway(values)),
                        .home = kStoreName};
  if (store->disks.empty()) return setup;
  setup.weight = 1;
  setup.needs_buffers = true;
  setup.largest_request = 3 << 19;  // that of DeleteObjects, with 1,000 of the longest keys
  return setup;
}

}  // namespace

size_t ConnectionsOfEach(const frontend::Budget& budget) {
  return std::max<size_t>(budget.connections * 7 / 24, 8);
}

tls::Limits TlsLimitsOf(const frontend::Budget& budget, size_t loops) {
  tls::Limits limits;
  limits.handshakes = std::clamp<size_t>(budget.connections / 16 / loops, 1, limits.handshakes);
  return limits;
}

size_t GatewayBytes(const frontend::Budget& budget) {
  return SpareClientBytes(budget) + budget.buffer_bytes / 5 * 2;
}

frontend::Service AsService(size_t cores, bool (*has_gateway)(const config::FlagValues& values)) {
  static_assert(kBackupHoldTime == std::chrono::hours(48), "the text below names it");
  const frontend::OutsideData bytes{
      .kind = kStoreName,
      .after_backup =
          "The file has the names, but no bytes of objects and of the files of file systems.\n"
          "Those are on the disks, which keep deleted ones for 48 hours after a backup.\n"
          "To survive the loss of the disks too, use `cairn backup --repository=PLACE`.\n",
      .after_going_back =
          "Start the members with their old --disk. No bytes of objects are freed until you run\n"
          "`cairn objects resume`. See docs/operating/objects.md#backups\n"
          "If those disks are gone, see docs/operating/disks.md#lost-bytes\n"
          "Data nodes and workers usually need new tokens from `cairn invite` or `cairn node "
          "add`.\n"
          "See docs/operating/tokens.md#after-a-restore\n",
      .recover_command = [] { return ResumeCommand(ClusterId()); }};
  return {.flags = config::ObjectsFlags(),
          .outside_data = {bytes},
          .configure = std::bind_front(ConfigureObjects, cores, has_gateway)};
}

}  // namespace cairn::objects
