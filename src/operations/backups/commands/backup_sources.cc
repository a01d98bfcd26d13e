#include "src/operations/backups/commands/backup_sources.h"

#include <absl/time/clock.h>

#include <cstdio>
#include <deque>
#include <utility>

#include "proto/cairn/monitor.pb.h"
#include "src/base/checksum.h"
#include "src/base/invalid.h"
#include "src/base/quoted.h"
#include "src/cluster/monitor/words.h"
#include "src/env/posix/pipe.h"
#include "src/operations/backups/calls.h"
#include "src/operations/backups/repository/choice.h"
#include "src/operations/backups/repository/marks.h"
#include "src/operations/backups/repository/pool.h"
#include "src/operations/backups/transfer/decrypted.h"
#include "src/operations/backups/transfer/saved.h"
#include "src/operations/backups/transfer/store_fetcher.h"
#include "src/operations/common/cluster_client.h"
#include "src/services/frontend/config/values.h"
#include "src/services/objects/calls.h"

namespace cairn::backup {
namespace {

env::FileSystem& RealFiles() {
  static env::posix::PosixFileSystem files;
  return files;
}

std::optional<Status> FinalErrorForBackups(const Status& why) {
  return Cluster::IsFinal(why) ? why : client::FinalErrorForRoot(why);
}

class RemoteCluster final : public Cluster {
 public:
  RemoteCluster(const frontend::Invocation& call, bool retries)
      : retries_(retries), clients_([&call] { return operations::ClusterClient::Make(call); }) {
    while (lines_.size() < kTransferThreads)
      lines_.emplace_back([&call] { return operations::ClusterClient::Make(call); });
  }

  Status ReadSettings() {
    return clients_.With([this](operations::ClusterClient& client) {
      timeout_ = client.options().command_timeout;
      return OkStatus();
    });
  }
  Result<std::string> Call(const std::string& path, const std::string& request) override {
    return CallOn(clients_, path, request);
  }
  Status Refill(size_t line,
                const std::shared_ptr<const blockspb::RefillRequest>& request) override {
    return CallOn(lines_[line], frontend::kRefillBlocksCall.path, request->SerializeAsString())
        .status();
  }
  env::Duration timeout() const override { return timeout_; }
  void Report(const std::string& line) override {
    std::fprintf(stderr, "%s\n", monitor::Printable(line).c_str());
  }

 private:
  Result<std::string> CallOn(Pool<operations::ClusterClient>& pool, const std::string& path,
                             const std::string& request) const {
    return pool.With([&](operations::ClusterClient& cluster) {
      const env::Duration timeout = (retries_ ? 2 : 0) * cluster.options().command_timeout;
      return cluster.Search(client::UnaryAttempt(path, request),
                            {FinalErrorForBackups, {operations::ClusterClient::kRounds, timeout}});
    });
  }

