#include "src/net/tls/host_names.h"

#include <algorithm>
#include <optional>
#include <vector>

#include "src/base/text.h"

namespace cairn::tls {
namespace {

using GeneralNamesPtr = std::unique_ptr<GENERAL_NAMES, Freer<GENERAL_NAMES_free>>;
using ConstraintsPtr = std::unique_ptr<NAME_CONSTRAINTS, Freer<NAME_CONSTRAINTS_free>>;

struct AltName {
  int type;           // GEN_DNS, GEN_IPADD, GEN_EMAIL or GEN_URI
  std::string value;  // an IP address as bytes; in a constraint, its mask follows
};

std::optional<AltName> KnownName(const GENERAL_NAME* name) {
  int type = 0;
  const void* value = GENERAL_NAME_get0_value(name, &type);
  if (type != GEN_DNS && type != GEN_IPADD && type != GEN_EMAIL && type != GEN_URI) return {};
  return AltName{type, std::string(BytesOf(static_cast<const ASN1_STRING*>(value)))};
}

GeneralNamesPtr GeneralNamesOf(const X509* certificate) {
  return GeneralNamesPtr(static_cast<GENERAL_NAMES*>(
      X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr)));
}

std::vector<AltName> AltNamesOf(const X509* certificate) {
  std::vector<AltName> known;
  const GeneralNamesPtr names = GeneralNamesOf(certificate);
  for (int i = 0; i < sk_GENERAL_NAME_num(names.get()); ++i) {
    if (auto name = KnownName(sk_GENERAL_NAME_value(names.get(), i))) known.push_back(*name);
  }
  return known;
}

// ::ffff:10.0.0.1 is 10.0.0.1.
std::string_view Unmapped(std::string_view address) {
  constexpr std::string_view kMapped("\0\0\0\0\0\0\0\0\0\0\xff\xff", 12);
  return address.size() == 16 && address.starts_with(kMapped) ? address.substr(12) : address;
}

bool IsHostName(std::string_view name) {
  return std::ranges::all_of(Split(name, '.'), [](std::string_view label) {
    return !label.empty() && label[0] != '-' && std::ranges::all_of(label, [](char c) {
      return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
             c == '-' || c == '_';
    });
  });
}

// Both are in lower case. A star stands for the whole first label, however few labels follow.
bool StandsFor(std::string_view pattern, std::string_view host) {
  const std::string_view name = host.substr(0, host.size() - (host.ends_with('.') ? 1 : 0));
  if (!IsHostName(name)) return !name.empty() && pattern == host;
  if (pattern == host || pattern == name) return true;
  const size_t dot = name.find('.');
  return dot != std::string_view::npos && pattern.starts_with('*') &&
         pattern.substr(1) == name.substr(dot);
}

// "a.example" covers itself and the names below it. ".a.example" covers only those below.
bool DomainCovers(std::string_view constraint, std::string_view name) {
  const std::string domain = LowerCase(constraint);
  const std::string host = LowerCase(name);
  if (domain.empty() || host == domain) return true;
  return host.ends_with(domain.starts_with('.') ? domain : "." + domain);
}

// Empty if it has no host name.
std::string_view HostOfUri(std::string_view uri) {
  const size_t begin = uri.find("://");
  if (begin == std::string_view::npos) return {};
  std::string_view host = uri.substr(begin + 3);
  host = host.substr(0, host.find_first_of("/?#"));
  host.remove_prefix(host.rfind('@') + 1);
  host = host.substr(0, host.rfind(':'));
  return IsHostName(host) && !IsIpAddress(std::string(host)) ? host : std::string_view();
}

bool SubnetCovers(std::string_view subnet, std::string_view address) {
  if (subnet.size() != 2 * address.size()) return false;
  for (size_t i = 0; i < address.size(); ++i) {
    if (((subnet[i] ^ address[i]) & subnet[address.size() + i]) != 0) return false;
  }
  return true;
}

// `excluding`: in doubt, the answer is the one that refuses the certificate.
bool ConstraintCovers(std::string_view constraint, const AltName& name, bool excluding) {
  const std::string_view value = name.value;
  if (name.type == GEN_IPADD) return SubnetCovers(constraint, value);
  if (name.type == GEN_URI) {
    const std::string_view host = HostOfUri(value);
    return host.empty() ? excluding : DomainCovers(constraint, host);
  }
  if (name.type == GEN_DNS) {
    if (value.ends_with('.')) return excluding;
    return DomainCovers(constraint, value) ||
           (excluding && StandsFor(LowerCase(value), LowerCase(constraint)));
  }
  const size_t at = value.rfind('@');
  if (at == std::string_view::npos) return excluding;
  if (constraint.find('@') == std::string_view::npos) {
    return DomainCovers(constraint, value.substr(at + 1));
  }
  return constraint.starts_with(value.substr(0, at + 1)) &&
         LowerCase(constraint) == LowerCase(value);
}

struct NameConstraints {
  std::vector<AltName> permitted;
  std::vector<AltName> excluded;
  bool others = false;
  bool only_hosts = true;

