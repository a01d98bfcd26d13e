#include "src/program/cli/start_trial.h"

#include "src/config/data_dir.h"
#include "src/env/posix/file.h"
#include "src/env/posix/pipe.h"
#include "src/program/cli/command_line.h"
#include "src/services/frontend/service.h"

namespace cairn::cli {
namespace {

// The machine's files, only for reading.
class TrialFiles final : public env::FileSystem {
 public:
  Result<std::unique_ptr<env::File>> Open(const std::string& path, env::OpenMode mode) override {
    if (mode != env::OpenMode::kRead) return OnlyReads();
    // A start reads a pipe as empty. To open it again could wait for ever, or take another's data.
    auto file = real_.Open(env::posix::Pipe::IsNamedBy(path) ? "/dev/null" : path, mode);
    if (!file.ok()) unopened_.push_back(file.status().message());
    return file;
  }
  Result<std::vector<std::string>> List(const std::string& path) override {
    return real_.List(path);
  }
  bool Exists(const std::string& path) override { return real_.Exists(path); }
  Result<env::DiskSpace> Space(const std::string& path) override { return real_.Space(path); }
  Status CreateDirectories(const std::string&) override { return OnlyReads(); }
  Status Rename(const std::string&, const std::string&) override { return OnlyReads(); }
  Status Remove(const std::string&) override { return OnlyReads(); }
  Status SyncDirectory(const std::string&) override { return OnlyReads(); }
  Result<std::unique_ptr<env::FileLock>> Lock(const std::string&) override { return OnlyReads(); }

  // An error in the settings may quote a line of a file, and that may be a password.
  std::string WithoutQuotes(const std::string& error) const {
    for (const std::string& why : unopened_) {
      if (error.find(why) != std::string::npos) return why;
    }
    return "its settings, or a file that they name, would be refused; its log says why";
  }

 private:
  static Status OnlyReads() { return {StatusCode::kPermissionDenied, "a trial only reads"}; }

  env::posix::PosixFileSystem real_;
  std::vector<std::string> unopened_;  // the errors
};

Status TryNamedFiles(const config::Config& config, env::FileSystem& files,
                     const cairnpb::Report& report) {
  if (Status s = CheckPlaces(config.data_dir, config.wal_dir); !s.ok()) return s;
  if (Status s = tls::TryFiles(files, config.client_tls); !s.ok()) return s;
  if (Status s = tls::TryFiles(files, config.peer_tls); !s.ok()) return s;
  for (const auto& setup : config.services) {
    if (!setup->check_files) continue;
    if (Status s = setup->check_files(files, report); !s.ok()) return s;
  }
  return OkStatus();
}

}  // namespace

std::optional<status::StartFault> StartTrial::operator()(const cairnpb::Report& report) {
  using status::StartFault;
  TrialFiles files;
  const Result<Request> request = ReadCommandLine(arguments_, environment_, files);
  if (!request.ok())
    return StartFault{files.WithoutQuotes(request.status().message()), request.status().message()};
  const config::Config& config = request->config;
  if (Status s = TryNamedFiles(config, files, report); !s.ok()) return StartFault{s.message()};
  const Result<config::Identity> identity = config::DataDir::TryAgain(files, config);
  if (!identity.ok()) return StartFault{identity.status().message()};

  std::vector<env::Address> addresses;
  addresses.reserve(config.advertise_peer_urls.size());
  for (const membership::Url& url : config.advertise_peer_urls)
    addresses.push_back(url.ToAddress());
  const Status as_peer = own_chain_.Try(files, config.peer_tls, addresses);
  accepts_itself_ = accepts_itself_ || as_peer.ok();
  if (as_peer.ok() || !accepts_itself_ || identity->alone()) return std::nullopt;
  return StartFault{as_peer.message()};
}

}  // namespace cairn::cli
