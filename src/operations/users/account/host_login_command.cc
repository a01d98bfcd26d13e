#include "src/operations/users/account/host_login_command.h"

#include <absl/strings/ascii.h>
#include <absl/strings/str_replace.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "proto/cairn/monitor.pb.h"
#include "proto/etcd/rpc.pb.h"
#include "src/base/hex.h"
#include "src/base/invalid.h"
#include "src/base/text.h"
#include "src/cluster/monitor/words.h"
#include "src/env/posix/file.h"
#include "src/env/posix/pipe.h"
#include "src/env/posix/real_env.h"
#include "src/env/posix/rewrite.h"
#include "src/net/tls/self_signed.h"
#include "src/operations/trust/protocol.h"
#include "src/operations/users/account/cert_command.h"
#include "src/services/frontend/client/blocking_client.h"
#include "src/services/frontend/client/from_file.h"
#include "src/services/frontend/client/output.h"
#include "src/services/frontend/client/own_calls.h"
#include "src/services/frontend/config/client_file.h"
#include "src/services/frontend/login/live_file.h"
#include "src/services/frontend/status_calls.h"
#include "src/services/s3/wiring/key_calls.h"
#include "src/services/s3/wiring/key_command.h"

namespace cairn::account {
namespace {

constexpr char kStatusCall[] = "/etcdserverpb.Auth/AuthStatus";  // it needs no user

// Takes them as OpenSSL and browsers show them, too.
Result<std::vector<std::string>> ReadFingerprints(const std::string& list) {
  std::vector<std::string> all;
  for (const std::string_view given : SplitList(list)) {
    const std::string hex =
        absl::StrReplaceAll(absl::AsciiStrToLower(std::string(given.substr(given.find('=') + 1))),
                            {{"sha256", ""}, {":", ""}, {" ", ""}});
    if (hex.size() != 64 || !std::ranges::all_of(hex, absl::ascii_isxdigit)) break;
    all.push_back(hex);
  }
  if (!all.empty() && all.size() == SplitList(list).size()) return all;
  return Invalid(
      "--fingerprint needs 64 hex digits; `cairn cert fingerprint` on a member prints them");
}

// The new CA, key and certificate get names of their own, and the client file is replaced last. So a
// login that fails or is killed leaves the earlier one working. A renewal keeps the key.
class HostLogin {
 public:
  HostLogin(const frontend::Invocation& call, std::string path, client::Options options)
      : call_(call), options_(std::move(options)) {
    file_.path = std::move(path);
    file_.from_login = true;
    std::string random(4, '\0');
    real_.loop().FillSecret(random);
    for (const char c : random) tag_ += kHexAlphabet[c & 15];
  }
  HostLogin(const HostLogin&) = delete;
  HostLogin& operator=(const HostLogin&) = delete;
  ~HostLogin() {
    for (const std::string& path : unused_) (void)files().Remove(path);
  }

  client::Printed Run() {
    if (Status s = Write(); !s.ok()) return s;
    TryRenewal();
    return "wrote " + file_.path + notes_ + "\n";
  }

 private:
  Status Write() {
    Status s = files().CreateDirectories(env::ParentOf(file_.path));
    // A program that renews the earlier login must not write it back. Without the lock, none writes.
    const auto lock = env::posix::LockFolder(env::ParentOf(file_.path), /*wait=*/true);
    if (s.ok()) s = ReadEarlierFile();
    if (s.ok() && call_.Has("fingerprint")) s = TrustByFingerprint();
    if (s.ok()) s = SaveAuthorities();
    file_.endpoints = options_.endpoints;
    if (s.ok() && !options_.user.empty()) s = LogIn();
    if (s.ok() && !file_.cacert.empty() && IsRenewable(earlier_.cacert))
      s = TakePlaceOf(earlier_.cacert, &file_.cacert);
    if (s.ok()) s = env::ReplaceFile(files(), file_.path, config::FormatClientFile(file_));
    if (s.ok()) unused_ = FilesOfEarlierLogin();
    return s;
  }

  // That also adds the other sites.
  void TryRenewal() {
    const auto written = config::LoadClientFile(
        files(), file_.path, [this](const char* name) { return call_.Variable(name); });
    if (!written.ok() || !client::LiveFile::Renews(*written)) return;
    client::LiveFile live(*written, "", options_.dial_timeout + options_.command_timeout);
    const client::LiveFile::State state = live.Refresh();
    if (state.site != 0) notes_ += "; the login renews itself";
    if (state.failure.code() == StatusCode::kFailedPrecondition)
      notes_ += "; it does not renew itself until you log in again after the cluster's upgrade";
  }