  const bool retries_;
  env::Duration timeout_{0};
  Pool<operations::ClusterClient> clients_;
  std::deque<Pool<operations::ClusterClient>> lines_;  // each has one connection
};

// It may be a pipe, so that the key need not be on a disk.
Result<std::string> ReadSecretFile(const std::string& path) {
  const auto pipe = env::posix::Pipe::Open(path, env::posix::Pipe::Direction::kIn);
  if (!pipe.ok()) return pipe.status();
  std::string text(kMostKeyFileBytes + 1, '\0');
  const Result<size_t> size = (*pipe)->Read(text);
  if (!size.ok()) return size.status();
  return text.substr(0, *size);
}

}  // namespace

Result<uint64_t> ReadRate(const frontend::Invocation& call) {
  const Result<uint64_t> rate = ParseRate(call.Get("limit-rate"));
  return rate.ok() ? rate : Invalid("--limit-rate: " + rate.status().message());
}

Result<std::string> ReadPassphrase(const frontend::Invocation& call, const std::string& flag) {
  const Result<std::string> key = ReadSecretFile(call.Get(flag));
  const Result<std::string> passphrase = key.ok() ? PassphraseIn(*key) : key;
  return passphrase.ok() ? passphrase : Invalid("--" + flag + ": " + passphrase.status().message());
}

Result<Access> ReadAccess(const frontend::Invocation& call) {
  Access access{call.Get("repository")};
  // A shell leaves the tilde after '=' as it is.
  if (access.place.starts_with("~/")) access.place.replace(0, 1, call.Variable("HOME"));
  for (const std::string& variable : call.environment) {
    if (IsUrl(access.place) && variable.starts_with("AWS_")) access.variables.push_back(variable);
  }
  if (call.Has("credentials-file")) {
    const Result<std::string> text = ReadSecretFile(call.Get("credentials-file"));
    if (!text.ok()) return Invalid("--credentials-file: " + text.status().message());
    access.variables = VariablesIn(*text);
  }
  if (const auto place = access.Reach(RealFiles(), nullptr); !place.ok())
    return Invalid("--repository: " + place.status().message());
  if (archive::IsArchive(RealFiles(), access.place)) {
    if (!call.Is("refill"))
      return Invalid(Quoted(access.place) + " is a file of `cairn backup`, and no repository");
    if (!archive::HasAttachments(RealFiles(), access.place))
      return Invalid("the backup " + Quoted(access.place) + " has no bytes of objects and files");
  }
  access.may_be_plain =
      call.On("plain") || config::ParseBool(call.Variable(kPlainVariable)).value_or(false);
  if (!call.Has("encryption-key-file")) return access;
  if (call.On("plain")) return Invalid("give --encryption-key-file or --plain, not both");
  const Result<std::string> passphrase = ReadPassphrase(call, "encryption-key-file");
  if (!passphrase.ok()) return passphrase.status();
  access.passphrase = *passphrase;
  return access;
}

Result<std::unique_ptr<Repository>> OpenRepository(const Access& access, Repository::Mode mode) {
  return access.Open(RealFiles(), mode);
}

Status CheckRepositoryFlags(const frontend::Invocation& call) {
  for (const std::string flag : {"encryption-key-file", "credentials-file", "backup", "limit-rate",
                                 "full", "without", "plain"}) {
    if (call.Has(flag) && !call.Has("repository"))
      return Invalid("--" + flag + " needs --repository");
  }
  return OkStatus();
}

Result<std::unique_ptr<Cluster>> ReachCluster(const frontend::Invocation& call, bool retries) {
  auto cluster = std::make_unique<RemoteCluster>(call, retries);
  if (Status s = cluster->ReadSettings(); !s.ok()) return s;
  return std::unique_ptr<Cluster>(std::move(cluster));
}

RestorePin::RestorePin(Repository repository, const std::string& purpose)
    : repository_(std::move(repository)), restore_(Checksum(purpose) | 1) {}

// A pin that cannot be removed expires.
RestorePin::~RestorePin() {
  if (!earlier_) return;
  const Result<Marks> marks = Marks::Read(repository_);
  if (!marks.ok()) return;
  for (const Pin& pin : marks->pins) {
    if (pin.restore == restore_ && !earlier_->contains(PinMark(pin)))
      (void)ClearMark(repository_, PinMark(pin));
  }
}

Status RestorePin::Set(BackupId id) {
  const Result<Marks> marks = Marks::Read(repository_);
  if (!marks.ok()) return marks.status();
  earlier_.emplace();
  for (const Pin& pin : marks->pins) earlier_->insert(PinMark(pin));
  Status pinned = PinBackup(repository_, id, restore_, absl::ToUnixSeconds(absl::Now()));
  is_set_ = pinned.ok();
  if (pinned.ok() || pinned.code() == StatusCode::kNotFound) return pinned;
  std::fprintf(stderr, "cairn: cannot pin the backup, so let nothing prune it meanwhile: %s\n",
               monitor::Printable(pinned.message()).c_str());
  return OkStatus();
}

namespace {

// 0: it is not known.
uint64_t IdentityOfCluster(const frontend::Invocation& call) {
  RemoteCluster cluster(call, /*retries=*/true);
  const auto plan = StoreFetcher(cluster, /*held=*/true).Plan();
  return plan.ok() ? plan->head().identity() : 0;
}

// A command that restores one thing. If it fails midway, its repetition needs the same backup.
struct PartialRestore {
  ~PartialRestore() {
    if (pin && succeeded) pin->End();
    if (pin && !succeeded && saved != nullptr && saved->begun()) pin->Keep();
  }

