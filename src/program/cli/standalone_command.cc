#include "src/program/cli/standalone_command.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "src/base/invalid.h"
#include "src/base/text.h"
#include "src/cluster/membership/url.h"
#include "src/env/posix/child.h"
#include "src/env/posix/error.h"
#include "src/env/posix/file.h"
#include "src/operations/common/cluster_client.h"
#include "src/operations/declare/apply_command.h"
#include "src/operations/declare/minio_variables.h"
#include "src/services/frontend/auth_calls.h"
#include "src/services/frontend/client/output.h"
#include "src/services/frontend/config/values.h"
#include "src/services/s3/protocol/names.h"
#include "src/store/auth/rights.h"

namespace cairn::cli {
namespace {

// An empty store there would look like a loss of all objects, and MinIO would take our folders for buckets.
Status CheckNoMinioData(env::FileSystem& files, const std::string& folder) {
  std::vector<std::string> places = {folder};
  if (const auto names = files.List(folder); names.ok()) {
    for (const std::string& name : *names) places.push_back(folder + "/" + name);
  }
  for (const std::string& place : places) {
    if (!files.Exists(place + "/.minio.sys")) continue;
    return Invalid(
        place +
        " has MinIO's data, which Cairn cannot read, and leaves untouched. Give Cairn an empty "
        "volume, and copy the objects with `cairn import-s3`; see docs/operating/migration.md");
  }
  return OkStatus();
}

// Whoever can reach these sockets is the operator.
Status MakeSocketFolder(const std::string& path) {
  if (::mkdir(path.c_str(), S_IRWXU) != 0 && errno != EEXIST)
    return Invalid(env::posix::FileError("create", path, errno).message() +
                   "; set TMPDIR to a writable folder");
  struct stat found {};
  if (::lstat(path.c_str(), &found) == 0 && S_ISDIR(found.st_mode) && found.st_uid == ::geteuid() &&
      (found.st_mode & (S_IRWXG | S_IRWXO)) == 0)
    return OkStatus();
  return Invalid(path + " is not private to this user; remove it, or set TMPDIR");
}

class Standalone {
 public:
  Standalone(const frontend::Invocation& call, declare::MinioSettings settings)
      : call_(call), folder_(call.operands[0]), settings_(std::move(settings)) {}

  Result<int> Run() {
    if (folder_.empty() || folder_.find_first_of("{,") != folder_.npos ||
        folder_.find("://") != folder_.npos)
      return Invalid("give one plain folder; for several disks or machines, use `cairn server`");
    if (!call_.Variable("ETCD_CONFIG_FILE").empty())
      return Invalid("ETCD_CONFIG_FILE would hide this command's settings; use `cairn server`");
    for (const std::string& path : call_.All("apply")) {
      if (Status s = declare::ReadDeclaration(path, declare::SourcesOf(call_), &settings_.declared);
          !s.ok())
        return s;
    }
    LimitDefaultKey();
    DeclareFolders();
    if (call_.Has("put-off-at")) return ApplyWhenWritable();
    if (Status s = CheckClientUrls(/*closed=*/HasLogin()); !s.ok()) return s;
    const Result<bool> tls = ReadCertificates();
    if (!tls.ok()) return tls.status();
    if (Status s = ChoosePorts(*tls ? "https://" : "http://"); !s.ok()) return s;
    if (Status s = CheckNoMinioData(files_, folder_); !s.ok()) return client::Failed(s);
    if (Status s = MakeSocketFolder(sockets_); !s.ok()) return client::Failed(s);
    for (const std::string& warning : settings_.warnings) frontend::Complain(warning, 0);
    // A container's first process ignores signals without a handler. The child ends with this process.
    for (const int signal : {SIGTERM, SIGINT}) std::signal(signal, [](int) { ::_exit(0); });
    if (Result<int> status = Prepare(); !status.ok() || *status != 0) return status;
    return BecomeServer();
  }

 private:
  std::string Given(std::string_view flag, const std::string& fallback) const {
    return call_.Has(flag) ? call_.Get(flag) : fallback;
  }

  // Without one, the cluster is open: each start of a closed one must log in.
  bool HasLogin() const {
    return settings_.declared.root || !call_.Variable("ETCDCTL_USER").empty();
  }

