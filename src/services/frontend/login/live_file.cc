#include "src/services/frontend/login/live_file.h"

#include <algorithm>
#include <utility>

#include "src/base/text.h"
#include "src/env/posix/guest_env.h"
#include "src/env/posix/rewrite.h"
#include "src/net/tls/self_signed.h"

namespace cairn::client {
namespace {

using config::ClientFile;
using membership::Url;

constexpr env::Duration kBetweenRefreshes = env::seconds(10), kLeastBetween = env::seconds(1);
// Learning of another site, getting its certificate, and confirming that take one each.
constexpr int kMostQuestions = 4;
// While all members are silent, the program must not spend its time on asking them.
constexpr int kRestAfterSilence = 4;

constexpr auto kPathsOfFile = {&ClientFile::cacert, &ClientFile::cert, &ClientFile::key,
                               &ClientFile::password_file, &ClientFile::access_key_file};

// The program may change its folder later.
ClientFile WithAbsolutePaths(ClientFile file) {
  const auto resolve = [](std::string& path) {
    if (!path.empty() && !path.starts_with('/')) path = env::posix::RealPath(".") + "/" + path;
    path = env::NormalPath(path);
  };
  resolve(file.path);
  for (const auto field : kPathsOfFile) resolve(file.*field);
  return file;
}

// So the folder can still be moved.
std::string TextOfFile(ClientFile file) {
  const std::string folder = env::ParentOf(file.path) + "/";
  for (const auto field : kPathsOfFile) {
    if ((file.*field).starts_with(folder)) (file.*field).erase(0, folder.size());
  }
  return config::FormatClientFile(file);
}

// A login must not lose its TLS.
std::vector<Url> UrlsWithTls(const std::vector<std::string>& texts) {
  std::vector<Url> urls;
  for (const std::string& text : texts) {
    const Result<Url> url = membership::ParseUrl(text);
    if (url.ok() && url->scheme == membership::Scheme::kHttps &&
        std::ranges::count(urls, *url) == 0)
      urls.push_back(*url);
  }
  return urls;
}

bool HasPlace(const std::vector<Url>& urls, const Url& wanted) {
  return std::ranges::any_of(urls, [&wanted](const Url& url) {
    return membership::SamePlaces({url.text}, {wanted.text}, nullptr);
  });
}

// The nearest member stands first, so those that stay keep their order.
std::vector<Url> InEarlierOrder(std::vector<Url> earlier, const std::vector<Url>& present) {
  std::erase_if(earlier, [&present](const Url& url) { return !HasPlace(present, url); });
  for (const Url& url : present) {
    if (!HasPlace(earlier, url)) earlier.push_back(url);
  }
  return earlier;
}

// Gateways on the members move with them. Any other was somebody's choice.
std::string GatewaysOn(const std::vector<Url>& members, const ClientFile& earlier) {
  Url like;
  for (const std::string_view text : SplitList(earlier.s3_endpoint)) {
    const Result<Url> url = membership::ParseUrl(text);
    if (!url.ok() || std::ranges::count(earlier.endpoints, url->host, &Url::host) == 0)
      return earlier.s3_endpoint;
    like = *url;
  }
  if (like.port.empty()) return earlier.s3_endpoint;
  std::vector<std::string> gateways;
  for (const Url& url : members) {
    const size_t host = url.text.find("://");
    gateways.push_back((like.tls() ? "https" : "http") +
                       url.text.substr(host, url.text.rfind(':') + 1 - host) + like.port);
  }
  return Join(gateways, ",");
}

}  // namespace

struct LiveFile::Contents {
  ClientFile file;
  std::string text = {}, authorities = {}, certificate = {}, key = {};