  std::optional<RestorePin> pin;
  std::shared_ptr<frontend::SavedCluster> saved;
  bool succeeded = false;
};

Result<std::shared_ptr<frontend::SavedCluster>> OpenAsSaved(const frontend::Invocation& call,
                                                            PartialRestore& restore) {
  if (Status s = CheckRepositoryFlags(call); !s.ok()) return s;
  if (call.Has("from")) {
    if (call.Has("repository")) return Invalid("give --from or --repository, not both");
    if (env::posix::Pipe::IsNamedBy(call.Get("from")))
      return Invalid("--from cannot read a pipe; write the backup to a file first");
    return SavedInFile(RealFiles(), call.Get("from"),
                       std::make_unique<RemoteCluster>(call, /*retries=*/true));
  }
  if (!call.Has("repository")) return std::shared_ptr<frontend::SavedCluster>();
  const Result<Access> access = ReadAccess(call);
  auto repository = access.ok() ? OpenRepository(*access) : access.status();
  if (!repository.ok()) return repository.status();
  Result<Manifest> manifest =
      Choose(**repository, call.Get("backup"), [&call] { return IdentityOfCluster(call); });
  if (!manifest.ok()) return manifest.status();
  restore.pin.emplace(**repository,
                      codec::Encode(call.command->name, call.operands, call.Get("endpoints"),
                                    call.Variable("ETCDCTL_ENDPOINTS")));
  if (Status s = restore.pin->Set(manifest->id); !s.ok()) return s;
  return SavedInRepository(*std::move(repository), *std::move(manifest));
}

Status CheckClusterEncrypts(const frontend::Invocation& call) {
  RemoteCluster cluster(call, /*retries=*/true);
  const Result<cairnpb::Objects> figures = cluster.Ask(objects::calls::kFigures);
  if (!figures.ok() || !figures->master_key().empty()) return figures.status();
  return {StatusCode::kFailedPrecondition,
          "the saved bytes are encrypted, but this cluster would store them plain; start its "
          "members with --master-key-file, or give --allow-plain"};
}

// A command without the flag reads only records.
bool ReadsSavedBytes(const frontend::Command& command) {
  return std::ranges::any_of(command.flags, [](const frontend::FlagGroup& group) {
    return std::ranges::count(group.flags, frontend::kSavedMasterKeyFlag.names,
                              &frontend::Flag::names) > 0;
  });
}

}  // namespace

Result<std::shared_ptr<frontend::SavedCluster>> OpenBackup(const frontend::Invocation& call,
                                                           std::function<void()>* on_success) {
  const auto restore = std::make_shared<PartialRestore>();
  *on_success = [restore] { restore->succeeded = true; };
  auto saved = OpenAsSaved(call, *restore);
  if (saved.ok()) restore->saved = *saved;
  if (!saved.ok() || *saved == nullptr || !ReadsSavedBytes(*call.command)) return saved;
  bool was_encrypted = false;
  auto plain = Decrypted(*saved, call.Get("master-key-file"), RealFiles(), call.Variable("TMPDIR"),
                         &was_encrypted);
  if (plain.ok()) restore->saved = *plain;
  if (!plain.ok() || !was_encrypted || call.On("allow-plain")) return plain;
  if (Status s = CheckClusterEncrypts(call); !s.ok()) return s;
  return plain;
}

}  // namespace cairn::backup
