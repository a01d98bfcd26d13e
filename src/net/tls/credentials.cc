#include "src/net/tls/credentials.h"

#include <utility>

#include "src/base/invalid.h"
#include "src/base/log.h"
#include "src/net/tls/self_signed.h"

namespace cairn::tls {
namespace {

constexpr env::Duration kCredentialsPollInterval = env::seconds(1);

}  // namespace

Result<std::unique_ptr<Credentials>> Credentials::Load(const env::Env& env,
                                                       const Settings& settings) {
  std::unique_ptr<Credentials> credentials(new Credentials(env.files, settings));
  if (settings.self_signed && settings.CanListen()) {
    if (Status s = credentials->MakeOwnFiles(); !s.ok()) return s;
  }
  if (Status s = credentials->UseFirst(); !s.ok()) return s;
  credentials->next_poll_ = env.executor.Now() + kCredentialsPollInterval;
  return credentials;
}

Result<FileContents> Credentials::Try(env::FileSystem& system, const Settings& settings) {
  Credentials credentials(system, settings);
  if (Status s = credentials.UseFirst(); !s.ok()) return s;
  return std::move(credentials.files_);
}

Status Credentials::UseFirst() {
  auto files = Read();
  if (!files.ok()) return files.status();
  auto revoked = ReadRevoked();
  if (!revoked.ok()) return revoked.status();
  files->revoked = *std::move(revoked);
  if (settings_.CanListen() && !settings_.ca_file.empty()) {
    files->admitted = std::make_shared<AdmittedHolders>(system_, settings_.ca_file);
    if (Status s = files->admitted->Reload(); !s.ok()) return s;
    files->admitted_cuts = files->admitted->cuts();
  }
  return Use(*std::move(files));
}

Status Credentials::MakeOwnFiles() const {
  env::FileSystem& files = system_;
  if (files.Exists(settings_.cert_file) && files.Exists(settings_.key_file)) {
    const auto certificate = env::ReadWholeFile(files, settings_.cert_file);
    if (!certificate.ok()) return certificate.status();
    const auto key = env::ReadWholeFile(files, settings_.key_file);
    if (!key.ok()) return key.status();
    // A crash may have come between the two files, or have cut short those that etcd made.
    if (IsPair({*certificate, *key}) && !HasExpired(*certificate)) return OkStatus();
  }
  const KeyPair pair =
      MakeCertificate({.hosts = settings_.own_hosts, .ends_in = settings_.own_validity});
  if (Status s = files.CreateDirectories(env::ParentOf(settings_.key_file)); !s.ok()) return s;
  if (Status s = env::ReplaceFile(files, settings_.key_file, pair.key); !s.ok()) return s;
  if (Status s = env::ReplaceFile(files, settings_.cert_file, pair.certificate); !s.ok()) return s;
  log::Info("made a certificate", {{"path", settings_.cert_file}});
  return OkStatus();
}

Result<FileContents> Credentials::Read() const {
  FileContents files;
  Status wrong;
  const auto read = [&](const std::string& path, const std::string& flag, std::string* to) {
    if (path.empty() || !wrong.ok()) return;
    auto contents = env::ReadWholeFile(system_, path);
    if (contents.ok()) {
      *to = *std::move(contents);
    } else {
      wrong = Status(StatusCode::kInvalidArgument, flag + ": " + contents.status().message());
    }
  };
  read(settings_.cert_file, settings_.Flag("cert-file"), &files.cert);
  read(settings_.key_file, settings_.Flag("key-file"), &files.key);
  read(settings_.client_cert_file, settings_.Flag("client-cert-file"), &files.client_cert);
  read(settings_.client_key_file, settings_.Flag("client-key-file"), &files.client_key);
  read(settings_.ca_file, settings_.Flag("trusted-ca-file"), &files.ca);
  read(settings_.crl_file, settings_.CrlFlag(), &files.crl);
  if (!wrong.ok()) return wrong;
  files.kept = ReadKept();
  return files;
}

Result<KeyIds> Credentials::ReadRevoked() const {
  if (settings_.ca_file.empty()) return KeyIds();
  const std::string flag = settings_.Flag("trusted-ca-file"),
                    path = RevokedKeysPath(settings_.ca_file);
  const Result<std::string> text = env::ReadWholeFile(system_, path);
  if (text.status().code() == StatusCode::kNotFound) {
    if (files_.revoked.empty()) return KeyIds();
    return Invalid(flag + ": " + path + " is gone; to accept its keys again, write an empty file");
  }
  if (!text.ok()) return Invalid(flag + ": " + text.status().message());
  Result<KeyIds> keys = ParseKeyList(*text);
  if (keys.ok()) return keys;
  return Invalid(flag + ": " + path + ": " + keys.status().message());
}

// Without this list, connections merely begin again. So its damage must not hold the other files up.
KeyIds Credentials::ReadKept() const {
  if (!settings_.peers || settings_.ca_file.empty()) return {};
  const Result<std::string> text = env::ReadWholeFile(system_, KeptKeysPath(settings_.ca_file));
  if (!text.ok() && text.status().code() != StatusCode::kNotFound) return files_.kept;
  const Result<KeyIds> keys = text.ok() ? ParseKeyList(*text) : text.status();
  return keys.ok() ? *keys : KeyIds();
}

Status Credentials::Use(FileContents files) {
  const bool same_trust = files.ca == files_.ca && files.crl == files_.crl &&
                          files.revoked == files_.revoked && files.kept == files_.kept &&
                          files.admitted_cuts == files_.admitted_cuts;
  const uint64_t trust = same_trust ? trust_ : trust_ + 1;
  std::shared_ptr<const Context> accepting;
  if (settings_.CanListen()) {
    auto made = Context::Make(settings_, files, Role::kAccepts, trust, system_);
    if (!made.ok()) return made.status();
    accepting = *std::move(made);
  }
  auto dialling = Context::Make(settings_, files, Role::kDials, trust, system_);
  if (!dialling.ok()) return dialling.status();
  accepting_ = std::move(accepting);
  dialling_ = *std::move(dialling);
  files_ = std::move(files);
  trust_ = trust;
  return OkStatus();
}

void Credentials::Refresh(env::Time now) {
  if (now < next_poll_) return;
  next_poll_ = now + kCredentialsPollInterval;
  const Result<KeyIds> revoked = ReadRevoked();
  const Status admitted = files_.admitted ? files_.admitted->Reload() : OkStatus();
  const Status lists = revoked.ok() ? admitted : revoked.status();
  const auto take_lists = [&](FileContents& to) {
    to.revoked = revoked.ok() ? *revoked : files_.revoked;
    to.admitted = files_.admitted;
    to.admitted_cuts = files_.admitted ? files_.admitted->cuts() : 0;
  };
  Result<FileContents> files = Read();
  if (files.ok()) take_lists(*files);
  const bool same = files.ok() && *files == files_;
  if (same && lists.ok()) {
    if (!last_error_.empty()) log::Warn("the certificate files match the loaded ones again");
    last_error_.clear();
    return;
  }
  Status status = files.ok() && !same ? Use(*std::move(files)) : files.status();
  if (!status.ok()) {
    FileContents earlier = files_;
    take_lists(earlier);
    if (earlier != files_) (void)Use(std::move(earlier));  // it has worked with these before
  }
  if (status.ok()) status = lists;
  if (status.ok()) {
    log::Write(last_error_.empty() ? log::Level::kInfo : log::Level::kWarn,
               "using changed certificate files",
               {{"port", settings_.peers ? "peers" : "clients"}});
    last_error_.clear();
    return;
  }
  // While somebody replaces the files one by one, they do not match for a moment.
  if (std::exchange(last_error_, status.message()) == status.message()) return;
  log::Warn("changed certificate files cannot be used; the earlier ones stay in use",
            {{"error", status}});
}

std::shared_ptr<const Context> Credentials::For(Role role, const env::Executor& caller) {
  const std::lock_guard lock(mutex_);
  Refresh(caller.Now());
  return role == Role::kAccepts ? accepting_ : dialling_;
}

FileContents Credentials::InUse(const env::Executor& caller) {
  const std::lock_guard lock(mutex_);
  Refresh(caller.Now());
  return files_;
}

}  // namespace cairn::tls
