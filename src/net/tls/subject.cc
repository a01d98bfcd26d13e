#include "src/net/tls/subject.h"

#include <optional>
#include <utility>
#include <vector>

#include "src/base/text.h"

namespace cairn::tls {
namespace {

constexpr std::pair<int, std::string_view> kJavaKeywords[] = {{NID_commonName, "CN"},
                                                              {NID_countryName, "C"},
                                                              {NID_localityName, "L"},
                                                              {NID_stateOrProvinceName, "ST"},
                                                              {NID_organizationName, "O"},
                                                              {NID_organizationalUnitName, "OU"},
                                                              {NID_streetAddress, "STREET"},
                                                              {NID_domainComponent, "DC"},
                                                              {NID_userId, "UID"}};

std::string PrintName(const X509_NAME* name, unsigned long flags) {
  const BioPtr out(BIO_new(BIO_s_mem()));
  return X509_NAME_print_ex(out.get(), name, 0, flags) > 0 ? TextIn(out) : "";
}

std::optional<std::string> AsUtf8(const ASN1_STRING* value) {
  unsigned char* text = nullptr;
  const int length = ASN1_STRING_to_UTF8(&text, value);
  if (length < 0) return std::nullopt;
  std::string copy(reinterpret_cast<char*>(text), static_cast<size_t>(length));
  OPENSSL_free(text);
  return copy;
}

// Nothing if Java does not take the value for text. Where Java 17 would lose letters, they are
// decoded, so that two names never get one id.
std::optional<std::string> JavaText(const ASN1_STRING* value) {
  const int type = ASN1_STRING_type(value);
  if (type == V_ASN1_BMPSTRING) return AsUtf8(value);
  if (type != V_ASN1_UTF8STRING && type != V_ASN1_PRINTABLESTRING && type != V_ASN1_IA5STRING &&
      type != V_ASN1_T61STRING) {
    return std::nullopt;
  }
  return IsUtf8(BytesOf(value)) ? std::string(BytesOf(value)) : AsUtf8(value);
}

std::string JavaEscaped(std::string_view text) {
  const size_t first = text.find_first_not_of(" \r");
  const size_t last = text.find_last_not_of(" \r");
  std::string escaped;
  for (size_t i = 0; i < text.size(); ++i) {
    const bool special = std::string_view(",=+<>#;\"\\").find(text[i]) != std::string_view::npos;
    if (special || i < first || i > last) escaped += '\\';
    escaped += text[i] == '\0' ? std::string_view("\\00") : text.substr(i, 1);
  }
  return escaped;
}

std::string JavaAttribute(const X509_NAME_ENTRY* entry) {
  const ASN1_OBJECT* kind = X509_NAME_ENTRY_get_object(entry);
  const ASN1_STRING* value = X509_NAME_ENTRY_get_data(entry);
  std::string key;
  for (const auto& [known, keyword] : kJavaKeywords) {
    if (known == OBJ_obj2nid(kind)) key = keyword;
  }
  if (key.empty()) {
    const int length = OBJ_obj2txt(nullptr, 0, kind, 1);
    key.resize(length > 0 ? length : 0);
    OBJ_obj2txt(key.data(), static_cast<int>(key.size()) + 1, kind, 1);
  } else if (const std::optional<std::string> text = JavaText(value)) {
    return key + "=" + JavaEscaped(*text);
  }
  unsigned char* der = nullptr;
  const int length = i2d_ASN1_PRINTABLE(value, &der);
  const std::string bytes(reinterpret_cast<char*>(der), length > 0 ? length : 0);
  OPENSSL_free(der);
  constexpr std::string_view kDigits = "0123456789abcdef";
  key += "=#";
  for (const unsigned char byte : bytes) key += {kDigits[byte >> 4], kDigits[byte & 15]};
  return key;
}

// Takes an attribute's value from `text`, up to the separator, and undoes JavaEscaped.
std::string TakeJavaValue(std::string_view* text) {
  std::string value;
  while (!text->empty() && text->front() != ',' && text->front() != '+') {
    const bool zero = text->starts_with("\\00");
    const size_t size = zero ? 3 : text->front() == '\\' && text->size() > 1 ? 2 : 1;
    value += zero ? '\0' : (*text)[size - 1];
    text->remove_prefix(size);
  }
  return value;
}

using NameEntryPtr = std::unique_ptr<X509_NAME_ENTRY, Freer<X509_NAME_ENTRY_free>>;

// Null if it is malformed.
NameEntryPtr TakeJavaAttribute(std::string_view* text) {
  const size_t equals = text->find('=');
  if (equals == std::string_view::npos) return nullptr;
  std::string key(text->substr(0, equals));
  if (key == "STREET") key = "street";
  text->remove_prefix(equals + 1);
  const bool hex = text->starts_with('#');
  std::string value = TakeJavaValue(text);
  int type = V_ASN1_UTF8STRING;
  if (hex) {
    std::vector<unsigned char> der(value.size());
    size_t size = 0;
    if (OPENSSL_hexstr2buf_ex(der.data(), der.size(), &size, value.c_str() + 1, '\0') != 1)
      return nullptr;
    const unsigned char* at = der.data();
    const Asn1StringPtr decoded(d2i_ASN1_PRINTABLE(nullptr, &at, static_cast<long>(size)));
    if (decoded == nullptr) return nullptr;
    type = ASN1_STRING_type(decoded.get());
    value = BytesOf(decoded.get());
  }
  return NameEntryPtr(X509_NAME_ENTRY_create_by_txt(
      nullptr, key.c_str(), type, reinterpret_cast<const unsigned char*>(value.data()),
      static_cast<int>(value.size())));
}

}  // namespace

std::string SubjectOf(const X509* certificate) {
  return PrintName(X509_get_subject_name(certificate), XN_FLAG_RFC2253).substr(0, 256);
}

std::string IssuerOf(const X509* certificate) {
  return PrintName(X509_get_issuer_name(certificate), XN_FLAG_RFC2253).substr(0, 256);
}

std::string CommonNameOf(const X509* certificate) {
  const X509_NAME* name = X509_get_subject_name(certificate);
  int at = -1;
  for (int next = -1; (next = X509_NAME_get_index_by_NID(name, NID_commonName, next)) >= 0;) {
    at = next;
  }
  if (at < 0) return "";
  return AsUtf8(X509_NAME_ENTRY_get_data(X509_NAME_get_entry(name, at))).value_or("");
}

// The parts of a name are written from the last to the first, but the attributes of one part in
// their order.
std::string JavaForm(const X509_NAME* name) {
  std::vector<std::string> parts;
  for (int i = 0, part = -1; i < X509_NAME_entry_count(name); ++i) {
    const X509_NAME_ENTRY* entry = X509_NAME_get_entry(name, i);
    if (std::exchange(part, X509_NAME_ENTRY_set(entry)) == X509_NAME_ENTRY_set(entry)) {
      parts.back() += "+" + JavaAttribute(entry);
    } else {
      parts.push_back(JavaAttribute(entry));
    }
  }
  return Join({parts.rbegin(), parts.rend()}, ",");
}

std::string OpensslForm(std::string_view java_form) {
  const std::unique_ptr<X509_NAME, Freer<X509_NAME_free>> name(X509_NAME_new());
  for (int at = 0; !java_form.empty();) {
    const NameEntryPtr entry = TakeJavaAttribute(&java_form);
    // 0 begins a new part, and -1 joins the one before.
    if (entry == nullptr ||
        X509_NAME_add_entry(name.get(), entry.get(), at, at == 0 ? 0 : -1) != 1) {
      ERR_clear_error();
      return "";
    }
    at = java_form.starts_with('+') ? at + 1 : 0;
    if (!java_form.empty()) java_form.remove_prefix(1);
  }
  return PrintName(name.get(), XN_FLAG_RFC2253 & ~ASN1_STRFLGS_ESC_MSB);
}

}  // namespace cairn::tls