  // An operator who gives a key or a login in another way does not expect minioadmin to work too.
  void LimitDefaultKey() {
    declare::Declaration& declared = settings_.declared;
    if (declared.default_key != declare::DefaultKey::kAllowed) return;
    if (!declared.keys.empty() || !declared.users.empty() || HasLogin() ||
        !call_.Variable("ETCD_S3_INITIAL_KEY").empty()) {
      declared.default_key = declare::DefaultKey::kForbidden;
    } else {
      settings_.warnings.emplace_back(
          "MINIO_ROOT_USER and MINIO_ROOT_PASSWORD are not set, so the root key stays as it is; in "
          "a new folder, both are minioadmin");
    }
  }

  std::vector<std::string> NamesIn(const std::string& folder) {
    Result<std::vector<std::string>> names = files_.List(folder);
    return names.ok() ? *std::move(names) : std::vector<std::string>();
  }

  // Such as ETCD_BACKUP_REPOSITORY=/data/backups.
  bool IsOwnFolder(const std::string& path) const {
    return std::ranges::any_of(call_.environment, [&path](const std::string& variable) {
      const std::string value = variable.substr(variable.find('=') + 1) + '/';
      return (variable.starts_with("ETCD_") || variable.starts_with("TMPDIR=")) &&
             value.starts_with(path + '/');
    });
  }

  // Compose files make MinIO's buckets with mkdir.
  void DeclareFolders() {
    std::vector<declare::Bucket>& buckets = settings_.declared.buckets;
    for (const std::string& name : NamesIn(folder_)) {
      if (name.starts_with('.') || name.starts_with("cairn.") || name == "lost+found") continue;
      const std::string path = folder_ + "/" + name;
      const Result<std::vector<std::string>> inside = files_.List(path);
      if (!inside.ok() || IsOwnFolder(path)) continue;
      if (!inside->empty()) {
        settings_.warnings.push_back("the folder " + Quoted(path) +
                                     " is no bucket, and its files are not served; upload them");
      } else if (const auto error = s3::CheckBucketName(name)) {
        settings_.warnings.push_back("the folder " + Quoted(path) +
                                     " is no bucket: " + error->message);
      } else if (std::ranges::count(buckets, name, &declare::Bucket::name) == 0) {
        declare::Bucket& bucket = buckets.emplace_back();
        bucket.name = name;
        bucket.where = path;
      }
    }
  }

  // Whoever reaches an open client port can make access keys.
  Status CheckClientUrls(bool closed) const {
    const bool needs_certificate =
        !call_.Variable("ETCD_TRUSTED_CA_FILE").empty() &&
        !config::ParseBool(call_.Variable("ETCD_CLIENT_CERT_OPTIONAL")).value_or(false);
    const std::string urls = call_.Variable("ETCD_LISTEN_CLIENT_URLS");
    for (const std::string_view text : SplitList(urls)) {
      const auto url = membership::ParseUrl(text);
      if (!url.ok()) return Invalid("ETCD_LISTEN_CLIENT_URLS: " + url.status().message());
      const bool local = url->port.empty() || url->host == "localhost" || url->host == "::1" ||
                         url->host == "127.0.0.1";
      if (local || closed || (url->tls() && needs_certificate)) continue;
      return Invalid("ETCD_LISTEN_CLIENT_URLS would let anybody make access keys at " + url->text +
                     "; declare `closed` in the file of --apply, or listen on 127.0.0.1");
    }
    return OkStatus();
  }

  // An open cluster takes any login, so only the member knows.
  Result<int> CheckClientUrlsWith(const frontend::Invocation& apply) const {
    const Status if_open = CheckClientUrls(/*closed=*/false);
    if (if_open.ok()) return 0;
    const auto cluster = operations::ClusterClient::Make(apply);
    if (!cluster.ok()) return cluster.status();
    frontend::RootClient& member = **cluster;
    const Result<std::string> closed = member.Ask(frontend::kGetClosedCall);
    if (!closed.ok()) return client::Failed(closed.status());
    if (*closed != auth::kClosedMessage) return if_open;
    return 0;
  }