  env::FileSystem& files() { return real_.env().files; }
  const membership::Url& host() const { return options_.endpoints.front(); }
  std::string Beside(const std::string& name) const {
    return env::ParentOf(file_.path) + "/" + name;
  }
  static std::string NameOf(const std::string& path) { return path.substr(path.rfind('/') + 1); }
  std::string Stem() const { return NameOf(file_.path) + "."; }

  Status ReadEarlierFile() {
    if (!files().Exists(file_.path)) return OkStatus();
    const Result<std::string> text = env::ReadWholeFile(files(), file_.path);
    if (!text.ok()) return text.status();
    if (!config::IsFromLogin(*text)) {
      return {StatusCode::kAlreadyExists,
              file_.path + " is not from `cairn login`; remove it, or give another --client-file"};
    }
    auto earlier = config::LoadClientFile(
        files(), file_.path, [this](const char* name) { return call_.Variable(name); });
    if (earlier.ok()) earlier_ = *std::move(earlier);
    return OkStatus();
  }

  bool IsOwnFile(const std::string& path) const { return path.starts_with(Beside(Stem())); }
  bool IsRenewable(const std::string& path) const {
    return IsOwnFile(path) && std::ranges::count(earlier_.endpoints, host()) > 0;
  }
  // A mount reads its certificates again under the names that it knows.
  Status TakePlaceOf(const std::string& earlier, std::string* name) {
    return files().Rename(Beside(std::exchange(*name, NameOf(earlier))), earlier);
  }

  std::vector<std::string> FilesOfEarlierLogin() const {
    std::vector<std::string> paths = {earlier_.cacert, earlier_.cert, earlier_.key,
                                      earlier_.access_key_file};
    for (const std::string& used : {file_.cacert, file_.cert, file_.key, file_.access_key_file})
      std::erase_if(paths, [&](const auto& path) { return NameOf(path) == NameOf(used); });
    std::erase_if(paths, [this](const std::string& path) { return !IsOwnFile(path); });
    return paths;
  }

  // `name` gets the file's name, for the client file.
  Status Save(const char* ending, const std::string& contents, std::string* name) {
    *name = Stem() + tag_ + ending;
    unused_.push_back(Beside(*name));
    return env::ReplaceFile(files(), Beside(*name), contents);
  }

  Result<std::string> Call(const client::Options& options, const std::string& path,
                           const std::string& request = {}) {
    client::BlockingClient member(options);
    if (Status s = member.Open(); !s.ok()) return s;
    Result<std::string> answer = member.Tell(path, request);
    if (answer.ok()) return answer;
    const Status why = answer.status();
    const bool distrusted = why.reason() == Reason::kUnknownCa;
    return Status(
        why.code() == StatusCode::kInvalidArgument ? StatusCode::kUnauthenticated : why.code(),
        host().text + ": " + why.message() +
            (distrusted && !call_.Has("fingerprint")
                 ? "; or give --fingerprint, which `cairn cert fingerprint` prints on a member"
                 : ""));
  }
  template <class Request, class Answer>
  Result<Answer> Call(const client::Options& options,
                      const frontend::Call<Request, Answer>& declared,
                      const Request& request = {}) {
    return frontend::ParseAnswer<Answer>(
        Call(options, declared.path, frontend::Serialize(request)));
  }
  client::Options WithoutPassword() const {
    client::Options options = options_;
    options.user.clear();
    options.password.clear();
    return options;
  }

  // Anybody may have answered, and may have put its own CA beside the right one.
  Status TrustByFingerprint() {
    const auto wanted = ReadFingerprints(call_.Get("fingerprint"));
    if (!wanted.ok()) return wanted.status();
    client::Options unchecked = WithoutPassword();
    unchecked.verify_server = false;
    unchecked.ca_file.clear();
    const Result<std::string> offered = Call(unchecked, pki::kAuthorityCall);
    if (offered.status().code() == StatusCode::kFailedPrecondition)
      return Invalid("this cluster is not from `cairn init`, so it shows no CA; give --cacert");
    if (!offered.ok()) return offered.status();
    std::string trusted;
    for (const Authority& each : AuthoritiesIn(*offered)) {
      if (std::ranges::count(*wanted, each.fingerprint) > 0) trusted += each.pem;
    }
    if (trusted.empty()) {
      return {StatusCode::kPermissionDenied,
              host().text +
                  " has no CA with this fingerprint, so it got no password; check the "
                  "address, and ask for the fingerprint again"};
    }
    const Status saved = Save(".ca.pem", trusted, &file_.cacert);
    options_.ca_file = Beside(file_.cacert);
    return saved;
  }