  bool Equals(const Contents& other) const {
    return text == other.text && authorities == other.authorities &&
           certificate == other.certificate && key == other.key;
  }
};

LiveFile::LiveFile(ClientFile file, std::string home, env::Duration timeout, Ask ask)
    : home_(std::move(home)), timeout_(timeout), ask_(ask) {
  ClientFile absolute = WithAbsolutePaths(std::move(file));
  state_.Lock()->file = std::move(absolute);
}

bool LiveFile::Renews(const ClientFile& file) {
  return file.from_login && !file.cert.empty() && file.user.empty() &&
         std::ranges::all_of(file.endpoints, &Url::tls);
}

bool LiveFile::IsDue(env::Time now, bool failing) {
  const auto pace = pace_.Lock();
  return now >= (failing ? pace->when_failing : pace->otherwise);
}

LiveFile::State LiveFile::Refresh() {
  env::posix::GuestEnv system;
  const env::Executor& clock = system.env().executor;
  const env::Time began = clock.BootTime();
  State next = state();
  const env::Duration usual = Renew(next);
  *state_.Lock() = next;
  const env::Time now = clock.BootTime();
  const env::Duration rest =
      kLeastBetween + (now - began) * (next.failure.ok() ? 0 : kRestAfterSilence);
  const auto pace = pace_.Lock();
  pace->when_failing = now + rest;
  pace->otherwise = now + std::max(rest, usual);
  return next;
}

Result<LiveFile::Contents> LiveFile::Read(const ClientFile& known) {
  // Its text comes first. If it changes in between, the next comparison fails.
  const Result<std::string> text = env::ReadWholeFile(files_, known.path);
  const Result<ClientFile> loaded =
      text.ok() ? config::LoadClientFile(files_, known.path, [this](const char*) { return home_; })
                : text.status();
  if (!loaded.ok()) return Status(StatusCode::kUnavailable, loaded.status().message());
  Contents found{WithAbsolutePaths(*loaded), *text};
  const ClientFile& file = found.file;
  // A program cannot change its user or its cluster while it runs.
  if (file.cacert != known.cacert || file.cert != known.cert || file.user != known.user ||
      file.endpoints.empty())
    return Status(StatusCode::kUnavailable, known.path + " has another login now");
  if (!Renews(file)) return found;
  for (const auto& [path, to] :
       {std::pair(&file.cacert, &found.authorities), std::pair(&file.cert, &found.certificate),
        std::pair(&file.key, &found.key)}) {
    const Result<std::string> read =
        path->empty() ? Result<std::string>(std::string()) : env::ReadWholeFile(files_, *path);
    if (!read.ok()) return Status(StatusCode::kUnavailable, read.status().message());
    *to = *read;
  }
  return found;
}

env::Duration LiveFile::Renew(State& state) {
  env::Duration again = kBetweenRefreshes;
  for (int questions = 0;; ++questions) {
    const Result<Contents> asked = Read(state.file);
    state.failure = asked.status();
    if (!asked.ok()) return again;
    state.file = asked->file;
    if (!Renews(state.file) || questions == kMostQuestions) return again;
    const auto report = pki::Sign(pki::kRenewLoginCall, {asked->certificate, ""}, asked->key);
    const Url first = pace_.Lock()->answered;
    const Result<LoginAnswer> answer =
        report.ok() ? ask_(files_, state.file, *report, first, timeout_) : report.status();
    if (answer.status().code() == StatusCode::kPermissionDenied) {
      state.ended = {StatusCode::kPermissionDenied,
                     answer.status().message() + "; run `cairn login " +
                         state.file.endpoints.front().text + " --user NAME`"};
      return again;
    }
    state.failure = answer.status();
    if (!answer.ok()) return again;
    const pki::LoginUpdate& update = answer->update;
    state.ended = OkStatus();
    pace_.Lock()->answered = answer->from;
    again = std::min<env::Duration>(env::seconds(update.again_seconds), std::chrono::hours(1));

    const auto lock = env::posix::LockFolder(env::ParentOf(state.file.path), /*wait=*/false);
    const Result<Contents> present = Read(state.file);
    if (!present.ok() || !present->Equals(*asked)) continue;
    state.failure = Take(*present, *answer);
    if (!state.failure.ok()) return again;
    state.site = update.site;
    // The holder of the lock is about to save the same.
    const Status saved = lock.ok() ? files_.Save(state.file.path) : OkStatus();
    state.unsaved = saved.ok() ? saved
                               : Status(saved.code(),
                                        "the renewed login holds only until this "
                                        "program ends: " +
                                            saved.message());
    const Result<Contents> taken = Read(state.file);
    if (!taken.ok()) continue;
    state.file = taken->file;
    const bool has_new_leads = !update.takes_writes && !taken->Equals(*asked);
    if (update.certificate.empty() && !has_new_leads) return again;
  }
}

// The CAs come first, because the endpoints need them.
Status LiveFile::Take(const Contents& present, const LoginAnswer& answer) {
  const pki::LoginUpdate& update = answer.update;
  const std::vector<Url> members = UrlsWithTls(update.endpoints);
  const bool signs = !update.certificate.empty();
  if (tls::KeyId(update.authorities).empty() ||
      (signs && !(tls::IsPair({update.certificate, present.key}) &&
                  tls::ReadSigned(update.certificate, update.authorities))))
    return frontend::MalformedAnswer();
  // Any other address is a load balancer or a tunnel, which may have a certificate from elsewhere.
  const bool is_member = HasPlace(members, answer.from);
  if (!answer.is_home && !is_member) return frontend::MalformedAnswer();
  ClientFile file = present.file;
  const bool takes_authorities =
      !file.cacert.empty() &&
      (is_member || tls::ReadSigned(present.certificate, present.authorities));
  if (takes_authorities) files_.Put(file.cacert, update.authorities);
  if (signs) files_.Put(file.cert, update.certificate);
  if (is_member) file.endpoints = InEarlierOrder(file.endpoints, members);
  if (takes_authorities) file.other_sites = UrlsWithTls(update.other_sites);
  if (file.endpoints == present.file.endpoints && file.other_sites == present.file.other_sites)
    return OkStatus();
  if (is_member) file.s3_endpoint = GatewaysOn(file.endpoints, present.file);
  files_.Put(file.path, TextOfFile(file));
  return OkStatus();
}

}  // namespace cairn::client
