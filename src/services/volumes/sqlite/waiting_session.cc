#include "src/services/volumes/sqlite/waiting_session.h"

#include <openssl/ssl.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "src/base/text.h"
#include "src/net/tls/network.h"
#include "src/services/volumes/format/block.h"
#include "src/services/volumes/sqlite/password_file.h"
#include "src/services/volumes/sqlite/shared_memory.h"

namespace cairn::volumes {
namespace {

constexpr size_t kMostParked = 8;
constexpr env::Duration kLongestReconnect = env::milliseconds(250);

// The newest is last. Guarded by ProcessLock, and never destroyed.
std::vector<std::unique_ptr<WaitingSession>>& ParkedSessions() {
  static auto* const parked = new std::vector<std::unique_ptr<WaitingSession>>;
  return *parked;
}

void PrepareOpenSsl() {
#ifdef CAIRN_OWN_OPENSSL
  // The program may still commit while it exits. And the system's settings may load other libraries.
  OPENSSL_init_ssl(OPENSSL_INIT_NO_ATEXIT | OPENSSL_INIT_NO_LOAD_CONFIG, nullptr);
#endif
}

Result<std::unique_ptr<env::Network>> TlsOfLink(const env::Env& env, const LinkFile& link,
                                                const std::string& folder) {
  tls::Settings settings;
  settings.ca_file = InFolder(folder, link.cacert);
  settings.client_cert_file = InFolder(folder, link.cert);
  settings.client_key_file = InFolder(folder, link.key);
  settings.self_signed = link.insecure_skip_tls_verify;
  settings.protocols = {"h2"};
  return tls::Wrap(env, settings);
}

}  // namespace

Result<std::unique_ptr<WaitingSession>> WaitingSession::Take(const std::string& path,
                                                             std::string_view text) {
  Result<LinkFile> link = ParseLink(text);
  if (!link.ok()) return link.status();
  const std::string folder = env::ParentOf(path);
  const bool has_login = !link->cert.empty() || !link->user.empty();
  config::ClientFile followed;
  Result<std::string> password = ReadLogin(*link, path, &followed);
  if (!password.ok()) return password.status();
  std::string key = folder + '\0' + *password + '\0' + std::string(text);
  // The client file may have changed.
  for (const std::string& part : {link->user, link->cert, Join(TextsOf(link->endpoints), ",")})
    key += '\0' + part;
  {
    const auto lock = env::posix::ProcessLock();
    auto& parked = ParkedSessions();
    for (auto it = parked.end(); it != parked.begin();) {
      if ((*--it)->key_ != key) continue;
      std::unique_ptr<WaitingSession> found = std::move(*it);
      parked.erase(it);
      return found;
    }
  }
  std::unique_ptr<WaitingSession> made(new WaitingSession);
  made->key_ = std::move(key);
  made->link_ = *std::move(link);
  made->folder_ = folder;
  if (!followed.path.empty()) {
    made->uses_login_ = !has_login;
    made->file_.emplace(std::move(followed), VariableOfProgram("HOME"));
  }
  if (Status s = made->Start(*std::move(password)); !s.ok()) return s;
  return made;
}

void WaitingSession::Park(std::unique_ptr<WaitingSession> session) {
  std::unique_ptr<WaitingSession> oldest;  // closes its socket after the lock is free
  const auto lock = env::posix::ProcessLock();
  auto& parked = ParkedSessions();
  parked.reserve(kMostParked + 1);
  parked.push_back(std::move(session));
  if (parked.size() <= kMostParked) return;
  oldest = std::move(parked.front());
  parked.erase(parked.begin());
}

bool WaitingSession::NoticeFork() {
  const uint32_t forks = env::posix::ForkCount();
  if (std::exchange(forks_, forks) == forks) return false;
  session_->BecomeAnother();
  return true;
}

void WaitingSession::KeepStream() {
  const env::Executor& clock = loop_.env().executor;
  const env::Time until = clock.NowExact() + kLongestReconnect;
  for (bool more = true; more && clock.NowExact() < until;)
    more = loop_.RunTurn(session_->reconnects() ? until : env::Time{}) || session_->reconnects();
}

std::vector<env::Address> WaitingSession::Addresses() const {
  std::vector<env::Address> addresses;
  for (membership::Url url : link_.endpoints) {
    if (url.port.empty()) url.host = InFolder(folder_, url.host);
    addresses.push_back(url.ToAddress());
  }
  return addresses;
}

// The loop runs only while the program waits for the cluster. So after a pause, this comes with the
// first request.
void WaitingSession::FollowFile() {
  if (!file_->IsDue(loop_.env().executor.BootTime(), session_->fails())) return;
  const std::vector<membership::Url> endpoints = file_->Refresh().file.endpoints;
  if (std::exchange(link_.endpoints, endpoints) != endpoints) session_->SetEndpoints(Addresses());
}

Status WaitingSession::Start(std::string password) {
  const env::Env plain = loop_.env();
  const bool has_tls = std::ranges::any_of(link_.endpoints, &membership::Url::tls);
  if (has_tls) PrepareOpenSsl();
  SessionOptions options;
  if (file_) {
    const config::ClientFile present = file_->Refresh().file;
    if (Status s = EndOfLogin(); !s.ok()) return s;
    link_.endpoints = present.endpoints;
    options.only_serving_site = client::LiveFile::Renews(present);
    follow_.Every(env::seconds(1), [this] { FollowFile(); });
  }
  if (has_tls) {
    auto tls = TlsOfLink({plain.executor, file_ ? file_->files() : plain.files, plain.network},
                         link_, folder_);
    if (!tls.ok()) return tls.status();
    tls_ = *std::move(tls);
  }
  options.volume = link_.volume;
  options.endpoints = Addresses();
  options.user = link_.user;
  options.password = std::move(password);
  options.at = link_.at;
  options.max_stale = link_.max_stale;
  options.timeout = link_.timeout;
  options.cache_blocks = static_cast<size_t>(link_.cache) / kBlockBytes;
  options.shared = OpenSharedMemory(options, link_, folder_);
  session_.emplace(env::Env{plain.executor, plain.files, tls_ != nullptr ? *tls_ : plain.network},
                   std::move(options));
  return OkStatus();
}

}  // namespace cairn::volumes