  // This is the first call that checks the member, and it has no password.
  Status SaveAuthorities() {
    const Result<std::string> checked = Call(WithoutPassword(), kStatusCall);
    if (!checked.ok() || options_.ca_file.empty()) return checked.status();
    const Result<std::string> given = env::ReadWholeFile(files(), options_.ca_file);
    if (!given.ok()) return given.status();
    // The member's own list has the next CA of a replacement, and lacks a replaced one. But a load
    // balancer may have a certificate from elsewhere.
    if (const Result<std::string> known = Call(WithoutPassword(), pki::kAuthorityCall);
        known.ok()) {
      if (Status s = Save(".ca.pem", *known, &file_.cacert); !s.ok()) return s;
      client::Options by_list = WithoutPassword();
      by_list.ca_file = Beside(file_.cacert);
      if (Call(by_list, kStatusCall).ok()) return OkStatus();
    }
    return Save(".ca.pem", *given, &file_.cacert);
  }

  Status LogIn() {
    const Result<std::string> members = Call(options_, "/etcdserverpb.Cluster/MemberList");
    if (!members.ok()) return members.status();
    AddMembers(*members);
    Status s = GetCertificate();
    if (s.ok()) s = GetAccessKey();
    return s;
  }

  // A host that is no member is a load balancer or a tunnel, and the members may be out of reach.
  void AddMembers(const std::string& answer) {
    etcdserverpb::MemberListResponse list;
    if (!list.ParseFromString(answer)) return;
    std::vector<membership::Url> all = {host()};
    bool is_member = false;
    for (const etcdserverpb::Member& member : list.members()) {
      for (const std::string& text : member.clienturls()) {
        const Result<membership::Url> url = membership::ParseUrl(text);
        const bool same = membership::SamePlaces({text}, {host().text}, nullptr);
        is_member |= same;
        if (!same && url.ok() && url->scheme == host().scheme) all.push_back(*url);
      }
    }
    if (!is_member) return;
    file_.endpoints = std::move(all);
    const Result<cairnpb::Report> report = Call(options_, frontend::kReportCall);
    if (!report.ok()) return;
    std::vector<std::string> gateways;
    for (const cairnpb::Member& member : report->members()) {
      const Result<membership::Url> url = membership::ParseUrl(member.s3_url());
      // It is where the gateway listens, which may be every address.
      if (url.ok() && std::ranges::count(file_.endpoints, url->host, &membership::Url::host) > 0)
        gateways.push_back(url->text);
    }
    file_.s3_endpoint = Join(gateways, ",");
  }

  Result<pki::UserFiles> Sign(const std::string& key) {
    if (!host().tls()) return Status(StatusCode::kFailedPrecondition, "this endpoint has no TLS");
    const Result<pki::UserRequest> request = CertificateRequest("", key, 0);
    if (!request.ok()) return request.status();
    Result<pki::UserFiles> made = Call(options_, pki::kSignLoginCall, *request);
    if (made.status().code() != StatusCode::kUnimplemented) return made;
    return Call(options_, pki::kSignUserCall, *request);
  }

  // Empty unless this login renews the earlier one.
  std::string EarlierKey() {
    if (!IsRenewable(earlier_.key) || !IsRenewable(earlier_.cert)) return "";
    const Result<std::string> key = env::ReadWholeFile(files(), earlier_.key);
    const Result<std::string> pem = env::ReadWholeFile(files(), earlier_.cert);
    const auto said = key.ok() && pem.ok() ? tls::ReadUnchecked(*pem) : std::nullopt;
    return said && said->common_name == options_.user ? *key : "";
  }

  // With a certificate, no password lies on the disk, and the login ends by itself.
  Status GetCertificate() {
    std::string key = EarlierKey();
    Result<pki::UserFiles> answer = key.empty() ? Invalid("there is no key") : Sign(key);
    const bool renews = answer.ok();  // not if the key was revoked
    if (!renews) {
      key = tls::MakeKey();
      answer = Sign(key);
    }
    const StatusCode code = answer.status().code();
    if (code == StatusCode::kFailedPrecondition || code == StatusCode::kUnimplemented ||
        code == StatusCode::kPermissionDenied) {
      KeepPassword(answer.status());
      return OkStatus();
    }
    if (!answer.ok()) return answer.status();
    notes_ += "; you log in as " + monitor::Printable(options_.user) + " with the certificate " +
              answer->id;
    if (Status s = Save(".pem", answer->certificate, &file_.cert); !s.ok()) return s;
    if (!renews) return Save(".key", key, &file_.key);
    file_.key = NameOf(earlier_.key);
    return TakePlaceOf(earlier_.cert, &file_.cert);
  }

