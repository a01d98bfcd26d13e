#include "src/program/cli/backup_sources.h"

#include <cstdio>
#include <utility>

#include "src/base/invalid.h"
#include "src/base/quoted.h"
#include "src/cluster/monitor/words.h"
#include "src/env/posix/pipe.h"
#include "src/program/cli/root_client.h"
#include "src/services/backup/repository/pool.h"
#include "src/services/backup/transfer/decrypted.h"
#include "src/services/backup/transfer/saved.h"

namespace cairn::cli {
namespace {

env::FileSystem& RealFiles() {
  static env::posix::PosixFileSystem files;
  return files;
}

std::optional<Status> FinalErrorForBackups(const Status& why) {
  return backup::Cluster::IsFinal(why) ? why : etcd::FinalErrorForRoot(why);
}

class RemoteCluster final : public backup::Cluster {
 public:
  RemoteCluster(const frontend::Invocation& call, bool patient)
      : patient_(patient), clients_([&call] { return ClusterClient::Make(call); }) {}

  Status ReadSettings() {
    return clients_.With([this](ClusterClient& client) {
      timeout_ = client.options().command_timeout;
      return OkStatus();
    });
  }
  Result<std::string> Call(const std::string& path, const std::string& request) override {
    return clients_.With([&](ClusterClient& client) {
      return client.Ask(path, request, FinalErrorForBackups,
                        (patient_ ? 2 : 0) * client.options().command_timeout);
    });
  }
  env::Duration timeout() const override { return timeout_; }
  void Report(const std::string& line) override {
    std::fprintf(stderr, "%s\n", monitor::Printable(line).c_str());
  }

 private:
  const bool patient_;
  env::Duration timeout_{0};
  backup::Pool<ClusterClient> clients_;
};

// It may be a pipe, so that the key need not be on a disk.
Result<std::string> ReadPassphrase(const std::string& path) {
  const auto pipe = env::posix::Pipe::Open(path, env::posix::Pipe::Direction::kIn);
  if (!pipe.ok()) return pipe.status();
  std::string text(backup::kMostKeyFileBytes + 1, '\0');
  const Result<size_t> size = (*pipe)->Read(text);
  return size.ok() ? backup::PassphraseIn(text.substr(0, *size)) : size.status();
}

}  // namespace

Result<uint64_t> ReadRate(const frontend::Invocation& call) {
  const Result<uint64_t> rate = backup::ParseRate(call.Get("limit-rate"));
  return rate.ok() ? rate : Invalid("--limit-rate: " + rate.status().message());
}

Result<backup::Access> ReadAccess(const frontend::Invocation& call) {
  backup::Access access{call.Get("repository")};
  // A shell leaves the tilde after '=' as it is.
  if (access.place.starts_with("~/")) access.place.replace(0, 1, call.Variable("HOME"));
  for (const std::string& variable : call.environment) {
    if (backup::IsUrl(access.place) && variable.starts_with("AWS_"))
      access.variables.push_back(variable);
  }
  if (const auto place = access.Reach(RealFiles(), nullptr); !place.ok())
    return Invalid("--repository: " + place.status().message());
  if (archive::IsArchive(RealFiles(), access.place))
    return Invalid(Quoted(access.place) + " is a file of `cairn backup`, and no repository");
  if (!call.Has("encryption-key-file")) return access;
  const Result<std::string> passphrase = ReadPassphrase(call.Get("encryption-key-file"));
  if (!passphrase.ok()) return Invalid("--encryption-key-file: " + passphrase.status().message());
  access.passphrase = *passphrase;
  return access;
}

Result<std::unique_ptr<backup::Repository>> OpenRepository(const backup::Access& access,
                                                           backup::Repository::Mode mode) {
  return access.Open(RealFiles(), mode);
}

Status CheckRepositoryFlags(const frontend::Invocation& call) {
  for (const std::string flag :
       {"encryption-key-file", "backup", "limit-rate", "full", "without"}) {
    if (call.Has(flag) && !call.Has("repository"))
      return Invalid("--" + flag + " needs --repository");
  }
  return OkStatus();
}

Result<std::unique_ptr<backup::Cluster>> ReachCluster(const frontend::Invocation& call,
                                                      bool patient) {
  auto cluster = std::make_unique<RemoteCluster>(call, patient);
  if (Status s = cluster->ReadSettings(); !s.ok()) return s;
  return std::unique_ptr<backup::Cluster>(std::move(cluster));
}

namespace {

Result<std::shared_ptr<frontend::SavedCluster>> OpenAsSaved(const frontend::Invocation& call) {
  if (Status s = CheckRepositoryFlags(call); !s.ok()) return s;
  if (call.Has("from")) {
    if (call.Has("repository")) return Invalid("give --from or --repository, not both");
    if (env::posix::Pipe::IsNamedBy(call.Get("from")))
      return Invalid("--from cannot read a pipe; write the backup to a file first");
    return backup::SavedInFile(RealFiles(), call.Get("from"),
                               std::make_unique<RemoteCluster>(call, /*patient=*/true));
  }
  if (!call.Has("repository")) return std::shared_ptr<frontend::SavedCluster>();
  const Result<backup::Access> access = ReadAccess(call);
  auto repository = access.ok() ? OpenRepository(*access) : access.status();
  if (!repository.ok()) return repository.status();
  Result<backup::Manifest> manifest = (*repository)->Choose(call.Get("backup"));
  if (!manifest.ok()) return manifest.status();
  return backup::SavedInRepository(*std::move(repository), *std::move(manifest));
}

// A command without the flag reads only records.
bool ReadsSavedBytes(const frontend::Command& command) {
  return std::ranges::any_of(command.flags, [](const frontend::FlagGroup& group) {
    return std::ranges::count(group.flags, frontend::kSavedMasterKeyFlag.names,
                              &frontend::Flag::names) > 0;
  });
}

}  // namespace

Result<std::shared_ptr<frontend::SavedCluster>> OpenBackup(const frontend::Invocation& call) {
  auto saved = OpenAsSaved(call);
  if (!saved.ok() || *saved == nullptr || !ReadsSavedBytes(*call.command)) return saved;
  return backup::Decrypted(*saved, call.Get("master-key-file"), RealFiles(),
                           call.Variable("TMPDIR"));
}

}  // namespace cairn::cli