  // Returns whether S3's ports have TLS.
  Result<bool> ReadCertificates() {
    const std::string certs =
        Given("certs-dir", Given("config-dir", call_.Variable("HOME") + "/.minio") + "/certs");
    if (!NamesIn(certs + "/CAs").empty()) {
      const std::string others = call_.Variable("SSL_CERT_DIR");
      trusted_ = certs + "/CAs:" + (others.empty() ? "/etc/ssl/certs" : others);
    }
    for (const std::string& name : NamesIn(certs)) {
      // Kubernetes keeps a Secret's files in folders whose names begin with two dots.
      if (name == "CAs" || name.starts_with("..")) continue;
      if (const std::string path = certs + "/" + name + "/public.crt"; files_.Exists(path))
        settings_.warnings.push_back(Quoted(path) +
                                     " is not served; give one certificate all names");
    }
    if (files_.Exists(certs + "/public.crt")) {
      settings_.flags.push_back("--s3-cert-file=" + certs + "/public.crt");
      settings_.flags.push_back("--s3-key-file=" + certs + "/private.key");
      return true;
    }
    if (!call_.Variable("ETCD_S3_CERT_FILE").empty()) return true;
    if (settings_.needs_tls)
      return Invalid("MINIO_SCHEME is https; give --certs-dir, with public.crt and private.key");
    const bool meant = files_.Exists(certs + "/private.key") || files_.Exists(certs + "/tls.crt");
    if (meant && call_.Has("certs-dir"))
      return Invalid(Quoted(certs) +
                     " lacks public.crt; name the files public.crt and private.key");
    // MinIO's chart always gives that flag.
    if (meant || call_.Has("certs-dir"))
      settings_.warnings.push_back(Quoted(certs) +
                                   " has no public.crt, so S3 is served without TLS");
    return false;
  }

  Status ChoosePorts(const std::string& scheme) {
    std::vector<std::string> urls = {Given("address", settings_.address)};
    if (std::string console = Given("console-address", settings_.console_address);
        settings_.browser && !console.empty())
      urls.push_back(std::move(console));
    // Not in the data's folder, because a volume that a desktop shares with a container takes no sockets.
    const std::string temporary =
        call_.Variable("TMPDIR").empty() ? "/dev/shm" : call_.Variable("TMPDIR");
    for (std::string& url : urls) {
      const auto parsed =
          membership::ParseUrl(scheme + (url.starts_with(':') ? "0.0.0.0" : "") + url);
      if (!parsed.ok()) return Invalid(Quoted(url) + " is not an address such as :9000");
      url = parsed->text;
      if (sockets_.empty()) sockets_ = temporary + "/cairn-" + parsed->port;
    }
    settings_.flags.push_back("--listen-s3-urls=" + Join(urls, ","));
    return OkStatus();
  }

  std::vector<std::string> ServerWords(const std::string& socket,
                                       const std::string& more_urls) const {
    std::vector<std::string> words = {
        "cairn",
        "server",
        "--data-dir=" + folder_ + "/cairn.data",
        "--disk=" + folder_ + "/cairn.objects",
        "--listen-client-urls=" + socket + (more_urls.empty() ? "" : "," + more_urls),
        "--listen-peer-urls=unix://" + sockets_ + "/peer",
        "--listen-data-urls=http://127.0.0.1:0"};
    if (call_.Variable("ETCD_ADVERTISE_CLIENT_URLS").empty())
      words.push_back("--advertise-client-urls=" + socket);
    if (call_.Variable("ETCD_LOG_FORMAT").empty() && !call_.On("json"))
      words.emplace_back("--log-format=text");
    return words;
  }

  frontend::Invocation ApplyCall(const std::string& socket) const {
    // An upgrade may convert the data first.
    return {.command = &apply_,
            .verb = apply_.verbs.data(),
            .environment = call_.environment,
            .flags = {{"endpoints", socket}, {"wait", "1h"}}};
  }

  std::string ClientSocket() const { return "unix://" + sockets_ + "/client"; }

  // A standby must start although it refuses the declaration. So a second process waits beside the
  // server, and ends with it.
  Status StartPutOff() {
    env::posix::ChildOptions options;
    options.program = program_;
    options.argv = {"cairn", "standalone", folder_, "--put-off-at=" + ClientSocket()};
    for (const std::string& path : call_.All("apply")) options.argv.push_back("--apply=" + path);
    options.environment.assign(call_.environment.begin(), call_.environment.end());
    options.descriptors = {{1, 1}, {2, 2}};
    auto child = env::posix::Child::Start(options);
    if (!child.ok()) return child.status();
    put_off_ = *std::move(child);
    frontend::Say("the member starts without these changes, and gets them once it takes writes");
    return OkStatus();
  }

  Result<int> ApplyWhenWritable() const {
    frontend::Invocation apply = ApplyCall(call_.Get("put-off-at"));
    apply.flags.push_back({"when-writable", "true"});
    for (;;) {
      Result<int> status =
          declare::ApplyDeclaration(settings_.declared, apply, [] { return false; });
      if (!status.ok() || *status != declare::kPutOff) return status;
    }
  }

