#include "src/services/s3/wiring/data_node_command.h"

#include <algorithm>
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
#include "src/services/s3/wiring/external_client.h"

namespace cairn::s3 {
namespace {

struct DataNodeFlags {
  std::string token;  // its file
  std::string data_dir;
  std::string zone;
  std::vector<std::string> disks;
  ExternalClientFlags port;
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
      real_.loop().Stop();
    });
    if (Status s = external_client_.Open(); !s.ok()) return s;
    node_ = objects::StandaloneNode::Make(external_client_.env(), Options());
    Watch();
    real_.loop().Run();
    return failure_;
  }

 private:
  objects::StandaloneOptions Options() {
    const uint64_t files = env::posix::RaiseOpenFileLimit();
    objects::StandaloneOptions options{
        .token = external_client_.token(),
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
    external_client_.NoteMembers(contact.members);
    if (!address_.text.empty()) return;
    const Result<env::Address> address = external_client_.Listen(node_->server(), contact.own_host);
    if (!address.ok()) return Fail(address.status());
    address_ = *address;
    node_->Begin(address_);
  }

  void Watch() {
    watch_.After(ExternalClient::kWatchInterval, [this] {
      Watch();
      if (Status s = external_client_.Judge(node_->status(), node_->joined()); !s.ok())
        return Fail(s);
      if (!node_->joined() || std::exchange(ready_, true)) return;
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
  env::Address address_;
  Status failure_;
  bool ready_ = false;
  // Each uses only those above it.
  env::posix::RealEnv real_;
  ExternalClient external_client_;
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

Result<int> RunDataNodeCommand(const frontend::Invocation& call) {
  DataNodeFlags flags;
  const Status read = ReadAsSettings(call, [&](config::Reader& reader, const auto& values) {
    flags = {reader.Text("token"), reader.Text("data-dir"), config::ReadZone(&reader),
             config::ReadDiskPaths(values),
             ReadExternalClientFlags(reader, "listen-data-urls", "advertise-data-url")};
    if (flags.token.empty() || flags.disks.empty()) reader.Fail("--token or --disk is empty");
  });
  if (!read.ok()) return read;
  std::signal(SIGPIPE, SIG_IGN);
  log::SetSink(nullptr, log::Level::kInfo);
  const Status ran = RunDataNode(std::move(flags));
  return ran.ok() ? 0 : frontend::Complain(ran.message(), frontend::kFailed);
}

}  // namespace

frontend::Command DataNodeCommand() {
  return {"data-node",
          frontend::Task::kObjects,
          "keep bytes of objects on a machine that is no member",
          "Its disks get their share by themselves. SIGTERM or Ctrl-C stops it. See "
          "docs/operating/disks.md.",
          {{"", "--token=FILE --disk=DIR", "", RunDataNodeCommand}},
          {{"",
            {{"token", "FILE", "the file from `cairn node create`; it has this node's name"},
             {"disk", "DIR...", "an empty folder for the bytes; give it once for each disk"},
             {"zone", "NAME", "machines that may fail together; default: this node's name"},
             {"data-dir", "DIR", "for a few notes, outside the disks; default: NAME.data-node"},
             {"listen-data-urls", "URL",
              "its data port; default: the address by which it reaches the members, with any free "
              "port"},
             {"advertise-data-url", "URL", "where others reach it; default: where it listens"}},
            "",
            /*lenient=*/true},
           PeerTlsFlags()},
          "cairn data-node --token=d1.token --disk=/mnt/disk1 --disk=/mnt/disk2",
          "0 after a signal. 1 if it cannot start. 2 if a flag is wrong."};
}

}  // namespace cairn::s3
