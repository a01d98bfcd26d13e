#include "src/net/tls/source_check.h"

#include <algorithm>

#include "src/env/worker.h"
#include "src/net/tls/host_names.h"

namespace cairn::tls {
namespace {

// Far more than a cluster has members. Beyond it, a certificate counts as not fitting.
constexpr size_t kMostLookups = 256;

// Blocks.
bool SomeHostHas(const Resolver& resolver, const std::vector<std::string>& hosts,
                 const std::string& address) {
  const auto has_address = [&](const std::string& host) {
    return !host.starts_with("*.") && std::ranges::count(resolver.addresses_of(host), address) > 0;
  };
  if (std::ranges::any_of(hosts, has_address)) return true;
  const std::string name = LowerCase(resolver.name_of(address));
  return !name.empty() && std::ranges::any_of(hosts, [&](const std::string& host) {
    const std::string own = LowerCase(host);
    return own.starts_with("*.") ? name.ends_with(own.substr(1)) : name == own;
  });
}

}  // namespace

bool IsMereClient(const Settings& settings, const X509* certificate) {
  if (!settings.client_cert_file.empty() || !settings.allowed_common_names.empty() ||
      !settings.allowed_host_names.empty())
    return false;
  // The check of the chain has decoded the extensions, so this changes nothing.
  const uint32_t usages = X509_get_extended_key_usage(const_cast<X509*>(certificate));
  return !NamesHosts(certificate) || (usages & (XKU_SSL_SERVER | XKU_ANYEKU)) == 0;
}

void SourceCheck::Check(const X509* certificate, const std::string& address, Done done) {
  if (!NamesHosts(certificate) || IsFor(certificate, address)) return done(true);
  Question question{address, HostNamesOf(certificate)};
  if (question.second.empty() || waiting_.size() >= kMostLookups) return done(false);
  const auto [asked, first] = waiting_.try_emplace(question);
  asked->second.push_back(std::move(done));
  if (!first) return;
  if (worker_ == nullptr) worker_ = executor_.NewWorker("resolver", env::Priority::kOrdinary);
  env::OnWorker(
      *worker_,
      [this, question] { return SomeHostHas(resolver_, question.second, question.first); },
      [this, question](bool fits) {
        auto answered = waiting_.extract(question);
        for (Done& each : answered.mapped()) each(fits);
      });
}

}  // namespace cairn::tls
