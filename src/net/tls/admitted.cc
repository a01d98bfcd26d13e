#include "src/net/tls/admitted.h"

#include <algorithm>
#include <utility>

#include "src/base/invalid.h"
#include "src/net/tls/subject.h"

namespace cairn::tls {

std::string HolderId(const std::string& key, std::string_view common_name) {
  return KeyIdOfDer(key + std::string(common_name));
}

std::string HolderIdOf(const X509* certificate) {
  return HolderId(KeyIdOf(certificate), CommonNameOf(certificate));
}

Status AdmittedHolders::Reload() {
  const std::lock_guard lock(mutex_);
  Result<std::string> text = env::ReadWholeFile(files_, path_);
  if (text.status().code() == StatusCode::kNotFound) {
    holders_.reset();
    return OkStatus();
  }
  if (!text.ok()) return Invalid(text.status().message());
  if (holders_ && *text == text_) return OkStatus();
  Result<KeyIds> next = ParseKeyList(*text);
  if (!next.ok()) return Invalid(path_ + ": " + next.status().message());
  if (!holders_ || !std::ranges::includes(*next, *holders_)) ++cuts_;
  holders_ = *std::move(next);
  text_ = *std::move(text);
  return OkStatus();
}

bool AdmittedHolders::Has(const std::string& holder) const {
  const std::lock_guard lock(mutex_);
  return !holders_ || holders_->contains(holder);
}

bool AdmittedHolders::Admits(const X509* certificate) {
  const std::string holder = HolderIdOf(certificate);
  return Has(holder) || (Reload().ok() && Has(holder));
}

uint64_t AdmittedHolders::cuts() const {
  const std::lock_guard lock(mutex_);
  return cuts_;
}

}  // namespace cairn::tls