  Result<int> Prepare() {
    // With a name of its own, the changes cannot reach another process that has the same port.
    const std::string socket = "unix://" + sockets_ + "/start-" + std::to_string(::getpid());
    env::posix::ChildOptions options;
    options.program = program_;
    options.argv = ServerWords(socket, "");
    options.argv.emplace_back("--log-level=error");
    options.descriptors = {{1, 1}, {2, 2}};
    for (const std::string& variable : call_.environment) {
      if (!variable.starts_with("ETCD_LISTEN_") && !variable.starts_with("ETCD_S3_") &&
          !variable.starts_with("NOTIFY_SOCKET="))
        options.environment.push_back(variable);
    }
    const auto child = env::posix::Child::Start(options);
    if (!child.ok()) return client::Failed(child.status());
    const frontend::Invocation apply = ApplyCall(socket);
    Result<int> status = declare::ApplyDeclaration(
        settings_.declared, apply, [&child] { return (*child)->Poll().has_value(); });
    const bool put_off = status.ok() && *status == declare::kPutOff;
    if (put_off || (status.ok() && *status == 0)) status = CheckClientUrlsWith(apply);
    (*child)->Signal(SIGTERM);
    (*child)->Wait();
    if (!put_off || !status.ok() || *status != 0) return status;
    const Status started = StartPutOff();
    return started.ok() ? 0 : client::Failed(started);
  }

  int BecomeServer() {
    const std::string socket = ClientSocket();
    std::vector<std::string> words = ServerWords(socket, call_.Variable("ETCD_LISTEN_CLIENT_URLS"));
    // The flag includes these URLs, but the server would log that it ignores them.
    ::unsetenv("ETCD_LISTEN_CLIENT_URLS");
    if (!trusted_.empty()) ::setenv("SSL_CERT_DIR", trusted_.c_str(), 1);
    words.insert(words.end(), settings_.flags.begin(), settings_.flags.end());
    std::vector<char*> argv;
    argv.reserve(words.size() + 1);
    for (std::string& word : words) argv.push_back(word.data());
    argv.push_back(nullptr);
    frontend::Say("commands of `cairn` reach this member with --endpoints=" + socket);
    // A signal now waits for the server's watcher.
    sigset_t signals;
    sigemptyset(&signals);
    for (const int signal : {SIGTERM, SIGINT}) sigaddset(&signals, signal);
    ::pthread_sigmask(SIG_BLOCK, &signals, nullptr);
    ::execv(program_.c_str(), argv.data());
    return client::Failed(env::posix::FileError("run", program_, errno));
  }

  const frontend::Invocation& call_;
  const std::string folder_;
  const std::string program_ = env::posix::RealPath("/proc/self/exe");
  declare::MinioSettings settings_;
  env::posix::PosixFileSystem files_;
  const frontend::Command apply_ = declare::ApplyCommand();
  std::string sockets_;
  std::string trusted_;  // folders with CAs; empty: the system's
  std::unique_ptr<env::posix::Child> put_off_;
};

Result<int> RunStandalone(const frontend::Invocation& call) {
  Result<declare::MinioSettings> settings =
      declare::ReadMinioVariables(call.environment, declare::SourcesOf(call));
  if (!settings.ok()) return settings.status();
  return Standalone(call, *std::move(settings)).Run();
}

}  // namespace

frontend::Command StandaloneCommand() {
  return {
      "standalone",
      frontend::Task::kObjects,
      "serve S3 from one folder, in place of `minio server`",
      R"(Runs one member until SIGTERM or SIGINT. It reads MinIO's variables, such as MINIO_ROOT_USER,
MINIO_ROOT_PASSWORD and MINIO_DEFAULT_BUCKETS, and Docker's secrets access_key and secret_key. To other
machines it opens only S3's ports, and only when the key and the buckets exist. It refuses a folder with
MinIO's own data. See docs/operating/apply.md.)",
      {{"", "DIR", "", RunStandalone}},
      {{"",
        {{"address", "ADDRESS", "where to serve S3; default: :9000"},
         {"console-address", "ADDRESS", "a second port, for the page that browses buckets"},
         {"certs-dir|S", "DIR",
          "use TLS, with public.crt and private.key from here; default: ~/.minio/certs, if it has "
          "them"},
         {"apply", "FILE", "also apply this file first, as `cairn apply` does"},
         {"json", "", "log in JSON"},
         {"quiet", "", ""},
         {"config-dir|C", "DIR", ""},
         {"put-off-at", "URL", ""}}}},
      "cairn standalone /data --console-address :9001",
      "as for `cairn server`."};
}

}  // namespace cairn::cli