  void KeepPassword(const Status& why) {
    file_.user = options_.user;
    const std::string& path = options_.password_file;
    if (!path.empty() && !env::posix::Pipe::IsNamedBy(path))
      file_.password_file = env::posix::RealPath(path);
    if (call_.Has("cert")) {
      file_.cert = env::posix::RealPath(options_.cert_file);
      file_.key = env::posix::RealPath(options_.key_file);
    }
    frontend::Complain("you got no certificate: " + monitor::Printable(why.message()), 0);
    notes_ += file_.password_file.empty() ? "; commands will ask for your password"
                                          : "; commands read your password from " + path;
  }

  // Whether the earlier login has left a key that is still this user's.
  bool HasKeyAlready() {
    const Result<std::string> text = env::ReadWholeFile(files(), earlier_.access_key_file);
    const auto list = text.ok() ? Call(options_, s3::kListKeysCall) : text.status();
    return list.ok() && std::ranges::any_of(list->keys, [&](const s3::KeyRow& key) {
             return key.user == options_.user && text->find(key.id) != std::string::npos;
           });
  }

  Status GetAccessKey() {
    if (!earlier_.access_key_file.empty() && HasKeyAlready()) {
      const bool beside = earlier_.access_key_file.starts_with(Beside(""));
      file_.access_key_file = earlier_.access_key_file.substr(beside ? Beside("").size() : 0);
      return OkStatus();
    }
    if (!call_.On("access-key")) return OkStatus();
    catalogpb::AccessKey key;
    key.set_name("login-" + tag_);
    const Result<catalogpb::AccessKey> made = Call(options_, s3::kAddOwnKeyCall, key);
    if (!made.ok()) return made.status();
    notes_ += ", and have the access key " + monitor::Printable(made->name());
    return Save(".access-key", s3::ExportsOfKey(*made), &file_.access_key_file);
  }

  const frontend::Invocation& call_;
  client::Options options_;
  env::posix::RealEnv real_;
  config::ClientFile file_, earlier_;
  std::string tag_;                  // of this login's files
  std::vector<std::string> unused_;  // files that no client file names
  std::string notes_;
};

}  // namespace

Result<int> LogInAtHost(const frontend::Invocation& call) {
  const Result<membership::Url> host = config::ParseClientUrl(call.operands[0], /*tls=*/true);
  if (!host.ok()) return host.status();
  if (call.Has("endpoints")) return Invalid("give HOST or --endpoints, not both");
  if (call.On("insecure-skip-tls-verify"))
    return Invalid("a login checks the member; give --fingerprint or --cacert instead");
  if (!host->tls() && (call.Has("fingerprint") || call.Has("cacert")))
    return Invalid("a member without TLS cannot be checked; write https://");
  if (call.On("access-key") && !call.Has("user")) return Invalid("--access-key needs --user");
  std::string path = call.Get("client-file");
  if (path.empty()) path = call.Variable(config::kClientFileVariable);
  if (path.empty())
    path = config::OwnClientFile([&](const char* name) { return call.Variable(name); });
  if (path.empty()) return Invalid("HOME is not set; give --client-file");

  // Of the shell's login, only a password may count. An earlier client file with this host has its CA.
  frontend::Invocation own = call;
  std::vector<std::string> variables = client::EnvironmentOf(call);
  std::erase_if(variables, [](const std::string& variable) {
    return variable.starts_with("ETCDCTL_USER=") || variable.starts_with("ETCDCTL_CERT=") ||
           variable.starts_with("ETCDCTL_KEY=") || variable.starts_with("ETCDCTL_INSECURE");
  });
  own.environment = variables;
  std::erase_if(own.flags, [](const auto& flag) { return flag.name == "client-file"; });
  own.flags.push_back({"endpoints", host->text});
  Result<client::Options> options = client::ReadOptionsWithoutFileLogin(own);
  if (!options.ok()) return options.status();
  return client::Finish(HostLogin(call, path, *std::move(options)).Run());
}

}  // namespace cairn::account