  bool Allow(const AltName& name) const {
    const auto cover = [&](const std::vector<AltName>& list, bool excluding) {
      return std::ranges::any_of(list, [&](const AltName& constraint) {
        return constraint.type == name.type && ConstraintCovers(constraint.value, name, excluding);
      });
    };
    if (cover(excluded, true)) return false;
    return std::ranges::count(permitted, name.type, &AltName::type) == 0 || cover(permitted, false);
  }
};

NameConstraints ConstraintsOf(const X509* authority) {
  NameConstraints found;
  const ConstraintsPtr constraints(static_cast<NAME_CONSTRAINTS*>(
      X509_get_ext_d2i(authority, NID_name_constraints, nullptr, nullptr)));
  if (constraints == nullptr) return found;
  for (const auto& [from, to] : {std::pair(constraints->permittedSubtrees, &found.permitted),
                                 std::pair(constraints->excludedSubtrees, &found.excluded)}) {
    for (int i = 0; i < sk_GENERAL_SUBTREE_num(from); ++i) {
      const std::optional<AltName> name = KnownName(sk_GENERAL_SUBTREE_value(from, i)->base);
      if (name) to->push_back(*name);
      if (!name) found.others = true;
      if (!name || name->type == GEN_EMAIL || name->type == GEN_URI) found.only_hosts = false;
    }
  }
  return found;
}

}  // namespace

std::string LowerCase(std::string_view text) {
  std::string lower(text);
  for (char& c : lower) c = c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
  return lower;
}

std::string HostOf(const env::Address& address) {
  const std::string& text = address.text;
  if (text.starts_with("unix:")) return "localhost";
  if (text.starts_with('[')) return text.substr(1, text.find_first_of("%]") - 1);
  std::string host = text.substr(0, text.rfind(':'));
  if (host.size() > 1 && host.ends_with('.')) host.pop_back();
  return host;
}

bool IsFor(const X509* certificate, std::string_view host) {
  const bool brackets = host.starts_with('[') && host.ends_with(']');
  const std::string address =
      IpAddressBytes(std::string(brackets ? host.substr(1, host.size() - 2) : host));
  return std::ranges::any_of(AltNamesOf(certificate), [&](const AltName& name) {
    if (!address.empty())
      return name.type == GEN_IPADD && Unmapped(name.value) == Unmapped(address);
    return name.type == GEN_DNS && StandsFor(LowerCase(name.value), LowerCase(host));
  });
}

bool NamesHosts(const X509* certificate) {
  return std::ranges::any_of(AltNamesOf(certificate), [](const AltName& name) {
    return name.type == GEN_DNS || name.type == GEN_IPADD;
  });
}

std::vector<std::string> HostNamesOf(const X509* certificate) {
  std::vector<std::string> hosts;
  for (AltName& name : AltNamesOf(certificate)) {
    if (name.type == GEN_DNS) hosts.push_back(std::move(name.value));
  }
  return hosts;
}

std::string WhomItIsFor(const X509* certificate) {
  const GeneralNamesPtr names = GeneralNamesOf(certificate);
  if (sk_GENERAL_NAME_num(names.get()) <= 0) {
    return "it has no subjectAltName, and its common name does not count";
  }
  const BioPtr text(BIO_new(BIO_s_mem()));
  for (int i = 0; i < sk_GENERAL_NAME_num(names.get()); ++i) {
    BIO_puts(text.get(), i == 0 ? "it is valid for " : ", ");
    GENERAL_NAME_print(text.get(), sk_GENERAL_NAME_value(names.get(), i));
  }
  return TextIn(text).substr(0, 512);
}

bool HasMalformedName(const X509* certificate) {
  return std::ranges::any_of(AltNamesOf(certificate), [](const AltName& name) {
    if (name.type == GEN_IPADD) return name.value.size() != 4 && name.value.size() != 16;
    return !std::ranges::all_of(name.value, [](unsigned char c) { return c < 0x80; });
  });
}

bool ConstraintsAllow(const X509* authority, const X509* certificate) {
  const NameConstraints constraints = ConstraintsOf(authority);
  return std::ranges::all_of(AltNamesOf(certificate),
                             [&](const AltName& name) { return constraints.Allow(name); });
}

bool HasOtherConstraints(const X509* authority) { return ConstraintsOf(authority).others; }

bool ConstrainsOnlyHosts(const X509* authority) { return ConstraintsOf(authority).only_hosts; }

}  // namespace cairn::tls
