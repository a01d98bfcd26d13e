#include "src/services/s3/config/s3_flags.h"

#include <algorithm>
#include <array>

#include "src/base/log.h"
#include "src/base/text.h"
#include "src/cluster/membership/ip_address.h"
#include "src/services/frontend/config/flag_reader.h"
#include "src/services/objects/flags.h"

namespace cairn::config {
namespace {

using enum FlagKind;
using enum FlagTopic;
using membership::Url;

constexpr std::array kS3Flags = std::to_array<FlagSpec>({
    {"listen-s3-urls", kList, "", kOwn, "where to listen for S3's clients, comma-separated"},
    {"s3-cert-file", kPath, "", kOwn, "the certificate for S3's clients (default: --cert-file)"},
    {"s3-cors-origins", kList, "", kOwn,
     "origins whose pages may call buckets that have no CORS rules; each may have one *"},
    {"s3-domain", kText, "", kOwn, "also serve BUCKET.DOMAIN/KEY"},
    {"s3-initial-key", kText, "", kOwn,
     "the id of an access key to make; a cluster takes only one such key"},
    {"s3-initial-secret-file", kPath, "", kOwn,
     "file whose first line is the secret of --s3-initial-key"},
    {"s3-key-file", kPath, "", kOwn, "the key of --s3-cert-file"},
    {"s3-lifecycle-day", kDuration, "24h", kOwn,
     "for tests only: how long a day of lifecycle rules lasts"},
    {"s3-region", kText, "", kOwn, "the only region that signatures may name (default: any)"},
    {"s3-trusted-proxies", kList, "", kOwn,
     "addresses or networks whose X-Forwarded-For and X-Forwarded-Proto count in policies"},
});

static_assert(std::ranges::is_sorted(kS3Flags, {}, &FlagSpec::name));

std::string CheckedName(std::string_view flag, const std::string& name, const char* example,
                        Reader* reader) {
  const auto fits = [](char c) {
    return absl::ascii_isalnum(c) || c == '-' || c == '.' || c == '_';
  };
  if (!std::ranges::all_of(name, fits) || name.starts_with('.') || name.ends_with('.'))
    reader->RefuseValue(flag, std::string(": give a name such as ") + example);
  return name;
}

// S3's clients have no certificates.
void ReadGatewayTls(const Urls& urls, const Common& member, Reader* reader, S3Config* s3) {
  const tls::Settings& clients = member.client_tls;
  tls::Settings& own = s3->tls;
  own.cert_file = reader->Text("s3-cert-file");
  own.key_file = reader->Text("s3-key-file");
  if (own.cert_file.empty() != own.key_file.empty())
    reader->Fail("--s3-cert-file and --s3-key-file go together");
  if (own.cert_file.empty()) {
    own.cert_file = clients.cert_file;
    own.key_file = clients.key_file;
  }
  own.min_version = clients.min_version;
  own.max_version = clients.max_version;
  own.cipher_suites = clients.cipher_suites;
  own.protocols = {"http/1.1"};
  const auto secure = std::ranges::find_if(urls, &Url::tls);
  if (secure != urls.end() && !own.CanListen()) {
    reader->Refuse("listen-s3-urls",
                   ": " + Quoted(secure->text) +
                       " asks for TLS, which needs --s3-cert-file and "
                       "--s3-key-file, or on a member --cert-file and --key-file");
  }
}

void ReadGateway(const FlagValues& values, Common* member, Reader* reader, S3Config* s3) {
  const Urls urls = reader->ReadOptionalUrls("listen-s3-urls");
  CheckListenUrls("listen-s3-urls", urls, reader);
  s3->listen = ToAddresses(urls);
  if (!urls.empty()) s3->url = urls.front().text;
  const std::string listed = absl::AsciiStrToLower(reader->Text("s3-domain"));
  std::vector<std::string> domains;
  for (const std::string_view domain : SplitList(listed))
    domains.push_back(CheckedName("s3-domain", std::string(domain), "s3.example.com", reader));
  s3->domain = Join(domains, ",");
  s3->cors_origins = values.GetList("s3-cors-origins");
  s3->region = CheckedName("s3-region", reader->Text("s3-region"), "us-east-1", reader);
  ReadGatewayTls(urls, *member, reader, s3);
  for (const std::string& proxy : values.GetList("s3-trusted-proxies")) {
    if (s3->trusted_proxies.emplace_back(membership::IpNetworkBytes(proxy)).empty())
      reader->RefuseValue("s3-trusted-proxies", ": give addresses, or networks such as 10.0.0.0/8");
  }
  for (const std::string_view flag : {"s3-cert-file", "s3-domain", "s3-region"}) {
    if (urls.empty() && values.Given(flag))
      member->warnings.push_back(values.Shown(flag) + " has no effect without --listen-s3-urls");
  }
  for (const Url& url : urls) {
    if (url.tls() || !values.Given("s3-cert-file")) continue;
    member->warnings.push_back(Quoted(url.text) +
                               " is served without TLS, so --s3-cert-file does not protect it; "
                               "write https:// to have TLS");
  }
}

}  // namespace

FlagSet S3Flags() { return {kS3Flags, ObjectsFlags().heading}; }

size_t HashWorkersOfLoop(size_t cores, size_t loops) { return std::max<size_t>(cores / loops, 2); }

S3Config ReadLoneGateway(const FlagValues& values, Reader* reader) {
  Common nobody;
  S3Config s3;
  ReadGateway(values, &nobody, reader, &s3);
  for (const std::string& warning : nobody.warnings) log::Warn(warning);
  return s3;
}

Result<S3Config> ReadS3(const FlagValues& values, Common* member) {
  Reader reader(values, &member->warnings);
  S3Config s3;
  ReadGateway(values, member, &reader, &s3);
  if (s3.listen.empty() && !reader.Text("s3-initial-key").empty())
    member->warnings.emplace_back("--s3-initial-key has no effect without --listen-s3-urls");
  s3.lifecycle_day = reader.NotNegative("s3-lifecycle-day");
  if (reader.status().ok() &&
      (s3.lifecycle_day < env::milliseconds(100) || s3.lifecycle_day > env::seconds(24 * 3600))) {
    return Invalid("--s3-lifecycle-day must be from 100ms to 24h");
  }
  if (!reader.status().ok()) return reader.status();
  return s3;
}

Status CheckChosenKey(std::string_view id, std::string_view secret) {
  const auto in_id = [](char c) {
    return absl::ascii_isalnum(c) || c == '.' || c == '_' || c == '-' || c == '@' || c == '+';
  };
  if (id.size() < 3 || id.size() > 128 || !std::ranges::all_of(id, in_id))
    return Invalid("the id of a key needs 3 to 128 of A-Z, a-z, 0-9 and ._-@+");
  const auto is_control = [](unsigned char c) { return absl::ascii_iscntrl(c); };
  if (secret.size() < 8 || secret.size() > 128 || std::ranges::any_of(secret, is_control))
    return Invalid("the secret of a key needs 8 to 128 printable bytes, in the file's first line");
  return OkStatus();
}

Status ReadInitialKey(const FlagValues& values, TextOfFile text_of, S3Config* s3) {
  std::vector<std::string> warnings;
  Reader reader(values, &warnings);
  s3->initial_key = reader.Text("s3-initial-key");
  const std::string path = reader.Text("s3-initial-secret-file");
  if (s3->initial_key.empty() != path.empty())
    return Invalid("--s3-initial-key and --s3-initial-secret-file go together");
  if (path.empty()) return OkStatus();
  const Result<std::string> text = text_of(path);
  if (!text.ok()) return Invalid("--s3-initial-secret-file: " + text.status().message());
  s3->initial_secret = text->substr(0, text->find_first_of("\r\n"));
  const Status fits = CheckChosenKey(s3->initial_key, s3->initial_secret);
  return fits.ok() ? fits : Invalid("--s3-initial-key: " + fits.message());
}

}  // namespace cairn::config
