#include "src/services/s3/wiring/data_node_command.h"

#include <absl/strings/str_replace.h>

#include <algorithm>
#include <array>
#include <csignal>
#include <utility>

#include "src/base/log.h"
#include "src/env/posix/limits.h"
#include "src/env/posix/real_env.h"
#include "src/env/posix/signals.h"
#include "src/env/posix/supervisor.h"
#include "src/library/node/timer.h"
#include "src/objects/node/standalone_node.h"
#include "src/services/common/config/flag_reader.h"
#include "src/services/s3/config/s3_flags.h"
#include "src/services/s3/wiring/outsider.h"

namespace cairn::s3 {
namespace {

constexpr config::FlagSpec DataNodeFlag(std::string_view name, config::FlagKind kind) {
  return {name, kind, "", config::FlagTopic::kOwn, "", kind == config::FlagKind::kPaths};
}

constexpr std::array kDataNodeFlags = {
    DataNodeFlag("advertise-data-url", config::FlagKind::kText),
    DataNodeFlag("data-dir", config::FlagKind::kPath),
    DataNodeFlag("disk", config::FlagKind::kPaths),
    DataNodeFlag("listen-data-urls", config::FlagKind::kText),
    DataNodeFlag("peer-auto-tls", config::FlagKind::kBool),
    DataNodeFlag("peer-cert-file", config::FlagKind::kPath),
    DataNodeFlag("peer-key-file", config::FlagKind::kPath),
    DataNodeFlag("peer-trusted-ca-file", config::FlagKind::kPath),
    DataNodeFlag("token", config::FlagKind::kPath),
    DataNodeFlag("zone", config::FlagKind::kText),
};

struct DataNodeFlags {
  std::string token;  // its file
  std::string data_dir;
  std::string zone;
  std::vector<std::string> disks;
  OutsiderFlags port;
};

std::string DataNodeUsage() {
  return R"(usage: cairn data-node --token=FILE --disk=DIR [flags]

Keeps bytes of S3's objects on a machine that is not a member. `cairn node add` makes the token.
Its disks get their share by themselves. SIGTERM or Ctrl-C stops it. See docs/operating/disks.md.

  --token FILE              the file from `cairn node add`; it has this node's name
  --disk DIR                a folder for the bytes; give it once for each disk
  --zone NAME               machines that may fail together; default: this node's name
  --data-dir DIR            for a few notes, outside the disks; default: NAME.data-node
  --listen-data-urls URL    its data port; default: the address by which it reaches the members,
                            with any free port
  --advertise-data-url URL  where other machines reach it; default: where it listens

If the members use TLS among themselves:
  --peer-cert-file FILE        its certificate, for the address that it advertises
  --peer-key-file FILE         the key of that
  --peer-trusted-ca-file FILE  the members' authority
  --peer-auto-tls              instead of these, if the members have this flag

Exit status: 0 after a signal. 1 if it cannot start. 2 if a flag is wrong.
)";
}

Result<DataNodeFlags> ReadDataNodeFlags(std::span<const std::string> arguments) {
  config::FlagTable table;
  table.Add({kDataNodeFlags});
  const Result<config::FlagValues> values = config::ReadFlags(table, arguments, {});
  if (!values.ok()) {
    return Invalid(
        absl::StrReplaceAll(values.status().message(), {{"help server", "help data-node"}}));
  }
  std::vector<std::string> warnings;
  config::Reader reader(*values, &warnings);
  DataNodeFlags flags{reader.Text("token"), reader.Text("data-dir"), config::ReadZone(&reader),
                      config::ReadDiskPaths(*values),
                      ReadOutsiderFlags(reader, "listen-data-urls", "advertise-data-url")};
  if (flags.token.empty()) reader.Fail("--token is missing; `cairn node add NAME` makes one");
  if (flags.disks.empty()) reader.Fail("--disk is missing; give an empty folder on each disk");
  if (!reader.status().ok()) return reader.status();
  return flags;
}

class DataNodeProcess {
 public:
  DataNodeProcess(DataNodeFlags flags, objects::Token token)
      : flags_(std::move(flags)),
        outsider_(real_.env(), flags_.port, std::move(token), flags_.data_dir) {}

  // Until a signal comes, or the start fails.
  Status Run() {
    // This must come before any thread starts.
    const env::posix::SignalWatcher signals(real_.loop(), {SIGTERM, SIGINT}, [this](int signal) {
      log::Info("received signal; shutting down", {{"signal", signal}});
      real_.loop().Stop();
    });
    if (Status s = outsider_.Open(); !s.ok()) return s;
    node_ = objects::StandaloneNode::Make(outsider_.env(), Options());
    Watch();
    real_.loop().Run();
    return failure_;
  }

 private:
  objects::StandaloneOptions Options() {
    const uint64_t files = env::posix::RaiseOpenFileLimit();
    objects::StandaloneOptions options{
        .token = outsider_.token(),
        .zone = flags_.zone,
        .disks = flags_.disks,
        .mounts_folder = flags_.data_dir + "/disks",
        .open_files = std::clamp<size_t>(files / 8 / flags_.disks.size(), 4, 256),
        .on_contact = [this](const objects::Contact& contact) { OnContact(contact); }};
    // It uses only the half for its disks, since it has no clients.
    options.port.memory_bytes = std::min<uint64_t>(env::posix::MemoryLimit() / 2, 512 << 20);
    // A chain needs a connection from its predecessor, one to its successor, and a file.
    options.port.max_connections = std::clamp<size_t>(files / 4, 8, 16384);
    return options;
  }

  void OnContact(const objects::Contact& contact) {
    outsider_.NoteMembers(contact.members);
    if (!address_.text.empty()) return;
    const Result<env::Address> address = outsider_.Listen(node_->server(), contact.own_host);
    if (!address.ok()) return Fail(address.status());
    address_ = *address;
    node_->Begin(address_);
  }

  void Watch() {
    watch_.After(Outsider::kWatchInterval, [this] {
      Watch();
      if (Status s = outsider_.Judge(node_->status(), node_->joined()); !s.ok()) return Fail(s);
      if (!node_->joined() || std::exchange(ready_, true)) return;
      log::Info("the data node has joined its cluster",
                {{"name", outsider_.token().name}, {"address", address_.text}});
      env::posix::TellSupervisorReady();
    });
  }

  void Fail(const Status& why) {
    failure_ = why;
    real_.loop().Stop();
  }

  const DataNodeFlags flags_;
  env::Address address_;
  Status failure_;
  bool ready_ = false;
  // Each uses only those above it.
  env::posix::RealEnv real_;
  Outsider outsider_;
  std::unique_ptr<objects::StandaloneNode> node_;
  node::Timer watch_{real_.loop()};
};

Status RunDataNode(DataNodeFlags flags) {
  env::posix::PosixFileSystem files;
  Result<objects::Token> token = ReadToken(files, flags.token);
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

int RunDataNodeCommand(const frontend::Invocation& call) {
  Result<DataNodeFlags> flags = ReadDataNodeFlags(call.arguments);
  if (!flags.ok()) return frontend::Complain(flags.status().message(), frontend::kBadCommandLine);
  std::signal(SIGPIPE, SIG_IGN);
  log::SetSink(nullptr, log::Level::kInfo);
  const Status ran = RunDataNode(*std::move(flags));
  return ran.ok() ? 0 : frontend::Complain(ran.message(), frontend::kFailed);
}

}  // namespace

frontend::Command DataNodeCommand() {
  return {"data-node",
          "  data-node        keep bytes of S3's objects on a machine that is no member\n",
          DataNodeUsage, RunDataNodeCommand};
}

}  // namespace cairn::s3
